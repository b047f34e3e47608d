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
  edits: readonly Record<string, string>[] = [{}],
): readonly unknown[] {
  const server = new Server();
  server.lead();
  server.hello('old', { knownLevel: 14 });
  const executorConfig = { command: 'rsync', success_exit_codes: '24,137', no_retry_exit_codes: '2' };
  server.submit({ type: 'put-job', job: makeJob({ executorConfig, retries: 1 }), runOnCreate: false });
  server.submit({ type: 'run-job', name: 'job' });
  const { run = '', execution = '' } = server.sentTo('old', 'execute')[0]?.items[0] ?? {};
  server.advance(10, ['old']);
  for (const edit of edits) {
    const job = makeJob({ executorConfig: { ...executorConfig, ...edit }, retries: 1 });
    server.submit({ type: 'put-job', job, runOnCreate: false });
  }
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

test('a code that was added or removed during the attempt does not apply to it', () => {
  const edit = { command: 'grep', success_exit_codes: '1' };

  assert.deepEqual(afterFailure(1, {}, [edit, { ...edit, cwd: '/srv' }]), ['retrying', 1]);
  assert.deepEqual(afterFailure(24, {}, [edit]), ['retrying', 24]);
});

test('a code that stays listed applies after edits during the attempt', () => {
  const edits = [{ cwd: '/srv' }, { no_retry_exit_codes: '2,3' }];

  assert.deepEqual(afterFailure(2, {}, edits), ['failed', 2]);
  assert.deepEqual(afterFailure(24, {}, edits), ['succeeded', 24]);
});

const STORED = { command: 'rsync', success_exit_codes: '24', no_retry_exit_codes: 'any' };
const CHANGED = { no_retry_exit_codes: '2' };

/** A job whose lists were stored at level 14. `exitWith24` returns the options in the order, and the run's phase. */
function upgraded() {
  const server = new Server();
  const { machine } = server;
  machine.state.meta = { ...machine.state.meta, featureLevel: 14 };
  machine.put({ executorConfig: STORED });
  machine.state.meta = { ...machine.state.meta, featureLevel: 15 };
  server.lead();
  server.hello('agent');
  const save = (type: 'put-job' | 'put-jobs', edit: Record<string, string>): void => {
    const put = { job: makeJob({ executorConfig: { ...STORED, ...edit } }), runOnCreate: false };
    server.submit(type === 'put-job' ? { type, ...put } : { type, jobs: [put] });
  };
  const exitWith24 = (meanwhile?: () => void): readonly unknown[] => {
    server.submit({ type: 'run-job', name: 'job' });
    const { run, execution, config } = server.sentTo('agent', 'execute').at(-1)?.items[0] ?? assert.fail();
    server.advance(10, ['agent']);
    meanwhile?.();
    const finish = makeFinish(execution, 'failed', { exitCode: 24, reason: 'exit status 24' });
    server.from({ type: 'finish', node: 'agent', boot: 1, finishes: [finish] });
    server.advance(1_000, ['agent']);
    return [config, machine.run(run)?.phase];
  };
  return { save, exitWith24 };
}

for (const type of ['put-job', 'put-jobs'] as const)
  test(`lists that were stored at level 14 stay ignored until ${type} changes one`, () => {
    const { save, exitWith24 } = upgraded();

    assert.deepEqual(exitWith24(), [{ command: 'rsync' }, 'failed']);
    for (const edit of [{}, { cwd: '/srv' }]) {
      save(type, edit);
      assert.deepEqual(exitWith24(), [{ command: 'rsync', ...edit }, 'failed']);
    }
    for (const edit of [CHANGED, { ...CHANGED, cwd: '/srv' }, {}]) {
      save(type, edit);
      assert.deepEqual(exitWith24(), [{ ...STORED, ...edit }, 'succeeded']);
    }
  });

test('lists that are activated during an attempt do not apply to it', () => {
  const { save, exitWith24 } = upgraded();

  assert.equal(exitWith24(() => save('put-job', CHANGED))[1], 'failed');
  assert.equal(exitWith24()[1], 'succeeded');
});
