/** Reports why a Kubernetes Job is not starting (an obstacle), and fails the attempt if it never will. */

import { AttemptFailure } from '../../attempt-failure.ts';
import {
  formatReason,
  hasStarted,
  type Job,
  type List,
  mainContainerOf,
  type Named,
  obstacleOf,
  type Pod,
} from './kubernetes-status.ts';
import type { KubernetesApi } from './system-kubernetes-api.ts';

/** Interval between event queries, each of which is an API request. */
const EVENTS_MS = 3_000;
/** Limit on distinct notices, because the message may change with every poll. */
const NOTICES_MAX = 20;

interface Event extends Named {
  readonly reason?: string;
  readonly message?: string;
  readonly lastTimestamp?: string | null;
  readonly eventTime?: string | null;
}

export class Obstacles {
  readonly #api: KubernetesApi;
  readonly #events: string;
  readonly #write: (text: string) => void;
  readonly #beginMs: number;
  readonly #reported = new Set<string>();
  /** Why the Job is currently waiting; empty if unknown. */
  last = '';
  #blockedSinceMs: number | null = null;
  #eventsAtMs = performance.now();
  #warning = '';

  constructor(api: KubernetesApi, namespace: string, write: (text: string) => void, beginMs: number) {
    this.#api = api;
    this.#events = `/api/v1/namespaces/${encodeURIComponent(namespace)}/events`;
    this.#write = write;
    this.#beginMs = beginMs;
  }

  /** Call periodically. Throws an `AttemptFailure` if the work will not start. */
  async check(job: Job | undefined, pods: readonly Pod[]): Promise<void> {
    const obstacle = obstacleOf(job, pods);
    const text = obstacle?.text ?? (await this.#warningOf(job, pods));
    const nowMs = performance.now();
    this.#blockedSinceMs = obstacle?.isInPod === true ? (this.#blockedSinceMs ?? nowMs) : null;
    this.last = text;
    if (text === '') return;
    const isTooLong = this.#blockedSinceMs !== null && nowMs - this.#blockedSinceMs >= this.#beginMs;
    if (obstacle?.isPermanent === true || isTooLong) throw new AttemptFailure(text, `kubernetes: ${text}`);
    if (this.#reported.has(text) || this.#reported.size >= NOTICES_MAX) return;
    this.#reported.add(text);
    this.#write(`carillon: the Job waits: ${text}\n`);
  }

  /** Returns the latest warning event, the only sign of a full quota or missing volume. Empty if none is readable. */
  async #warningOf(job: Job | undefined, pods: readonly Pod[]): Promise<string> {
    const containers = pods.flatMap(({ status }) => status?.containerStatuses ?? []);
    if (job === undefined || containers.some((one) => one.name === mainContainerOf(job) && hasStarted(one))) return '';
    if (performance.now() - this.#eventsAtMs < EVENTS_MS) return this.#warning;
    this.#eventsAtMs = performance.now();
    const { uid } = (pods.at(-1) ?? job).metadata;
    const selector = encodeURIComponent(`type=Warning,involvedObject.uid=${uid}`);
    const ask = this.#api.ask<List<Event>>('GET', `${this.#events}?fieldSelector=${selector}`);
    const events = (await ask.catch(() => undefined))?.items ?? [];
    const newest = events.toSorted((left, right) => timeOf(left).localeCompare(timeOf(right))).at(-1);
    this.#warning = newest === undefined ? '' : formatReason(newest.reason, newest.message);
    return this.#warning;
  }
}

function timeOf({ lastTimestamp, eventTime }: Event): string {
  return lastTimestamp ?? eventTime ?? '';
}
