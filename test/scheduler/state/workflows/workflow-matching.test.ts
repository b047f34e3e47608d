/**
 * How a join (a job with several parents) pairs parent runs from different workflow runs. `graph` maps each job to its
 * parents.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../../../src/jobs/job.ts';
import { awaitsParents } from '../../../../src/scheduler/state/dependencies/parent-runs.ts';
import { NOON_MS, type RunWithState } from '../../machine.ts';
import { DAY_MS, graph, HOUR_MS, parentRuns } from '../../workflow-graph.ts';

/** Two independent parents, a join and its child. The test starts at noon. */
function twoParents(join: Partial<Job> = {}, hours = [13, 14]) {
  const [x, y] = hours.map((hour) => ({ schedule: `0 0 ${hour} * * *`, timezone: 'UTC' })) as [Job, Job];
  const jobs = graph({ x, y, d: { after: ['x', 'y'], ...join }, e: 'd' });
  /** Advances to the job's next scheduled time, and ends that run. */
  const runNext = (name: string, outcome: 'succeeded' | 'failed' = 'succeeded') => {
    jobs.advance((jobs.machine.status(jobs.uid(name)).nextMs as number) - jobs.machine.nowMs);
    const id = jobs.fire(name);
    return { id, run: jobs.end(name, outcome).id };
  };
  return { ...jobs, runNext };
}

test("a job with two independent parents runs in the later parent's workflow run, and its outcome also applies to the earlier workflow run", () => {
  const { runNext, view, steps, end, active } = twoParents();
  const x = runNext('x');
  assert.equal(view(x.id).state, 'waiting');

  const y = runNext('y');

  assert.deepEqual(active('d', y.id).map(parentRuns), [[x.run, y.run].sort()]);
  assert.deepEqual(steps(x.id), { x: 'succeeded', d: 'continued', e: 'continued' });
  assert.equal(view(x.id).state, 'running');
  end('d', 'failed');
  assert.deepEqual([view(x.id).state, view(x.id).continuedIn], ['failed', [y.id]]);
});

test('by default, a job that is waiting for its second parent uses the newest run of its first parent', () => {
  const { start, end, steps, view, active } = twoParents();
  const old = start('x');
  end('x');

  start('x');
  const x = end('x');
  start('y');
  const y = end('y');

  assert.deepEqual(active('d').map(parentRuns), [[x.id, y.id].sort()]);
  assert.deepEqual([steps(old)['d'], view(old).state], ['skipped superseded', 'succeeded']);
});

test("a job with several parents does not start if a parent's success was followed by a failure", () => {
  const { start, end, active } = twoParents();

  for (const [name, outcome] of [
    ['x', 'succeeded'],
    ['x', 'failed'],
    ['y', 'succeeded'],
  ] as const) {
    start(name);
    end(name, outcome);
  }

  assert.deepEqual(active('d'), []);
});

test('with `after_match: date`, a failed parent run does not affect later dates, and retrying it starts the child for its date', () => {
  const { runNext, active, end, submit } = twoParents({ afterMatch: 'date' });
  const failed = runNext('x', 'failed');
  const y1 = runNext('y');

  const [x2, y2] = [runNext('x'), runNext('y')];
  submit({ type: 'retry-workflow', workflow: failed.id });
  const x1 = end('x');

  assert.deepEqual(active('d').map(parentRuns), [[x2.run, y2.run].sort(), [x1.id, y1.run].sort()]);
});

test("`after_window` pairs one parent's run before midnight with the other parent's run after midnight", () => {
  const { runNext, active } = twoParents({ afterMatch: 'date', afterWindowMs: 2 * HOUR_MS }, [23, 1]);

  const [x, y] = [runNext('x'), runNext('y')];

  assert.deepEqual(active('d').map(parentRuns), [[x.run, y.run].sort()]);
});

test('backfilled parent runs are paired by date, without affecting the pairing of the newest parent runs', () => {
  const { runNext, start, end, active } = twoParents();
  const today = runNext('x');
  const backfill = (name: string, days: number) => {
    start(name, { scheduledAtMs: NOON_MS - days * DAY_MS });
    return end(name).id;
  };

  const [y7, y6, x7] = [backfill('y', 7), backfill('y', 6), backfill('x', 7), backfill('x', 5)];
  const y = runNext('y');

  assert.notEqual(y6, y7);
  assert.deepEqual(active('d').map(parentRuns), [[x7, y7].sort(), [today.run, y.run].sort()]);
});

