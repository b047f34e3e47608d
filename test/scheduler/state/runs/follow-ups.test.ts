/** A follow-up job starts once all runs of a batch have ended. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { attemptIdOf } from '../../../../src/jobs/ids.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { patchStatus } from '../../../../src/scheduler/state/core/apply-context.ts';
import type { ManyRuns } from '../../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import type { RunRow, Wait } from '../../../../src/scheduler/state/model/run-row.ts';
import { blockerOf } from '../../../../src/scheduler/state/queue/blocker.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

const HOUR_MS = 60 * MINUTE_MS;
const WEEK_MS = 7 * 24 * HOUR_MS;
const REPORT = { name: 'report', invalidRuns: 0 };
const NO_COUNTS = { job: 'job', runs: 0, succeeded: 0, failed: 0, cancelled: 0, missed: 0, refused: 0 };

function setup(job: Partial<Job> = {}, report: Partial<Job> = {}) {
  const machine = new Machine();
  const node = machine.node('n1');
  const manual = { schedule: '@manually', targets: 1, startWithinMs: null };
  const uid = machine.put({ ...manual, ...job });
  const putReport = (changes: Partial<Job> = {}) => machine.put({ ...manual, name: 'report', ...report, ...changes });
  putReport();
  const submit = (runs: number | ManyRuns['runs'], fields: Partial<ManyRuns> = { followUp: REPORT }) => {
    const list = typeof runs === 'number' ? Array(runs).fill({}) : runs;
    return machine.submit({ type: 'run-jobs', name: 'job', runs: list, isLast: true, ...fields });
  };
  const enqueue = (...args: Parameters<typeof submit>) => {
    const result = submit(...args);
    assert.ok(result.type === 'runs');
    return { batch: result.batch, ids: result.runs.flatMap((item) => (item.type === 'run' ? [item.run.id] : [])) };
  };
  const end = (run = '', outcome: 'succeeded' | 'failed' = 'succeeded') => {
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    machine.finish(attemptIdOf(run, 0, 1), outcome);
  };
  /** Lets time pass, and fires the due timers twice, as two leaders might. */
  const advance = (ms = 0) => {
    machine.nowMs += ms;
    for (let round = 0; ; round += 1) {
      assert.ok(round < 100, 'the timers stop firing');
      const ids = machine.dueTimerIds();
      if (ids.length === 0) return checkState(machine);
      for (const _leader of [1, 2]) machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids });
    }
  };
  const followUpRuns = () =>
    [...machine.rows().values()].filter((row): row is RunRow => row.type === 'run' && row.afterBatch !== undefined);
  const followUp = (batch: string) => machine.state.get(keys.batch(batch))?.followUp;
  const countRetained = (ids: readonly string[]) => ids.filter((id) => machine.run(id) !== undefined).length;
  return { machine, uid, putReport, submit, enqueue, end, advance, followUpRuns, followUp, countRetained };
}

test("a batch's follow-up job starts once after the last run and receives the outcome counts, even after a crash", () => {
  const { machine, enqueue, end, advance, followUpRuns, followUp } = setup();
  const change = { executor: 'shell', executorConfig: { env: 'album=7' } };
  const { batch, ids } = enqueue(4, { followUp: { name: 'report', invalidRuns: 5, change } });
  for (const id of ids.slice(0, 2)) end(id);
  end(ids[2], 'failed');
  advance();
  assert.deepEqual(followUpRuns(), []);

  machine.submit({ type: 'stop-run', run: ids[3] as string });
  machine.crash(seededRandom(1), 'any-subset');
  advance();

  const counts = { id: batch, ...NO_COUNTS, runs: 4, succeeded: 2, failed: 1, cancelled: 1, refused: 5 };
  assert.deepEqual(
    followUpRuns().map((run) => [run.id, run.job, run.afterBatch, run.change]),
    [[followUp(batch)?.run, 'report', counts, change]],
  );
});

const IF_SUCCEEDED = { followUp: { ...REPORT, needsSuccess: true } } as const;

