/** Starts the thread for Raft and the scheduler early, so that it loads its modules in parallel with the main one. */
import { startThreadWorker, type ThreadWorker } from '../actors/worker-thread.ts';
// Creates the table of handles, which the thread must inherit.
import '../store/system-level-handles.ts';

/** The name by which main-thread actors address this thread. */
export const THREAD = 'consensus';
export const ENTRY = new URL('./consensus.worker.js', import.meta.url);

let early: ThreadWorker | undefined;

export function startWorkerEarly(): void {
  early ??= startThreadWorker({ name: THREAD, entry: ENTRY, peer: 'main' });
}

/** Returns the prestarted thread to the first caller only. */
export function takeEarlyWorker(): ThreadWorker | undefined {
  const worker = early;
  early = undefined;
  return worker;
}