test('a backfill of the latest scheduled time counts as the newest run, even on the next day', () => {
  const { runNext, start, end, active, advance } = twoParents({}, [23, 1]);
  runNext('x', 'failed');
  const y = runNext('y');
  advance(HOUR_MS);

  start('x', { scheduledAtMs: NOON_MS + 11 * HOUR_MS });
  const x = end('x');

  assert.deepEqual(active('d').map(parentRuns), [[x.id, y.run].sort()]);
});

test("a job still waiting for a parent after `after_timeout` is missed, and the other parent's run is not reused", () => {
  const { runNext, advance, steps, view, active, machine, uid } = twoParents({ afterTimeoutMs: HOUR_MS / 2 });
  const x = runNext('x');

  advance(HOUR_MS / 2);
  runNext('y');

  assert.deepEqual(steps(x.id), { x: 'succeeded', d: 'missed parents', e: 'upstream-failed' });
  assert.deepEqual([view(x.id).state, active('d')], ['failed', []]);
  assert.deepEqual(machine.fireHistory(uid('d')), ['missed:parents 1 13:30:00']);
});

test('a disabled job is recorded as skipped, not missed, when `after_timeout` expires', () => {
  const { runNext, advance, steps, machine, uid } = twoParents({ afterTimeoutMs: HOUR_MS / 2, disabled: true });
  const x = runNext('x');

  advance(HOUR_MS / 2);

  assert.equal(steps(x.id)['d'], 'skipped disabled');
  assert.deepEqual(machine.fireHistory(uid('d')), ['skipped:disabled 1 13:30:00']);
});

test('an independent third parent does not start a job whose other two parents succeeded in different workflow runs of one root', () => {
  const { start, end, active } = graph({ a: '', x: '', b: 'a', c: 'a', d: 'b, c, x' });
  for (const cancelled of ['b', 'c']) {
    start('a');
    for (const name of ['a', 'b', 'c']) end(name, name === cancelled ? 'cancelled' : 'succeeded');
  }

  start('x');
  end('x');

  assert.deepEqual(active('d'), []);
});

test("a join whose parent is also a join waits for that parent's current run, instead of using its previous run", () => {
  const { start, end, active } = graph({ a: '', x: '', both: 'a, x', b: 'a', d: 'both, b' });
  const runParents = (outcome: 'succeeded' | 'failed') => {
    start('a');
    end('a');
    const b = end('b', outcome).id;
    start('x');
    end('x');
    return [b, end('both').id].sort();
  };
  runParents('failed');

  const second = runParents('succeeded');

  assert.deepEqual(active('d').map(parentRuns), [second]);
});

test("without `after_timeout`, a workflow run stops waiting for a second parent after a week, but the first parent's run can still be paired", () => {
  const { start, end, advance, steps, active } = twoParents();
  const id = start('x');
  const x = end('x');

  advance(7 * DAY_MS);
  assert.equal(steps(id)['d'], 'skipped unmatched');
  start('y');
  const y = end('y');

  assert.deepEqual(active('d').map(parentRuns), [[x.id, y.id].sort()]);
});

test('with `after_match: date`, a parent run that stays unpaired for a week leaves no join row behind', () => {
  const { runNext, advance, steps, machine } = twoParents({ afterMatch: 'date' });
  const x = runNext('x');

  advance(7 * DAY_MS);

  assert.equal(steps(x.id)['d'], 'missed parents');
  assert.deepEqual(
    [...machine.rows().keys()].filter((key) => key.startsWith('join/')),
    [],
  );
});

test('a retried job with independent parents keeps the parent run that came from another workflow run', () => {
  const { runNext, end, submit, active } = twoParents();
  const [x, y] = [runNext('x'), runNext('y')];
  end('d', 'failed');
  runNext('x');

  submit({ type: 'retry-workflow', workflow: y.id });

  assert.deepEqual(active('d').map(parentRuns), [[x.run, y.run].sort()]);
});

