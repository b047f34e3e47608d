/** Secret references in jobs. A secret's `sealed` field is its encrypted value. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../../../src/dispatcher/orders.ts';
import { attemptIdOf } from '../../../../src/jobs/ids.ts';
import type { RunOverrides } from '../../../../src/jobs/run.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { Machine } from '../../machine.ts';

const JOB = { targets: 1, executorConfig: { command: 'true', env: 'A=secret:set,B=secret:missing' } };

function setup() {
  const machine = new Machine();
  machine.node('n1', { knownLevel: KNOWN_LEVEL });
  const value = { sealed: 'as sealed' };
  machine.submit({ type: 'set-record', kind: 'secret', name: 'set', value });
  /** Starts a run, and returns its item in the `execute` message to the node. */
  const dispatchRun = (change?: RunOverrides) => {
    const result = machine.submit({ type: 'run-job', name: 'job', ...(change === undefined ? {} : { change }) });
    assert.ok(result.type === 'run');
    return attemptOrder(machine.state, attemptIdOf(result.run.id, 0, 1));
  };
  return { machine, dispatchRun };
}

test('the `execute` message to a node carries the encrypted secrets that its job refers to, omitting missing ones', () => {
  const { machine, dispatchRun } = setup();
  machine.put(JOB);

  assert.deepEqual(dispatchRun()?.secrets, { set: 'as sealed' });
  assert.equal(dispatchRun()?.executor, 'shell');
  assert.deepEqual(dispatchRun()?.config['env'], JOB.executorConfig.env);
});

test('a job saved before secrets existed treats references as plain text until it is saved again', () => {
  const { machine, dispatchRun } = setup();
  const { readsSecrets: _readsSecrets, ...legacyRow } = machine.job(machine.put(JOB));
  machine.state.put(keys.job(legacyRow.uid), legacyRow);

  assert.equal(dispatchRun()?.secrets, undefined);
  machine.put(JOB);
  assert.deepEqual(dispatchRun()?.secrets, { set: 'as sealed' });
});

test("a run's overrides can refer to secrets", () => {
  const { machine, dispatchRun } = setup();
  machine.put({ targets: 1 });

  const message = dispatchRun({ executor: 'shell', executorConfig: { env: 'A=secret:set' } });

  assert.deepEqual(message?.secrets, { set: 'as sealed' });
  assert.equal(dispatchRun()?.secrets, undefined);
});

test('re-encrypting a secret does not overwrite a value that was set meanwhile', () => {
  const { machine } = setup();
  const saveEncrypted = (sealed: string, replaces?: string) => {
    const change = {
      kind: 'secret',
      name: 'set',
      value: { sealed },
      ...(replaces === undefined ? {} : { instead: replaces }),
    } as const;
    machine.submit({ type: 'set-record', ...change });
    return machine.state.get('secret/set');
  };
  const before = machine.state.get('secret/set');

  assert.deepEqual(saveEncrypted('anew', 'as sealed'), { ...before, value: { sealed: 'anew' } });
  saveEncrypted('another value');
  assert.deepEqual((saveEncrypted('late', 'anew') as unknown as { readonly value: object }).value, {
    sealed: 'another value',
  });
  assert.equal(machine.state.meta.records?.secret, 1);
});
