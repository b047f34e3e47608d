import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { AttemptSpec, Ending, Executor } from '../../src/executors/executor.ts';

/** An executor and tasks with known outcomes. Each function returns a new task. */
export interface ExecutorSubject {
  readonly create: () => Executor;
  readonly succeeds: () => AttemptSpec;
  readonly fails: () => AttemptSpec;
  /** An option is missing or wrong. */
  readonly isInvalid: () => AttemptSpec;
  /** Runs until it is cancelled. */
  readonly hangs: () => AttemptSpec;
  /** Hangs, but has a short timeout. */
  readonly timesOut: () => AttemptSpec;
  /** Writes `LARGE_OUTPUT_BYTES`. Omit it if the executor's tasks produce no output. */
  readonly writesLargeOutput?: () => AttemptSpec;
}

export const LARGE_OUTPUT_BYTES = 1_000_000;

/** Conformance suite for executors. Each executor's test file runs it against the real implementation. */
export function executorSuite(name: string, subject: ExecutorSubject): void {
  const { create, succeeds, fails, isInvalid, hangs, timesOut, writesLargeOutput } = subject;

  describe(`the ${name} executor`, () => {
    test('the executor reports success, failure and invalid configuration once each, asynchronously', async () => {
      const executor = create();
      const results: Ending[] = [];

      for (const task of [succeeds(), fails(), isInvalid()]) {
        await new Promise<void>((resolve) => {
          let hasReturned = false;
          executor.start(task, (result) => {
            assert.ok(hasReturned, 'the callback ran synchronously');
            results.push(result);
            resolve();
          });
          hasReturned = true;
        });
      }
      await executor.close();

      const details = results.map(({ reason, output }) => `${reason}: ${Buffer.from(output)}`).join('\n');
      assert.deepEqual(
        results.map(({ outcome }) => outcome),
        ['succeeded', 'failed', 'failed'],
        details,
      );
      assert.notEqual(results[1]?.reason, 'bad configuration', details);
      assert.equal(results[2]?.reason, 'bad configuration');
      assert.match(Buffer.from(results[2]?.output ?? []).toString(), /executor_config\.\S+.*allowed: /);
    });

    test('the executor terminates a task at its timeout, and reports timed-out', async () => {
      const executor = create();

      const result = await runTask(executor, timesOut());
      await executor.close();

      assert.equal(result.outcome, 'timed-out', `${result.reason}: ${Buffer.from(result.output)}`);
      assert.match(result.reason, /^time limit of \d+ ms$/);
    });

    test('the executor reports a task that is cancelled right after starting as cancelled', async () => {
      const executor = create();
      const task = hangs();
      const completion = runTask(executor, task);

      executor.cancel('unknown', 0);
      executor.cancel(task.execution, 0);
      executor.cancel(task.execution, 0);
      const result = await completion;
      await executor.close();

      assert.equal(result.outcome, 'cancelled');
    });

    test('the executor terminates running tasks when it is closed', async () => {
      const executor = create();
      const completion = runTask(executor, hangs());
      await runTask(executor, succeeds());

      await executor.close();

      const result = await completion;
      assert.notEqual(result.outcome, 'succeeded');
    });

    if (writesLargeOutput === undefined) return;
    test('the executor keeps the tail of a large output, and reports its total size', async () => {
      const executor = create();
      const task = writesLargeOutput();

      const result = await runTask(executor, task);
      await executor.close();

      assert.equal(result.outcome, 'succeeded', `${result.reason}: ${Buffer.from(result.output.subarray(0, 1_000))}`);
      assert.deepEqual([result.output.length, result.outputBytes], [task.outputBytesMax, LARGE_OUTPUT_BYTES]);
    });
  });
}

/** Starts a task and waits for its result. */
function runTask(executor: Executor, task: AttemptSpec): Promise<Ending> {
  return new Promise((resolve) => executor.start(task, resolve));
}
