/** Repairs of the same work know of each other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../../../src/jobs/job.ts';
import { FalseFuture } from '../../../../src/scheduler/rewind/false-future.ts';
import { rewindRun } from '../../../../src/scheduler/rewind/rewind-runs.ts';
import { locateTime } from '../../../../src/scheduler/state/history/fires.ts';
import { findBackfill, pendingPosition } from '../../../../src/scheduler/state/model/backfill-lookup.ts';
import { successorOfWorkflow, workOfRun, workOfTime } from '../../../../src/scheduler/state/model/owed-work.ts';
import { newestMiss } from '../../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { findRun } from '../../../../src/scheduler/state/model/run-lookup.ts';
import { findWorkflow, stepsOf } from '../../../../src/scheduler/state/model/workflow-views.ts';
import { claimsAmong, isUndone } from '../../../../src/scheduler/state/workflow-repairs/spare-steps.ts';
import type { Machine } from '../../machine.ts';
import { MINUTE_MS, NOON_MS } from '../../machine.ts';
import { ReleasedMachine } from '../../released-machine.ts';
import { DAY_MS, graph, HOUR_MS } from '../../workflow-graph.ts';

const TIME = NOON_MS + HOUR_MS;
const BACKFILL = { type: 'start-backfill', name: 'a', parallel: 1, waitsForWorkflows: false } as const;

/** Job `a` has an active run for `TIME`. */
function setup(fields: Partial<Job> = {}, children: Record<string, string> = {}, given?: Machine) {
  const fixture = graph({ a: { schedule: '0 13 * * *', timezone: 'UTC', ...fields }, ...children }, given);
  const { machine, submit, active, uid } = fixture;
  machine.nowMs = TIME;
  return {
    ...fixture,
    workflow: fixture.fire('a'),
    backfill: (inputValues?: Record<string, string>) =>
      fixture.start('a', { scheduledAtMs: TIME, ...(inputValues && { change: { inputValues } }) }),
    missing: (scheduledAtMs = TIME, name = 'a') =>
      submit({ type: 'run-job', name, scheduledAtMs, isMissingOnly: true }).type,
    cancel: () => submit({ type: 'stop-run', run: active('a')[0]?.id ?? '' }),
    work: ({ id }: { id: string }) => workOfRun(machine.state, findRun(machine.state, id) ?? assert.fail(id)).state,
    kept: (name = 'a') => machine.state.get(keys.status(uid(name)))?.failedRuns,
    retry({ id, job }: { id: string; job: string }, isBulk = true) {
      const result = submit({
        type: 'settle-failures',
        name: job,
        action: 'replay',
        runs: [id],
        ...(isBulk && { isBulk }),
      });
      const outcome = result.type === 'settled' ? result.outcomes[0] : result;
      return outcome?.type === 'retried' && outcome.repeats ? `repeats ${outcome.repeats.state}` : outcome?.type;
    },
  };
}

test('a bulk retry skips a backfilled time, even after retention, and a retry by ID reports it', () => {
  const { end, backfill, retry, work, start, machine } = setup({ keepRuns: 1, keepResults: 0 });
  const failed = end('a', 'failed');
  backfill();
  assert.deepEqual([work(failed), retry(failed)], ['in-progress', 'superseded']);
  const repair = end('a');
  start('a');
  end('a');

  assert.equal(machine.run(repair.id), undefined);
  assert.deepEqual([work(failed), retry(failed), retry(failed, false)], ['done', 'superseded', 'repeats done']);
});

test('after a cancelled and a failed backfill, a time is owed once', () => {
  const { end, backfill, retry, work, cancel, active } = setup();
  const first = end('a', 'failed');
  backfill();
  cancel();
  assert.equal(work(first), 'owed');
  backfill();
  const second = end('a', 'failed');

  assert.deepEqual([work(first), retry(first), active('a').length], ['owed', 'retried', 1]);
  retry(second);
  assert.equal(active('a').length, 1);
  end('a');
  assert.equal(work(first), 'done');
});

