/**
 * A fire row records the outcome of a range of scheduled times. The outcome `open` means that a run was created and has
 * no outcome yet.
 */
import assert from 'node:assert/strict';
import { seededRandom } from '../../../../src/base/random.ts';
import type { ApplyContext } from '../../../../src/scheduler/state/core/apply-context.ts';
import { appendFire, resolveFire } from '../../../../src/scheduler/state/history/fires.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { fc, pick } from '../../../helpers/seed.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, NOON_MS, SECOND_MS } from '../../machine.ts';

const DAY_MS = 24 * 60 * MINUTE_MS;

function applyContext(machine: Machine): ApplyContext {
  const { state, nowMs: loggedMs } = machine;
  return {
    state,
    command: 'fire',
    index: state.meta.appliedIndex,
    loggedMs,
    events: [],
    signature: {},
    work: { children: 0, steps: 0, dropped: 0, linedUp: 0 },
  };
}

test('schedule outcomes appended and resolved in any order form a complete list of merged ranges', {
  slow: true,
}, async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const machine = new Machine();
      const uid = machine.put({ schedule: '* * * * * *' });
      const undecidedTimes: number[] = [];
      const expected = new Map<number, string>();
      for (let second = 1; second <= 60; second += 1) {
        const firstMs = NOON_MS + second * SECOND_MS;
        const [outcome, reason] = pick(random, [
          ['open', ''],
          ['open', ''],
          ['missed', 'shed'],
          ['missed', 'no-target'],
          ['skipped', 'overlap'],
        ] as const);
        appendFire(applyContext(machine), uid, 1, { firstMs, lastMs: firstMs, count: 1, outcome, reason });
        machine.state.put(keys.status(uid), { ...machine.status(uid), cursorMs: firstMs });
        expected.set(firstMs, outcome + reason);
        if (outcome === 'open') undecidedTimes.push(firstMs);
        while (undecidedTimes.length > 0 && random() < 0.5) {
          const [scheduledMs] = undecidedTimes.splice(Math.floor(random() * undecidedTimes.length), 1) as [number];
          const ran = random() < 0.6;
          const resolution = ran
            ? ({ outcome: 'ran', reason: '' } as const)
            : ({ outcome: 'missed', reason: 'no-target' } as const);
          resolveFire(applyContext(machine), uid, scheduledMs, { ...resolution, latenessMs: ran ? second : null });
          expected.set(scheduledMs, resolution.outcome + resolution.reason);
        }
        checkState(machine);
      }

      const recorded = new Map<number, string>();
      for (const row of machine.fires(uid)) {
        for (let ms = row.firstMs; ms <= row.lastMs; ms += SECOND_MS) recorded.set(ms, row.outcome + row.reason);
      }
      assert.deepEqual([...recorded], [...expected]);
    }),
    { numRuns: 100 },
  );
});

test('a merged range of schedule outcomes keeps its maximum lateness, and its first and last log index', () => {
  const machine = new Machine();
  const node = machine.node('n1');
  const uid = machine.put({ schedule: '0 * * * * *' });
  for (const lateMs of [5, 80, 20]) {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [node]);
    machine.finish(`${uid}-s${machine.nowMs}-0-1`, 'succeeded', { startedAtMs: machine.nowMs + lateMs });
  }

  const [row, ...rest] = machine.fires(uid);

  assert.deepEqual(rest, []);
  assert.deepEqual([row?.count, row?.latenessMs, row?.firstIndex, row?.lastIndex], [3, 80, 3, 8]);
});

test('the outcome of a scheduled time is decided only once', () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: '0 * * * * *' });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid);
  const resolution = { outcome: 'missed', reason: 'no-target', latenessMs: null } as const;
  resolveFire(applyContext(machine), uid, machine.nowMs, resolution);

  resolveFire(applyContext(machine), uid, machine.nowMs, { outcome: 'ran', reason: '', latenessMs: 0 });

  assert.deepEqual(machine.fireHistory(uid), ['missed:no-target 1 12:01:00']);
});

test('schedule outcomes older than `keep-fires` are removed, along with old schedule versions that have no outcomes left', () => {
  const machine = new Machine();
  machine.submit({ type: 'set-settings', settings: { keepFiresMs: DAY_MS } });
  const uid = machine.put({ schedule: '0 0 * * * *', disabled: true });
  machine.nowMs += 5 * 60 * MINUTE_MS;
  machine.put({ schedule: '0 30 * * * *' });
  assert.notEqual(machine.state.get(keys.generation(uid, 1)), undefined);

  machine.nowMs += 60 * MINUTE_MS;
  machine.fire(uid);
  machine.nowMs += 2 * DAY_MS;
  machine.apply({
    type: 'expire',
    nowMs: machine.nowMs,
    waits: [{ run: `${uid}-s${NOON_MS + 5.5 * 60 * MINUTE_MS}`, ordinal: null }],
  });
  machine.fire(uid);

  assert.equal(machine.state.get(keys.generation(uid, 1)), undefined);
  assert.deepEqual(machine.fireHistory(uid), ['missed:window-passed 47 18:30:00-16:30:00', 'open 1 17:30:00']);
  checkState(machine);
});

test('a job keeps at most 20,000 rows of schedule outcomes, including rows stored without a number', {
  slow: true,
}, () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: '* * * * * *' });
  let firstMs = NOON_MS;
  const append = (times: number) => {
    for (let time = 0; time < times; time += 1) {
      firstMs += SECOND_MS;
      const outcome = time % 2 === 0 ? 'missed' : 'skipped';
      appendFire(applyContext(machine), uid, 1, { firstMs, lastMs: firstMs, count: 1, outcome, reason: 'overlap' });
    }
  };
  append(100);
  for (const { number: _number, ...legacyRow } of machine.fires(uid))
    machine.state.put(keys.fire(uid, legacyRow.firstMs), legacyRow);

  append(20_200);

  const fires = machine.fires(uid);
  assert.deepEqual([fires.length, fires.at(-1)?.firstMs, fires[0]?.older], [20_000, firstMs, null]);
});
