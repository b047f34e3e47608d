/** A job that is quarantined after an internal error, and the button that releases it. */
import type { ReactNode } from 'react';
import type { Job } from '../../src/api/rows/job-answers.ts';
import { part } from '../api.ts';
import { useOrders } from '../data.ts';
import { say } from '../notices.ts';
import { clockAndZone } from '../time.ts';
import { capital } from '../words.ts';
import { Allowed } from './allowed.tsx';

export function quarantineText({ since, index }: NonNullable<Job['quarantine']>, zone: string): string {
  return `Cause: an internal error (${clockAndZone(since, zone)}). The job starts no runs until it is released. The server log has the stack trace (index ${index}).`;
}

export function ReleaseButton({ job }: { readonly job: string }): ReactNode {
  const orders = useOrders();
  // A promise, because this button may be gone before the response arrives, and `mutate` would then drop its callbacks.
  const release = (): Promise<void> =>
    orders.mutateAsync([{ method: 'POST', path: `/v1/jobs/${part(job)}/unquarantine` }]).then(
      () => say(`${job} is released from quarantine.`),
      (error: Error) => say(`${capital(error.message)}.`),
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
