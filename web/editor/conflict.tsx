/** Resolves an edit conflict by letting the user choose between two versions, field by field. */
import { useEffect, useRef, useState } from 'react';
import { type Document, isDocument } from '../format/job-document.ts';
import { count } from '../format/text.ts';
import { type Difference, differencesOf, mergeOf } from './merge.ts';

interface ConflictProps {
  readonly versions: { readonly base: Document; readonly mine: Document; readonly theirs: Document };
  readonly isGone: boolean;
  readonly onSave: (merged: Document) => void;
  readonly onBack: () => void;
}

export function Conflict({ versions, isGone, onSave, onBack }: ConflictProps) {
  const name = String(versions.mine['name']);
  const differences = differencesOf(versions);
  const [picked, setPicked] = useState<ReadonlyMap<string, boolean>>(new Map());
  const isMine = ({ paths, changedBy }: Difference) => picked.get(paths.join()) ?? changedBy !== 'them';
  const box = useRef<HTMLElement>(null);
  useEffect(() => box.current?.focus(), []);
  const title = isGone
    ? `${name} was deleted while you were editing it`
    : `${name} was changed while you were editing it`;
  return (
    <section className="card conflict" role="alertdialog" aria-label={title} tabIndex={-1} ref={box}>
      <h2>{title}</h2>
      {isGone ? (
        <p>Your changes have not been saved. You can recreate the job with them.</p>
      ) : differences.length === 0 ? (
        <p>The two versions are identical.</p>
      ) : (
        <>
          <p>
            Your changes have not been saved. {count(differences.length, 'field differs', 'fields differ')}. Choose
            which values to keep.
          </p>
          <table>
            <thead>
              <tr>
                <th>Field</th>
                <th>Yours</th>
                <th>Current</th>
              </tr>
            </thead>
            <tbody>
              {differences.map((difference) => {
                const key = difference.paths.join();
                const choose = (isOwn: boolean) => setPicked(new Map(picked).set(key, isOwn));
                return (
                  <tr key={key}>
                    <th scope="row">
                      <code>{difference.paths.length === 1 ? key : 'command'}</code>
                    </th>
                    {[true, false].map((isOwn) => (
                      <td key={String(isOwn)}>
                        <label className="check">
                          <input
                            type="radio"
                            name={`version of ${key}`}
                            checked={isMine(difference) === isOwn}
                            onChange={() => choose(isOwn)}
                          />
                          <pre>{textOf(isOwn ? difference.mine : difference.theirs)}</pre>
                        </label>
                      </td>
                    ))}
                  </tr>
                );
              })}
            </tbody>
          </table>
        </>
      )}
      <div className="act">
        <button type="button" onClick={onBack}>
          Back to the form
        </button>
        <button
          type="button"
          className="main"
          onClick={() => onSave(isGone ? versions.mine : mergeOf(versions, differences.filter(isMine)))}
        >
          {isGone ? 'Recreate job' : 'Save selection'}
        </button>
      </div>
    </section>
  );
}

function textOf(value: unknown): string {
  if (value === undefined) return 'not set';
  return typeof value === 'string' ? value : JSON.stringify(value, null, isDocument(value) ? 2 : 0);
}
