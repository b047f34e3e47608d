/** A link to the manual. It opens in another tab, so that forms and dialogs keep their state. */
import type { ReactNode } from 'react';
import { type ManualTopic, manualPath } from '../../src/jobs/manual-links.ts';

type ManualLinkProps = ManualTopic & {
  readonly children?: ReactNode;
};

export function ManualLink({ children = 'Learn more', ...topic }: ManualLinkProps): ReactNode {
  return (
    <a className="manual-link" href={manualPath(topic)} target="_blank" rel="noopener">
      {children}
    </a>
  );
}
