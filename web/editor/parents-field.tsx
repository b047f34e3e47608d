/** Edits a job's parents and the outcome required of each. An empty last row adds another parent. */
import { useContext, useId, useState } from 'react';
import { documentTriggers } from '../../src/jobs/dependencies.ts';
import { PARENT_OUTCOMES } from '../../src/jobs/fields/after.ts';
import { Choice } from '../components/choice.tsx';
import { type Document, isSame } from '../format/job-document.ts';
import { useDebounced } from '../format/time.ts';
import { useJobs } from '../jobs/job-list.ts';
import { FieldMessages, FormContext } from './fields.tsx';

const KNOWN_MAX = 20;
const HOW_MANY = [
  ['all', 'all of them'],
  ['any', 'any of them'],
] as const;

interface Parent {
  readonly name: string;
  readonly end: string;
}

const EMPTY_ROW: Parent = { name: '', end: 'succeeded' };

export function ParentsField() {
  const { document, change } = useContext(FormContext);
  const list = useId();
  const messagesId = useId();
  // Keep an emptied row until blur, so that the user can type another name.
  const [typed, setTyped] = useState<{ readonly parents: readonly Parent[]; readonly value: unknown }>();
  const [search, setSearch] = useState('');
  const { jobs } = useJobs({ find: useDebounced(search), _end: KNOWN_MAX });
  const value = [document['parent_job'] || undefined, document['after']];
  const parents = typed !== undefined && isSame(typed.value, value) ? typed.parents : parentsOf(document);

  const write = (next: readonly Parent[]) => {
    const named = next.map(({ name, end }) => ({ name: name.trim(), end })).filter(({ name }) => name !== '');
    const stored =
      named.length === 0 ? undefined : named.map(({ name, end }) => (end === 'succeeded' ? name : `${name} ${end}`));
    setTyped({ parents: next, value: [undefined, stored] });
    change('after', stored);
    if (!document['parent_job']) return;
    // A job with `parent_job` ignores its schedule, so clear the schedule when converting to `after`.
    change('parent_job', undefined);
    change('schedule', '');
  };
  const put = (at: number, parent: Parent) => write([...parents.slice(0, at), parent, ...parents.slice(at + 1)]);
  return (
    <>
      <fieldset
        className="field parents"
        aria-describedby={messagesId}
        onBlur={({ currentTarget, relatedTarget }) => {
          if (!currentTarget.contains(relatedTarget)) setTyped(undefined);
        }}
      >
        <legend className="label">Parent jobs</legend>
        {[...parents, EMPTY_ROW].map((parent, at) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: a row must keep its identity while its name is edited.
          <div key={at} className="parent">
            <input
              aria-label={at === parents.length ? 'Add a parent job' : `Parent job ${at + 1}`}
              placeholder="job name"
              list={list}
              spellCheck={false}
              value={parent.name}
              onFocus={() => setSearch(parent.name)}
              onChange={({ target }) => {
                setSearch(target.value);
                put(at, { ...parent, name: target.value });
              }}
            />
            {at < parents.length && (
              <>
                <select
                  aria-label={`Required outcome of ${parent.name}`}
                  value={parent.end}
                  onChange={({ target }) => put(at, { ...parent, end: target.value })}
                >
                  {PARENT_OUTCOMES.map((end) => (
                    <option key={end} value={end}>
                      {end}
                    </option>
                  ))}
                </select>
                <button
                  type="button"
                  aria-label={`Remove parent ${parent.name}`}
                  onClick={() => write(parents.filter((_, place) => place !== at))}
                >
                  ✕
                </button>
              </>
            )}
          </div>
        ))}
        <datalist id={list}>
          {jobs
            .map(({ name }) => name)
            .filter((name) => name !== document['name'] && !parents.some((parent) => parent.name === name))
            .map((name) => (
              <option key={name} value={name} />
            ))}
        </datalist>
        <FieldMessages
          id={messagesId}
          path="after"
          hint="If the job also has a schedule, each scheduled run waits for that day’s parent runs."
        />
        <FieldMessages path="parent_job" />
      </fieldset>
      {parents.length > 1 && (
        <div className="field">
          <span className="label">Wait for</span>
          <Choice
            label="Wait for"
            values={HOW_MANY}
            value={document['after_any'] === true ? 'any' : 'all'}
            onChange={(next) => change('after_any', next === 'any' || undefined)}
          />
        </div>
      )}
    </>
  );
}

/** Invalid text is kept as typed, for the server to reject. */
function parentsOf(document: Document): readonly Parent[] {
  const { parents, ends } = documentTriggers(document);
  if (parents.length > 0) return parents.map((name, at) => ({ name, end: ends[at] ?? EMPTY_ROW.end }));
  const texts = [document['after'] ?? []].flat();
  return texts.map((text) => ({ ...EMPTY_ROW, name: String(text) }));
}
