/** A job's description, as plain text whose URLs are links. */
import type { ReactNode } from 'react';
import { splitLinks } from '../../src/base/text/split-links.ts';

export function JobDescription({ text }: { readonly text: string | undefined }): ReactNode {
  if (!text) return null;
  return (
    <p className="job-description">
      {[...splitLinks(text).entries()].map(([position, part]) =>
        position % 2 === 0 ? (
          part
        ) : (
          <a key={position} href={part} target="_blank" rel="noreferrer">
            {part}
          </a>
        ),
      )}
    </p>
  );
}
