/** Edits a job's parents and the outcome required of each. An empty last row adds another parent. */
import { type ReactNode, useContext, useState } from 'react';
import { documentTriggers } from '../../../src/jobs/dependencies.ts';
import { PARENT_OUTCOMES } from '../../../src/jobs/fields/after.ts';
import { Choice } from '../../components/choice.tsx';
import type { Document } from '../../format/job-document.ts';
import { useDebounced } from '../../format/time.ts';
import { useJobs } from '../../jobs/job-list.ts';
import { type ControlProps, FormContext, useEntered } from '../fields.tsx';
import { Combobox, suggest } from './combobox.tsx';
import { Select } from './scalars.tsx';

const KNOWN_MAX = 20;
const HOW_MANY = [
  ['all', 'Wait for all of them'],
  ['any', 'Run after any of them'],
] as const;

interface Parent {
  readonly name: string;
  readonly end: string;
}

const EMPTY_ROW: Parent = { name: '', end: 'succeeded' };

export function ParentPicker(control: ControlProps): ReactNode {
  const { document, change } = useContext(FormContext);
  const [entered, enter] = useEntered(control, writeParents);
  const [search, setSearch] = useState('');
  const { jobs } = useJobs({ find: useDebounced(search), _end: KNOWN_MAX });
  const known = jobs.map(({ name }) => name).filter((name) => name !== document['name']);
  const parents = (document['parent_job'] ? undefined : entered) ?? parentsOf(document);

  const write = (next: readonly Parent[]): void => {
    enter(next);
    if (next.length < 2) change('after_any', undefined);
    if (!document['parent_job']) return;
    // A job with `parent_job` ignores its schedule, so clear the schedule when converting to `after`.
    change('parent_job', undefined);
    change('schedule', '');
  };
  return (
    <div>
      {[...parents, EMPTY_ROW].map(({ name, end }, at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a row must keep its identity while its name is edited.
        <div key={at} className="pair-row">
          <Combobox
            attributes={{
              ...(at === 0 && control.attributes),
              'aria-label': at === parents.length ? 'Add a parent job' : `Parent job ${at + 1}`,
            }}
            text={name}
            placeholder="Add a job …"
            suggestions={suggest(known, name)}
            onDone={() => setSearch('')}
            onText={(next) => {
              setSearch(next);
              write(parents.toSpliced(at, 1, { name: next, end }));
            }}
          />
          {at < parents.length && (
            <>
              <Select
                attributes={{ 'aria-label': `Required outcome of ${name}` }}
                values={PARENT_OUTCOMES}
                value={end}
                onChange={(next) => write(parents.with(at, { name, end: String(next) }))}
              />
              <button
                type="button"
                className="remove"
                aria-label={`Remove parent ${name}`}
                onClick={() => write(parents.toSpliced(at, 1))}
              >
                ×
              </button>
            </>
          )}
        </div>
      ))}
      {parents.length > 1 && (
        <Choice
          label="Wait for"
          values={HOW_MANY}
          value={document['after_any'] === true ? 'any' : 'all'}
          onChange={(next) => change('after_any', next === 'any' || undefined)}
        />
      )}
    </div>
  );
}

function writeParents(parents: readonly Parent[]): readonly string[] | undefined {
  const named = parents.map(({ name, end }) => ({ name: name.trim(), end })).filter(({ name }) => name !== '');
  return named.length === 0 ? undefined : named.map(({ name, end }) => (end === 'succeeded' ? name : `${name} ${end}`));
}

/** Invalid text is kept as typed, for the server to reject. */
function parentsOf(document: Document): readonly Parent[] {
  const { parents, ends } = documentTriggers(document);
  if (parents.length > 0) return parents.map((name, at) => ({ name, end: ends[at] ?? EMPTY_ROW.end }));
  const texts = [document['after'] ?? []].flat();
  return texts.map((text) => ({ ...EMPTY_ROW, name: String(text) }));
}
