/**
 * Tracks this thread's pending calls to native add-ons. LevelDB is shared between threads but owned by the first to
 * open it. If that thread exits while another is reading, the process dies with SIGSEGV instead of its exit code. So
 * before a thread or the process exits, it waits for pending calls and starts no new ones. The wait is bounded, since a
 * disk may hang.
 */

const underWay = new Set<Promise<unknown>>();
let isEnding = false;

/** Returns false once the process is about to exit. */
export function mayBeginNativeWork(): boolean {
  return !isEnding;
}

export function trackNativeWork<Result>(work: Promise<Result>): Promise<Result> {
  underWay.add(work);
  const forget = (): void => {
    underWay.delete(work);
  };
  work.then(forget, forget);
  return work;
}

/** Resolves when this thread has no pending native calls, or after one second. */
export async function untilNoNativeWork(): Promise<void> {
  const endMs = performance.now() + NATIVE_WORK_MS;
  while (underWay.size > 0 && performance.now() < endMs) {
    let timer: NodeJS.Timeout | undefined;
    const rest = new Promise((resolve) => {
      timer = setTimeout(resolve, endMs - performance.now());
    });
    await Promise.race([Promise.allSettled(underWay), rest]);
    clearTimeout(timer);
  }
}

/** Exits the process once pending native calls have finished. */
export function endWithCode(code: number): void {
  isEnding = true;
  void untilNoNativeWork().then(() => process.exit(code));
}

const NATIVE_WORK_MS = 1_000;
