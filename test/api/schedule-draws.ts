/** Random requests for the schedules of a queue. */
import { SCHEDULE_FIELDS } from '../../src/api/queue-schedules/schemas.ts';
import type { Random } from '../../src/base/random.ts';
import { pick } from '../helpers/seed.ts';
import { chance } from '../sim/draw.ts';
import type { ApiRequest } from './virtual-cluster.ts';

const READ_SUFFIXES = [
  '/missed?key',
  '?key',
  '?limit=1&prefix',
  '?cursor',
  '/fires?key',
  '/why?key',
  '/why?time=10s&key',
];

/** `choices` draws the fields of jobs and runs, including `key`, `delay` and `at`. */
export function drawScheduleRequest(
  random: Random,
  queue: string,
  choices: Readonly<Record<string, (job: string) => unknown>>,
): ApiRequest {
  const url = `/v1/queues/${queue}/schedules`;
  const draw = (field: string): string => String(choices[field]?.(queue));
  const key = encodeURIComponent(draw('key'));
  if (chance(random, 0.1)) return { method: 'DELETE', url: `${url}?key=${key}` };
  if (chance(random, 0.15))
    return { method: 'POST', url: `${url}/backfill?also=skipped,paused,restored&as_scheduled=${chance(random, 0.5)}` };
  if (chance(random, 0.4)) return { method: 'GET', url: `${url}${pick(random, READ_SUFFIXES)}=${key}` };
  const generators = {
    ...choices,
    inherit: () => true,
    clock_change: () => ({ missing: 'next' }),
    catch_up_within: () => draw('delay'),
  };
  const fields = Object.entries<(job: string) => unknown>(generators).filter(([name]) => name in SCHEDULE_FIELDS);
  const schedules = [...new Set([draw('key'), draw('key')])].map((scheduleKey) => ({
    ...Object.fromEntries(fields.filter(() => chance(random, 0.15)).map(([name, value]) => [name, value(queue)])),
    key: scheduleKey,
    next: '2020-01-01T00:00:01Z',
    schedule: pick(random, [
      '@every 2s',
      `@every 7s from ${draw('at')}`,
      '*/10 * * * * *',
      '0 6 12 * * *',
      '*/10 * * * * * every 2 days',
      `@every ${draw('delay')}`,
      `@at ${draw('at')}`,
    ]),
  }));
  return { method: 'PUT', url, body: { schedules, keep_next: chance(random, 0.2) } };
}
