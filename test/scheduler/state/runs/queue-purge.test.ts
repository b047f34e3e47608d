/** Purging a job's queue. A run's `on` field is what it is waiting for. */
import assert from 'node:assert/strict';
import { attemptIdOf } from '../../../../src/jobs/ids.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import type { PurgedKind } from '../../../../src/jobs/runs/queue-purge.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { runCounts } from '../../../../src/scheduler/state/model/run-counts.ts';
import { blockerOf } from '../../../../src/scheduler/state/queue/blocker.ts';
import { CANCELLED_PER_ENTRY } from '../../../../src/scheduler/state/runs/apply-queue-purge.ts';
import { machineWithPast } from '../../../helpers/cluster-past.ts';
import { test } from '../../../helpers/slow.ts';
import { assertBounded } from '../../count-rows.ts';
import { checkState } from '../../invariants.ts';
import { MINUTE_MS, SECOND_MS } from '../../machine.ts';
import { put, Server } from '../../server.ts';

const DELAYED = { delayMs: MINUTE_MS };
/** More runs than one entry can cancel. */
const MANY = 250;

function setup(job: Partial<Job> = {}) {
  const machine = machineWithPast();
  const node = machine.node('n1');
  const uid = machine.put({ targets: 1, keepRuns: 1_000, ...job });
  const enqueue = (count: number, terms: EnqueueOptions = {}) => {
    const result = machine.submit({ type: 'run-jobs', name: 'job', runs: Array(count).fill({ terms }), isLast: true });
    assert.ok(result.type === 'runs');
    return { batch: result.batch, ids: result.runs.map((item) => (item.type === 'run' ? item.run.id : item.message)) };
  };
  const enqueueOne = (options: EnqueueOptions = {}) => enqueue(1, options).ids[0] as string;
  const start = (run: string) => {
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    return run;
  };
  const purge = (only: PurgedKind | null = null) => machine.submit({ type: 'purge-queue', name: 'job', only });
  const continuePurge = () => void machine.apply({ type: 'continue-purge', nowMs: machine.nowMs, uid });
  const completePurge = () => {
    for (let steps = 0; machine.state.meta.purging !== undefined; steps += 1) {
      assert.ok(steps < 100);
      continuePurge();
    }
    checkState(machine);
  };
  const end = (run: string, outcome: 'succeeded' | 'failed') => machine.finish(attemptIdOf(run, 0, 1), outcome);
  const stateOf = (run: string) => machine.run(run)?.state;
  return { machine, uid, enqueue, enqueueOne, start, purge, continuePurge, completePurge, end, stateOf };
}

const WITH_RETRY = { retries: 1 };

test('a purge cancels waiting, delayed or retrying runs as requested, and leaves running attempts alone', () => {
  const cases = [
    [null, 4, { waiting: 0, delayed: 0, retrying: 0, running: 1 }],
    ['waiting', 2, { waiting: 0, delayed: 1, retrying: 1, running: 1 }],
    ['delayed', 1, { waiting: 2, delayed: 0, retrying: 1, running: 1 }],
    ['retrying', 1, { waiting: 2, delayed: 1, retrying: 0, running: 1 }],
  ] as const;
  for (const [kind, runs, remaining] of cases) {
    const { machine, uid, enqueueOne, start, purge, completePurge, end } = setup(WITH_RETRY);
    start(enqueueOne({ concurrencyKey: 'a' }));
    end(start(enqueueOne()), 'failed');
    for (const options of [{}, { concurrencyKey: 'a' }, DELAYED]) enqueueOne(options);

    const result = purge(kind);

    assert.ok(result.type === 'job');
    const { purge: progress } = result.job;
    assert.deepEqual([progress?.runs, progress?.cancelled, progress?.cursor], [runs, runs, null], String(kind));
    assert.deepEqual(runCounts(machine.status(uid)), remaining);
    completePurge();
  }
});

