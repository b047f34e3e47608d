import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lastChangeOf } from '../../src/scheduler/state/audit/audit.ts';
import type { VersionRow, VersionsRow } from '../../src/scheduler/state/model/audit-rows.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { Machine, MINUTE_MS } from './machine.ts';

const ANN = { door: 'http', name: 'ann' } as const;
const BOB = { door: 'nats', name: 'bob' } as const;

function risen(): Machine {
  const machine = new Machine();
  return machine;
}

function versions({ state }: Machine, name = 'job'): readonly VersionRow[] {
  const row = state.get<VersionsRow>(keys.versions(name));
  if (row === undefined) return [];
  const numbers = Array.from({ length: row.next - row.first }, (_, place) => row.first + place);
  return numbers.flatMap((number) => state.get<VersionRow>(keys.version(name, number)) ?? []);
}

test('a put that changes a job keeps the job as it was, with who had made it so and when', () => {
  const machine = risen();
  machine.caller = { by: ANN };
  machine.put({ schedule: '@hourly' });
  const { appliedIndex: index, loggedMs: atMs } = machine.state.meta;
  machine.caller = { by: BOB };
  machine.nowMs += MINUTE_MS;

  machine.put({ schedule: '@hourly' });
  machine.put({ schedule: '@daily' });

  const [version, ...others] = versions(machine);
  assert.deepEqual([version?.by, version?.index, version?.atMs], [ANN, index, atMs]);
  assert.equal(version?.job.schedule, '@hourly');
  assert.deepEqual(others, []);
});

test('a put that changes nothing leaves it who made the job as it is', () => {
  const machine = risen();
  machine.caller = { by: ANN };
  const uid = machine.put();
  const made = lastChangeOf(machine.job(uid));
  machine.caller = { by: BOB };

  machine.put();
  machine.put();

  assert.deepEqual(lastChangeOf(machine.job(uid)), made);
  assert.deepEqual(machine.job(uid).by, BOB);
});

test('the newest 50 versions are kept', () => {
  const machine = risen();

  for (let retries = 0; retries <= 60; retries += 1) machine.put({ retries });

  const kept = versions(machine).map(({ job }) => job.retries);
  assert.deepEqual([kept.length, kept[0], kept.at(-1)], [50, 10, 59]);
});

test('the versions of a deleted job go with the record of its deletion, and those of its successor stay', () => {
  const machine = risen();
  machine.put({ retries: 1 });
  machine.put({ retries: 2 });
  machine.submit({ type: 'delete-job', name: 'job' });
  assert.equal(versions(machine).at(-1)?.deleted?.index, machine.state.meta.appliedIndex);
  machine.nowMs += 60 * 24 * 60 * MINUTE_MS;
  machine.put({ retries: 3 });
  machine.put({ retries: 4 });
  assert.equal(versions(machine).length, 3);

  machine.nowMs += 31 * 24 * 60 * MINUTE_MS;
  machine.put({ name: 'other' });

  assert.deepEqual(
    versions(machine).map(({ job }) => job.retries),
    [3],
  );
});

test('an ephemeral job that has done its work leaves no versions', () => {
  const machine = risen();
  const node = machine.node('n1');
  machine.put({ ephemeral: true, retries: 1 });
  machine.put({ ephemeral: true, retries: 2 });
  const result = machine.submit({ type: 'run-job', name: 'job' });
  assert.equal(result.type === 'run' && node.node, 'n1');

  machine.finish(`${result.type === 'run' ? result.run.id : ''}-0-1`, 'succeeded');

  assert.equal(machine.uid('job'), undefined);
  assert.equal(machine.state.has(keys.versions('job')), false);
});
