import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lastChangeOf } from '../../../../src/scheduler/state/audit/audit.ts';
import { idIndex } from '../../../../src/scheduler/state/cluster/id-index.ts';
import type { VersionRow } from '../../../../src/scheduler/state/model/audit-rows.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { machineWithPast } from '../../../helpers/cluster-past.ts';
import { type Machine, MINUTE_MS } from '../../machine.ts';

const ANN = { door: 'http', name: 'ann' } as const;
const BOB = { door: 'nats', name: 'bob' } as const;

function setup(): Machine {
  return machineWithPast();
}

function versions({ state }: Machine, name = 'job'): readonly VersionRow[] {
  const row = state.get(keys.versions(name));
  if (row === undefined) return [];
  const numbers = Array.from({ length: row.next - row.first }, (_, offset) => row.first + offset);
  return numbers.flatMap((number) => state.get(keys.version(name, number)) ?? []);
}

test('editing a job keeps the previous version, with its author and time', () => {
  const machine = setup();
  machine.caller = { by: ANN };
  machine.put({ schedule: '@hourly' });
  const [index, atMs] = [idIndex(machine.state.meta), machine.state.meta.loggedMs];
  machine.caller = { by: BOB };
  machine.nowMs += MINUTE_MS;

  machine.put({ schedule: '@hourly' });
  machine.put({ schedule: '@daily' });

  const [version, ...others] = versions(machine);
  assert.deepEqual([version?.by, version?.index, version?.atMs], [ANN, index, atMs]);
  assert.equal(version?.job.schedule, '@hourly');
  assert.deepEqual(others, []);
});

test('saving an unchanged job keeps the author of its last change', () => {
  const machine = setup();
  machine.caller = { by: ANN };
  const uid = machine.put();
  const lastChange = lastChangeOf(machine.job(uid));
  machine.caller = { by: BOB };

  machine.put();
  machine.put();

  assert.deepEqual(lastChangeOf(machine.job(uid)), lastChange);
  assert.deepEqual(machine.job(uid).by, BOB);
});

test('the newest 50 versions are kept', () => {
  const machine = setup();

  for (let retries = 0; retries <= 60; retries += 1) machine.put({ retries });

  const retainedVersions = versions(machine).map(({ job }) => job.retries);
  assert.deepEqual([retainedVersions.length, retainedVersions[0], retainedVersions.at(-1)], [50, 10, 59]);
});

test("a deleted job's versions expire with the deletion's audit record, but those of a recreated job stay", () => {
  const machine = setup();
  machine.put({ retries: 1 });
  machine.put({ retries: 2 });
  machine.submit({ type: 'delete-job', name: 'job' });
  assert.equal(versions(machine).at(-1)?.deleted?.index, idIndex(machine.state.meta));
  machine.nowMs += 60 * 24 * 60 * MINUTE_MS;
  machine.put({ retries: 3 });
  machine.put({ retries: 4 });
  assert.equal(versions(machine).length, 3);

  machine.nowMs += 31 * 24 * 60 * MINUTE_MS;
  // Each entry drops only a few audit records.
  for (const name of ['other', 'another']) machine.put({ name });

  assert.deepEqual(
    versions(machine).map(({ job }) => job.retries),
    [3],
  );
});

test('a completed ephemeral job leaves no versions', () => {
  const machine = setup();
  const node = machine.node('n1');
  machine.put({ ephemeral: true, retries: 1 });
  machine.put({ ephemeral: true, retries: 2 });
  const result = machine.submit({ type: 'run-job', name: 'job' });
  assert.equal(result.type === 'run' && node.node, 'n1');

  machine.finish(`${result.type === 'run' ? result.run.id : ''}-0-1`, 'succeeded');

  assert.equal(machine.uid('job'), undefined);
  assert.equal(machine.state.has(keys.versions('job')), false);
});

for (const [minutes, isRecorded] of [
  [90, true],
  [0, false],
] as const)
  test(`deleting an hourly job after ${minutes} minutes without a run records ${isRecorded ? 'its' : 'no'} due time`, () => {
    const machine = setup();
    const { nextMs } = machine.status(machine.put({ schedule: '@hourly' }));
    machine.nowMs += minutes * MINUTE_MS;

    machine.submit({ type: 'delete-job', name: 'job' });

    assert.equal(versions(machine).at(-1)?.deleted?.dueMs, isRecorded ? (nextMs ?? assert.fail()) : undefined);
  });
