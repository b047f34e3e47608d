/** An error boundary. Without it, a rendering error would blank the whole UI, including the menu. */
import { Component, type ReactNode } from 'react';
import { EmptyState } from '../components/card.tsx';

interface State {
  readonly fault: string | undefined;
}

export class ErrorBoundary extends Component<{ readonly children: ReactNode }, State> {
  override state: State = { fault: undefined };

  static getDerivedStateFromError(error: unknown): State {
    return { fault: String(error) };
  }

  override render(): ReactNode {
    const { fault } = this.state;
    if (fault === undefined) return this.props.children;
    return (
      <EmptyState title="This page cannot be shown">
        The cluster is not affected. Try another page or a newer browser. Details: {fault}
      </EmptyState>
    );
  }
}
