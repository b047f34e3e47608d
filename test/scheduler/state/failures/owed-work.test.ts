/** Repairs of the same work know of each other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../../../src/jobs/job.ts';
import { findBackfill } from '../../../../src/scheduler/state/model/backfill-lookup.ts';
import { workOfRun } from '../../../../src/scheduler/state/model/owed-work.ts';
import { newestMiss } from '../../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { findRun } from '../../../../src/scheduler/state/model/run-lookup.ts';
import { MINUTE_MS, NOON_MS } from '../../machine.ts';
import { DAY_MS, graph, HOUR_MS } from '../../workflow-graph.ts';

const TIME = NOON_MS + HOUR_MS;
const BACKFILL = { type: 'start-backfill', name: 'a', parallel: 1, waitsForWorkflows: false } as const;

/** Job `a` has an active run for `TIME`. */
function setup(fields: Partial<Job> = {}, children: Record<string, string> = {}) {
  const fixture = graph({ a: { schedule: '0 13 * * *', timezone: 'UTC', ...fields }, ...children });
  const { machine, submit, active, uid } = fixture;
  machine.nowMs = TIME;
  return {
    ...fixture,
    workflow: fixture.fire('a'),
    backfill: (inputValues?: Record<string, string>) =>
      fixture.start('a', { scheduledAtMs: TIME, ...(inputValues && { change: { inputValues } }) }),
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
  const { end, backfill, retry, work, cancel } = setup();
  const first = end('a', 'failed');
  backfill();
  cancel();
  assert.equal(work(first), 'owed');
  backfill();
  const second = end('a', 'failed');

  assert.deepEqual([work(first), retry(first), retry(second)], ['owed', 'superseded', 'retried']);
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

test('the cancelled retry of a kept failure is kept in its place', () => {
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
  assert.deepEqual([work(failed), kept(), retry(cancelled), kept()], ['owed', 1, 'retried', 0]);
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

test('level 13 stores no units, and its failures are still recognised afterwards', () => {
  const { machine, end, backfill, retry, kept, uid } = setup();
  const { featureLevel } = machine.state.meta;
  machine.state.meta = { ...machine.state.meta, featureLevel: 13 };
  const scheduled = end('a', 'failed');
  backfill();
  end('a');
  backfill({ city: 'Paris' });
  const failed = end('a', 'failed');
  assert.equal(machine.state.get(keys.units(uid('a'))), undefined);

  machine.state.meta = { ...machine.state.meta, featureLevel };
  backfill({ city: 'Paris' });
  end('a');
  assert.deepEqual([retry(scheduled), retry(failed), kept()], ['superseded', 'superseded', 0]);
});