test('a large purge is split into log entries of bounded size, and updates the batch and key of every cancelled run', {
  slow: true,
}, () => {
  const { machine, uid, enqueue, enqueueOne, purge, continuePurge, completePurge, stateOf } = setup();
  const batches = [{}, DELAYED, { concurrencyKey: 'a' }].map((options) => enqueue(MANY, options).batch);
  const keyed = enqueueOne({ key: 'k' });

  assertBounded(machine, 'purge-queue', () => void purge(), 6_000);
  assertBounded(machine, 'continue-purge', continuePurge, 6_000);
  assert.equal(stateOf(keyed), 'pending');
  completePurge();

  assert.deepEqual(runCounts(machine.status(uid)), { waiting: 0, delayed: 0, retrying: 0, running: 0 });
  assert.equal(machine.status(uid).purge?.cancelled, 3 * MANY + 1);
  for (const batch of batches) assert.equal(machine.state.get(keys.batch(batch))?.cancelled, MANY);
  assert.notEqual(enqueueOne({ key: 'k' }), keyed);
});

test('a run selected by a purge never starts, and a run enqueued later does not wait for the purge', () => {
  const { machine, enqueue, enqueueOne, start, purge, completePurge, stateOf } = setup();
  const newest = enqueue(MANY).ids.at(-1) as string;
  purge();
  const later = enqueueOne();
  const waitOf = (run: string) => machine.wait(run);

  const blocker = blockerOf(machine.state, machine.storedRun(newest), waitOf(newest), { nowMs: machine.nowMs });
  assert.notEqual(waitOf(later)?.lane, waitOf(newest)?.lane);
  start(newest);
  start(later);

  assert.deepEqual([blocker, stateOf(newest), stateOf(later)], ['purged', 'pending', 'running']);
  completePurge();
  assert.deepEqual([stateOf(newest), stateOf(later)], ['cancelled', 'running']);
});

test('a run enqueued with the key of a purged run is a new run, and is not cancelled', { slow: true }, () => {
  for (const onSameKey of ['keep', 'update', 'postpone', 'replace'] as const) {
    const { enqueue, enqueueOne, purge, completePurge, stateOf } = setup();
    enqueue(MANY, DELAYED);
    const purged = enqueueOne({ key: 'k', keyForMs: MINUTE_MS, ...DELAYED });
    purge();
    assert.equal(stateOf(purged), 'delayed');

    const later = enqueueOne({ key: 'k', onSameKey, ...DELAYED });

    completePurge();
    assert.deepEqual([stateOf(purged), stateOf(later)], ['cancelled', 'delayed'], onSameKey);
  }
});

test('a purge selects a run by its phase when the purge began, even if its delay ends meanwhile', () => {
  for (const [kind, expected] of [
    ['delayed', 'cancelled'],
    ['waiting', 'pending'],
  ] as const) {
    const { machine, enqueue, enqueueOne, purge, completePurge, stateOf } = setup();
    enqueue(MANY, kind === 'delayed' ? DELAYED : { concurrencyKey: 'a' });
    const run = enqueueOne(DELAYED);
    purge(kind);
    assert.equal(stateOf(run), 'delayed');

    machine.nowMs += MINUTE_MS;
    machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [run] });

    completePurge();
    assert.equal(stateOf(run), expected);
  }
});

test('an attempt that was running when the purge began is retried if it fails', () => {
  const { machine, uid, enqueue, enqueueOne, start, purge, completePurge, end } = setup(WITH_RETRY);
  const run = start(enqueueOne());
  enqueue(MANY);
  purge();

  end(run, 'failed');

  completePurge();
  assert.deepEqual(runCounts(machine.status(uid)), { waiting: 0, delayed: 0, retrying: 1, running: 0 });
});

test('a purge continues if the run at its cursor is stopped, and ends if its job is deleted', () => {
  const { machine, uid, enqueue, purge, continuePurge, completePurge } = setup();
  const { ids } = enqueue(MANY);
  enqueue(MANY);
  purge();

  machine.submit({ type: 'stop-run', run: ids[CANCELLED_PER_ENTRY] as string });
  continuePurge();
  assert.equal(machine.status(uid).openRuns, 2 * (MANY - CANCELLED_PER_ENTRY) - 1);
  machine.submit({ type: 'delete-job', name: 'job' });

  while (machine.state.has(keys.purge(uid))) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });
  completePurge();
  assert.equal(machine.state.meta.waits, 0);
});

