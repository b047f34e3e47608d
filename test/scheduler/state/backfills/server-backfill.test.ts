/** Backfills of several scheduled times, driven by the server. `isMadeUp` marks a backfilled time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ACTIVE_BACKFILLS_MAX, KEPT_BACKFILLS_MAX } from '../../../../src/jobs/runs/backfill.ts';
import { findBackfill } from '../../../../src/scheduler/state/model/backfill-lookup.ts';
import type { BackfillRow } from '../../../../src/scheduler/state/model/backfill-rows.ts';
import type { BackfillRequest } from '../../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { HASHES_MAX } from '../../../../src/scheduler/state/stores/backfill-skips.ts';
import { RECHECK_MS } from '../../../../src/scheduler/state/stores/backfill-store.ts';
import { MINUTE_MS, NOON_MS } from '../../machine.ts';
import { DAY_MS, graph } from '../../workflow-graph.ts';

const TIMES = [3, 2, 1].map((days) => NOON_MS - days * DAY_MS);
const REQUEST = { type: 'start-backfill', name: 'a', times: TIMES, parallel: 1, waitsForWorkflows: false } as const;
const NIGHTLY = { schedule: '0 21 * * *', timezone: 'Asia/Tokyo' };

function setup(jobs: Parameters<typeof graph>[0] = { a: NIGHTLY }) {
  const fixture = graph(jobs);
  return {
    ...fixture,
    backfill(request: Partial<BackfillRequest> = {}) {
      const result = fixture.submit({ ...REQUEST, ...request });
      assert.ok(result.type === 'backfill', JSON.stringify(result));
      fixture.advance(1);
      return () => findBackfill(fixture.machine.state, result.backfill) as BackfillRow;
    },
    /** The positions in `TIMES` of the active runs. */
    running: () => fixture.active('a').map(({ scheduledAtMs }) => TIMES.indexOf(scheduledAtMs ?? 0)),
    pause: (isActive: boolean) =>
      fixture.submit({
        type: 'set-pause',
        of: { type: 'job', name: 'a' },
        pause: isActive ? { untilMs: null, reason: '' } : null,
      }),
  };
}

test('a backfill respects its parallel limit, and continues after a failure and an edit', () => {
  const { backfill, running, end, put } = setup();
  const row = backfill({ parallel: 2 });
  assert.deepEqual(running(), [0, 1]);

  put('a', { schedule: '0 5 * * *' });
  end('a', 'failed');
  assert.deepEqual(running(), [1, 2]);
  end('a');
  end('a');

  assert.deepEqual([row().counts, row().endedMs !== null], [{ succeeded: 2, failed: 1, waiting: 0 }, true]);
});

test('a backfill request or backfill step that two leaders propose takes effect once', () => {
  const { machine, running } = setup();
  const [first, second] = [1, 2].map(() => machine.submit({ ...REQUEST, parallel: 3 }, 'same'));
  assert.ok(first?.type === 'backfill');
  const backfills = { [first.backfill]: { scheduledAtMs: TIMES[0] as number } };

  for (const _leader of [1, 2])
    machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [first.backfill], backfills });

  assert.deepEqual([second, running()], [first, [0]]);
});

test('missed scheduled times are marked as backfilled once a backfill has run them', () => {
  const { machine, backfill, end, uid } = setup({ a: { schedule: '*/2 * * * *', catchUp: 'none' } });
  machine.nowMs += 12 * MINUTE_MS - 1;
  machine.fire(uid('a'));

  backfill({ times: [4, 6, 8].map((minute) => NOON_MS + minute * MINUTE_MS), parallel: 3 });
  for (const _time of TIMES) end('a');

  assert.deepEqual(
    machine.fires(uid('a')).map(({ count, isMadeUp = false }) => `${count} ${isMadeUp}`),
    ['1 false', '3 true', '1 false'],
  );
});

test('a backfill can wait for whole workflow runs, and then counts their failures', () => {
  const { backfill, running, end } = setup({ a: { ...NIGHTLY, keepRuns: 1 }, b: 'a' });
  const row = backfill({ waitsForWorkflows: true });

  assert.equal(end('a').workflow?.offsetMs, 9 * 60 * MINUTE_MS);
  assert.deepEqual(running(), []);
  end('b', 'failed');

  assert.deepEqual([running(), row().counts.failed], [[1], 1]);
});

test("a backfill of one parent does not wait for the child's other parent, and backfilling that parent then runs the child", () => {
  const { backfill, end, advance } = setup({ a: NIGHTLY, b: NIGHTLY, c: 'a, b' });
  const request = { times: TIMES.slice(0, 1), waitsForWorkflows: true };
  const first = backfill(request);
  end('a');

  const second = backfill({ ...request, name: 'b' });
  end('b');
  assert.equal(second().endedMs, null);
  end('c');
  advance(RECHECK_MS);

  assert.deepEqual([first().counts.waiting, second().counts.succeeded], [1, 1]);
});

test('a backfill ignores an earlier pause, but is suspended by a later one or while its job is disabled', () => {
  const { backfill, running, end, pause, advance, submit } = setup();
  pause(true);
  const row = backfill();
  pause(false);
  end('a');

  pause(true);
  submit({ type: 'stop-run', run: row().active[0]?.run as string });
  assert.deepEqual([running(), row().blocker], [[], 'paused']);
  pause(false);
  submit({ type: 'toggle-job', name: 'a', disabled: true });
  advance(RECHECK_MS);
  assert.match(JSON.stringify(row().blocker), /is disabled/);
  submit({ type: 'toggle-job', name: 'a', disabled: false });
  advance(RECHECK_MS);

  assert.deepEqual([running(), row().blocker], [[2], null]);
});

