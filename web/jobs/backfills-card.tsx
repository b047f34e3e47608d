/** The progress of active and recently finished backfills. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { Backfill } from '../../src/api/backfills/schemas.ts';
import { type BackfillState, describeProgress } from '../../src/jobs/runs/backfill.ts';
import { encodeSegment, query } from '../api/client.ts';
import { Allowed } from '../api/permissions.ts';
import { FAST_POLL_MS, type Page, useApi, useWrites } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { ServerText } from '../components/server-text.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import type { Status } from '../format/status.ts';
import { count } from '../format/text.ts';
import { dayOf, timeOf, useZone } from '../format/time.ts';

const RECENT_MS = 24 * 3_600_000;
const FINISHED_MAX = 3;

const STATES: Readonly<Record<BackfillState, readonly [Status, string]>> = {
  running: ['run', 'is running'],
  paused: ['wait', 'waits for the job to be resumed'],
  blocked: ['wait', 'is blocked'],
  succeeded: ['ok', 'finished'],
  failed: ['bad', 'finished with failures'],
  cancelled: ['skip', 'was cancelled'],
};

const CANCEL = ['cancel', 'Cancel backfill', 'Starts no more runs. Active runs continue.'] as const;
const RESUME = ['resume', 'Resume backfill', 'Runs the times that have not started.'] as const;

/** Without a job, shows only active backfills. */
export function BackfillsCard({ job }: { readonly job: string }): ReactNode {
  const path = `/v1/backfills${query(job === '' ? { active: 'true' } : { job })}`;
  const { data, isPlaceholderData } = useApi<Page<Backfill>>(path, FAST_POLL_MS);
  const shown = (data?.body.items ?? []).filter(
    ({ finished_at: end }, at) => end === null || (at < FINISHED_MAX && Date.parse(end) > Date.now() - RECENT_MS),
  );
  if (shown.length === 0 || isPlaceholderData) return null;
  return (
    <Card title="Backfills">
      {shown.map((backfill) => (
        <Progress key={backfill.id} backfill={backfill} />
      ))}
    </Card>
  );
}

function Progress({ backfill }: { readonly backfill: Backfill }): ReactNode {
  const { id, job, state, first, last, total, counts, incomplete, skipped, problem } = backfill;
  const zone = useZone(backfill.zone);
  const writes = useWrites();
  const [action, label, hint] = state === 'cancelled' ? RESUME : CANCEL;
  const [kind, verb] = STATES[state];
  const period = [...new Set([first, last])]
    .map(Date.parse)
    .map((atMs) => `${dayOf(atMs, zone)}, ${timeOf(atMs, zone)}`);
  return (
    <div className="backfill">
      <div>
        <StatusLabel
          kind={incomplete && kind === 'ok' ? 'missed' : kind}
        >{`Backfill of ${job} ${verb} (${count(total, 'run')}).`}</StatusLabel>
        <p className="soft">
          {period.join(' to ')} · {describeProgress(counts, incomplete, skipped)}
          {problem !== undefined && <ServerText>{` · ${problem.detail}`}</ServerText>}
        </p>
        <ErrorMessage error={writes.error} />
      </div>
      <div className="act">
        <Link
          className="btn small"
          href={`/${backfill.wait_workflow || incomplete ? 'workflows' : 'runs'}${query({ job })}`}
        >
          View runs
        </Link>
        {counts.left > 0 && (
          <Allowed to={`backfill-${action}`}>
            <button
              type="button"
              className="small"
              title={hint}
              disabled={writes.isDisabled}
              onClick={() => writes.mutate([{ method: 'POST', path: `/v1/backfills/${encodeSegment(id)}/${action}` }])}
            >
              {label}
            </button>
          </Allowed>
        )}
      </div>
      {backfill.finished_at === null && (
        <progress aria-label="Finished runs" max={total} value={total - counts.active - counts.left} />
      )}
    </div>
  );
}
