/** A job's run history: schedule outcomes and unscheduled runs, newest first. */

import { useState } from 'react';
import { Link } from 'wouter';
import type { ScoreLine, Why } from '../../src/api/job-schemas.ts';
import type { Execution, ListedRun } from '../../src/api/runs/schemas.ts';
import { describeEnding } from '../../src/jobs/runs/describe-outcome.ts';
import type { PastFire } from '../api/api-types.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import {
  causeOf,
  labelOfFire,
  labelOfRun,
  reasonOf,
  type Status,
  startOfFire,
  statusOfFire,
  statusOfRun,
  waitReasonOf,
} from '../format/status.ts';
import { capitalize, withLocalTimes } from '../format/text.ts';
import { duration, formatTime, formatTimeWithZone, precisionOf, timeColumnLabel } from '../format/time.ts';
import { RepairLink, repairText } from '../runs/run-status.tsx';

interface HistoryProps {
  readonly job: string;
  /** The page already explains why the job has not run. */
  readonly isExplained: boolean;
  readonly line: ScoreLine | undefined;
  readonly runs: readonly ListedRun[];
  readonly executions: readonly Execution[];
  readonly zone: string;
}

interface Row {
  readonly key: string;
  readonly atMs: number;
  /** Later than `atMs` if the row covers a range of scheduled times. */
  readonly lastMs: number;
  readonly kind: Status;
  readonly word: string;
  readonly why: string;
  readonly tookMs: number | null;
  readonly run: string | undefined;
}

const SHOWN = 12;

export function History({ job, isExplained, line, runs, executions, zone }: HistoryProps) {
  const [shown, setShown] = useState(SHOWN);
  const attempts = new Map<string, Execution[]>();
  for (const execution of executions) attempts.set(execution.run, [...(attempts.get(execution.run) ?? []), execution]);
  const byId = new Map<string | undefined, ListedRun>(runs.map((run) => [run.id, run]));
  const rows = [
    ...(line?.past ?? []).map((fire) =>
      rowOfFire(fire, attempts.get(fire.run ?? '') ?? [], byId.get(fire.run)?.took_ms ?? null),
    ),
    ...runs.filter(({ cause }) => cause !== 'schedule').map((run) => rowOfRun(run, attempts.get(run.id) ?? [], zone)),
  ].sort((left, right) => right.atMs - left.atMs);
  const visible = rows.slice(0, shown);
  const precision = precisionOf(visible.flatMap(({ atMs, lastMs }) => [atMs, lastMs]));
  const timesOf = ({ atMs, lastMs }: Row) =>
    lastMs > atMs
      ? `${formatTime(atMs, zone, precision)} to ${formatTime(lastMs, zone, precision)}`
      : formatTime(atMs, zone, precision);
  return (
    <Card title="Run history" note="newest first">
      {line !== undefined &&
        rows.length === 0 &&
        (isExplained ? <p className="soft">No runs yet</p> : <WhyNow job={job} zone={zone} />)}
      {rows.length > 0 && (
        <table className="history">
          <thead>
            <tr>
              <th>{timeColumnLabel('Scheduled', zone)}</th>
              <th>Outcome</th>
              <th className="wide">Details</th>
              <th className="num">Duration</th>
            </tr>
          </thead>
          <tbody>
            {visible.map((row) => (
              <tr key={row.key}>
                <td className="time">
                  {row.run === undefined ? (
                    timesOf(row)
                  ) : (
                    <Link href={`/jobs/${encodeSegment(job)}/runs/${encodeSegment(row.run)}`}>{timesOf(row)}</Link>
                  )}
                </td>
                <td>
                  <StatusLabel kind={row.kind}>
                    {row.word}
                    {repairText(byId.get(row.run)?.repair)}
                  </StatusLabel>
                </td>
                <td className="soft why">
                  {row.why} <RepairLink run={byId.get(row.run)} />
                </td>
                <td className="num soft">{row.tookMs === null ? '' : duration(row.tookMs)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {rows.length > shown && (
        <button type="button" className="older" onClick={() => setShown(shown + 50)}>
          Show older
        </button>
      )}
    </Card>
  );
}

function rowOfFire(fire: PastFire, attempts: readonly Execution[], tookMs: number | null): Row {
  const atMs = startOfFire(fire);
  const kind = statusOfFire(fire);
  return {
    key: fire.run ?? `${fire.outcome}${atMs}`,
    atMs,
    lastMs: fire.last === undefined ? atMs : Date.parse(fire.last),
    kind,
    word: labelOfFire(fire),
    why: why(kind, attempts) || reasonOf(fire),
    tookMs,
    run: fire.run,
  };
}

function rowOfRun(run: ListedRun, attempts: readonly Execution[], zone: string): Row {
  const kind = statusOfRun(run.state);
  const cause =
    run.cause === 'backfill' && run.scheduled_at !== null
      ? `backfill for ${formatTimeWithZone(run.scheduled_at, zone)}`
      : causeOf(run);
  const atMs = Date.parse(run.begins_at ?? run.created_at);
  return {
    key: run.id,
    atMs,
    lastMs: atMs,
    kind,
    word: labelOfRun(run.state),
    why: [run.type ?? '', cause, run.state === 'pending' ? waitReasonOf(run, zone) : why(kind, attempts)]
      .filter((text) => text !== '')
      .join(', '),
    tookMs: run.took_ms,
    run: run.id,
  };
}

function why(kind: Status, attempts: readonly Execution[]): string {
  if (kind !== 'bad') {
    const isRetried = attempts.length > 1 && attempts.some(({ attempt }) => attempt > 1);
    const note = attempts.find(({ success, reason }) => success && reason !== '')?.reason;
    return [isRetried && 'after a retry', note].filter(Boolean).join(', ');
  }
  const failed = attempts.find(({ outcome }) => outcome !== null && outcome !== 'succeeded');
  if (failed === undefined) return '';
  return `${describeEnding(failed)} on ${failed.node_name}${failed.attempt > 1 ? `, attempt ${failed.attempt}` : ''}`;
}

/** Shows the server's explanation of what triggers a job and why it is not running. */
export function WhyNow({ job, zone }: { readonly job: string; readonly zone: string }) {
  const why = useApi<Why>(`/v1/jobs/${encodeSegment(job)}/why`).data?.body;
  return <p className="soft">{why === undefined ? 'Loading …' : `${capitalize(withLocalTimes(why.answer, zone))}.`}</p>;
}
