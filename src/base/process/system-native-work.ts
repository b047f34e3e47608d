/**
 * Tracks this thread's pending calls to native add-ons. LevelDB is shared between threads but owned by the first to
 * open it. If that thread exits while another is reading, the process dies with SIGSEGV instead of its exit code. So
 * before a thread or the process exits, it waits for pending calls and starts no new ones. The wait is bounded, since a
 * disk may hang. LevelDB's own wait for a running compaction, when its last handle closes, is not.
 */

import { ignoringStopped, stackOf } from '../errors.ts';

const inFlight = new Set<Promise<unknown>>();
const closers = new Set<() => Promise<void>>();
let isExiting = false;

/** Returns false once the process is about to exit. */
export function mayStartNativeWork(): boolean {
  return !isExiting;
}

export function trackNativeWork<Result>(work: Promise<Result>): Promise<Result> {
  inFlight.add(work);
  const forget = (): void => {
    inFlight.delete(work);
  };
  work.then(forget, forget);
  return work;
}

/** Resolves when this thread has no pending native calls, or after one second. */
export async function untilNoNativeWork(): Promise<void> {
  const endMs = performance.now() + NATIVE_WORK_MS;
  while (inFlight.size > 0 && performance.now() < endMs) {
    let timer: NodeJS.Timeout | undefined;
    const rest = new Promise((resolve) => {
      timer = setTimeout(resolve, endMs - performance.now());
    });
    await Promise.race([Promise.allSettled(inFlight), rest]);
    clearTimeout(timer);
  }
}

/** Has `exitWithCode` call `close` once this thread's native calls have ended. Returns a function that cancels this. */
export function closeBeforeExit(close: () => Promise<void>): () => void {
  closers.add(close);
  return () => void closers.delete(close);
}

export function exitWithCode(code: number): void {
  // Timers keep running during the wait, and the storage refuses their reads. A crash would end the wait early.
  if (!isExiting) process.on('uncaughtException', ignoringStopped(printError));
  isExiting = true;
  void untilNoNativeWork().then(async () => {
    for (const close of closers) void trackNativeWork(close());
    await untilNoNativeWork();
    process.exit(code);
  });
}

/** Unlike a plain write, the console ignores a broken stream, which would raise another exception. */
function printError(error: unknown): void {
  console.error(stackOf(error));
}

const NATIVE_WORK_MS = 1_000;
