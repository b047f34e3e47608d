/** Lists what saving would change in an existing job. */
import type { ReactNode } from 'react';
import { type Document, isDocument, isSame, valueAt } from '../format/job-document.ts';
import { count } from '../format/text.ts';
import { labelOf } from './labels.ts';
import { optionsOf } from './options.ts';

export function Changes({ before, after }: { readonly before: Document; readonly after: Document }): ReactNode {
  const paths = changedPaths(before, after);
  const labels = new Map([before, after].flatMap(optionsOf).map(({ path, label }) => [path, label]));
  const labelAt = (path: string): string => {
    const [field = '', ...key] = path.split('.');
    return labels.get(path) ?? (key.length === 0 ? labelOf(field) : `${labelOf(field)}: ${key.join('.')}`);
  };
  if (paths.length === 0) return <p className="soft">No changes yet.</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a long list must be scrollable with the keyboard.
    <section className="draft-changes" aria-label="Unsaved changes" tabIndex={0}>
      <b>{count(paths.length, 'change')}</b>
      <ul>
        {paths.map((path) => (
          <li key={path}>
            {labelAt(path)}: <del>{textOf(valueAt(before, path))}</del> → <ins>{textOf(valueAt(after, path))}</ins>
          </li>
        ))}
      </ul>
    </section>
  );
}

/** Compares the values as written, because the meaning of an omitted value depends on the job's defaults. */
function changedPaths(before: Document, after: Document): readonly string[] {
  return Object.keys({ ...before, ...after })
    .flatMap((field) => {
      const [old, next] = [before[field] ?? {}, after[field] ?? {}];
      return isDocument(old) && isDocument(next)
        ? Object.keys({ ...old, ...next }).map((key) => `${field}.${key}`)
        : field;
    })
    .filter((path) => !isSame(valueAt(before, path), valueAt(after, path)));
}

function textOf(value: unknown): string {
  if (value === undefined || value === null) return 'not set';
  if (Array.isArray(value)) return value.map(textOf).join(', ') || 'empty';
  return typeof value === 'string' ? value || 'empty' : JSON.stringify(value);
}
