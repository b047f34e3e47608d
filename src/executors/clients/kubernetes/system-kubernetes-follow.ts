/**
 * Follows a Job and its pods' logs until it finishes, recovering from dropped connections.
 *
 *  watch the Job and its pods ─► finished? ─► remaining logs ─► outcome
 *                                    └ no: what is blocking it? ─► output; the reason, if it never starts
 */
import { AttemptFailure } from '../../attempt-failure.ts';
import { endAsReported } from '../../report-text.ts';
import { isDoneWithin } from '../common/abortable.ts';
import type { ClientContext } from '../common/client-context.ts';
import { ContainerLog } from './kubernetes-log.ts';
import { endOf, hasStarted, type Job, type JobEnd, mainContainerOf, type Pod, reportOf } from './kubernetes-status.ts';
import { type KubernetesApi, retryWhileUnavailable } from './system-kubernetes-api.ts';
import { Obstacles } from './system-kubernetes-obstacles.ts';
import { WatchedObjects } from './system-kubernetes-watch.ts';

export interface FollowLimits {
  readonly logEndMs: number;
  /** How long a scheduled pod may keep failing to start the work. */
  readonly beginMs: number;
}

const LIMITS: FollowLimits = { logEndMs: 10_000, beginMs: 300_000 };
/** Interrupted logs are resumed after this delay, or sooner if something changes. */
const POLL_MS = 1_000;

export interface JobRef {
  readonly namespace: string;
  readonly name: string;
}

type Followed = Pick<ClientContext, 'write' | 'signal'>;

/** Returns the Job's result, or throws an `AttemptFailure` if it does not succeed. */
export async function follow(
  api: KubernetesApi,
  { namespace, name }: JobRef,
  { write, signal }: Followed,
  limits = LIMITS,
): Promise<unknown> {
  const space = `namespaces/${encodeURIComponent(namespace)}`;
  const over = new AbortController();
  const changes = new ChangeSignal();
  const jobs = new WatchedObjects<Job>(
    api,
    `/apis/batch/v1/${space}/jobs?fieldSelector=metadata.name%3D${name}`,
    changes.ring,
  );
  const pods = new WatchedObjects<Pod>(api, `/api/v1/${space}/pods?labelSelector=job-name%3D${name}`, changes.ring);
  const logs = new PodLogs(api, `/api/v1/${space}/pods`, write, over.signal);
  const obstacles = new Obstacles(api, namespace, write, limits.beginMs);
  signal.addEventListener('abort', changes.ring);
  const watches = Promise.all([jobs.follow(over.signal), pods.follow(over.signal)]);
  try {
    for (;;) {
      await Promise.race([changes.wait(POLL_MS), watches]);
      if (signal.aborted && obstacles.last !== '') throw new AttemptFailure(obstacles.last, '', null, 'held');
      const job = jobs.all.at(-1);
      const hasEnded = endOf(job, pods.all, jobs.isGone) !== undefined;
      // Once the Job has finished, a fresh list is sure to include all its pods.
      if (hasEnded) await retryWhileUnavailable(signal, () => pods.list());
      const reads = logs.read(pods.all, job === undefined ? '' : mainContainerOf(job));
      const end = endOf(job, pods.all, jobs.isGone);
      if (end === undefined) {
        await obstacles.check(job, pods.all);
        continue;
      }
      if (!(await isDoneWithin(limits.logEndMs, signal, reads)))
        write('carillon: timed out waiting for the end of the log\n');
      return endAsReported(reportOf(job, pods.all), failureOf(end, signal), write);
    }
  } finally {
    signal.removeEventListener('abort', changes.ring);
    over.abort();
    watches.catch(() => {});
  }
}

/** Returns undefined if the Job succeeded. */
function failureOf({ outcome, reason, reasonCode, exitCode }: JobEnd, signal: AbortSignal): AttemptFailure | undefined {
  if (outcome === 'succeeded') return undefined;
  if (signal.aborted) return new AttemptFailure('stopped');
  const text = reasonCode === 'exit-status' ? '' : `kubernetes: ${reason}`;
  return new AttemptFailure(reason, text, exitCode, outcome, undefined, reasonCode);
}

class PodLogs {
  readonly #open: (pod: string, container: string, after: string) => AsyncIterable<string>;
  readonly #write: (text: string) => void;
  readonly #signal: AbortSignal;
  readonly #logs = new Map<string, ContainerLog>();

  constructor(api: KubernetesApi, pods: string, write: (text: string) => void, signal: AbortSignal) {
    this.#open = (pod, container, after) => {
      const since = after === '' ? '' : `&sinceTime=${encodeURIComponent(after)}`;
      return api.read(`${pods}/${pod}/log?container=${container}&follow=true&timestamps=true${since}`, signal);
    };
    this.#write = write;
    this.#signal = signal;
  }

  /** Call periodically. Resolves when the currently available logs have been read. */
  async read(pods: readonly Pod[], work: string): Promise<void> {
    const reads = pods.flatMap(({ metadata, status: { initContainerStatuses = [], containerStatuses = [] } = {} }) =>
      [...initContainerStatuses, ...containerStatuses]
        .filter((one) => (one.name === work ? hasStarted(one) : one.state?.terminated?.exitCode))
        .map(({ name, state }) => this.#logOf(metadata.name, name).follow(state?.running !== undefined)),
    );
    await Promise.all(reads);
  }

  #logOf(pod: string, container: string): ContainerLog {
    const key = `${pod}/${container}`;
    const open = (after: string): AsyncIterable<string> => this.#open(pod, container, after);
    return this.#logs.getOrInsertComputed(key, () => new ContainerLog(open, this.#write, this.#signal));
  }
}

class ChangeSignal {
  #hasRung = false;
  #wake = (): void => {};

  readonly ring = (): void => {
    this.#hasRung = true;
    this.#wake();
  };

  /** Resolves on the next notification, or after `ms`. */
  async wait(ms: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      timer = setTimeout(resolve, this.#hasRung ? 0 : ms);
    });
    clearTimeout(timer);
    this.#hasRung = false;
  }
}
