/** Creates, finds and deletes the Kubernetes Jobs of an attempt and of the earlier attempts that it retries. */

import { setTimeout as pause } from 'node:timers/promises';
import { AttemptFailure } from '../../attempt-failure.ts';
import type { ClientContext } from '../common/client-context.ts';
import {
  hasSameOptions,
  isOwn,
  type JobContext,
  type JobManifest,
  type KubernetesOptions,
  targetSelector,
} from './kubernetes-job.ts';
import { endOf, isActivePhase, type Job, type List, type Named, type Pod } from './kubernetes-status.ts';
import { ApiRejection, type KubernetesApi, retryWhileUnavailable } from './system-kubernetes-api.ts';

const POLL_MS = 1_000;
/** How long to wait for an earlier attempt's pods to disappear. Those on a dead machine may never do so. */
const GONE_MS = 600_000;

export class AttemptJobs {
  readonly #api: KubernetesApi;
  readonly #context: JobContext & Pick<ClientContext, 'signal' | 'write'>;
  readonly #jobs: string;
  readonly #pods: string;

  constructor(api: KubernetesApi, namespace: string, context: JobContext & Pick<ClientContext, 'signal' | 'write'>) {
    const space = `namespaces/${encodeURIComponent(namespace)}`;
    this.#api = api;
    this.#context = context;
    this.#jobs = `/apis/batch/v1/${space}/jobs`;
    this.#pods = `/api/v1/${space}/pods`;
  }

  /** Returns the Job created for this attempt before the node restarted. Throws an `AttemptFailure` if it is gone. */
  async begun(): Promise<string> {
    const found = await retryWhileUnavailable(this.#context.signal, () => this.#list<Job>(this.#jobs));
    const name = found.at(-1)?.metadata.name;
    if (name !== undefined) return name;
    const reason = 'its Job was gone when the node came back';
    throw new AttemptFailure(reason, `kubernetes: ${reason}`, null, 'lost');
  }

  /**
   * Returns an equivalent running or successful Job from an earlier attempt whose node was lost. Otherwise deletes the
   * earlier Jobs, waits until their pods have stopped, and returns undefined.
   */
  async takenOver(options: KubernetesOptions): Promise<string | undefined> {
    const { signal, write } = this.#context;
    const untilMs = performance.now() + GONE_MS;
    for (let isFirst = true; ; isFirst = false) {
      // If the very first request cannot connect, the address is misconfigured, so do not retry.
      const jobs = await retryWhileUnavailable(
        signal,
        () => this.#list<Job>(this.#jobs),
        ({ isThere }) => isThere || !isFirst,
      );
      const reusable = jobs.find((job) => hasSameOptions(job.metadata.labels, options) && isReusable(job));
      if (reusable !== undefined) {
        write(`carillon: following the Job ${reusable.metadata.name} of an earlier attempt\n`);
        return reusable.metadata.name;
      }
      if (await this.#areGone(jobs)) return undefined;
      if (isFirst) write('carillon: waiting until the pods of an earlier attempt are gone\n');
      if (signal.aborted) throw new AttemptFailure('stopped');
      if (performance.now() > untilMs) throw new AttemptFailure('the pods of an earlier attempt do not end');
      await pause(POLL_MS, undefined, { signal }).catch(() => {});
    }
  }

  async create(manifest: JobManifest): Promise<string> {
    const { signal } = this.#context;
    if (signal.aborted) throw new AttemptFailure('stopped');
    // By default, the API server drops an unknown field with only a warning.
    const path = `${this.#jobs}?fieldValidation=Strict`;
    await retryWhileUnavailable(signal, () => this.#api.ask('POST', path, manifest)).catch((error: unknown) => {
      // 409: an earlier request created the Job, but its response was lost.
      if (!(error instanceof ApiRejection) || error.status !== 409) throw error;
    });
    return manifest.metadata.name;
  }

  /** The pods get TERM, and the Job disappears once they are gone. */
  async remove(name: string): Promise<void> {
    await this.#api.ask('DELETE', `${this.#jobs}/${name}?propagationPolicy=Foreground`);
  }

  /** Deletes the Jobs and waits until no pod is active, or until `signal` aborts. */
  async removeAll(signal: AbortSignal): Promise<void> {
    while (!(await retryWhileUnavailable(signal, async () => this.#areGone(await this.#list<Job>(this.#jobs))))) {
      await pause(POLL_MS, undefined, { signal });
    }
  }

  async #areGone(jobs: readonly Job[]): Promise<boolean> {
    for (const { metadata } of jobs) if (metadata.deletionTimestamp === undefined) await this.remove(metadata.name);
    if (jobs.length > 0) return false;
    const pods = await this.#list<Pod>(this.#pods);
    return !pods.some(({ status }) => isActivePhase(status?.phase));
  }

  async #list<Item extends Named>(path: string): Promise<readonly Item[]> {
    const selector = encodeURIComponent(targetSelector(this.#context));
    const list = await this.#api.ask<List<Item>>('GET', `${path}?labelSelector=${selector}`);
    return (list?.items ?? []).filter(({ metadata }) => isOwn(metadata.labels, this.#context));
  }
}

function isReusable(job: Job): boolean {
  const end = endOf(job, [], false);
  return job.metadata.deletionTimestamp === undefined && (end === undefined || end.outcome === 'succeeded');
}
