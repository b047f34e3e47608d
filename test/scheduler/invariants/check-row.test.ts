import assert from 'node:assert/strict';
import { addTimer } from '../../../src/scheduler/state/core/timers.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { KIND_NAMES, type KindName, kindOfKey } from '../../../src/scheduler/state/model/row-kinds.ts';
import type { StateRow } from '../../../src/scheduler/state/model/state-row.ts';
import { timerId } from '../../../src/scheduler/state/model/timer-kinds.ts';
import { test } from '../../helpers/slow.ts';
import { checkState, violationsIn } from '../invariants.ts';
import { Machine } from '../machine.ts';
import { DAY_MS, settle } from '../workflow-graph.ts';
import { allRows, busyState } from './busy-state.ts';

/** The kinds whose loss leaves a legal state. */
const EXEMPT: Partial<Record<KindName, string>> = {
  activityPage: 'an idle period has no page',
  admitted: 'no row refers to it, and a restore omits it',
  incident: 'no row refers to it',
  node: 'attempts outlive a forgotten node, and a restore omits nodes',
  problems: 'no row refers to it, and a restore omits it',
  restorePart: 'it exists only during a restore, when no backup is taken',
  revokedAgents: 'no row refers to it',
};

/** Rows of two other kinds are not always referred to. */
function isReferredTo(rows: ReadonlyMap<string, StateRow>, key: string): boolean {
  const row = rows.get(key);
  // By its timer, not by its run: a later run can take over the key, and release it first.
  if (row?.type === 'key') return row.untilMs !== undefined;
  // By its pages: a converted job has runs without any activity.
  return row?.type !== 'activity' || [...rows.keys()].some((other) => other.startsWith(`${key}/`));
}

test('the removal of a row of any kind is detected', { slow: true }, () => {
  const rows = allRows(busyState());
  assert.deepEqual(violationsIn(rows), []);

  const missed = KIND_NAMES.filter((kind) => !(kind in EXEMPT)).flatMap((kind) => {
    const all = [...rows.keys()].filter((key) => kindOfKey(key) === kind && isReferredTo(rows, key));
    const sample = all.filter((_key, at) => at % Math.ceil(all.length / 5) === 0 || at === all.length - 1);
    const isMissed = (key: string) => violationsIn(new Map([...rows].filter(([other]) => other !== key))).length === 0;
    return all.length === 0 ? `busyState has no ${kind}` : sample.filter(isMissed);
  });

  assert.deepEqual(missed, []);
});

test('a counter that is off by one is detected', { slow: true }, () => {
  const rows = allRows(busyState());
  const counters = {
    meta: 'jobs waits lanes later requests orphans scheduledQueues quarantined',
    status:
      'openRuns delayedRuns waitingRuns backoffRuns behindRuns backfills failedRuns interruptedRuns finishedNext failedNext',
    batch: 'runs succeeded',
    workflow: 'notifying matching',
    schedules: 'count',
    backfill: 'started',
    request: 'open',
    held: 'attempts',
    versions: 'next',
    triggers: 'next',
  };

  for (const [type, fields] of Object.entries(counters))
    for (const field of fields.split(' ')) {
      const [key, row] = [...rows].find(([, one]) => one.type === type) ?? assert.fail(type);
      const violations = violationsIn(new Map(rows).set(key, { ...row, [field]: (Reflect.get(row, field) ?? 0) + 1 }));
      assert.equal(violations[0]?.key, key, `${type}.${field}`);
    }
});

test('orphaned and malformed rows are reported by key', () => {
  const machine = new Machine();
  const uid = machine.put();
  const cases: [key: string, row: object, problem: RegExp][] = [
    [keys.payload(uid, 'lost', 0), { type: 'payload', data: '' }, /is an orphan/],
    [keys.due(1, uid), { type: 'due' }, /is an orphan/],
    [keys.generation('0-zz', 1), { type: 'generation' }, /a job that does not exist/],
    [keys.payloads(uid), { type: 'payloads' }, /is malformed/],
    [keys.errors(uid), { type: 'due' }, /wrong type/],
    ['other/1', { type: 'due' }, /unknown kind/],
  ];

  for (const [key, row, problem] of cases) {
    const [violation, ...others] = violationsIn(allRows(machine).set(key, row as StateRow));
    assert.deepEqual([violation?.key, others], [key, []]);
    assert.match(violation?.problem ?? '', problem);
  }
});

test('a timer that no row records is detected', () => {
  const machine = new Machine();
  const uid = machine.put();

  addTimer({ state: machine.state, events: [] }, timerId('retention', uid), 1);

  assert.throws(() => checkState(machine), /timers\/\S+ counts 1 for "index entries", but the other rows give 0/);
});

for (let featureLevel = OLDEST_LEVEL; featureLevel <= KNOWN_LEVEL; featureLevel += 1)
  test(`at feature level ${featureLevel}, the invariants hold at each step of purges and deletions`, {
    slow: true,
  }, () => {
    const machine = new Machine();
    machine.state.meta = { ...machine.state.meta, featureLevel };
    busyState(machine);
    const job = { name: 'many', targets: 1, keepRuns: 20, keepResults: 20, keepFailuresForMs: DAY_MS };
    const uid = machine.put(job);
    machine.node('n3', { slots: 1_000 });
    for (let count = 0; count < 250; count += 1) {
      const result = machine.submit({ type: 'run-job', name: 'many', terms: { key: `k${count}` } });
      assert.ok(result.type === 'run');
      machine.finish(`${result.run.id}-0-1`, 'failed');
    }

    machine.submit({ type: 'forget-runs', name: 'many' });
    assert.ok(machine.state.has(keys.purge(uid)));
    for (const name of ['many', 'root', 'both', 'large', 'fleet', 'flaky', 'mail', 'report', 'digests']) {
      checkState(machine);
      machine.submit({ type: 'delete-job', name });
    }
    for (const [key, { type }] of machine.rows())
      while (type === 'purge' && machine.state.has(key)) {
        checkState(machine);
        machine.apply({ type: 'purge', nowMs: machine.nowMs, uid: keys.uidAtEnd(key) });
      }
    machine.nowMs += 30 * DAY_MS;
    settle(machine);
    checkState(machine);
  });
