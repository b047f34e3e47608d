import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkQueueSchedules, type ScheduledDelivery } from './check-queue-schedules.ts';

const PAYLOADS = new Map(Object.entries({ a: 'p', b: 'q' }));
const A = { run: 'r1', scheduledAtMs: 2_000, payload: 'p' };
const B = { run: 'r2', scheduledAtMs: 2_000, payload: 'q' };

const CASES: Readonly<Record<string, readonly [ScheduledDelivery[], ...string[]]>> = {
  'a retry, and a run for another time': [[A, A, B, { ...A, run: 'r3', scheduledAtMs: 4_000 }]],
  'two runs for one time': [[A, B, { ...A, run: 'r3' }], 'a at 1970-01-01T00:00:02.000Z ran as r1, r3'],
  'a changed payload': [[A, B, { ...A, payload: 'x' }], 'run r1 has a payload that no schedule has: x'],
  'a schedule that stopped': [[A, { ...B, scheduledAtMs: 0 }], 'b did not fire after the faults'],
};

for (const [name, [deliveries, ...texts]] of Object.entries(CASES)) {
  test(`the queue schedule checker ${texts.length === 0 ? 'accepts' : 'reports'} ${name}`, () => {
    const findings = checkQueueSchedules({ payloads: PAYLOADS, deliveries, faultsEndMs: 1_000 });

    assert.deepEqual(
      findings.map(({ text }) => text),
      texts,
    );
  });
}