test('a purge cancels a selected run that acquires its concurrency key meanwhile', () => {
  const { machine, uid, enqueue, enqueueOne, start, purge, completePurge, end } = setup();
  const running = start(enqueueOne({ concurrencyKey: 'a' }));
  const next = enqueue(MANY, { concurrencyKey: 'a' }).ids[CANCELLED_PER_ENTRY] as string;
  purge('waiting');

  end(running, 'succeeded');
  start(next);

  assert.equal(machine.run(next)?.on, 'slot');
  completePurge();
  assert.equal(machine.status(uid).purge?.cancelled, MANY);
});

test('a purge revisits a selected run that loses its concurrency key meanwhile', () => {
  const { machine, enqueue, enqueueOne, start, purge, completePurge, stateOf } = setup({ keyConcurrency: 3 });
  start(enqueueOne({ concurrencyKey: 'a' }));
  enqueue(MANY);
  const selected = enqueueOne({ concurrencyKey: 'a' });
  purge();
  const later = enqueueOne({ concurrencyKey: 'a' });

  machine.put({ targets: 1, keepRuns: 1_000, keyConcurrency: 1 });
  start(later);

  assert.equal(machine.run(selected)?.on, 'key');
  completePurge();
  assert.deepEqual([stateOf(selected), stateOf(later)], ['cancelled', 'pending']);
});

test('a run whose backoff ends during a purge is cancelled only if retrying runs were selected', () => {
  for (const [kind, expected] of [
    ['retrying', 'cancelled'],
    ['waiting', 'waiting'],
  ] as const) {
    const { machine, enqueue, enqueueOne, start, purge, completePurge, end } = setup(WITH_RETRY);
    const { ids } = enqueue(CANCELLED_PER_ENTRY + 1);
    const run = enqueueOne();
    for (const failing of kind === 'retrying' ? [...ids, run] : [run]) end(start(failing), 'failed');
    purge(kind);
    assert.equal(machine.run(run)?.phase, 'retrying');

    machine.nowMs += MINUTE_MS;
    machine.endBackoffs([{ run, ordinal: 0 }]);

    completePurge();
    assert.equal(machine.run(run)?.phase, expected);
  }
});

test('during a purge of waiting runs, a purge of all runs is accepted, but a purge of only delayed runs is rejected', () => {
  const { machine, uid, enqueue, purge, completePurge } = setup();
  enqueue(MANY);
  enqueue(MANY, DELAYED);
  purge('waiting');

  const [other, all] = [purge('delayed'), purge()];

  assert.deepEqual([other.type === 'refused' && other.code, all.type], ['conflict', 'job']);
  completePurge();
  assert.deepEqual([machine.status(uid).openRuns, machine.status(uid).delayedRuns], [0, 0]);
});

function serverWithBacklog(runs: number) {
  const server = new Server();
  server.lead();
  const uid = put(server, { executor: 'worker', executorConfig: {} });
  for (let created = 0; created < runs; created += 200)
    server.submit({ type: 'run-jobs', name: 'job', runs: Array(200).fill({}), isLast: true });
  server.advance(0);
  return { server, uid };
}

test('the leader finishes a purge, also after a failover, and a client that waits for a run is answered', () => {
  const { server, uid } = serverWithBacklog(600);
  const newest = server.machine.openRuns(uid)[0]?.id ?? '';
  const responses = server.awaitRun(newest, MINUTE_MS);
  server.refuse = ({ type }) => (type === 'continue-purge' ? 'not-leader' : null);
  server.submit({ type: 'purge-queue', name: 'job', only: null });
  server.advance(SECOND_MS);
  assert.equal(server.machine.status(uid).openRuns, 600 - CANCELLED_PER_ENTRY);

  server.role({ role: 'follower' });
  server.refuse = () => null;
  server.lead();
  server.advance(SECOND_MS);

  assert.deepEqual([server.machine.status(uid).openRuns, server.machine.state.meta.purging], [0, undefined]);
  assert.equal(responses[0]?.type === 'over' && responses[0].finished?.run.state, 'cancelled');
});

test("the leader has at most one log entry in flight while removing a deleted job's backlog, however slowly entries commit", {
  slow: true,
}, () => {
  const { server } = serverWithBacklog(2_000);
  server.isHolding = true;
  server.submit({ type: 'delete-job', name: 'job' });

  let inFlightMax = 0;
  for (let seconds = 0; seconds < 16; seconds += 2) {
    server.releaseSome(server.held.length);
    server.advance(2 * SECOND_MS);
    inFlightMax = Math.max(inFlightMax, server.held.length);
  }

  assert.equal(inFlightMax, 1);
});