test('a failed rerun of a successful time is owed, unless a concurrent one has succeeded', () => {
  const { end, backfill, work } = setup();
  end('a');
  backfill();
  const rerun = end('a', 'failed');
  assert.deepEqual([rerun.isRerun, work(rerun)], [true, 'owed']);
  backfill();
  backfill();
  end('a');
  assert.deepEqual([work(end('a', 'failed')), work(rerun)], ['done', 'done']);
});

test('a backfill releases only the kept failure with its inputs, also after an edit', () => {
  const { end, backfill, kept, work, put } = setup();
  end('a');
  backfill({ city: 'Paris', unit: 'km' });
  const failed = end('a', 'failed');
  backfill({ city: 'Rome', unit: 'km' });
  end('a');
  assert.deepEqual([work(failed), kept()], ['owed', 1]);
  put('a', { schedule: '0 5 * * *' });
  backfill({ unit: 'km', city: 'Paris' });
  end('a');
  assert.deepEqual([work(failed), kept()], ['done', 0]);
});

test('the cancelled retry of a kept failure stays owed, but is no kept failure', () => {
  const { end, start, retry, cancel, kept, work, active } = setup({ keepRuns: 2, keepResults: 0 });
  end('a');
  start('a', { change: { payload: '7' } });
  const failed = end('a', 'failed');
  retry(failed);
  const [cancelled = assert.fail()] = active('a');
  cancel();
  for (const _run of [1, 2, 3]) {
    start('a');
    end('a');
  }
  assert.deepEqual([work(failed), kept(), retry(cancelled), kept()], ['owed', 0, 'retried', 0]);
});

test('concurrent backfills of missing times run each once', () => {
  const { end, submit, active, machine } = setup();
  end('a');
  const times = [2, 1, 0].map((days) => TIME - days * DAY_MS);
  const results = [1, 2].map(() => submit({ ...BACKFILL, times, isMissingOnly: true }));
  const ran = [end('a'), end('a')].map(({ scheduledAtMs }) => scheduledAtMs);
  const skipped = results.map((one) => one.type === 'backfill' && findBackfill(machine.state, one.backfill)?.skipped);

  assert.deepEqual([ran, active('a'), skipped], [times.slice(0, 2), [], [2, 2]]);
  assert.equal(
    submit({ type: 'run-job', name: 'a', scheduledAtMs: TIME - DAY_MS, isMissingOnly: true }).type,
    'refused',
  );
});

test('a plain backfill claims its remaining times until it is cancelled', () => {
  const { end, submit, retry } = setup();
  const failed = end('a', 'failed');
  const result = submit({ ...BACKFILL, times: Array.from({ length: 250 }, (_, at) => TIME - (249 - at) * DAY_MS) });
  assert.equal(retry(failed), 'superseded');
  submit({ type: 'cancel-backfill', backfill: result.type === 'backfill' ? result.backfill : '' });
  assert.equal(retry(failed), 'retried');
});

test('a backfill of the root repairs a failed step, which neither bulk retry repeats', () => {
  const { end, backfill, retry, kept, work, submit, workflow, active } = setup({}, { b: 'a' });
  end('a');
  const failed = end('b', 'failed');
  backfill();
  submit({ type: 'retry-workflow', workflow, queuesSteps: true });
  assert.deepEqual([retry(failed), active('b'), kept('b')], ['superseded', [], 1]);
  end('a');
  end('b');
  assert.deepEqual([work(failed), kept('b')], ['done', 0]);
});

test('retries in one entry mark their times in one range as backfilled', () => {
  const { machine, uid, submit, end } = graph({ a: { schedule: '* * * * *', catchUp: 'none' } });
  machine.nowMs += 4 * MINUTE_MS - 1;
  machine.fire(uid('a'));
  const missed = () => newestMiss(machine.state, uid('a'), machine.state.get(keys.status(uid('a')))?.fireHead ?? null);
  const { firstMs, count } = missed() ?? assert.fail();
  submit({ ...BACKFILL, times: Array.from({ length: count }, (_, at) => firstMs + at * MINUTE_MS), parallel: count });
  const backfills = () =>
    machine
      .openRuns(uid('a'))
      .filter(({ cause }) => cause === 'b')
      .reverse();
  const runs = backfills().map(({ id }) => end('a', 'failed', id).id);
  assert.ok(count > 1 && missed()?.count === count);

  submit({ type: 'act-on-runs', name: 'a', action: 'retry', runs, selector: '' });
  for (const { id } of backfills()) end('a', 'succeeded', id);

  const fire = machine.state.get(keys.fire(uid('a'), firstMs));
  assert.deepEqual([missed(), fire?.count, fire?.isMadeUp], [null, count, true]);
});

