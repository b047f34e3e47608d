import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkQueueSchedule, type QueueScheduleHistory } from './check-queue-schedules.ts';

const fire = (atMs: number, outcome = 'ran') => ({ outcome, scheduled_at: new Date(atMs).toJSON() });
const FIRST = { run: 'r1', scheduledAtMs: 2_000, payload: 'p' };
const SECOND = { run: 'r2', scheduledAtMs: 4_000, payload: 'p' };
const HISTORY: QueueScheduleHistory = {
  name: 'a',
  everyMs: 2_000,
  firstMs: 2_000,
  untilMs: 5_000,
  payload: 'p',
  fires: [fire(2_000), fire(4_000)],
  deliveries: [FIRST, SECOND],
  failedTimes: [],
  faultsEndMs: 1_000,
};

const CASES: Readonly<Record<string, readonly [Partial<QueueScheduleHistory>, RegExp?]>> = {
  'a retry': [{ deliveries: [FIRST, FIRST, SECOND] }],
  'two runs for one time': [{ deliveries: [FIRST, SECOND, { ...FIRST, run: 'r3' }] }, /02.000Z ran as r1, r3/],
  'a changed payload': [{ deliveries: [FIRST, { ...SECOND, payload: 'x' }] }, /r2 has another payload/],
  'a schedule that stopped': [{ faultsEndMs: 4_000 }, /did not fire after the faults/],
  'a time without an outcome': [{ fires: [fire(4_000)] }, /no record from/],
  'a time that ran only according to the history': [{ deliveries: [SECOND] }, /neither a delivery nor a failed run/],
  'a lost attempt': [{ deliveries: [SECOND], failedTimes: [2_000] }],
  'a skipped time that ran': [{ fires: [fire(2_000, 'skipped'), fire(4_000)] }, /recorded as skipped/],
  'a backfilled time': [{ fires: [{ ...fire(2_000, 'skipped'), made_up: true }, fire(4_000)] }],
};

for (const [name, [fields, expected]] of Object.entries(CASES)) {
  test(`the queue schedule checker ${expected === undefined ? 'accepts' : 'reports'} ${name}`, () => {
    const findings = checkQueueSchedule({ ...HISTORY, ...fields });

    assert.equal(findings.length, expected === undefined ? 0 : 1);
    if (expected !== undefined) assert.match(findings[0]?.text ?? '', expected);
  });
}
