/** Runs a queue's matching delayed or retrying runs now, after a confirmation. */
import { useMutation } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import type { FailureGroup } from '../../src/api/failures/schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { PromotedRuns } from '../../src/api/repairs/schemas.ts';
import { encodeSegment, fetchJson, selection } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { Allowed } from '../api/permissions.ts';
import { client } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { count } from '../format/text.ts';

interface RunNowButtonProps {
  readonly queue: Queue;
  readonly only: 'delayed' | 'retrying';
  readonly group?: FailureGroup;
  /** The group has more runs than were counted. */
  readonly isCut?: boolean;
}

export function RunNowButton({ queue, only, group, isCut = false }: RunNowButtonProps): ReactNode {
  const isCrossOrigin = useOriginError() !== undefined;
  const [isAsking, setIsAsking] = useState(false);
  const { mutate, reset, isPending, error } = useMutation({
    mutationFn: () => promote(queue.name, { only, ...(group && { group: group.id }) }),
    onSuccess: (runs) => {
      setIsAsking(false);
      showToast(`${count(runs, 'run is', 'runs are')} due now.`);
    },
    onSettled: () => client.invalidateQueries(),
  });
  return (
    <Allowed to="queue-run-now">
      <button
        type="button"
        className="small"
        disabled={isPending || isCrossOrigin}
        aria-label={group && `Run now: ${group.error}`}
        onClick={() => {
          reset();
          setIsAsking(true);
        }}
      >
        {group === undefined ? 'Run all now' : 'Run now'} …
      </button>
      {isAsking && (
        <Dialog
          title={`Run ${isCut ? 'at least ' : ''}${count(group?.count ?? queue[only], `${only} run`)} now?`}
          yes={isPending ? 'Working …' : 'Run now'}
          no={isPending ? 'Close' : 'Cancel'}
          isReady={!isPending}
          onYes={mutate}
          onNo={() => setIsAsking(false)}
        >
          <p>
            {only === 'delayed'
              ? 'Their delays end now, which cannot be undone.'
              : 'Each skips its backoff and uses its next retry.'}{' '}
            Pauses, limits and the order per key still apply.{queue.paused !== null && ' The queue is paused.'}
          </p>
          {group !== undefined && <pre className="definition">{group.error}</pre>}
          <ErrorMessage error={error} />
        </Dialog>
      )}
    </Allowed>
  );
}

/** Uses requests that are short enough for proxies. */
async function promote(job: string, filter: Readonly<Record<string, string>>): Promise<number> {
  let runs = 0;
  let cursor: string | null = null;
  do {
    const path: string = `/v1/queues/${encodeSegment(job)}/run-now${selection({ ...filter, timeout: '15s', cursor })}`;
    const { body } = await fetchJson<PromotedRuns>(path, { method: 'POST' });
    runs += body.promoted;
    cursor = body.next;
  } while (cursor !== null);
  return runs;
}
