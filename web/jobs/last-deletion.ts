/** The jobs that the user deleted last, in the order of their deletion. They outlast the page that deleted them. */
import { useSyncExternalStore } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { authEvents } from '../api/token-store.ts';

let deleted: readonly Job[] = [];
const listeners = new Set<() => void>();

export function useLastDeletion(): readonly Job[] {
  return useSyncExternalStore(subscribe, () => deleted);
}

export function noteDeleted(job: Job): void {
  publish([...deleted, job]);
}

export function noteRestored(name: string): void {
  publish(deleted.filter((job) => job.name !== name));
}

export function forgetDeletion(): void {
  publish([]);
}

authEvents.addEventListener('changed', forgetDeletion);

function publish(next: readonly Job[]): void {
  deleted = next;
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
