/** The expanded row of a run on the queue page: its facts, payload, result and actions. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { FAST_POLL_MS, useApi, useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { showToast } from '../components/toast.ts';
import { labelOfRun, waitReasonOf } from '../format/status.ts';
import { capitalize, count } from '../format/text.ts';
import { formatTimeWithZone, useZone } from '../format/time.ts';
import { RepairButtons } from '../runs/repair-buttons.tsx';
import { runPath } from '../runs/run-again.ts';
import { errorOf, fetchRun, RunData } from '../runs/run-data.tsx';
import { useFailureActions } from './failure-actions.ts';

interface RunDetailsProps {
  readonly job: string;
  readonly id: string;
  /** The run is a kept failure, which can be retried or discarded. */
  readonly isKept: boolean;
  readonly onDone: () => void;
}

export function RunDetails({ job, id, isKept, onDone }: RunDetailsProps): ReactNode {
  const zone = useZone();
  const { may } = usePermissions();
  const found = useApi<WholeRun>(`/v1/runs/${encodeSegment(id)}`, FAST_POLL_MS, fetchRun);
  const failures = useFailureActions(job);
  const writes = useWrites();
  const run = found.data?.body;
  if (run === undefined)
    return (
      <div className="run-details">
        {found.error === null ? <p className="soft">Loading …</p> : <ErrorMessage error={found.error} />}
      </div>
    );
  const cancel = (): void =>
    writes.mutate([{ method: 'POST', path: `/v1/runs/${encodeSegment(id)}/stop?wait=false` }], {
      onSuccess: () => {
        showToast('The run is being cancelled.');
        onDone();
      },
    });
  return (
    <div className="run-details">
      <p className="soft">{factsOf(run, zone).join(' ')}</p>
      <RunData
        payload={run.payload}
        stored={run.stored_payload}
        checkpoint={run.checkpoint}
        result={run.executions.at(-1)?.result ?? undefined}
        error={errorOf(run)}
      />
      <div className="act">
        <RepairButtons
          run={run}
          isSmall
          onDone={(retry) => {
            if (retry !== undefined) showToast('The run was retried.', retry);
            onDone();
          }}
        />
        {isKept &&
          (['retry', 'discard'] as const)
            .filter((verb) => may(`queue-${verb}`))
            .map((verb) => (
              <button
                key={verb}
                type="button"
                className="small"
                disabled={failures.isDisabled}
                onClick={() => failures.mutate({ verb, run: id }, { onSuccess: onDone })}
              >
                {capitalize(verb)} this run
              </button>
            ))}
        {run.finished_at === null && may('run-stop') && (
          <button type="button" className="small" disabled={writes.isDisabled} onClick={cancel}>
            Cancel this run
          </button>
        )}
        <Link className="btn small" href={runPath(job, id)}>
          Attempts and output
        </Link>
      </div>
      <ErrorMessage error={failures.error ?? writes.error} />
    </div>
  );
}

function stateText(run: WholeRun, zone: string): string {
  const { state, blocked_by: blocker, why, next_try_at: next } = run;
  if (blocker === undefined) return capitalize(labelOfRun(state));
  if (why !== undefined) return `Waiting ${waitReasonOf(run, zone)}`;
  return `Waiting to retry${blocker === 'backoff' && next !== null ? ` at ${formatTimeWithZone(next, zone, 'second')}` : ''}`;
}

function factsOf(run: WholeRun, zone: string): readonly string[] {
  const { executions, concurrency_key: concurrencyKey, priority, schedule } = run;
  const by = schedule === undefined ? run.by : `the schedule ${schedule}`;
  const last = executions.at(-1);
  return [
    `${stateText(run, zone)}.`,
    `Enqueued at ${formatTimeWithZone(run.created_at, zone, 'second')}${by === undefined ? '' : ` by ${by}`}.`,
    ...(last === undefined ? [] : [`${count(executions.length, 'attempt')}, last on ${last.node_name}.`]),
    ...(run.retried_as === undefined ? [] : ['It was retried.']),
    ...(run.discarded === true ? ['It was discarded.'] : []),
    ...(concurrencyKey === undefined ? [] : [`Concurrency key: ${concurrencyKey}.`]),
    ...(!priority ? [] : [`Priority: ${priority}.`]),
  ];
}