function scheduledChild(job: Partial<Job> = {}) {
  const jobs = graph({ load: '', invoices: { schedule: '0 0 13 * * *', timezone: 'UTC', after: ['load'], ...job } });
  const isBlocked = () => {
    jobs.advance(NOON_MS + HOUR_MS - jobs.machine.nowMs);
    jobs.fire('invoices');
    const { state } = jobs.machine;
    return awaitsParents(state, jobs.machine.job(jobs.uid('invoices')), jobs.active('invoices')[0] as RunWithState);
  };
  const load = (outcome: 'succeeded' | 'failed', scheduledAtMs?: number) => {
    jobs.start('load', scheduledAtMs === undefined ? {} : { scheduledAtMs });
    jobs.end('load', outcome);
  };
  return { isBlocked, load };
}

for (const [name, job, runs, isBlocked] of [
  ['keeps waiting after a parent backfill for last week', {}, [['succeeded', NOON_MS - 7 * DAY_MS]], true],
  ['can start after a parent backfill for today', {}, [['succeeded', NOON_MS - HOUR_MS]], false],
  [
    'can still start after a parent backfill for last week',
    {},
    [['succeeded'], ['succeeded', NOON_MS - 7 * DAY_MS]],
    false,
  ],
  [
    'can still start if a parent backfill for last week fails',
    {},
    [['succeeded'], ['failed', NOON_MS - 7 * DAY_MS]],
    false,
  ],
  ['keeps waiting if the parent succeeds and then fails', {}, [['succeeded'], ['failed']], true],
  [
    'accepts a parent run from the previous evening within after_window',
    { afterWindowMs: HOUR_MS },
    [['succeeded', NOON_MS - 13 * HOUR_MS]],
    false,
  ],
] as const)
  test(`a scheduled job with a parent ${name}`, () => {
    const jobs = scheduledChild(job);

    for (const [outcome, atMs] of runs) jobs.load(outcome, atMs);

    assert.equal(jobs.isBlocked(), isBlocked);
  });

/** `p` runs in the workflow run of `x`, and `q` in that of `r`. */
function sharedAncestorGraph() {
  const jobs = graph({ r: '', x: '', p: 'r, x', q: 'r', d: 'p, q' });
  const runRoots = () =>
    ['r', 'x'].map((name) => {
      const id = jobs.start(name);
      jobs.end(name);
      return id;
    });
  return { ...jobs, runRoots };
}

test("runs of parents with a shared ancestor are paired by that ancestor's run, even if one parent ran in another workflow run", () => {
  const { runRoots, end, active } = sharedAncestorGraph();
  const [, [, second]] = [runRoots(), runRoots()] as [string[], string[]];

  const [q1, q2, p2, p1] = [end('q'), end('q'), end('p', 'succeeded', second), end('p')];

  assert.deepEqual(active('d').map(parentRuns), [[p2.id, q2.id].sort(), [p1.id, q1.id].sort()]);
});

for (const [failing, other] of ['pq', 'qp'])
  test(`a manual run completes a join of parents with a shared ancestor after job ${failing} has failed`, () => {
    const { runRoots, start, end, active } = sharedAncestorGraph();
    runRoots();
    end(failing as string, 'failed');
    const sibling = end(other as string);

    start(failing as string);
    const rerun = end(failing as string);

    assert.deepEqual(active('d').map(parentRuns), [[sibling.id, rerun.id].sort()]);
  });

for (const [slow, other] of ['pq', 'qp'])
  for (const outcome of ['succeeded', 'failed'] as const)
    test(`a manual run of job ${slow} does not replace its unfinished run in a join, which runs once if that has ${outcome}`, () => {
      const { runRoots, start, end, active } = sharedAncestorGraph();
      const runByHand = () => end(slow as string, 'succeeded', start(slow as string));
      runRoots();
      const sibling = end(other as string);

      const byHand = runByHand();
      assert.deepEqual(active('d'), []);
      const original = end(slow as string, outcome);
      const used = outcome === 'succeeded' ? original : byHand;

      assert.deepEqual(active('d').map(parentRuns), [[sibling.id, used.id].sort()]);
    });

for (const [slow, other] of ['pq', 'qp'])
  test(`a manual run of job ${slow} completes a join once its unfinished run is cancelled`, () => {
    const { runRoots, start, end, active } = sharedAncestorGraph();
    runRoots();
    const sibling = end(other as string);
    const byHand = end(slow as string, 'succeeded', start(slow as string));
    assert.deepEqual(active('d'), []);

    end(slow as string, 'cancelled');

    assert.deepEqual(active('d').map(parentRuns), [[sibling.id, byHand.id].sort()]);
  });

