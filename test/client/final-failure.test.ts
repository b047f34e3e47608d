import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { type Handler, isFinalFailure, NonRetryableError } from '../../src/client/connect.ts';
import { runHandler } from '../../src/client/testing.ts';
import { Attempt } from '../../src/client/work/attempt.ts';
import type { AttemptSpec } from '../../src/client/work/port.ts';
import { TASK } from './work/task.ts';

test('a failure is final if it rules out a retry or the attempt is the last, and a snooze never is', async () => {
  const cases: readonly (readonly [Handler, boolean, boolean])[] = [
    [() => Promise.reject(new Error('no')), false, true],
    [(_payload, { fail }) => fail('no', { retry: '5m' }), false, true],
    [(_payload, { fail }) => fail('no', { retry: false }), true, true],
    [() => Promise.reject(new NonRetryableError('no')), true, true],
    [(_payload, { snooze }) => snooze('5m'), false, false],
  ];

  for (const [work, ...expected] of cases) {
    const judge: Handler = async (payload, context) => {
      try {
        return await work(payload, context);
      } catch (error) {
        return isFinalFailure(error, context);
      }
    };
    const outcomes = await Promise.all(
      [false, true].map((isLastAttempt) => runHandler(judge, null, { isLastAttempt })),
    );

    assert.deepEqual(
      outcomes.map(({ result }) => result),
      expected,
      String(work),
    );
  }
});

test('an abort has its reason, and the error of a last attempt is final after a timeout, but not after a hand-back', async () => {
  const task: AttemptSpec = {
    ...TASK,
    again: true,
    last_attempt: true,
  };
  const stops: readonly ((attempt: Attempt) => void)[] = [
    (attempt) => attempt.abort('timeout'),
    (attempt) => attempt.interrupt(),
    (attempt) => attempt.handBack('shutdown'),
    (attempt) => attempt.expire(),
  ];
  const found: unknown[] = [];

  for (const stop of stops) {
    const attempt = new Attempt(task, () => {});
    const running = attempt.run(async (_payload, context) => {
      await once(context.signal, 'abort');
      const { reason } = context.signal;
      found.push([reason.name, reason.reason, isFinalFailure(reason, { ...context })]);
    }, task);
    stop(attempt);
    await running;
  }

  assert.deepEqual(found, [
    ['AbortError', 'timeout', true],
    ['AbortError', 'shutdown', false],
    ['AbortError', 'shutdown', false],
    ['AbortError', 'lease-expired', false],
  ]);
});
