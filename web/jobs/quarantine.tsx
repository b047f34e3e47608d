/** A job that is quarantined after an internal error, and the button that releases it. */
import type { ReactNode } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { Allowed } from '../api/permissions.ts';
import { useWrites } from '../api/queries.ts';
import { showServerToast, showToast } from '../components/toast.ts';
import { capitalize } from '../format/text.ts';
import { formatTimeWithZone } from '../format/time.ts';

export function quarantineText({ since, index }: NonNullable<Job['quarantine']>, zone: string): string {
  return `Cause: an internal error (${formatTimeWithZone(since, zone)}). The job starts no runs until it is released. The server log has the stack trace (index ${index}).`;
}

export function ReleaseButton({ job }: { readonly job: string }): ReactNode {
  const orders = useWrites();
  // A promise, because this button may be gone before the response arrives, and `mutate` would then drop its callbacks.
  const release = (): Promise<void> =>
    orders.mutateAsync([{ method: 'POST', path: `/v1/jobs/${encodeSegment(job)}/unquarantine` }]).then(
      () => showToast(`${job} is released from quarantine.`),
      (error: Error) => showServerToast(`${capitalize(error.message)}.`),
    );
  return (
    <Allowed to="unquarantine">
      <button
        type="button"
        className="small"
        disabled={orders.isDisabled}
        aria-label={`Release: ${job}`}
        onClick={() => void release()}
      >
        Release
      </button>
    </Allowed>
  );
}
