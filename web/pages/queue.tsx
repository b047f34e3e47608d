/** The queue page: backlog, failures, history, runs, workers and limits of one job. */

import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { Job } from '../../src/api/job-schemas.ts';
import type { WholeQueue } from '../../src/api/queues/schemas.ts';
import { ApiError, encodeSegment } from '../api/client.ts';
import { QUEUE_POLL_MS, useApi } from '../api/queries.ts';
import { Card, EmptyState, ErrorMessage, PageHeader } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { waitReasonOf } from '../format/status.ts';
import { capitalize, count, endOfPause } from '../format/text.ts';
import { useNow, useZone } from '../format/time.ts';
import { FailuresCard } from '../queues/failures-card.tsx';
import { HistoryCharts } from '../queues/history-charts.tsx';
import { LimitsCard } from '../queues/limits-card.tsx';
import { QueueActions } from '../queues/queue-actions.tsx';
import { QueueSearch } from '../queues/queue-search.tsx';
import { type QueueState, stateOf } from '../queues/queue-state.ts';
import { ageText, drainText, figure, NO_FIGURE } from '../queues/queue-text.ts';
import { RetryingCard } from '../queues/retrying-card.tsx';
import { RunsCard } from '../queues/runs-card.tsx';
import { SchedulesCard } from '../queues/schedules-card.tsx';
import { TypesCard } from '../queues/types-card.tsx';
import { useProblems } from '../queues/use-problems.ts';

export function QueuePage({ name }: { readonly name: string }): ReactNode {
  const found = useApi<WholeQueue>(`/v1/queues/${encodeSegment(name)}`, QUEUE_POLL_MS);
  const job = useApi<Job>(`/v1/jobs/${encodeSegment(name)}`).data?.body;
  const problems = useProblems(name);
  const queue = found.data?.body;
  if (found.error instanceof ApiError && found.error.status === 404)
    return (
      <EmptyState title={`Queue ${name} not found`}>
        It may have been deleted. <Link href="/queues">All queues</Link>
      </EmptyState>
    );
  if (queue === undefined || job === undefined)
    return (
      <PageHeader title={name}>
        <ErrorMessage error={found.error} />
      </PageHeader>
    );
  const state = stateOf(queue, problems ?? []);
  return (
    <>
      <PageHeader title={queue.displayname || name} tab={name} actions={<QueueActions queue={queue} job={job} />}>
        {queue.displayname !== '' && <p className="mono soft">{name}</p>}
        <Summary queue={queue} state={state} />
        <ErrorMessage error={found.error} />
      </PageHeader>
      <QueueSearch job={name} />
      <Figures queue={queue} state={state} />
      <TypesCard key={`types of ${name}`} queue={queue} />
      {queue.retrying > 0 && <RetryingCard queue={queue} />}
      <FailuresCard queue={queue} />
      <HistoryCharts queue={queue} />
      <div className="cols">
        <RunsCard queue={queue} />
        <div>
          <WorkersCard queue={queue} />
          <LimitsCard job={job} />
        </div>
      </div>
      {queue.schedules !== undefined && <SchedulesCard key={name} name={name} />}
    </>
  );
}

interface QueueProps {
  readonly queue: WholeQueue;
}

interface StateProps extends QueueProps {
  readonly state: QueueState;
}

/** The queue's state, and why its oldest run is waiting. */
function Summary({ queue, state: { needsAttention, kind, text } }: StateProps): ReactNode {
  const zone = useZone();
  const { paused, waiting, why } = queue;
  const label = needsAttention ? `Needs attention: ${text}` : capitalize(text);
  const pause = paused && `Paused${paused.by ? ` by ${paused.by}` : ''} ${endOfPause(paused, zone)}`;
  return (
    <p>
      <StatusLabel kind={kind}>
        <b>{`${text === 'paused' ? pause : label}.`}</b>
      </StatusLabel>{' '}
      {pause !== null && text !== 'paused' && `${pause}. `}
      {queue.paused_types?.map((one) => `The type ${one.type} is paused ${endOfPause(one.pause, zone)}. `)}
      {waiting === 0
        ? queue.retrying === 0
          ? 'No runs are waiting.'
          : `${count(queue.retrying, 'run is', 'runs are')} waiting to retry.`
        : why === undefined || paused !== null
          ? `${count(waiting, 'run is', 'runs are')} waiting.`
          : `The oldest run is waiting ${waitReasonOf(queue, zone)}.`}
    </p>
  );
}

function Figures({ queue, state: { alerts } }: StateProps): ReactNode {
  const nowMs = useNow();
  const figures: readonly (readonly [title: string, text: string, alert?: string | undefined])[] = [
    ['Waiting', figure(queue.waiting)],
    ['Running', figure(queue.running)],
    ['Retrying', figure(queue.retrying)],
    ['Delayed', figure(queue.delayed)],
    ['Failed', figure(queue.failed), alerts.failed],
    ['Oldest', ageText(queue, nowMs), alerts.oldest],
    ['In/min', figure(queue.in_per_minute)],
    ['Out/min', figure(queue.out_per_minute)],
    ['Time to drain', drainText(queue, nowMs)],
  ];
  return (
    <dl className="card figures">
      {figures.map(([title, text, alert]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd className={`figure-${text === '0' || text === NO_FIGURE ? 'zero' : alert || 'plain'}`}>{text}</dd>
        </div>
      ))}
    </dl>
  );
}

const WORKERS_MAX = 20;
const TYPES_MAX = 5;

function typesText(types: readonly string[]): string {
  const shown = types.slice(0, TYPES_MAX).map((type) => type || 'runs without a type');
  return `${shown.join(', ')}${types.length > TYPES_MAX ? ' and more' : ''}`;
}

function WorkersCard({ queue }: QueueProps): ReactNode {
  const { name, executor, workers, slots, worker_list: list, types_without_worker: untaken } = queue;
  if (executor !== 'worker')
    return (
      <Card title="Workers">
        <p className="soft">
          This job needs no workers: <Link href="/nodes">nodes</Link> run it with the <code>{executor}</code> executor.
        </p>
      </Card>
    );
  if (workers === 0)
    return (
      <Card title="Workers">
        <p className="soft">No worker is connected. Runs wait until your application starts one:</p>
        <pre className="definition">{`carillon.work('${name}', handler)`}</pre>
      </Card>
    );
  const shown = list
    .toSorted((one, other) => Number(other.stalled ?? 0) - Number(one.stalled ?? 0))
    .slice(0, WORKERS_MAX);
  return (
    <Card title="Workers" note={`${count(workers, 'worker')}, ${count(slots, 'slot')}`}>
      {untaken && (
        <p>
          <StatusLabel kind="late">{`No worker for: ${typesText(untaken)}`}</StatusLabel>
        </p>
      )}
      <table className="workers">
        <tbody>
          {shown.map((worker) => (
            <tr key={worker.id}>
              <td className="key">
                {worker.name}
                {worker.types && <small className="soft">{`takes ${typesText(worker.types)}`}</small>}
                {worker.stalled && (
                  <small>
                    <StatusLabel kind="late">stalled: a handler is blocking it</StatusLabel>
                  </small>
                )}
              </td>
              <td className="num soft">
                <meter aria-label={`Slots in use on ${worker.name}`} value={worker.running} max={worker.slots} />
                <span>{`${worker.running} of ${worker.slots}`}</span>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {workers > shown.length && <p className="soft">and {figure(workers - shown.length)} more</p>}
    </Card>
  );
}