test('with only_if, the follow-up starts only for the batch whose runs have all succeeded', () => {
  const { machine, enqueue, end, advance, followUpRuns, followUp } = setup();
  const [good, bad] = [enqueue(2, IF_SUCCEEDED), enqueue(3, IF_SUCCEEDED)];

  for (const id of [...good.ids, bad.ids[0]]) end(id);
  end(bad.ids[1], 'failed');
  machine.submit({ type: 'stop-run', run: bad.ids[2] as string });
  advance();

  assert.deepEqual(
    followUpRuns().map(({ afterBatch }) => afterBatch?.id),
    [good.batch],
  );
  assert.match(followUp(bad.batch)?.refusal?.message ?? '', /2 did not \(1 failed, 1 cancelled\)/);
});

test('a successful retry does not start a follow-up that only_if has skipped', () => {
  const { machine, enqueue, end, advance, followUpRuns, followUp } = setup();
  const { batch, ids } = enqueue(1, IF_SUCCEEDED);
  end(ids[0], 'failed');
  advance();

  const retried = machine.submit({ type: 'settle-failures', name: 'job', action: 'retry', runs: ids });
  assert.ok(retried.type === 'settled' && retried.outcomes[0]?.type === 'retried');
  end(retried.outcomes[0].run);
  advance();

  assert.deepEqual([followUpRuns(), followUp(batch)?.isSkipped], [[], true]);
});

for (const outcome of ['succeeded', 'failed'] as const)
  test(`only_if takes into account a duplicate of a run that has ${outcome} and still reserves its key`, () => {
    const { enqueue, end, advance, followUpRuns } = setup();
    const runs = [{ terms: { key: 'page-1', keyForMs: HOUR_MS } }];
    end(enqueue(runs, {}).ids[0], outcome);

    enqueue(runs, IF_SUCCEEDED);
    advance();

    assert.equal(followUpRuns().length, outcome === 'succeeded' ? 1 : 0);
  });

test("a batch's follow-up job waits until a pause ends, and does not hold up a manual run", () => {
  const { machine, enqueue, end, advance, followUpRuns } = setup();
  const pause = (isActive: boolean) => {
    machine.nowMs += 1;
    machine.submit({ type: 'set-pause', of: { type: 'all' }, pause: isActive ? { untilMs: null, reason: '' } : null });
  };
  const waitOf = (id: string) => machine.wait(id) as Wait;
  const blockers = (ids: readonly string[]) =>
    ids.map((id) => blockerOf(machine.state, machine.storedRun(id), waitOf(id), { nowMs: machine.nowMs }));
  end(enqueue(1).ids[0]);
  pause(true);
  advance(1);
  const manual = machine.submit({ type: 'run-jobs', name: 'report', runs: [{}], isLast: true });
  assert.ok(manual.type === 'runs' && manual.runs[0]?.type === 'run');
  const ids = [followUpRuns()[0]?.id ?? '', manual.runs[0].run.id];

  assert.deepEqual(blockers(ids), ['paused', null]);
  assert.equal(new Set(ids.map((id) => waitOf(id).lane)).size, 2);
  pause(false);
  assert.deepEqual(blockers(ids), [null, null]);
});

test('every empty batch starts its follow-up job immediately, even if that job has a default deduplication key', () => {
  const { enqueue, advance, followUpRuns } = setup({}, { key: 'same' });

  const batches = [enqueue(0).batch, enqueue(0).batch];
  advance();

  assert.deepEqual(
    followUpRuns().map((run) => run.afterBatch),
    batches.map((id) => ({ id, ...NO_COUNTS })),
  );
});

test('the follow-up of a fully deduplicated batch waits only for the matching runs that are still active', () => {
  const { enqueue, end, advance, followUpRuns } = setup();
  const runs = ['a', 'b'].map((key) => ({ terms: { key, keyForMs: HOUR_MS } }));
  const { ids } = enqueue(runs, {});
  end(ids[0]);

  const { batch } = enqueue(runs);
  advance();
  assert.deepEqual(followUpRuns(), []);
  end(ids[1]);
  advance();

  assert.deepEqual(followUpRuns()[0]?.afterBatch, { id: batch, ...NO_COUNTS, runs: 1, succeeded: 1 });
});

test('the follow-up of a multi-part batch waits for the last part, and receives the number of runs that a full backlog rejected', () => {
  const { enqueue, end, advance, followUpRuns } = setup({ maxBacklog: 1 });
  const { batch, ids } = enqueue(2, { followUp: REPORT, isLast: false });
  end(ids[0]);
  advance();
  assert.deepEqual(followUpRuns(), []);

  end(enqueue(3, { batch }).ids[0]);
  advance();

  assert.deepEqual(followUpRuns()[0]?.afterBatch, { id: batch, ...NO_COUNTS, runs: 2, succeeded: 2, refused: 3 });
});

