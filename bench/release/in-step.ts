/** Runs tasks at the same time, and keeps them in step with a barrier. */

/** Waits until every task has called it, and returns the largest of their values. */
export type Barrier = (value?: number) => Promise<number>;

/** Once a task has ended, the barrier throws, so that no other task hangs. The first error is thrown after all have ended. */
export async function inStep<Result>(tasks: readonly ((barrier: Barrier) => Promise<Result>)[]): Promise<Result[]> {
  const waiting: { readonly value: number; readonly resume: (largest: number) => void }[] = [];
  const errors: unknown[] = [];
  let hasEnded = false;
  const resumeIfReady = (): void => {
    if (!hasEnded && waiting.length < tasks.length) return;
    const largest = hasEnded ? Number.NaN : Math.max(...waiting.map(({ value }) => value));
    for (const { resume } of waiting.splice(0)) resume(largest);
  };
  const barrier: Barrier = async (value = 0) => {
    const largest = await new Promise<number>((resume) => {
      waiting.push({ value, resume });
      resumeIfReady();
    });
    if (Number.isNaN(largest)) throw new Error('the tasks are out of step');
    return largest;
  };
  const results: Result[] = [];
  await Promise.all(
    tasks.map(async (task, at) => {
      try {
        results[at] = await task(barrier);
      } catch (error) {
        errors.push(error);
      }
      hasEnded = true;
      resumeIfReady();
    }),
  );
  if (errors.length > 0) throw errors[0];
  return results;
}
