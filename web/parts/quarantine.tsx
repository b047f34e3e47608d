/** A job that is quarantined after an internal error, and the button that releases it. */
import type { ReactNode } from 'react';
import type { Job } from '../../src/api/rows/job-answers.ts';
import { encodeSegment } from '../api.ts';
import { useWrites } from '../data.ts';
import { showToast } from '../notices.ts';
import { formatTimeWithZone } from '../time.ts';
import { capitalize } from '../words.ts';
import { Allowed } from './allowed.tsx';

export function quarantineText({ since, index }: NonNullable<Job['quarantine']>, zone: string): string {
  return `Cause: an internal error (${formatTimeWithZone(since, zone)}). The job starts no runs until it is released. The server log has the stack trace (index ${index}).`;
}

export function ReleaseButton({ job }: { readonly job: string }): ReactNode {
  const orders = useWrites();
  // A promise, because this button may be gone before the response arrives, and `mutate` would then drop its callbacks.
  const release = (): Promise<void> =>
    orders.mutateAsync([{ method: 'POST', path: `/v1/jobs/${encodeSegment(job)}/unquarantine` }]).then(
      () => showToast(`${job} is released from quarantine.`),
      (error: Error) => showToast(`${capitalize(error.message)}.`),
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
