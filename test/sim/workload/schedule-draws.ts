/**
 * Generates queue schedules. Few keys make updates race with firing. Each schedule expires, so the cluster becomes
 * idle.
 */
import { randomInteger } from '../../../src/base/random.ts';
import { jobNamed } from '../../../src/scheduler/state/core/apply-context.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { findSchedule, scheduleAt, schedulesWithKey } from '../../../src/scheduler/state/model/schedule-lookup.ts';
import type { QueueSchedule, Timing } from '../../../src/scheduler/state/model/schedule-rows.ts';
import { chance, pick } from '../draw.ts';
import type { JobDrawContext } from './job-draw-types.ts';
import { drawName, drawZone, TIMES } from './job-draws.ts';

const KEYS = ['a', 'b/~', 'ü'];

type OptionalTiming = Omit<Required<Timing>, 'schedule' | 'expiresAtMs'>;

const { blackout: _blackout, ...JOB_TIMING } = TIMES;
const TIMING: { readonly [Field in keyof OptionalTiming]: (context: JobDrawContext) => OptionalTiming[Field] } = {
  ...JOB_TIMING,
  inherit: () => true,
  timezone: ({ random }) => drawZone(random),
  startsAtMs: ({ random, nowMs }) => Math.floor(nowMs) + randomInteger(random, 0, 10_000),
  catchUp: ({ random }) => pick(random, ['none', 'all'] as const),
  catchUpWithinMs: ({ random }) => randomInteger(random, 1_000, 120_000),
};

export function drawSchedules(context: JobDrawContext): Extract<Intent, { type: 'put-schedules' }> {
  const { random, state, nowMs } = context;
  const name = drawName(random);
  const uid = jobNamed(state, name)?.uid;
  const schedules = Array.from({ length: randomInteger(random, 1, 3) }, (): QueueSchedule => {
    const key = pick(random, KEYS);
    const existingSchedule = uid !== undefined && chance(random, 0.3) ? findSchedule(state, uid, key) : undefined;
    const fields = Object.entries(TIMING).filter(() => chance(random, 0.25));
    const timing = existingSchedule?.timing ?? {
      schedule: `*/${pick(random, [2, 5, 10])} * * * * *`,
      expiresAtMs: Math.floor(nowMs) + randomInteger(random, 1_000, 30_000),
      ...Object.fromEntries(fields.map(([field, draw]) => [field, draw(context)])),
    };
    const enqueueOptions = pick(random, [
      {},
      { priority: 3 },
      { concurrencyKey: key },
      { retries: 1, headers: { key } },
      { retries: 1, retry: { jitter: 1 }, startWithinMs: 3_000 },
      { retries: 2, ...(hasFeature(state, 'run-expiry') && { expiresInMs: 2_000 }) },
      { type: 'resize' },
      { type: 'mail/send' },
    ]);
    return {
      key,
      timing,
      terms: enqueueOptions,
      ...(chance(random, 0.5) && { change: { payload: '7', acceptedFor: 'shell' } }),
    };
  });
  return { type: 'put-schedules', name, schedules };
}

export function drawUnschedule({ random, state }: JobDrawContext): Extract<Intent, { type: 'remove-schedule' }> {
  const ofType = hasFeature(state, 'typed-keys') && chance(random, 0.5) && { runType: pick(random, ['', 'resize']) };
  return { type: 'remove-schedule', name: drawName(random), key: pick(random, KEYS), ...ofType };
}

/** Takes the first, the last or no time of each range, since those need no schedule engine. */
export function drawScheduleBackfill({
  random,
  state,
}: JobDrawContext): Extract<Intent, { type: 'backfill-schedules' }> {
  const name = drawName(random);
  const uid = jobNamed(state, name)?.uid;
  const ids = uid === undefined ? [] : KEYS.flatMap((key) => schedulesWithKey(state, uid, key));
  const slices = ids.flatMap((id) =>
    (scheduleAt(state, uid as string, id)?.fires ?? [])
      .filter(({ outcome, isMadeUp }) => chance(random, outcome === 'ran' || isMadeUp ? 0.05 : 0.8))
      .map(({ generation, firstMs, lastMs, count }) => {
        const stepMs = Math.floor((lastMs - firstMs) / (count - 1));
        const isLast = count > 1 && chance(random, 0.5);
        return {
          ...id,
          range: { generation, firstMs, lastMs, count },
          ...(isLast && { before: { lastMs: lastMs - stepMs, count: count - 1 } }),
          times: [[isLast ? lastMs : firstMs, pick(random, [0, 3_600_000])] as const],
          nextMs: isLast || count === 1 ? null : firstMs + stepMs,
        };
      }),
  );
  return { type: 'backfill-schedules', name, slices, next: pick(random, [null, ...KEYS]) };
}
