/** A queue's waiting, running and failed runs by type. Each column is one short step of a count, however long the queue. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { CountedRuns } from '../../src/api/selection/schemas.ts';
import { query } from '../api/client.ts';
import { SLOW_POLL_MS, useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { finderPath } from '../finder/selector.ts';
import { capitalize, count } from '../format/text.ts';
import { figure } from './queue-text.ts';

const PHASES = { waiting: 'waiting', running: 'running', failed: 'owed' } as const;
/** Until a type is found, a short step is enough. `useApi` repeats a slow request less often. */
const STEP = { first: '100ms', live: '500ms' };
const SHOWN = 8;
const SHOWN_MAX = 500;

interface Column {
  readonly name: keyof typeof PHASES;
  /** Null stands for the runs without a type. */
  readonly counts: ReadonlyMap<string | null, number>;
  readonly counted: number;
  /** The step ended before it had examined all runs. */
  readonly isCut: boolean;
}

export function TypesCard({ queue }: { readonly queue: Queue }): ReactNode {
  // A queue without types is not counted again and again.
  const [hasTypes, setHasTypes] = useState(false);
  const [shown, setShown] = useState(SHOWN);
  const columns = [
    useColumn(queue, 'waiting', hasTypes),
    useColumn(queue, 'running', hasTypes),
    useColumn(queue, 'failed', hasTypes),
  ];
  const totals = new Map<string | null, number>();
  for (const { counts } of columns) for (const [type, runs] of counts) totals.set(type, (totals.get(type) ?? 0) + runs);
  if (!hasTypes && [...totals.keys()].some((type) => type !== null)) setHasTypes(true);
  if (!hasTypes) return null;
  const types = [...totals]
    .sort(([one, runs], [other, otherRuns]) => otherRuns - runs || String(one).localeCompare(String(other)))
    .map(([type]) => type);
  const job = queue.name;
  return (
    <Card title="Runs by type" note={<Link href={finderPath({ job, by: 'type' })}>Count all runs</Link>}>
      {types.length === 0 ? (
        <p className="soft">No runs are waiting, running or failed.</p>
      ) : (
        <table className="run-types">
          <thead>
            <tr>
              <th>Type</th>
              {columns.map(({ name }) => (
                <th key={name} className="num">
                  {capitalize(name)}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {types.slice(0, shown).map((type) => (
              <tr key={type ?? ''}>
                <td>
                  {type === null ? (
                    <span className="soft">no type</span>
                  ) : (
                    <Link href={finderPath({ job, type })}>{type}</Link>
                  )}
                </td>
                {columns.map((column) => (
                  <Cell key={column.name} job={job} type={type} column={column} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {columns
        .filter(({ isCut }) => isCut)
        .map(({ name, counted }) => (
          <p key={name} className="soft">
            These counts cover the oldest {figure(counted)} of {figure(queue[name])} {name} runs.{' '}
            <Link href={finderPath({ job, phase: PHASES[name], by: 'type' })}>Count all {name} runs</Link>
          </p>
        ))}
      {types.length > shown && (
        <button type="button" className="older" disabled={shown === SHOWN_MAX} onClick={() => setShown(SHOWN_MAX)}>
          {count(types.length - shown, 'more type')}
        </button>
      )}
    </Card>
  );
}

function useColumn(queue: Queue, name: Column['name'], isLive: boolean): Column {
  const path = `/v1/runs/count${query({ job: queue.name, phase: PHASES[name], by: 'type' })}`;
  const timeout = isLive ? STEP.live : STEP.first;
  const found = useApi<CountedRuns>(
    queue[name] === 0 ? null : `${path}&timeout=${timeout}`,
    isLive && SLOW_POLL_MS,
  ).data;
  const {
    groups = [],
    count: counted = 0,
    next = null,
  } = queue[name] > 0 && found?.path?.startsWith(path) ? found.body : {};
  return {
    name,
    counts: new Map(groups.map(({ value, count: runs }) => [value, runs])),
    counted,
    isCut: next !== null,
  };
}

function Cell({ job, type, column }: Readonly<{ job: string; type: string | null; column: Column }>): ReactNode {
  const { name, counts, isCut } = column;
  const runs = counts.get(type) ?? 0;
  const text = `${isCut ? '≥ ' : ''}${figure(runs)}`;
  return (
    <td className={`num figure-${runs === 0 ? 'zero' : name === 'failed' ? 'bad' : 'plain'}`}>
      {type === null || runs === 0 ? (
        text
      ) : (
        <Link href={finderPath({ job, type, phase: PHASES[name] })} aria-label={`${text} ${name} of type ${type}`}>
          {text}
        </Link>
      )}
    </td>
  );
}
