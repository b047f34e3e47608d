/** The cluster's disk space level, from the voters' reports. `scarce` means critically low, and `silent` no report. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import { DiskShortages } from '../../src/dispatcher/disk-shortages.ts';
import type { ClusterShortage } from '../../src/scheduler/state/model/meta-fields.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const MIB = 2 ** 20;
const LOW = { freeBytes: 90 * MIB, isScarce: false };
const CRITICAL = { freeBytes: 40 * MIB, isScarce: true };
const SETTLED_MS = 3_000;

type Report = 'enough' | 'low' | 'scarce' | 'silent';

function setup(reports: readonly Report[]) {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const log = { ...silentLog, info: (line: string) => lines.push(line), warn: (line: string) => lines.push(line) };
  const voters = reports.map((_, position) => `s${position + 1}`);
  const shortages = new DiskShortages({ clock, log, voters: () => voters, nameOf: (node) => `name-of-${node}` });
  shortages.restart();
  const sendReports = (): void => {
    for (const [position, report] of reports.entries()) {
      if (report !== 'silent')
        shortages.record(`s${position + 1}`, { enough: undefined, low: LOW, scarce: CRITICAL }[report]);
    }
  };
  sendReports();
  return { clock, lines, shortages, sendReports };
}

function levelOf(change: ClusterShortage | null | undefined): string {
  if (change === undefined) return 'nothing new';
  if (change === null) return 'enough';
  return change.isScarce ? 'scarce' : 'low';
}

test("the cluster's disk space level is the best level that a majority of voters reaches", () => {
  const cases: readonly (readonly [reports: readonly Report[], level: string])[] = [
    [['low'], 'low'],
    [['scarce'], 'scarce'],
    [['enough', 'enough', 'scarce'], 'nothing new'],
    [['enough', 'low', 'scarce'], 'low'],
    [['enough', 'scarce', 'scarce'], 'scarce'],
    [['enough', 'enough', 'scarce', 'scarce'], 'scarce'],
    [['enough', 'enough', 'enough', 'scarce', 'scarce'], 'nothing new'],
    // An unreachable server counts as having no free space.
    [['enough', 'low', 'silent'], 'low'],
    [['enough', 'enough', 'silent'], 'nothing new'],
    // Too few servers have reported to form a majority.
    [['scarce', 'silent', 'silent'], 'nothing new'],
  ];

  for (const [reports, level] of cases) {
    const { clock, shortages, sendReports } = setup(reports);
    clock.advance(SETTLED_MS);
    sendReports();
    assert.equal(levelOf(shortages.update(null)), level, reports.join());
  }
});

test("a new leader does not record the cluster's disk space level while a server that has not yet reported could still change it", () => {
  const recorded = { isScarce: true, servers: [] };
  assert.equal(levelOf(setup(['enough', 'scarce', 'silent']).shortages.update(null)), 'nothing new');
  assert.equal(levelOf(setup(['scarce', 'scarce', 'silent']).shortages.update(null)), 'scarce');
  assert.equal(levelOf(setup(['enough', 'enough', 'silent']).shortages.update(recorded)), 'enough');
  assert.equal(levelOf(setup(['enough', 'silent', 'silent']).shortages.update(recorded)), 'nothing new');
});

test('a server that has not reported for ten seconds counts as having no disk space', () => {
  const { clock, shortages } = setup(['enough', 'enough', 'low']);
  clock.advance(10_001);
  shortages.record('s1', undefined);
  shortages.record('s3', LOW);

  assert.equal(levelOf(shortages.update(null)), 'low');
});

test('the disk shortage record is updated when the list of affected servers changes, but not when only their free space changes', () => {
  const { shortages } = setup(['low', 'low', 'enough']);

  const change = shortages.update(null);
  assert.deepEqual(change, {
    isScarce: false,
    servers: [
      { name: 'name-of-s1', freeBytes: 90 * MIB },
      { name: 'name-of-s2', freeBytes: 90 * MIB },
    ],
  });
  shortages.record('s1', { ...LOW, freeBytes: 80 * MIB });
  assert.equal(shortages.update(change ?? null), undefined);
  shortages.record('s3', LOW);

  assert.equal(levelOf(shortages.update(change ?? null)), 'low');
});

test('the start and the end of a disk shortage are each logged once', () => {
  const { lines, shortages } = setup(['low']);
  const recorded = shortages.update(null) ?? null;

  for (const shortage of [null, recorded, recorded, null, null]) shortages.report(shortage);

  assert.equal(lines.length, 2);
  assert.match(lines[0] ?? '', /low on disk space \(free: name-of-s1: 90 MiB\): jobs cannot be added/);
  assert.match(lines[1] ?? '', /have enough disk space again/);
});

test("an agent's disk does not affect the cluster's disk space level", () => {
  const { shortages } = setup(['enough']);
  shortages.record('a1', CRITICAL);

  assert.equal(shortages.update(null), undefined);
});

test('a leader whose disk is nearly full picks a successor with enough disk space', () => {
  const cases: readonly (readonly [reports: readonly Report[], successor: string | undefined])[] = [
    [['scarce', 'enough', 'enough'], 's2'],
    [['scarce', 'low', 'enough'], 's3'],
    [['scarce', 'silent', 'enough'], 's3'],
    [['scarce', 'low', 'scarce'], undefined],
    [['low', 'enough', 'enough'], undefined],
    [['enough', 'enough', 'enough'], undefined],
    [['scarce'], undefined],
  ];

  for (const [reports, successor] of cases)
    assert.equal(setup(reports).shortages.successorOf('s1'), successor, reports.join());
});

test('a server without a recent disk space report is not picked as the next leader', () => {
  const { clock, shortages } = setup(['scarce', 'enough']);

  clock.advance(SETTLED_MS);

  assert.equal(shortages.successorOf('s1'), undefined);
});

test('large results are budgeted by what a quorum can store, until later reports have seen them', () => {
  const { shortages } = setup(['silent', 'silent', 'silent']);
  const report = (): void => {
    for (const [node, mib] of Object.entries({ s1: 0, s2: 8, s3: 1_000 })) shortages.record(node, LOW, mib * MIB);
  };

  const admitted = Array.from({ length: 5 }, () => {
    report();
    return shortages.takeSpace(2 * MIB);
  });

  assert.deepEqual(admitted, [true, false, false, false, true]);
});

test('a server lacks room for payloads below a gibibyte plus twice their size, until it has clearly more again', () => {
  const { clock, shortages } = setup(['enough', 'enough', 'enough']);
  clock.advance(SETTLED_MS);
  const update = (freeMib: number, recorded: readonly string[], pinnedMib = 500) => {
    shortages.record('s2', undefined, undefined, freeMib * MIB);
    return shortages.updateForPayloads(pinnedMib * MIB, recorded);
  };
  const short = ['name-of-s2'];

  const updates = [update(2_024, []), update(2_023, []), update(2_100, short), update(2_200, short), update(0, [], 0)];

  assert.deepEqual(updates, [undefined, short, undefined, [], undefined]);
});

test('a new leader keeps a payload shortage until it has had time to hear from the server', () => {
  const { clock, shortages } = setup(['enough', 'silent', 'enough']);

  const early = shortages.updateForPayloads(MIB, ['name-of-s2']);
  clock.advance(SETTLED_MS);

  assert.deepEqual([early, shortages.updateForPayloads(MIB, ['name-of-s2'])], [undefined, []]);
});