test('the follow-up job does not start if the last part of its batch never arrives', () => {
  const { enqueue, end, advance, followUpRuns, followUp } = setup();
  const { batch, ids } = enqueue(1, { followUp: REPORT, isLast: false });
  end(ids[0]);

  advance(HOUR_MS);

  assert.deepEqual(followUpRuns(), []);
  assert.match(followUp(batch)?.refusal?.message ?? '', /only a part of the request/);
});

for (const type of ['purge-queue', 'delete-job'] as const)
  test(`a batch's follow-up job starts after ${type}, with the batch's runs counted as cancelled`, () => {
    const { machine, uid, enqueue, advance, followUpRuns } = setup();
    const { batch } = enqueue([{}, { terms: { delayMs: HOUR_MS } }]);

    machine.submit(type === 'purge-queue' ? { type, name: 'job', only: null } : { type, name: 'job' });
    machine.apply({ type: 'continue-purge', nowMs: machine.nowMs, uid });
    advance();

    assert.deepEqual(
      followUpRuns().map((run) => run.afterBatch),
      [{ id: batch, ...NO_COUNTS, runs: 2, cancelled: 2 }],
    );
  });

test('a whole batch is rejected if its follow-up job is unknown or disabled', () => {
  const { machine, uid, submit } = setup({}, { disabled: true });

  const results = [submit(1), submit(1, { followUp: { ...REPORT, name: 'other' } })];

  assert.deepEqual(
    results.map((result) => result.type === 'refused' && result.message),
    ["job 'report' is disabled", "there is no job 'other'"],
  );
  assert.deepEqual([machine.status(uid).openRuns, machine.status(uid).batchHolds], [0, null]);
});

const OBSTACLES: Record<string, (fixture: ReturnType<typeof setup>) => unknown> = {
  'was deleted': ({ machine, putReport }) => [machine.submit({ type: 'delete-job', name: 'report' }), putReport()],
  'is disabled': ({ putReport }) => putReport({ disabled: true }),
  'is full': ({ machine, putReport }) => [
    putReport({ maxBacklog: 1 }),
    machine.submit({ type: 'run-jobs', name: 'report', runs: [{}], isLast: true }),
  ],
  'needs a value': ({ putReport }) => putReport({ inputs: { album: { type: 'text' } } }),
  'is quarantined': ({ machine: { state }, machine }) => {
    state.meta = { ...state.meta, quarantined: 1 };
    patchStatus(state, machine.uid('report') as string, { quarantine: { sinceMs: 0, index: 0, commands: [] } });
  },
  'restored from a backup': ({ machine: { state, nowMs } }) => {
    state.meta = { ...state.meta, restored: { backup: 'b', untilMs: nowMs } };
  },
};

for (const [description, obstruct] of Object.entries(OBSTACLES))
  test(`a follow-up that cannot start is recorded as refused and reported: ${description}`, () => {
    const fixture = setup();
    const { machine, enqueue, end, followUpRuns, followUp } = fixture;
    const { batch, ids } = enqueue(1);
    end(ids[0]);
    obstruct(fixture);

    const events = machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [batch] });

    assert.deepEqual(followUpRuns(), []);
    assert.ok(followUp(batch)?.refusal?.message.includes(description), followUp(batch)?.refusal?.message);
    assert.ok(events.some(({ type }) => type === 'follow-up-refused'));
  });

test("a batch's results are kept until its follow-up job has succeeded, through a restart and a long wait, and then expire", () => {
  const { machine, enqueue, end, advance, followUpRuns, followUp, countRetained } = setup({
    keepRuns: 1,
    keepResultsForMs: 0,
  });
  const { batch, ids } = enqueue(5);
  for (const id of ids) end(id);

  advance();
  machine.flush();
  machine.crash(seededRandom(1), 'any-subset');
  advance(2 * WEEK_MS);
  assert.deepEqual([countRetained(ids), followUp(batch)?.run], [5, followUpRuns()[0]?.id]);

  end(followUpRuns()[0]?.id);
  advance();
  assert.equal(countRetained(ids), 1);
});

