/** Concurrency limits shared between jobs. `lack` counts the matching, full and drained nodes when a run expires. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { noSuch } from '../../../../src/base/errors.ts';
import { UNITS_MAX } from '../../../../src/jobs/fields/run-fields.ts';
import type { LimitChange } from '../../../../src/jobs/placement/concurrency-limit.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { checkState, rowsOf } from '../../invariants.ts';
import { Machine, MINUTE_MS, SECOND_MS } from '../../machine.ts';

/** Two jobs that are due each minute, and share a concurrency limit of one unit. */
function setup() {
  const machine = new Machine();
  const target = machine.node('n1');
  const setLimit = (units: number | null) => machine.submit({ type: 'set-limit', name: 'db', units });
  setLimit(1);
  const [first, second] = ['first', 'second'].map((name) =>
    machine.put({ name, schedule: '0 * * * * *', limits: { db: 1 } }),
  ) as [string, string];
  machine.nowMs += MINUTE_MS;
  machine.fire(first, [target]);
  machine.fire(second, [target]);
  const runs = [`${first}-s${machine.nowMs}`, `${second}-s${machine.nowMs}`] as const;
  const assign = (run: string) =>
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [target] }] });
  const usedUnits = () => machine.state.limits.find(({ name }) => name === 'db')?.used;
  return { machine, setLimit, first, second, runs, assign, usedUnits };
}

test('the state machine does not start a run until its concurrency limit has enough free units', () => {
  const { machine, runs, assign, usedUnits } = setup();
  const [first, second] = runs;

  assign(second);
  const before = machine.run(second);
  machine.finish(`${first}-0-1`, 'failed');
  const usedBetween = usedUnits();
  assign(second);

  assert.deepEqual([machine.run(first)?.state, before?.state, before?.reason], ['failed', 'pending', 'limit']);
  assert.deepEqual([usedBetween, usedUnits(), machine.run(second)?.state], [0, 1, 'running']);
  checkState(machine);
});

test('a run that expires while waiting for a concurrency limit is missed with the reason `limit`', () => {
  const { machine, second, runs } = setup();

  machine.nowMs += MINUTE_MS;
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run: runs[1], ordinal: null }] });

  assert.deepEqual(machine.fireHistory(second), ['missed:limit 1 12:01:00']);
  checkState(machine);
});

test('a run that expires although a node has a free slot is missed with the reason `limit`, even if the limit has capacity by then', () => {
  for (const [full, reason] of [
    [0, 'limit'],
    [1, 'no-target'],
  ] as const) {
    const { machine, second, runs } = setup();
    machine.finish(`${runs[0]}-0-1`, 'succeeded');

    machine.nowMs += MINUTE_MS;
    const shortage = { matching: 1, full, drained: 0 };
    machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run: runs[1], ordinal: null, lack: shortage }] });

    assert.deepEqual(machine.fireHistory(second), [`missed:${reason} 1 12:01:00`]);
  }
});

test("neither a limit nor a job can be deleted while the job's runs hold units of it", () => {
  const { machine, setLimit, runs, usedUnits } = setup();

  const refused = [setLimit(null), machine.submit({ type: 'delete-job', name: 'first' })];
  machine.finish(`${runs[0]}-0-1`, 'succeeded');
  const deleted = machine.submit({ type: 'delete-job', name: 'first' });
  const limitDeletion = setLimit(null);

  assert.deepEqual(
    [...refused, deleted, limitDeletion].map(({ type }) => type),
    ['refused', 'refused', 'job', 'limits'],
  );
  assert.equal(usedUnits(), undefined);
});

test('runs that outlive their ephemeral job keep their concurrency limit units until they have ended, or are lost', () => {
  for (const outcome of ['succeeded', 'lost'] as const) {
    const { machine, setLimit, usedUnits } = setup();
    setLimit(9);
    const targets = [machine.node('n2'), machine.node('n3')];
    const uid = machine.put({ name: 'once', schedule: '* * * * * *', ephemeral: true, limits: { db: 2 } });
    const runs = [1, 2].map((second) => {
      machine.nowMs += SECOND_MS;
      machine.fire(uid, second === 1 ? targets.slice(0, 1) : targets);
      return `${uid}-s${machine.nowMs}`;
    });

    machine.finish(`${runs[0]}-0-1`, 'succeeded');
    const usage = [usedUnits()];
    checkState(machine);
    for (const ordinal of [0, 1]) {
      machine.finish(`${runs[1]}-${ordinal}-1`, outcome);
      machine.finish(`${runs[1]}-${ordinal}-1`, outcome);
      usage.push(usedUnits());
    }

    assert.deepEqual([machine.uid('once'), usage], [undefined, [3, 3, 1]], outcome);
    checkState(machine);
    assert.deepEqual(rowsOf(machine, uid), []);
  }
});

