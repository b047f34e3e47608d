/** The jobs that the user deleted last, in the order of their deletion. They outlast the page that deleted them. */
import { useSyncExternalStore } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { authEvents } from '../api/token-store.ts';
import { recordWarning } from '../api/write-warnings.ts';

let deleted: readonly Job[] = [];
const listeners = new Set<() => void>();

export function useLastDeletion(): readonly Job[] {
  return useSyncExternalStore(subscribe, () => deleted);
}

export function noteDeleted(job: Job): void {
  publish([...deleted, job]);
}

/** Also removes the server's warning about the deletion, which is out of date. */
export function noteRestored(name: string): void {
  recordWarning(`/v1/jobs/${encodeSegment(name)}`, []);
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
