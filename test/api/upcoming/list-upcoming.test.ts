import assert from 'node:assert/strict';
import { JobEntries, type JobEntry } from '../../../src/api/state/job-entry.ts';
import { listUpcoming } from '../../../src/api/upcoming/list-upcoming.ts';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { test } from '../../helpers/slow.ts';
import { Machine, NOON_MS, schedules } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

const WEEK = { metadata: {}, nowMs: NOON_MS, fromMs: NOON_MS, toMs: NOON_MS + 7 * DAY_MS, gapMs: 3_600_000 };

function everySecond() {
  const machine = new Machine();
  const uid = machine.put({ schedule: '* * * * * *', timezone: 'Asia/Tokyo' });
  const reader = diskOf(machine);
  const entries = new JobEntries(reader);
  entries.read(uid);
  return { reader, job: entries.all.get(uid) as JobEntry };
}

test('a quarantined job is not listed as due', async () => {
  const { reader, job } = everySecond();
  const jobs = [{ ...job, quarantinedMs: NOON_MS }];

  const { total, notShown } = await listUpcoming(reader, schedules, jobs, { ...WEEK, start: 0, end: 10 });

  assert.deepEqual([total, notShown], [0, [{ reason: 'quarantined', jobs: 1, examples: ['job'] }]]);
});

test('10,000 jobs that are due every second are ranked in short turns', { slow: true }, async (t) => {
  const { reader, job } = everySecond();
  let turn = 0;
  let immediate: NodeJS.Immediate | undefined;
  const countTurns = (): void => {
    turn += 1;
    immediate = setImmediate(countTurns);
  };
  t.after(() => clearImmediate(immediate));
  const jobsByTurn = new Map<number, number>();
  function* jobs(): Iterable<JobEntry> {
    for (let index = 0; index < 10_000; index += 1) {
      jobsByTurn.set(turn, (jobsByTurn.get(turn) ?? 0) + 1);
      // Each has its own start, so that none can share a result. The rarest are scattered.
      const startsAtMs = NOON_MS + 1_000 * (1 + ((index * 7) % 10_000));
      yield { ...job, name: `job-${index}`, timing: { ...job.timing, job: { ...job.timing.job, startsAtMs } } };
    }
  }
  countTurns();

  const { items, total } = await listUpcoming(reader, schedules, jobs(), { ...WEEK, start: 1, end: 4 });

  assert.deepEqual([total, items.map(({ times }) => times.count)], [10_000, [594_801, 594_802, 594_803]]);
  assert.ok(Math.max(...jobsByTurn.values()) <= 250);
});
