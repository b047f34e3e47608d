/** Notifications for the attention list, which holds the job problems that need an operator. */
import assert from 'node:assert/strict';
import { AttentionReader } from '../../../src/api/problems/attention-reader.ts';
import { AttentionWatch } from '../../../src/monitoring/problems/attention-watch.ts';
import type { Backend } from '../../../src/api/backend.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { JobEntries } from '../../../src/api/state/job-entry.ts';
import type { Notify } from '../../../src/jobs/fields/notify.ts';
import { RECEIVERS } from '../../../src/messages/receivers/receivers.ts';
import { test } from '../../helpers/slow.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../../scheduler/machine.ts';
import { FakeBackend } from '../fake-backend.ts';
import { diskOf, storageOf } from '../machine-disk.ts';

const DAY_MS = 86_400_000;

function setup(notify: Notify) {
  const machine = new Machine();
  const { clock } = machine;
  const target = machine.node('n1');
  const uid = machine.put({ schedule: '0 0 12 * * *', notify: { ...notify, to: ['ops@example.org'] } });
  const reader = new DiskReader(() => storageOf(machine));
  const jobs = async () => {
    const entries = new JobEntries(reader);
    entries.read(uid);
    return entries.all.values();
  };
  const attention = new AttentionReader({
    reader,
    clock,
    jobs,
    backend: new FakeBackend(),
    stored: async () => 0,
    growth: () => 0,
  });
  const submit: Backend['submit'] = async ({ intent }) => {
    // A deposed leader may report the same problem, so submit it twice.
    machine.submit(intent);
    machine.submit(intent);
    return { type: 'noted' };
  };
  return {
    machine,
    jobs,
    elect: () =>
      new AttentionWatch({
        reader,
        clock,
        makeRequestId: () => '',
        backend: { attention, submit, isLeading: () => true },
      }),
    run(outcome: 'failed' | 'succeeded', scheduledAtMs?: number): void {
      machine.submit({ type: 'run-job', name: 'job', ...(scheduledAtMs !== undefined && { scheduledAtMs }) });
      const items = machine.openRuns(uid).map(({ id }) => ({ run: id, ordinal: null, targets: [target] }));
      if (scheduledAtMs !== undefined) machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
      machine.finish(machine.openAttempts()[0] ?? assert.fail('no attempt'), outcome);
    },
    sent: () =>
      [...machine.rows().values()]
        .flatMap((row) => (row.type === 'message' && row.about.type === 'news' ? row.about : []))
        .map(({ happening, kind, isOutdated }) => kind ?? (isOutdated ? `outdated ${happening}` : happening)),
  };
}

test('a problem sends one notification despite a failover or a quick recurrence, and another if it recurs five minutes after recovery', async () => {
  const { machine, elect, run, sent } = setup({ on: ['attention'] });
  run('failed');
  await elect().round();
  const leader = elect();
  await leader.round();
  const failAgainAfter = async (minutes: number) => {
    run('succeeded');
    await leader.round();
    machine.clock.advance(minutes * MINUTE_MS);
    await leader.round();
    run('failed');
    await leader.round();
    return sent();
  };

  assert.deepEqual(await failAgainAfter(4), ['failed-run']);
  assert.deepEqual(await failAgainAfter(5), ['failed-run', 'failed-run']);
});

test('attention notifications are sent only to channels that select them', async () => {
  const { elect, run, sent } = setup({});

  run('failed');
  await elect().round();

  assert.deepEqual(sent(), ['failed']);
  for (const { happenings } of Object.values(RECEIVERS)) assert.ok(!happenings.includes('attention'));
});

test('a failure is resolved by a successful run for the same scheduled time, but not by a run for an earlier time', () => {
  const { run, sent } = setup({ on: ['failed', 'recovered', 'succeeded'] });
  run('failed', NOON_MS - DAY_MS);

  run('succeeded', NOON_MS - 30 * DAY_MS);
  run('succeeded', NOON_MS - DAY_MS);

  assert.deepEqual(sent(), ['failed', 'outdated succeeded', 'recovered', 'succeeded']);
});

test('with 100,000 jobs, listing problems reads rows only for changed jobs and for the requested page', {
  slow: true,
}, async (t) => {
  const { machine, jobs, run } = setup({});
  const [healthy] = await jobs();
  run('failed');
  const [failed] = await jobs();
  assert.ok(healthy !== undefined && failed !== undefined);
  const entries = Array.from({ length: 100_000 }, (_, index) =>
    index % 50 === 0 ? { ...failed, name: `job-${index}` } : healthy,
  );
  const [reader, { clock }] = [diskOf(machine), machine];
  const attention = new AttentionReader({
    reader,
    clock,
    jobs: async () => entries,
    backend: new FakeBackend(),
    stored: async () => 0,
    growth: () => 0,
  });
  await attention.survey();
  clock.advance(MINUTE_MS);
  const { mock } = t.mock.method(reader, 'get');

  const { items, total } = await attention.list({ job: undefined, metadata: {}, limit: 10 });

  assert.deepEqual([items.length, total], [10, 2_000]);
  assert.ok(mock.callCount() < 50, `${mock.callCount()} rows were read`);
});

test('an acknowledged problem sends no notification under any leader, and its acknowledgement is deleted once it is over', async () => {
  const { machine, jobs, elect, run, sent } = setup({ on: ['attention'] });
  run('failed');
  const problems = [{ kind: 'failed-run', sinceMs: machine.nowMs }] as const;
  machine.submit({ type: 'take-job', name: 'job', untilMs: machine.nowMs + DAY_MS, kind: 'failed-run', problems });
  const afterFailover = async () => {
    const leader = elect();
    await leader.round();
    machine.clock.advance(5 * MINUTE_MS);
    await leader.round();
    return [...(await jobs())][0]?.acknowledged;
  };

  const during = await afterFailover();
  run('succeeded');

  assert.deepEqual([during, await afterFailover(), sent()], [['failed-run'], undefined, []]);
});
