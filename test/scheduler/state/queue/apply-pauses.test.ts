/**
 * Pauses by job, label or cluster. `fireHistory` lines read "outcome count time"; `open` means that the run has no
 * outcome yet.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Label } from '../../../../src/jobs/pause.ts';
import type { PauseChange } from '../../../../src/scheduler/state/model/intent.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, NOON_MS, SECOND_MS } from '../../machine.ts';

const ALL = { type: 'all' } as const;
const JOB = { type: 'job', name: 'job' } as const;
const labelScope = (...label: Label): PauseChange['of'] => ({ type: 'label', label });

/** A job that is due each minute from 12:01 on. */
function setup() {
  const machine = new Machine();
  const uid = machine.put({ schedule: '0 * * * * *', metadata: { team: 'db' } });
  const setPause = (scope: PauseChange['of'], untilMs?: number | null) =>
    machine.submit({
      type: 'set-pause',
      of: scope,
      pause: untilMs === undefined ? null : { untilMs, reason: 'the move' },
    });
  const advance = (minutes: number) => {
    machine.nowMs += minutes * MINUTE_MS;
    machine.fire(uid);
  };
  return { machine, uid, setPause, advance };
}

test('a pause by job, label or cluster skips scheduled times until it is lifted', () => {
  for (const scope of [JOB, labelScope('team', 'db'), ALL]) {
    const { machine, uid, setPause, advance } = setup();

    setPause(scope, null);
    advance(2);
    setPause(scope);
    advance(1);

    assert.deepEqual(machine.fireHistory(uid), ['skipped:paused 2 12:01:00-12:02:00', 'open 1 12:03:00'], scope.type);
    checkState(machine);
  }
});

test('a pause on another label does not affect the job', () => {
  const { machine, uid, setPause, advance } = setup();

  setPause(labelScope('team', 'web'), null);
  advance(1);

  assert.deepEqual(machine.fireHistory(uid), ['open 1 12:01:00']);
});

test('a timed pause expires, and a run scheduled exactly at its end starts', () => {
  const { machine, uid, setPause, advance } = setup();

  setPause(JOB, NOON_MS + 2 * MINUTE_MS);
  advance(2);

  assert.deepEqual(machine.fireHistory(uid), ['skipped:paused 1 12:01:00', 'open 1 12:02:00']);
  assert.equal(machine.status(uid).paused, null);
  checkState(machine);
});

test('a scheduled time that fell due during a pause is skipped, even if it is processed after the pause', () => {
  const { machine, uid, setPause } = setup();

  setPause(ALL, null);
  machine.nowMs += MINUTE_MS + SECOND_MS;
  setPause(ALL);
  machine.fire(uid);

  assert.deepEqual(machine.fireHistory(uid), ['skipped:paused 1 12:01:00']);
});

test('a pause survives an edit and blocks parent triggers, but not manual runs', () => {
  const { machine, uid, setPause, advance } = setup();
  const child = machine.put({ name: 'child', schedule: '', parentJob: 'job' });
  const node = machine.node('n1');

  setPause({ type: 'job', name: 'child' }, null);
  machine.put({ name: 'child', schedule: '', parentJob: 'job', owner: 'me' });
  advance(1);
  machine.apply({
    type: 'assign',
    nowMs: machine.nowMs,
    items: [{ run: `${uid}-s${machine.nowMs}`, ordinal: null, targets: [node] }],
  });
  machine.finish(`${uid}-s${machine.nowMs}-0-1`, 'succeeded');
  assert.equal(machine.status(child).openRuns, 0);
  machine.submit({ type: 'run-job', name: 'child' });

  assert.equal(machine.status(child).openRuns, 1);
  checkState(machine);
});

test('updating a pause keeps its start time, and extends its end', () => {
  const { machine, uid, setPause } = setup();

  setPause(JOB, NOON_MS + 2 * MINUTE_MS);
  machine.nowMs += MINUTE_MS;
  setPause(JOB, NOON_MS + 5 * MINUTE_MS);

  assert.deepEqual(machine.status(uid).paused, {
    sinceMs: NOON_MS,
    untilMs: NOON_MS + 5 * MINUTE_MS,
    reason: 'the move',
  });
});

test('label pauses are limited to 100, not counting expired ones', () => {
  const { machine, setPause } = setup();
  for (let number = 0; number < 100; number += 1) setPause(labelScope('team', String(number)), NOON_MS + MINUTE_MS);

  const refused = setPause(labelScope('team', 'more'), null);
  machine.nowMs += 2 * 60 * MINUTE_MS;
  const accepted = setPause(labelScope('team', 'more'), null);

  assert.deepEqual([refused.type, accepted.type], ['refused', 'pauses']);
  assert.equal(machine.state.pauses.length, 1);
});