test('a time that ran and whose run is gone is not skipped as done, but a plain backfill reports it', () => {
  const { end, submit, backfill, active, cancel } = setup();
  end('a', 'failed');
  submit({ type: 'forget-runs', name: 'a' });
  backfill();
  assert.equal(active('a')[0]?.isRerun, true);
  cancel();
  submit({ type: 'forget-runs', name: 'a' });
  assert.equal(submit({ type: 'run-job', name: 'a', scheduledAtMs: TIME, isMissingOnly: true }).type, 'run');
});

test('failures stored before level 14 have no units, and are still recognised', () => {
  const machine = new ReleasedMachine(13);
  const { end, backfill, retry, kept, uid } = setup({}, {}, machine);
  const scheduled = end('a', 'failed');
  backfill();
  end('a');
  backfill({ city: 'Paris' });
  const failed = end('a', 'failed');
  assert.equal(machine.state.get(keys.units(uid('a'))), undefined);

  machine.upgrade();
  backfill({ city: 'Paris' });
  end('a');
  assert.deepEqual([retry(scheduled), retry(failed), kept()], ['superseded', 'superseded', 0]);
});

const cityIs = (city: string): Partial<Job> => ({ inputs: { city: { type: 'text', default: city } } });

test('a new default input is other work', () => {
  const { end, backfill, put, work, retry } = setup(cityIs('Rome'));
  end('a');
  backfill({ city: 'Rome' });
  const rome = end('a', 'failed');
  put('a', cityIs('Paris'));
  backfill();
  end('a');
  assert.deepEqual([work(rome), retry(rome)], ['owed', 'retried']);
});

test('a backfill with other inputs leaves the time missing', () => {
  const { end, submit, missing, work } = setup(cityIs('Rome'));
  const failed = end('a', 'failed');
  submit({ ...BACKFILL, times: [TIME], change: { inputValues: { city: 'Paris' } } });
  end('a');
  assert.equal(missing(), 'run');
  end('a');
  assert.deepEqual([work(failed), missing()], ['done', 'refused']);
});

for (const by of ['key', 'concurrency'])
  test(`a retry that is replaced by ${by} does not reopen its failure`, () => {
    const { end, start, retry, kept, work } = setup({ concurrency: 'replace' });
    end('a');
    start('a', { terms: { key: 'k' } });
    const failed = end('a', 'failed');
    retry(failed);
    start('a', by === 'key' ? { terms: { key: 'k', onSameKey: 'replace' } } : { isEvent: true });
    assert.deepEqual([kept(), work(failed)], [0, 'dismissed']);
  });

test('cancelling the retry of repaired work leaves it done', () => {
  const { end, backfill, retry, cancel, kept, work } = setup();
  end('a');
  backfill({ city: 'Rome' });
  const failed = end('a', 'failed');
  backfill({ city: 'Rome' });
  end('a');
  retry(failed, false);
  cancel();
  assert.deepEqual([kept(), work(failed)], [0, 'done']);
});

test('a retry that was removed before level 14 is not taken for a success', () => {
  const machine = new ReleasedMachine(13);
  const { end, retry, cancel, start, work, missing, active } = setup({ keepRuns: 1, keepResults: 0 }, {}, machine);
  const failed = end('a', 'failed');
  retry(failed);
  cancel();
  start('a');
  end('a');
  machine.upgrade();
  assert.deepEqual([work(failed), missing(), active('a')[0]?.isRerun], ['owed', 'run', true]);
});

