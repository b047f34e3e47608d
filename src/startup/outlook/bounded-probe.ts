import { SystemClock } from '../../base/system-clock.ts';

/**
 * Makes concurrent callers share one probe, because each call to a hung disk blocks an I/O thread. A caller gets
 * `whenLate` after `timeoutMs`.
 */
export function boundedProbe<Value>(
  probe: () => Promise<Value>,
  whenLate: Value,
  timeoutMs: number,
): () => Promise<Value> {
  const clock = new SystemClock({ unref: true });
  let running: Promise<Value> | undefined;
  return () => {
    running ??= new Promise((resolve) => {
      const timer = clock.after(timeoutMs, () => resolve(whenLate));
      void probe().then((value) => {
        timer.cancel();
        running = undefined;
        resolve(value);
      });
    });
    return running;
  };
}
