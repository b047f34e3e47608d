/** Keeps a page out of the first load. */
import { type ComponentType, lazy, type ReactNode, Suspense } from 'react';
import { EmptyState } from '../components/card.tsx';

export function lazyPage<Props extends object>(load: () => Promise<ComponentType<Props>>): (props: Props) => ReactNode {
  const Page = lazy<ComponentType<Props>>(async () => ({ default: await load().catch(() => NotLoaded) }));
  return (props) => (
    <Suspense>
      <Page {...props} />
    </Suspense>
  );
}

function NotLoaded(): ReactNode {
  const reload = (
    <button type="button" onClick={() => location.reload()}>
      Reload
    </button>
  );
  return (
    <EmptyState title="This page could not be loaded" action={reload}>
      The server is unreachable, or was upgraded since you opened this tab.
    </EmptyState>
  );
}
