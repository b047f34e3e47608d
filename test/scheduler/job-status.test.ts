import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ExecutionOutcome } from '../../src/jobs/execution.ts';
import type { RunOverrides } from '../../src/jobs/run.ts';
import { Machine, makeFinish } from './machine.ts';

/** A job that is paused after its second failure in a row. */
function setup() {
  const machine = new Machine();
  machine.node('n1', { tags: { role: 'db' } });
  const uid = machine.put({ pauseAfter: 2 });
  const run = (outcome: ExecutionOutcome, change?: RunOverrides, isStopped = false) => {
    const made = machine.submit({ type: 'run-job', name: 'job', ...(change === undefined ? {} : { change }) });
    const id = made.type === 'run' ? made.run.id : '';
    if (isStopped) machine.submit({ type: 'stop-run', run: id });
    machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [makeFinish(`${id}-0-1`, outcome)] });
  };
  const said = () => {
    const { status, failures } = machine.status(uid);
    return [status, failures];
  };
  return { run, said };
}

const withOptions = (executorConfig: Readonly<Record<string, string>>): RunOverrides => {
  return { executor: 'shell', executorConfig };
};
const COMMAND = withOptions({ command: 'false', shell: 'true' });

test('a run counts for the status and the failures of its job if it does the work of the job, else for neither', () => {
  for (const [what, change, counts] of [
    ['nothing else', undefined, true],
    ['a payload', { payload: '{}', acceptedFor: 'shell' }, true],
    ['the input of a function', { payload: '{}', acceptedFor: 'function' }, true],
    [
      'an input with a number that JavaScript rounds',
      { payload: '12345678901234567890', acceptedFor: 'function' },
      true,
    ],
    ['a body', { payload: '{}', acceptedFor: 'http' }, true],
    ['a broker message', { payload: '{}', acceptedFor: 'nats' }, true],
    ['variables', withOptions({ env: 'A=1' }), true],
    ['tags', { tags: { role: 'db' } }, true],
    ['a command', COMMAND, false],
    ['a command and variables', withOptions({ command: 'false', env: 'A=1' }), false],
  ] as const) {
    const { run, said } = setup();

    run('failed', change);
    const failed = said();
    run('succeeded', change);

    assert.deepEqual(
      [failed, said()],
      counts
        ? [
            ['failed', 1],
            ['success', 0],
          ]
        : [
            ['', 0],
            ['', 0],
          ],
      what,
    );
  }
});

test('a run that was stopped counts for neither, unless it has succeeded all the same', () => {
  const { run, said } = setup();

  run('failed');
  run('failed', undefined, true);
  const stopped = said();
  run('succeeded', undefined, true);

  assert.deepEqual(
    [stopped, said()],
    [
      ['failed', 1],
      ['success', 0],
    ],
  );
});
