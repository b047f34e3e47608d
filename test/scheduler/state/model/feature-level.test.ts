import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_META, State } from '../../../../src/scheduler/state/core/state.ts';
import {
  isAtLevel,
  KNOWN_LEVEL,
  neededBuild,
  OLDEST_LEVEL,
} from '../../../../src/scheduler/state/model/feature-level.ts';
import { Machine, NEXT_LEVEL, NOON_MS } from '../../machine.ts';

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

function emptyMachine(): Machine {
  const machine = new Machine();
  machine.state.meta = EMPTY_META;
  return machine;
}

test("the first command of a cluster sets its level to the previous release's or a higher one", () => {
  for (const level of [OLDEST_LEVEL, KNOWN_LEVEL]) {
    const machine = emptyMachine();

    machine.apply({ type: 'raise-level', nowMs: machine.nowMs, level, version: '0.2.0' });

    assert.deepEqual([machine.state.meta.featureLevel, machine.state.meta.featureVersion], [level, '0.2.0']);
  }
});

test('any other command below the oldest level stops the server with the remedy, and changes nothing', () => {
  const raise = { type: 'raise-level', nowMs: NOON_MS, version: '0.2.0' } as const;
  const formed = { ...EMPTY_META, cluster: 'shop', featureLevel: OLDEST_LEVEL - 1 };
  for (const [meta, command] of [
    [EMPTY_META, { type: 'genesis', nowMs: NOON_MS, cluster: 'shop', settings: EMPTY_META.settings }],
    [EMPTY_META, { ...raise, level: OLDEST_LEVEL - 1 }],
    [formed, { ...raise, level: OLDEST_LEVEL }],
  ] as const) {
    const machine = new Machine();
    machine.state.meta = meta;

    assert.throws(() => machine.apply(command), { code: 'directory-unusable', message: /entry 1 .*carillon migrate/ });

    assert.equal(machine.state.meta, meta);
  }
});