test('a job whose limits were removed can be deleted, and its running run keeps its units', () => {
  const { machine, runs, usedUnits } = setup();
  machine.put({ name: 'first', schedule: '0 * * * * *' });

  const deleted = machine.submit({ type: 'delete-job', name: 'first' });
  const before = usedUnits();
  machine.finish(`${runs[0]}-0-1`, 'succeeded');

  assert.deepEqual([deleted.type, before, usedUnits()], ['job', 1, 0]);
  checkState(machine);
});

test('concurrency limit units are released once, even if a run ends before its deleted job is purged', () => {
  const { machine, setLimit, usedUnits } = setup();
  setLimit(1_000);
  const target = machine.node('n2', { slots: 1_000 });
  const uid = machine.put({ name: 'once', schedule: '* * * * * *', ephemeral: true, limits: { db: 1 } });
  const runs = Array.from({ length: 500 }, () => {
    machine.nowMs += SECOND_MS;
    machine.fire(uid, [target]);
    return `${uid}-s${machine.nowMs}`;
  });
  machine.finish(`${runs.at(-1)}-0-1`, 'succeeded');

  for (const run of runs.slice(0, 100)) machine.finish(`${run}-0-1`, 'failed');
  assert.equal(machine.state.has(keys.purge(uid)), true);
  checkState(machine);
  while (machine.state.has(keys.purge(uid))) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });
  const usedAfterPurge = usedUnits();
  for (const run of runs.slice(100)) machine.finish(`${run}-0-1`, 'failed');

  assert.deepEqual([usedAfterPurge, usedUnits()], [400, 1]);
  checkState(machine);
});

test('a recreated limit counts the runs that started while it did not exist', () => {
  const { machine, setLimit, first, runs, usedUnits } = setup();
  machine.finish(`${runs[0]}-0-1`, 'succeeded');
  setLimit(null);
  machine.nowMs += MINUTE_MS;
  machine.fire(first, [machine.node('n2')]);

  setLimit(1);
  const afterRecreation = usedUnits();
  machine.finish(`${first}-s${machine.nowMs}-0-1`, 'succeeded');

  assert.deepEqual([afterRecreation, usedUnits()], [1, 0]);
});

test('a job with an unknown limit is rejected, but one that needs more units than exist is accepted', () => {
  const { machine } = setup();
  const put = (limits: Readonly<Record<string, number>>) => {
    const job = { name: 'third', schedule: '@daily', executor: 'shell', limits };
    return machine.submit({ type: 'put-job', job, runOnCreate: false });
  };

  const refused = put({ cache: 1 });
  const accepted = put({ db: 2 });

  assert.ok(refused.type === 'refused' && refused.field === 'limits');
  assert.match(refused.message, /limits\.cache: there is no such limit/);
  assert.equal(accepted.type, 'job');
});

test('updating a limit keeps the fields that the update omits', () => {
  const { machine } = setup();
  const rate = { count: 100, perMs: MINUTE_MS };
  const set = (change: Omit<LimitChange, 'name'>) => {
    machine.submit({ type: 'set-limit', name: 'mail', ...change });
    const { units, rate } = machine.state.limits.find(({ name }) => name === 'mail') ?? {};
    return { units, rate };
  };

  const results = [{ rate }, { units: 6 }, { rate: { ...rate, count: 5 } }, { rate: null }].map(set);

  assert.deepEqual(results, [
    { units: UNITS_MAX, rate },
    { units: 6, rate },
    { units: 6, rate: { ...rate, count: 5 } },
    { units: 6, rate: undefined },
  ]);
  assert.deepEqual(machine.submit({ type: 'set-limit', name: 'mial', rate: null }), {
    type: 'refused',
    code: 'not-found',
    ...noSuch('limit', 'mial'),
  });
});
