import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AttemptOutcome } from '../../../../src/jobs/execution.ts';
import type { RunOverrides } from '../../../../src/jobs/run.ts';
import { Machine, makeFinish } from '../../machine.ts';

/** A job that is paused after its second failure in a row. */
function setup() {
  const machine = new Machine();
  machine.node('n1', { tags: { role: 'db' } });
  const uid = machine.put({ pauseAfter: 2 });
  const run = (outcome: AttemptOutcome, change?: RunOverrides, isStopped = false) => {
    const created = machine.submit({ type: 'run-job', name: 'job', ...(change === undefined ? {} : { change }) });
    const id = created.type === 'run' ? created.run.id : '';
    if (isStopped) machine.submit({ type: 'stop-run', run: id });
    machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [makeFinish(`${id}-0-1`, outcome)] });
  };
  const statusAndFailures = () => {
    const { status, failures } = machine.status(uid);
    return [status, failures];
  };
  return { run, statusAndFailures };
}

const withOptions = (executorConfig: Readonly<Record<string, string>>): RunOverrides => {
  return { executor: 'shell', executorConfig };
};
const COMMAND = withOptions({ command: 'false', shell: 'true' });

test("a run affects its job's status and failure count unless it overrides the command", () => {
  for (const [label, change, affectsStatus] of [
    ['no overrides', undefined, true],
    ['a payload', { payload: '{}', acceptedFor: 'shell' }, true],
    ['the input of a function', { payload: '{}', acceptedFor: 'function' }, true],
    [
      'an input with a number that JavaScript rounds',
      { payload: '12345678901234567890', acceptedFor: 'function' },
      true,
    ],
    ['an HTTP body', { payload: '{}', acceptedFor: 'http' }, true],
    ['a broker message', { payload: '{}', acceptedFor: 'nats' }, true],
    ['environment variables', withOptions({ env: 'A=1' }), true],
    ['tags', { tags: { role: 'db' } }, true],
    ['a command', COMMAND, false],
    ['a command and variables', withOptions({ command: 'false', env: 'A=1' }), false],
  ] as const) {
    const { run, statusAndFailures } = setup();

    run('failed', change);
    const failed = statusAndFailures();
    run('succeeded', change);

    assert.deepEqual(
      [failed, statusAndFailures()],
      affectsStatus
        ? [
            ['failed', 1],
            ['success', 0],
          ]
        : [
            ['', 0],
            ['', 0],
          ],
      label,
    );
  }
});

test("a stopped run affects its job's status and failure count only if it succeeds", () => {
  const { run, statusAndFailures } = setup();

  run('failed');
  run('failed', undefined, true);
  const stopped = statusAndFailures();
  run('succeeded', undefined, true);

  assert.deepEqual(
    [stopped, statusAndFailures()],
    [
      ['failed', 1],
      ['success', 0],
    ],
  );
});