for (const time of ['trigger', 'logical'])
  for (const first of ['backfill', 'retry'])
    test(`a dependent job is repaired once for its ${time} time, by a ${first}`, () => {
      const { end, retry, missing, kept, submit, workflow, active } = setup({}, { b: 'a' });
      end('a');
      const failed = end('b', 'failed');
      const backfill = () => missing(time === 'trigger' ? failed.triggeredMs : TIME, 'b');
      if (first === 'retry') retry(failed);
      else backfill();
      end('b');
      assert.deepEqual([kept('b'), backfill()], [0, 'refused']);
      if (first === 'backfill') assert.equal(retry(failed), 'superseded');
      submit({ type: 'retry-workflow', workflow, queuesSteps: true });
      assert.deepEqual(active('b'), []);
    });

test('a backfill on a chosen node repairs a backfill only if the job has one target', () => {
  const states = ([1, 2] as const).map((targets) => {
    const { end, start, work, put, missing } = setup();
    end('a');
    missing(TIME - DAY_MS);
    const failed = end('a', 'failed');
    put('a', { targets });
    start('a', { scheduledAtMs: TIME - DAY_MS, change: { node: 'n1' } });
    return work(failed);
  });
  assert.deepEqual(states, ['in-progress', 'owed']);
});

test('a backfill on the only node of a scheduled run repairs it', () => {
  const { end, start, work } = setup();
  const failed = end('a', 'failed');
  start('a', { scheduledAtMs: TIME, change: { node: 'n1' } });
  assert.equal(work(failed), 'in-progress');
});

test('a time whose retained failure is repaired is not missing', () => {
  const { end, start, missing } = setup({ keepRuns: 1, keepResults: 0 });
  end('a');
  for (const outcome of ['failed', 'succeeded'] as const) {
    missing(TIME - DAY_MS);
    end('a', outcome);
  }
  start('a');
  end('a');
  assert.equal(missing(TIME - DAY_MS), 'refused');
});

test('a scheduled run waits for all serial retries', () => {
  const { machine, end, missing, submit, fire, uid } = setup({ concurrency: 'forbid' });
  const runs = [end('a', 'failed').id];
  missing(TIME - DAY_MS);
  runs.push(end('a', 'failed').id);
  machine.nowMs = TIME + DAY_MS;
  submit({ type: 'settle-failures', name: 'a', action: 'replay', runs, isAsScheduled: true });
  fire('a');
  const isQueued = runs.map((id) => {
    end('a', 'succeeded', machine.run(id)?.retriedAs);
    return machine.state.get(keys.status(uid('a')))?.queued !== null;
  });
  assert.deepEqual(isQueued, [true, false]);
});

test('a clock reset drops the claims of future times', () => {
  const { machine, end, missing, uid } = setup();
  const { state } = machine;
  end('a');
  const states = [TIME - DAY_MS, TIME - MINUTE_MS]
    .map((atMs) => {
      missing(atMs);
      return [atMs, findRun(state, end('a').id) ?? assert.fail()] as const;
    })
    .map(([atMs, run]) => {
      rewindRun({ state, events: [] }, new FalseFuture(NOON_MS, machine.nowMs), run);
      return workOfTime(state, uid('a'), String(atMs)).state;
    });
  assert.deepEqual(states, ['done', 'owed']);
});

for (const outcome of ['succeeded', 'failed'] as const)
  test(`missing remembers whether a retry ${outcome} that is dropped before the time's turn`, () => {
    const { machine, end, retry, submit, active } = setup({ keepRuns: 1, keepResults: 0 });
    const failed = end('a', 'failed');
    retry(failed);
    submit({ ...BACKFILL, times: [3, 2, 1, 0].map((days) => TIME - days * DAY_MS), isMissingOnly: true });
    const repair = end('a', outcome, machine.run(failed.id)?.retriedAs);
    for (const _time of [3, 2, 1]) end('a', 'failed');

    assert.deepEqual([machine.run(failed.id), machine.run(repair.id)], [undefined, undefined]);
    assert.equal(active('a').length, outcome === 'failed' ? 1 : 0);
  });

