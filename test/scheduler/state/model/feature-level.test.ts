import assert from 'node:assert/strict';
import { test } from 'node:test';
import { State } from '../../../../src/scheduler/state/core/state.ts';
import { isAtLevel, KNOWN_LEVEL, neededBuild } from '../../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { Machine, NEXT_LEVEL } from '../../machine.ts';

function machineAtLevel(level = NEXT_LEVEL): Machine {
  const machine = new Machine();
  machine.apply({ type: 'raise-level', nowMs: machine.nowMs, level, version: '0.2.0' });
  return machine;
}

test('a log entry can raise the feature level, but never lower it', () => {
  const machine = machineAtLevel();

  machine.apply({ type: 'raise-level', nowMs: machine.nowMs, level: 1, version: '0.1.0' });

  assert.deepEqual(
    [1, NEXT_LEVEL, NEXT_LEVEL + 1].map((level) => isAtLevel(machine.state, level)),
    [true, true, false],
  );
  assert.equal(machine.state.meta.featureVersion, '0.2.0');
});

test('a server stops at an entry with an unsupported feature level, and reports the required version', () => {
  const expectedError = {
    code: 'newer-directory',
    message: /too old: .* feature level \d+, which takes version 0\.2\.0/,
  };

  assert.throws(() => machineAtLevel(NEXT_LEVEL + 1), expectedError);
});

test('a server refuses to open a state with an unsupported feature level', async () => {
  const machine = machineAtLevel();
  const flushed = new Promise((resolve) => machine.state.flush(resolve));
  machine.clock.advance(10);
  assert.equal(await flushed, null);

  assert.throws(() => new State(machine.state.storage, KNOWN_LEVEL), { code: 'newer-directory', message: /0\.2\.0/ });

  assert.equal(new State(machine.state.storage, NEXT_LEVEL).meta.featureLevel, NEXT_LEVEL);
});

test("if the required version is the same or unknown, the feature level error advises installing the other servers' build", () => {
  const advice = /this build knows level 7: install the build that the other servers run$/;

  for (const version of [{ featureVersion: '0.7.0' }, {}]) {
    const message = neededBuild({ featureLevel: 8, ...version }, 7);
    assert.match(message, advice);
    assert.doesNotMatch(message, /undefined/);
  }
});

test('a node that reports no feature level is assumed to support level 1', () => {
  const machine = new Machine();

  const { node } = machine.node('s1');

  assert.equal(machine.state.get(keys.node(node))?.knownLevel, 1);
});
