/** Actions on jobs, such as run, pause and delete. */

import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import type { Version } from '../../src/api/audit/schemas.ts';
import type { Job } from '../../src/api/job-schemas.ts';
import { isPaused, needsPayload } from '../api/api-types.ts';
import { ApiError, encodeSegment, fetchJson, isOutcomeUnknown, query, type Reply, selection } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { client } from '../api/queries.ts';
import { recordWarning } from '../api/write-warnings.ts';
import { noteDeleted, noteRestored } from './last-deletion.ts';

/** Resolves to a phrase that follows the job's name in the result message. */
export type JobAction = (job: string) => Promise<string>;

export interface ActionResult {
  readonly job: string;
  readonly text: string;
  readonly hasFailed: boolean;
}

export const runJob: JobAction = async (job) => {
  const { body } = await fetchJson<Job>(`/v1/jobs/${encodeSegment(job)}`);
  if (needsPayload(body)) throw new ApiError(409, 'it is a queue, so use “Enqueue …” on its page');
  await post(job, 'run?wait=false');
  return 'was started';
};

export const resumeJob: JobAction = async (job) => resumeResult((await post(job, 'resume')).body);

/** Lifts the pause on `label`, which resumes all jobs with that label. */
export function resumeLabel(label: string): JobAction {
  const [key = '', value = ''] = label.split(/=(.*)/s, 2);
  return async (job) => {
    await fetchJson(`/v1/resume${selection({ [`metadata[${key}]`]: value })}`, { method: 'POST' });
    return resumeResult((await fetchJson<Job>(`/v1/jobs/${encodeSegment(job)}`)).body);
  };
}

export const enableJob: JobAction = async (job) => {
  const suspension = suspensionOf((await post(job, 'enable')).body);
  return suspension === undefined ? 'is enabled' : `is enabled, but will not run yet: ${suspension}`;
};

export const disableJob: JobAction = async (job) => {
  // Undo must not enable a job that was already disabled.
  const { disabled } = (await fetchJson<Job>(`/v1/jobs/${encodeSegment(job)}`)).body;
  if (disabled) return 'was already disabled';
  await post(job, 'disable');
  return DISABLED;
};

const DISABLED = 'is disabled';

/** Returns the jobs whose change can be undone, and the action that undoes it. */
export function undoOf(outcomes: readonly ActionResult[]): {
  readonly jobs: readonly string[];
  readonly order: JobAction;
} {
  return { jobs: outcomes.filter(({ text }) => text === DISABLED).map(({ job }) => job), order: enableJob };
}

export const deleteJob: JobAction = (job) => remove(job, {});

/** `UndoDeletion` reports this result. */
export const DELETED = 'was deleted';

/** Deletes the job only if it has not changed since the user saw it. */
export function deleteVersion(job: Job): JobAction {
  return (name) => remove(name, { 'If-Match': `"${job.modified_index}"` });
}

async function remove(name: string, headers: Readonly<Record<string, string>>): Promise<string> {
  const path = `/v1/jobs/${encodeSegment(name)}`;
  const { body } = await fetchJson<Job>(path, { method: 'DELETE', headers });
  noteDeleted(body);
  return DELETED;
}

/** Never replaces a job that has taken the name since. */
export async function restoreDeleted(name: string, version: number): Promise<string> {
  const path = `/v1/jobs/${encodeSegment(name)}/versions/${version}/restore`;
  await fetchJson(path, { method: 'POST', headers: { 'If-None-Match': '*' } }).catch((error: unknown) => {
    throw error instanceof ApiError && error.status === 412
      ? new ApiError(412, 'a job with this name exists again')
      : error;
  });
  noteRestored(name);
  return 'was restored';
}

/** The server also restores a job's own pause. */
export function undoDeletion(deleted: readonly Job[]): JobAction {
  return async (name) => {
    const path = `/v1/jobs/${encodeSegment(name)}`;
    const index = deleted.find((job) => job.name === name)?.modified_index ?? 0;
    const { body: versions } = await fetchJson<readonly Version[]>(`${path}/versions?consistent=true`);
    const last = versions.find(({ version }) => version <= index);
    if (last === undefined) throw new ApiError(404, 'its definition is no longer retained');
    return restoreDeleted(name, last.version);
  };
}

export interface Pause {
  readonly reason: string;
  readonly until: string;
}

/** `shouldHold` also sets `on_pause: hold`. */
export function pauseJob(pause: Pause, shouldHold: boolean): JobAction {
  return async (job) => {
    const { body } = await post(job, `pause${query({ ...pause, hold: shouldHold ? 'true' : '' })}`);
    if (!shouldHold || body.on_pause === 'hold') return 'is paused';
    const path = `/v1/queues/${encodeSegment(job)}`;
    // The pause has taken effect, so a failure here must not be reported as "not changed".
    await fetchJson(path, { method: 'PUT', body: { on_pause: 'hold' } }).catch((error: unknown) =>
      recordWarning(path, [{ message: `it is paused, but on_pause was not saved: ${textOf(error)}` }]),
    );
    return 'is paused';
  };
}

export function suspensionOf(job: Job): string | undefined {
  if (job.disabled) return 'it is disabled';
  if (!isPaused(job)) return undefined;
  const label = job.paused?.label;
  if (label === undefined) return 'it is paused';
  return label === null ? 'all jobs are paused' : `all jobs with ${label} are paused`;
}

function resumeResult(job: Job): string {
  const suspension = suspensionOf(job);
  return suspension === undefined ? 'was resumed' : `will not run yet: ${suspension}`;
}

function post(job: string, rest: string): Promise<Reply<Job>> {
  return fetchJson<Job>(`/v1/jobs/${encodeSegment(job)}/${rest}`, { method: 'POST' });
}

/** Applies an action to jobs in sequence. Continues after a rejection, but stops if an outcome is unknown. */
export function useJobActions() {
  const isCrossOrigin = useOriginError() !== undefined;
  const [done, setDone] = useState(0);
  const mutation = useMutation({
    mutationFn: async ({ jobs, order }: { readonly jobs: readonly string[]; readonly order: JobAction }) => {
      const outcomes = new Map<string, ActionResult>();
      let isUnknown = false;
      const applyTo = async (job: string): Promise<ActionResult> => {
        if (isUnknown) return { job, text: 'was skipped', hasFailed: true };
        try {
          return { job, text: await order(job), hasFailed: false };
        } catch (error) {
          isUnknown = isOutcomeUnknown(error);
          const state = isUnknown ? 'may or may not have been changed' : 'was not changed';
          return { job, text: `${state}: ${textOf(error)}`, hasFailed: true };
        }
      };
      // Retry rejected deletions: a parent can be deleted once its children are gone.
      for (let left = jobs; left.length > 0;) {
        for (const job of left) {
          setDone(outcomes.size);
          outcomes.set(job, await applyTo(job));
        }
        const refused = left.filter((job) => outcomes.get(job)?.hasFailed);
        left = order === deleteJob && !isUnknown && refused.length < left.length ? refused : [];
      }
      return [...outcomes.values()];
    },
    // Not awaited, or the page of a deleted job would unmount before it could navigate away.
    onSettled: () => void client.invalidateQueries(),
  });
  return { ...mutation, done, isDisabled: mutation.isPending || isCrossOrigin };
}

function textOf(error: unknown): string {
  return error instanceof ApiError ? error.message : 'the server did not respond';
}