test('keep_results bounds the results that are kept for a follow-up', () => {
  const { enqueue, end, advance, countRetained } = setup({ keepRuns: 1, keepResults: 3 });
  const { ids } = enqueue(5);

  for (const id of ids) end(id);
  advance();

  assert.equal(countRetained(ids), 3);
});

test('the retry of a failed follow-up run still has access to the batch and its results', () => {
  const { machine, enqueue, end, advance, followUpRuns, countRetained } = setup({ keepRuns: 1, keepResultsForMs: 0 });
  const { batch, ids } = enqueue(3);
  for (const id of ids) end(id);
  advance();
  const first = followUpRuns()[0]?.id as string;
  end(first, 'failed');
  advance(24 * HOUR_MS);

  machine.submit({ type: 'settle-failures', name: 'report', action: 'retry', runs: [first] });

  const retry = machine.run(machine.run(first)?.retriedAs ?? '');
  assert.deepEqual([retry?.afterBatch?.id, countRetained(ids)], [batch, 3]);
  end(retry?.id);
  advance();
  assert.equal(countRetained(ids), 1);
});

test('a week after a failed follow-up, nothing is left of the batch', () => {
  const { machine, uid, enqueue, end, advance, followUpRuns, countRetained } = setup({
    keepRuns: 1,
    keepResultsForMs: 0,
  });
  const { ids } = enqueue(3);
  for (const id of ids) end(id);
  advance();
  end(followUpRuns()[0]?.id, 'failed');

  advance(WEEK_MS);

  const remaining = [...machine.rows().keys()].filter((key) => key.startsWith('batch'));
  assert.deepEqual([remaining, countRetained(ids), machine.status(uid).batchHolds], [[], 1, null]);
});

for (const order of ['012', '021', '102', '120', '201', '210'])
  test(`overlapping batches keep their results until their own follow-ups end, in the order ${order}`, () => {
    const { enqueue, end, advance, followUp, countRetained } = setup({ keepRuns: 1, keepResultsForMs: 0 });
    const batches = [0, 1, 2].map(() => {
      const created = enqueue(2);
      for (const id of created.ids) end(id);
      advance(MINUTE_MS);
      return created;
    });

    const unfinishedBatches = new Set([0, 1, 2]);
    for (const number of [...order].map(Number)) {
      end(followUp(batches[number]?.batch ?? '')?.run);
      advance();
      unfinishedBatches.delete(number);
      const oldest = Math.min(3, ...unfinishedBatches);
      assert.equal(countRetained(batches.flatMap(({ ids }) => ids)), Math.max(1, 2 * (3 - oldest)));
    }
  });

test("an ephemeral job is not deleted until its batch's follow-up job has read the results", () => {
  const { machine, uid, enqueue, end, advance, followUpRuns } = setup({ ephemeral: true });
  end(enqueue(1).ids[0]);
  advance();
  assert.equal(machine.uid('job'), uid);

  end(followUpRuns()[0]?.id);
  advance();
  machine.apply({ type: 'continue-purge', nowMs: machine.nowMs, uid });

  assert.equal(machine.uid('job'), undefined);
});

test('a job can be the follow-up of a batch of its own runs', () => {
  const { enqueue, end, advance, followUpRuns } = setup();
  end(enqueue(1, { followUp: { ...REPORT, name: 'job' } }).ids[0]);
  advance();

  end(followUpRuns()[0]?.id);
  advance();

  assert.deepEqual(
    followUpRuns().map(({ job, phase }) => [job, phase]),
    [['job', 'succeeded']],
  );
});

test("a follow-up job with children starts a workflow run in the job's time zone, and a workflow retry still refers to the batch", () => {
  const { machine, enqueue, end, advance, followUpRuns } = setup();
  machine.put({ name: 'publish', schedule: '', parentJob: 'report', targets: 1 });
  const { batch } = enqueue(0, { followUp: { ...REPORT, offsetMs: HOUR_MS } });
  advance();
  const [first] = followUpRuns();
  end(first?.id, 'failed');

  machine.submit({ type: 'retry-workflow', workflow: first?.workflow?.id ?? '' });

  assert.deepEqual(
    followUpRuns().map((run) => [run.afterBatch?.id, run.workflow?.id, run.workflow?.offsetMs]),
    Array(2).fill([batch, first?.workflow?.id, HOUR_MS]),
  );
});