test("a backfill waits while its job's backlog is full, and skips no scheduled time", () => {
  const { backfill, running, end, advance } = setup({ a: { ...NIGHTLY, maxBacklog: 1 } });
  const row = backfill({ parallel: 3 });
  assert.match(JSON.stringify(row().blocker), /overloaded/);

  end('a');
  advance(RECHECK_MS);

  assert.deepEqual(running(), [1]);
});

test('under `concurrency: forbid`, a scheduled run is neither skipped nor held until the whole backfill ends', () => {
  const { backfill, end, advance, fire } = setup({ a: { ...NIGHTLY, concurrency: 'forbid' } });
  advance(DAY_MS - 1);
  backfill();

  fire('a');
  end('a');
  const { cause, state } = end('a');

  assert.deepEqual([cause, state], ['s', 'succeeded']);
});

test('a cancelled backfill starts nothing more, and ends with its active run', () => {
  const { backfill, running, end, submit } = setup();
  const row = backfill();

  submit({ type: 'cancel-backfill', backfill: row().id });
  assert.deepEqual([running(), row().endedMs], [[0], null]);
  end('a');

  assert.deepEqual([running(), row().counts.succeeded, row().endedMs !== null], [[], 1, true]);
});

test('a backfill restored from a backup is cancelled, because the original cluster may have continued it', () => {
  const { machine, backfill, running, end } = setup();
  const row = backfill();

  machine.state.meta = { ...machine.state.meta, restored: { backup: 'b', untilMs: machine.nowMs } };
  end('a');

  assert.deepEqual([running(), row().cancelled], [[], { isRestored: true }]);
});

test('a job has a bounded number of backfills, which are deleted with it', () => {
  const { machine, backfill, submit, end } = setup();
  const countStored = (prefix: string) => [...machine.rows().keys()].filter((key) => key.startsWith(prefix)).length;
  for (let count = 0; count < KEPT_BACKFILLS_MAX; count += 1) {
    backfill({ times: [NOON_MS] });
    end('a');
  }
  for (let count = 0; count < ACTIVE_BACKFILLS_MAX; count += 1) backfill();

  assert.match(JSON.stringify(submit(REQUEST)), /has 5 active backfills/);
  assert.equal(countStored('backfill/'), KEPT_BACKFILLS_MAX);
  submit({ type: 'delete-job', name: 'a' });

  assert.equal(countStored('backfill'), 0);
});

test('a backfill that waits for workflow runs also waits for their approvals, without polling', () => {
  const { backfill, running, end, submit } = setup({ a: NIGHTLY, b: { after: ['a'], approveWithinMs: DAY_MS } });
  const row = backfill({ waitsForWorkflows: true });

  const workflow = end('a').workflow?.id as string;
  assert.deepEqual([running(), row().timerMs], [[], null]);
  submit({ type: 'mark-step', workflow, step: 'b', as: 'approved', reason: '' });
  end('b');

  assert.deepEqual([running(), row().counts], [[1], { succeeded: 1, failed: 0, waiting: 0 }]);
});

test('a backfill that a restore has cancelled resumes at its next time, with its inputs', () => {
  const { machine, backfill, running, active, end, submit } = setup({
    a: { ...NIGHTLY, inputs: { CITY: { type: 'text' } } },
  });
  const change = { inputValues: { CITY: 'Oslo' }, acceptedFor: 'shell' };
  const row = backfill({ change });
  machine.state.meta = { ...machine.state.meta, restored: { backup: 'b', untilMs: machine.nowMs } };
  end('a');

  for (const _twice of [1, 2]) submit({ type: 'resume-backfill', backfill: row().id });

  assert.deepEqual([running(), active('a')[0]?.change, row().endedMs], [[1], change, null]);
});

test('a backfill is not resumed beyond the limit of active backfills', () => {
  const { backfill, end, submit } = setup();
  const row = backfill();
  submit({ type: 'cancel-backfill', backfill: row().id });
  end('a');
  for (let count = 0; count < ACTIVE_BACKFILLS_MAX; count += 1) backfill();
  const before = row();

  assert.deepEqual([submit({ type: 'resume-backfill', backfill: before.id }).type, row()], ['refused', before]);
});

test("skipped steps of a client's backfill are counted beyond the list's limit, and deleted with the root", () => {
  const { machine, start, end, submit, uid } = setup({ a: NIGHTLY, b: { after: ['a'], concurrency: 'forbid' } });
  const key = keys.backfills(uid('a'));
  const hashes = Array.from({ length: HASHES_MAX - 1 }, (_, at) => String(at));
  const incomplete = {
    hashes,
    omitted: 0,
    dates: ['2025-01-01', '2025-01-02'],
    sinceMs: NOON_MS,
    recordedMs: NOON_MS,
  } as const;
  machine.state.put(key, { type: 'backfills', active: [], ended: [], incomplete });
  const sizes = () => [machine.state.get(key)?.incomplete?.hashes.length, machine.state.get(key)?.incomplete?.omitted];

  const workflows = TIMES.map((scheduledAtMs) => start('a', { scheduledAtMs }));
  for (const workflow of workflows) end('a', 'succeeded', workflow);
  assert.deepEqual(sizes(), [HASHES_MAX, 1]);
  submit({ type: 'mark-step', workflow: workflows[2] as string, step: 'b', as: 'skipped', reason: '' });
  assert.deepEqual(sizes(), [HASHES_MAX, 0]);
  for (const name of ['b', 'a']) submit({ type: 'delete-job', name });

  assert.equal(machine.state.get(key), undefined);
});