test('deleting a job reports and audits the runs that it cancels, also when the request is repeated', () => {
  const { machine, enqueue } = setup();
  enqueue(3);
  enqueue(2, DELAYED);

  const results = [1, 2].map(() => machine.submit({ type: 'delete-job', name: 'job' }, 'delete'));

  for (const result of results)
    assert.deepEqual(result.type === 'job' && result.job.cancelledRuns, { waiting: 3, delayed: 2, retrying: 0 });
  const audit = [...machine.rows().values()].find((row) => row.type === 'audit' && row.operation === 'delete');
  assert.deepEqual(audit?.type === 'audit' && audit.before, { waiting: 3, delayed: 2 });
});

test('an ephemeral job is deleted only when the runs that it has accepted have ended', () => {
  const { machine, enqueueOne, start, end } = setup({ ephemeral: true });
  const [first, second] = [enqueueOne(), enqueueOne()];

  end(start(first), 'succeeded');
  assert.notEqual(machine.uid('job'), undefined);
  end(start(second), 'succeeded');

  assert.equal(machine.uid('job'), undefined);
});

test('an ephemeral job whose deletion is waiting for an active run starts no scheduled run, and is deleted if that run is cancelled', () => {
  const { machine, uid, enqueueOne, start, end, completePurge } = setup({ ephemeral: true, schedule: '@every 10s' });
  const delayed = enqueueOne(DELAYED);
  end(start(enqueueOne()), 'succeeded');

  machine.nowMs += 10 * SECOND_MS;
  machine.fire(uid);
  assert.deepEqual([machine.fires(uid).map(({ outcome }) => outcome), machine.status(uid).openRuns], [['skipped'], 0]);
  assert.equal(machine.submit({ type: 'stop-run', run: delayed }).type, 'run');

  completePurge();
  assert.equal(machine.uid('job'), undefined);
});

test('an ephemeral job is not deleted while one of its runs is kept in the list of failures', () => {
  const { machine, enqueueOne, start, end, completePurge } = setup({ ephemeral: true, keepFailuresForMs: MINUTE_MS });
  const [first, second] = [enqueueOne(), enqueueOne()];
  end(start(first), 'succeeded');
  end(start(second), 'failed');
  completePurge();
  assert.notEqual(machine.uid('job'), undefined);

  machine.submit({ type: 'settle-failures', name: 'job', action: 'discard', runs: [second] });

  completePurge();
  assert.equal(machine.uid('job'), undefined);
});

test('an ephemeral job is not deleted after its first success if an earlier failure is kept', () => {
  const { machine, uid, enqueueOne, start, end, completePurge } = setup({
    ephemeral: true,
    keepFailuresForMs: MINUTE_MS,
  });
  end(start(enqueueOne()), 'failed');

  end(start(enqueueOne()), 'succeeded');

  completePurge();
  assert.deepEqual([machine.uid('job'), machine.status(uid).failedRuns], [uid, 1]);
});

test('an ephemeral job is deleted when its last kept failure expires, or its history is deleted', () => {
  for (const isExpired of [true, false]) {
    const { machine, uid, enqueueOne, start, end, completePurge } = setup({
      ephemeral: true,
      keepFailuresForMs: MINUTE_MS,
    });
    const [first, second] = [enqueueOne(), enqueueOne()];
    end(start(first), 'succeeded');
    end(start(second), 'failed');

    machine.nowMs += 2 * MINUTE_MS;
    if (isExpired) machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [`${uid}-r`] });
    else machine.submit({ type: 'forget-runs', name: 'job' });

    completePurge();
    assert.equal(machine.uid('job'), undefined);
  }
});

test('an ephemeral job that is saved again while awaiting deletion resumes its schedule', () => {
  const job = { ephemeral: true, schedule: '@every 10s' };
  const { machine, uid, enqueueOne, start, end } = setup(job);
  enqueueOne(DELAYED);
  end(start(enqueueOne()), 'succeeded');

  machine.put(job);

  machine.nowMs += 10 * SECOND_MS;
  machine.fire(uid);
  assert.equal(machine.status(uid).openRuns, 1);
});
