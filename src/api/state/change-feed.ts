/**
 * Notifies listeners on this thread of state changes that have reached the disk. The state actor, which may be on
 * another thread, collects changes only while there is a listener. Each listener first gets "all changed", and misses
 * nothing after that.
 */

import type { Actor } from '../../actors/actor.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { ALL_CHANGED, type Changes, hasNoChanges, NOTHING_CHANGED } from '../../scheduler/storage/changes.ts';
import type { ConfigurationMessage, Progress } from '../../scheduler/storage/state-actor.ts';
import type { DamageUpdate } from '../../store/damage-status.ts';
import type { DiskReader } from './disk-reader.ts';

/** `index` is the applied index on disk. */
export type ChangeListener = (changes: Changes, index: number) => void;

export class ChangeFeed {
  readonly #follow: (isOn: boolean) => void;
  readonly #listeners = new Set<ChangeListener>();
  #leader = '';
  #index = 0;
  /** Whether the state actor has confirmed that it collects changes. Until then, listeners are not notified. */
  #isFollowing = false;

  /** `follow` turns the state actor's change collection on or off. */
  constructor(follow: (isOn: boolean) => void) {
    this.#follow = follow;
  }

  listen(listener: ChangeListener): () => void {
    // Wrap the listener, so that subscribing the same function twice creates two subscriptions.
    const own: ChangeListener = (changes, index) => listener(changes, index);
    this.#listeners.add(own);
    if (this.#listeners.size === 1) {
      this.#isFollowing = false;
      this.#follow(true);
    } else if (this.#isFollowing) own(ALL_CHANGED, this.#index);
    return () => {
      if (this.#listeners.delete(own) && this.#listeners.size === 0) this.#follow(false);
    };
  }

  /** Once this returns, listeners have been notified of every change up to `storedIndex`. */
  onProgress({ changes, leader, term, isReady, storedIndex }: Progress): void {
    this.#index = storedIndex;
    const newLeader = `${leader} ${term} ${isReady}`;
    const isOtherLeader = newLeader !== this.#leader;
    this.#leader = newLeader;
    if (!this.#isFollowing && changes !== undefined) {
      this.#isFollowing = true;
      this.#notify(ALL_CHANGED);
    } else if (isOtherLeader) this.#notify({ ...(changes ?? NOTHING_CHANGED), nodes: true, cluster: true });
    else if (changes !== undefined) this.#notify(changes);
  }

  onConfiguration(): void {
    this.#notify({ ...NOTHING_CHANGED, cluster: true });
  }

  #notify(changes: Changes): void {
    if (!this.#isFollowing || hasNoChanges(changes)) return;
    for (const listener of this.#listeners) listener(changes, this.#index);
  }
}

/** Updates pushed to the backend, so that it can answer without querying other actors. */
export type BackendMessage =
  | Progress
  | ConfigurationMessage
  | NatsProblemMessage
  | DamageUpdate
  | { readonly type: 'events'; readonly events: readonly StateEvent[] };

/** Why a NATS connection of the consensus thread is down; `problem` is null once it has recovered. */
export interface NatsProblemMessage {
  readonly type: 'nats-problem';
  readonly purpose: string;
  readonly problem: string | null;
}

export const NO_PROGRESS: Progress = {
  type: 'progress',
  commitIndex: 0,
  appliedIndex: 0,
  storedIndex: 0,
  loggedMs: 0,
  role: 'follower',
  isReady: false,
  term: 0,
  leader: null,
  storageName: 'state',
};

/** Dispatches each update to its listener. `onJobDeleted` releases whatever is held for the job. */
export function createBackendActor(listeners: {
  readonly onProgress: (progress: Progress) => void;
  readonly onConfiguration: (message: ConfigurationMessage) => void;
  readonly onNatsProblem: (message: NatsProblemMessage) => void;
  readonly onDamage: (update: DamageUpdate) => void;
  readonly onJobDeleted: (uid: string, name: string) => void;
}): () => Actor<BackendMessage> {
  const { onProgress, onConfiguration, onNatsProblem, onDamage, onJobDeleted } = listeners;
  return () => ({
    receive(message) {
      if (message.type === 'progress') return onProgress(message);
      if (message.type === 'configuration') return onConfiguration(message);
      if (message.type === 'damage') return onDamage(message);
      if (message.type === 'nats-problem') return onNatsProblem(message);
      for (const event of message.events) if (event.type === 'job-deleted') onJobDeleted(event.uid, event.name);
    },
  });
}

/** Above this many changed jobs, an event says `all` and clients reload everything. */
export const NAMED_JOBS_MAX = 200;
const CACHE_MAX = 10_000;

/** Translates job UIDs in changes to names, once for all listeners. Also knows the names of just-deleted jobs. */
export class JobNames {
  readonly #reader: DiskReader;
  readonly #names = new Map<string, string>();
  #newest: { readonly changes: Changes; readonly named: Changes } | null = null;

  constructor(reader: DiskReader) {
    this.#reader = reader;
  }

  /** Omits jobs that were deleted too long ago for their names to be known. */
  named(changes: Changes): Changes {
    if (this.#newest?.changes !== changes)
      this.#newest = { changes, named: { ...changes, jobs: this.#namesOf(changes) } };
    return this.#newest.named;
  }

  keep(uid: string, name: string): void {
    const [oldest] = this.#names.keys();
    if (this.#names.size >= CACHE_MAX && oldest !== undefined) this.#names.delete(oldest);
    this.#names.set(uid, name);
  }

  #namesOf({ jobs }: Changes): Changes['jobs'] {
    if (jobs === 'all' || jobs.length > NAMED_JOBS_MAX) return 'all';
    return jobs.flatMap((uid) => this.#nameOf(uid) ?? []);
  }

  #nameOf(uid: string): string | undefined {
    const known = this.#names.get(uid);
    if (known !== undefined) return known;
    const name = this.#reader.get(keys.job(uid))?.job.name;
    if (name !== undefined) this.keep(uid, name);
    return name;
  }
}
