/** Tracks a set of Kubernetes objects by list and watch, and keeps the last known state of deleted ones. */

import { setTimeout as pause } from 'node:timers/promises';
import type { List, Named } from './kubernetes-status.ts';
import { ApiRejection, ApiUnavailable, type KubernetesApi, retryWhileUnavailable } from './system-kubernetes-api.ts';

/** The server ends each watch after this time. */
const WATCH_SECONDS = 300;
/** Pause between lists, which serve as polling if the service account may not watch. */
const LIST_MS = 1_000;

interface Change<Item> {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'ERROR';
  readonly object: Item;
}

export class WatchedObjects<Item extends Named> {
  readonly #api: KubernetesApi;
  readonly #path: string;
  readonly #changed: () => void;
  readonly #known = new Map<string, { readonly item: Item; readonly isGone: boolean }>();
  #isListed = false;

  /** `path` is a list path with a selector. */
  constructor(api: KubernetesApi, path: string, changed: () => void) {
    this.#api = api;
    this.#path = path;
    this.#changed = changed;
  }

  /** Watches until `signal` aborts. Throws an `AttemptFailure` if listing is rejected. */
  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const version = await retryWhileUnavailable(signal, () => this.list());
      try {
        await this.#watch(version, signal);
      } catch (error) {
        // The watch was cut off, has expired (410) or is forbidden. The next list catches up.
        if (error instanceof ApiUnavailable) await pause(error.againMs, undefined, { signal }).catch(() => {});
        else if (!(error instanceof ApiRejection)) throw error;
      }
      await pause(LIST_MS, undefined, { signal }).catch(() => {});
    }
  }

  async list(): Promise<string> {
    const list = await this.#api.ask<List<Item>>('GET', this.#path);
    const items = list?.items ?? [];
    for (const [uid, { item }] of this.#known) this.#known.set(uid, { item, isGone: true });
    for (const item of items) this.#known.set(item.metadata.uid, { item, isGone: false });
    this.#isListed = true;
    this.#changed();
    return list?.metadata?.resourceVersion ?? '';
  }

  get all(): readonly Item[] {
    return [...this.#known.values()].map(({ item }) => item);
  }

  /** True if no matching object exists any more. False until the first list has arrived. */
  get isGone(): boolean {
    return this.#isListed && [...this.#known.values()].every(({ isGone }) => isGone);
  }

  async #watch(version: string, signal: AbortSignal): Promise<void> {
    const watch = `${this.#path}&watch=true&timeoutSeconds=${WATCH_SECONDS}&resourceVersion=${encodeURIComponent(version)}`;
    let rest = '';
    for await (const text of this.#api.read(watch, signal)) {
      const lines = `${rest}${text}`.split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) if (!this.#take(JSON.parse(line) as Change<Item>)) return;
    }
  }

  /** Returns false if the watch has failed. */
  #take({ type, object }: Change<Item>): boolean {
    if (type === 'ERROR') return false;
    this.#known.set(object.metadata.uid, { item: object, isGone: type === 'DELETED' });
    this.#changed();
    return true;
  }
}
