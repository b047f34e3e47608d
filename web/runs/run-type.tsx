import type { ReactNode } from 'react';

/** A run's type as a label before other text, or nothing if it has none. */
export function RunType({ type }: { readonly type: string | undefined }): ReactNode {
  return (
    type !== undefined && (
      <>
        <span className="run-type" title="Type">
          {type}
        </span>{' '}
      </>
    )
  );
}
