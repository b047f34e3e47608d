/** Settles like `work`, but rejects as soon as `signal` aborts. A result that arrives later is passed to `drop`. */
export function abortable<Value>(
  signal: AbortSignal,
  work: Promise<Value>,
  drop: (value: Value) => unknown,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const end = (): void => {
      reject(new Error('the attempt was ended'));
      work.then(drop).catch(() => {});
    };
    if (signal.aborted) return end();
    signal.addEventListener('abort', end, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', end));
  });
}

/** Waits for `work` until `ms` have passed or `signal` aborts. Returns true only if it succeeded in time. */
export function isDoneWithin(ms: number, signal: AbortSignal, work: Promise<unknown>): Promise<boolean> {
  const inTime = abortable(AbortSignal.timeout(ms), work, () => {});
  return abortable(signal, inTime, () => {}).then(
    () => true,
    () => false,
  );
}

const CLOSE_MS = 1_000;

/** Waits up to a second for a connection to close, so that a slow close cannot time out a confirmed message. */
export async function waitBrieflyForClose(signal: AbortSignal, closed: Promise<unknown>): Promise<void> {
  await isDoneWithin(CLOSE_MS, signal, closed);
}
