import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MEMORY_STOP, PROCESS_STOP } from '../../src/executors/endings.ts';
import { type Finish, NODE_STOPPED } from '../../src/jobs/execution.ts';
import { makeFinish, makeJob } from '../scheduler/machine.ts';
import { Server } from '../scheduler/server.ts';

/** Returns the run's phase and the recorded code after an agent that ignores the lists has reported a failure. */
function afterFailure(
  exitCode: number,
  changes: Partial<Finish> = {},
  command = 'rsync',
  retries = 1,
): readonly unknown[] {
  const server = new Server();
  server.lead();
  server.hello('old', { knownLevel: 14 });
  const executorConfig = { command: 'rsync', success_exit_codes: '24,137', no_retry_exit_codes: '2' };
  server.submit({ type: 'put-job', job: makeJob({ executorConfig, retries: 1 }), runOnCreate: false });
  server.submit({ type: 'run-job', name: 'job' });
  const { run = '', execution = '' } = server.sentTo('old', 'execute')[0]?.items[0] ?? {};
  server.advance(10, ['old']);
  const savedAgain = makeJob({ executorConfig: { ...executorConfig, command }, retries });
  server.submit({ type: 'put-job', job: savedAgain, runOnCreate: false });
  const finish = makeFinish(execution, 'failed', { exitCode, reason: `exit status ${exitCode}`, ...changes });
  server.from({ type: 'finish', node: 'old', boot: 1, finishes: [finish] });
  return [server.machine.run(run)?.phase, server.machine.execution(run, 0, 1)?.exitCode];
}

test('the leader applies exit code lists for an older agent', () => {
  assert.deepEqual(afterFailure(24), ['succeeded', 24]);
  assert.deepEqual(afterFailure(2), ['failed', 2]);
  assert.deepEqual(afterFailure(2, { reason: 'no such customer', retryInMs: 5 }), ['failed', 2]);
  assert.deepEqual(afterFailure(3), ['retrying', 3]);
});

test('a terminated command stays a failure although its code is listed', () => {
  for (const stop of [MEMORY_STOP, PROCESS_STOP, { reason: NODE_STOPPED }])
    assert.deepEqual(afterFailure(137, stop), ['retrying', 137], stop.reason);
});

test('lists do not apply to an attempt from before the job was changed', () => {
  assert.deepEqual(afterFailure(24, {}, 'grep'), ['retrying', 24]);
});

test('expected failure: after an unrelated edit, a listed code from an older agent is retried', () => {
  assert.deepEqual(afterFailure(2, {}, 'rsync', 5), ['retrying', 2]);
});