for (const order of ['pq', 'qp'])
  for (const manual of order)
    for (const position of [0, 1, 2, 3])
      test(`a manual run of job ${manual} after ${position} steps adds no run to a join whose parents end in the order ${order}`, () => {
        const { runRoots, start, end, active, steps } = sharedAncestorGraph();
        const ended: string[] = [];
        const cycle = [runRoots, ...[...order].map((name) => () => ended.push(end(name).id))];

        for (const act of cycle.slice(0, position)) act();
        const byHand = start(manual);
        end(manual, 'succeeded', byHand);
        for (const act of [...cycle.slice(position), ...cycle]) act();

        assert.deepEqual(active('d').map(parentRuns), [ended.slice(0, 2).sort(), ended.slice(2).sort()]);
        assert.equal(steps(byHand)['d'], 'skipped superseded');
      });

test('a manual run is not joined with a sibling from before the latest run of the join', () => {
  const { runRoots, start, end, active } = sharedAncestorGraph();
  runRoots();
  end('q');
  end('p', 'failed');
  runRoots();
  const latest = [end('p').id, end('q').id].sort();

  end('p', 'succeeded', start('p'));

  assert.deepEqual(active('d').map(parentRuns), [latest]);
});

for (const [failing, other] of [
  ['p', 'q'],
  ['q', 'p'],
] as const) {
  test(`a manual run of failed job ${failing} completes a join after an older workflow run has started the job`, () => {
    const { runRoots, start, end, active } = sharedAncestorGraph();
    runRoots();
    runRoots();
    const [older, newer] = [end(other), end(other)];
    end(failing, 'failed', active(failing)[1]?.id);
    const slow = end(failing);

    const rerun = end(failing, 'succeeded', start(failing));

    assert.deepEqual(active('d').map(parentRuns), [[older.id, slow.id].sort(), [newer.id, rerun.id].sort()]);
  });

  test(`a workflow retry joins failed job ${failing} with its sibling, which an overlapping workflow run has replaced`, () => {
    const { runRoots, submit, end, active } = sharedAncestorGraph();
    runRoots();
    runRoots();
    const [first, failed] = [end(failing), end(failing, 'failed')];
    const [sibling, slow] = [end(other, 'succeeded', active(other)[1]?.id), end(other)];

    submit({ type: 'retry-workflow', workflow: failed.workflow?.id as string });
    const retried = end(failing);

    assert.deepEqual(active('d').map(parentRuns), [[first.id, slow.id].sort(), [retried.id, sibling.id].sort()]);
  });
}

test("a job whose parent fails does not start with that parent's success from another workflow run", () => {
  const { start, end, active } = graph({ a: '', b: 'a', c: 'b', d: 'a, b, c' });
  const [fromRoot, fromMiddle] = [start('a'), start('b')];
  for (const job of ['b', 'c']) end(job, 'succeeded', fromMiddle);

  for (const job of ['a', 'b']) end(job, 'succeeded', fromRoot);
  end('c', 'failed');

  assert.deepEqual(active('d'), []);
});

test('deleting a job with several parents ends all its waiting steps, even for more dates than fit in one log entry', () => {
  const { start, end, submit, steps, machine, uid, check } = graph({
    x: '',
    y: '',
    d: { after: ['x', 'y'], afterMatch: 'date' },
  });
  const ids = Array.from({ length: 40 }, (_, days) =>
    start('x', { scheduledAtMs: machine.nowMs - (days + 1) * DAY_MS }),
  );
  for (const id of ids) end('x', 'succeeded', id);
  const deleted = uid('d');

  submit({ type: 'delete-job', name: 'd' });
  machine.apply({ type: 'purge', nowMs: machine.nowMs, uid: deleted });
  check();

  for (const id of ids) assert.equal(steps(id)['d'], 'skipped removed');
});

test('deleting a job whose parents share an ancestor ends its waiting workflow steps', () => {
  const { start, end, submit, steps } = graph({ r: '', x: '', q: 'r', p: 'r, x', d: 'p, q' });
  const ids = [1, 2].map(() => {
    const id = start('r');
    start('x');
    for (const job of 'rqx') end(job);
    return id;
  });

  submit({ type: 'delete-job', name: 'd' });

  for (const id of ids) assert.equal(steps(id)['d'], 'skipped removed');
});