test('a failed step is still owed after a backfill of its root has failed without running it', () => {
  const { end, backfill, retry, kept, work } = setup({}, { b: 'a' });
  end('a');
  const failed = end('b', 'failed');
  backfill();
  end('a', 'failed');

  assert.equal(retry(failed), 'retried');
  end('b');
  assert.deepEqual([work(failed), kept('b')], ['done', 0]);
});

test('a bulk retry that finds the root done searches for no repairs of the other steps', (t) => {
  const children = Array.from({ length: 20 }, (_, index) => [`child-${index}`, 'a']);
  const { machine, start, submit, active, end } = graph({ a: '', ...Object.fromEntries(children) });
  const workflow = start('a');
  const items = [{ run: active('a')[0]?.id as string, ordinal: null, targets: [machine.node('n2')] }];
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
  submit({ type: 'cancel-workflow', workflow });
  end('a');
  const get = t.mock.method(machine.state, 'get');

  const result = machine.submit({ type: 'retry-workflow', workflow, queuesSteps: true });

  assert.equal(result.type === 'workflow' && result.repeats?.state, 'done');
  const reads = get.mock.calls.filter(({ arguments: [key] }) => key === keys.workflow(workflow)).length;
  assert.ok(reads < children.length, `${reads} reads`);
});

test('the first time of a backfill is pending until it starts', () => {
  const { machine, submit } = setup();
  const times = [TIME - 2 * DAY_MS, TIME - DAY_MS];
  const result = submit({ ...BACKFILL, times });
  const row = findBackfill(machine.state, result.type === 'backfill' ? result.backfill : '') ?? assert.fail();
  const positions = (started: number) => times.map((atMs) => pendingPosition(machine.state, { ...row, started }, atMs));

  assert.deepEqual(positions(0), [0, 1]);
  assert.deepEqual(positions(1), [undefined, 1]);
});

test('a time is not located in a range of the schedule history that is gone', () => {
  const { machine, uid } = setup();
  const locate = (atMs: number) =>
    locateTime(machine.state, uid('a'), atMs, { firstMs: atMs, count: 1, before: null, after: null });

  assert.equal(locate(TIME)?.fire.firstMs, TIME);
  assert.equal(locate(TIME - DAY_MS), undefined);
});

test('a failed workflow run stays repaired after retention has removed its backfill', () => {
  const { machine, end, backfill, start, workflow } = setup({ keepRuns: 1, keepResults: 0 }, { b: 'a' });
  end('a', 'failed');
  backfill();
  const repair = end('a');
  end('b');

  start('a');
  end('a');
  end('b');

  assert.equal(machine.run(repair.id), undefined);
  assert.equal(successorOfWorkflow(machine.state, workflow, 'a')?.state, 'done');
});

test('steps that succeeded while being cancelled are all found done, even beyond the limit on searches', () => {
  const children = Array.from({ length: 61 }, (_, index) => `child-${index}`);
  const { machine, end, active, submit, workflow } = setup({}, Object.fromEntries(children.map((job) => [job, 'a'])));
  end('a');
  const targets = [machine.node('n2', { slots: 100 })];
  const items = children.flatMap((job) => active(job)).map(({ id }) => ({ run: id, ordinal: null, targets }));
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
  submit({ type: 'cancel-workflow', workflow });
  for (const { run } of items) machine.finish(`${run}-0-1`, 'succeeded');
  const row = findWorkflow(machine.state, workflow) ?? assert.fail();

  const claims = claimsAmong(machine.state, row, [...stepsOf(machine.state, row)].filter(isUndone));

  assert.equal([...claims.values()].filter(({ state }) => state === 'done').length, children.length);
});

test('a queued scheduled run does not wait for runs that are only behind a concurrency key', () => {
  const { machine, end, start, fire, uid } = setup({ concurrency: 'queue' });
  const isQueued = () => machine.status(uid('a')).queued !== null;
  end('a');
  machine.nowMs = TIME + DAY_MS;
  start('a', { terms: { concurrencyKey: 'k' } });
  const [first] = machine.openRuns(uid('a'));
  start('a', { terms: { concurrencyKey: 'k' } });
  fire('a');
  const before = isQueued();

  end('a', 'succeeded', first?.id);

  assert.deepEqual([before, isQueued()], [true, false]);
});
