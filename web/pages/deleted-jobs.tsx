/** Recently deleted jobs, each of which can be restored. */

import { type ReactNode, useState } from 'react';
import { Link, useLocation } from 'wouter';
import type { DeletedJob, Version } from '../../src/api/audit/schemas.ts';
import { isPaused } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { Allowed } from '../api/permissions.ts';
import { pagedLoader, SLOW_POLL_MS, useApi } from '../api/queries.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { ServerText } from '../components/server-text.tsx';
import { showToast } from '../components/toast.ts';
import { useUrlState } from '../components/url-state.ts';
import { formatTimeWithZone, useDebounced, useZone } from '../format/time.ts';
import { type ActionResult, restoreDeleted, useJobActions } from '../jobs/actions.ts';
import { RestoreLimits } from '../jobs/undo-deletion.tsx';

const SHOWN_MAX = 100;
/** Enough to search a full audit log. */
const REQUESTS_MAX = 5;
const load = pagedLoader<DeletedJob>(SHOWN_MAX, REQUESTS_MAX);

export function DeletedJobsPage(): ReactNode {
  const [read, write] = useUrlState();
  const find = useDebounced(read('q').trim());
  const found = useApi(`/v1/deleted-jobs${query({ find, limit: SHOWN_MAX })}`, SLOW_POLL_MS, load);
  const jobs = found.data?.body.items;
  const [selected, setSelected] = useState<DeletedJob>();
  const zone = useZone();
  return (
    <>
      <PageHeader title="Recently deleted jobs">
        <p>A job can be restored for as long as the audit log keeps its deletion.</p>
      </PageHeader>
      <ErrorMessage error={found.error} />
      <div className="filters">
        <input
          type="search"
          aria-label="Name"
          placeholder="Name"
          value={read('q')}
          onChange={({ target }) => write('q', target.value)}
        />
      </div>
      <section className="card">
        <ol className="changes job-entries">
          {jobs?.map((job) => (
            <li key={job.name}>
              <div>
                <Link href={`/jobs/${encodeSegment(job.name)}`}>
                  <b>{job.name}</b>
                </Link>
                <Allowed to="version-restore">
                  <button
                    type="button"
                    className="small"
                    aria-label={`Restore ${job.name}`}
                    onClick={() => setSelected(job)}
                  >
                    Restore …
                  </button>
                </Allowed>
              </div>
              <p className="soft">
                Deleted {formatTimeWithZone(job.deleted_at, zone)}
                {job.deleted_by !== null && ` by ${job.deleted_by}`}
              </p>
            </li>
          ))}
        </ol>
        {jobs?.length === 0 && <p className="soft none">{find === '' ? 'No deleted jobs' : 'No matching jobs'}</p>}
        {jobs?.length === SHOWN_MAX && (
          <p className="soft">These are the last {SHOWN_MAX}. Search to find older ones.</p>
        )}
      </section>
      {selected !== undefined && <RestoreDialog job={selected} onClose={() => setSelected(undefined)} />}
    </>
  );
}

function RestoreDialog({ job, onClose }: { readonly job: DeletedJob; readonly onClose: () => void }): ReactNode {
  const [, navigate] = useLocation();
  const actions = useJobActions();
  const versions = useApi<readonly Version[]>(`/v1/jobs/${encodeSegment(job.name)}/versions`);
  const paused = versions.data?.body[0]?.paused ?? null;
  const refusal = actions.data?.find(({ hasFailed }) => hasFailed);
  const onSuccess = ([result]: readonly ActionResult[]): void => {
    if (result?.hasFailed) return;
    showToast(`${job.name} was restored.`);
    navigate(`/jobs/${encodeSegment(job.name)}`);
  };
  return (
    <Dialog
      title={`Restore ${job.name}?`}
      yes="Restore"
      isReady={!actions.isDisabled}
      onNo={onClose}
      onYes={() =>
        actions.mutate({ jobs: [job.name], order: (name) => restoreDeleted(name, job.version) }, { onSuccess })
      }
    >
      {paused !== null && isPaused({ paused }) ? (
        <p>The job returns paused, as at its deletion{paused.reason && `: ${paused.reason}`}.</p>
      ) : (
        <p>Unless it was disabled, the job starts running again.</p>
      )}
      <RestoreLimits action="Restoring" jobs={[job.name]} />
      {refusal !== undefined && (
        <p className="fault" role="alert">
          {job.name} <ServerText>{refusal.text}</ServerText>
        </p>
      )}
    </Dialog>
  );
}
