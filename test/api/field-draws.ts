/** Random values for the fields of jobs and the options of runs. */
import type { Random } from '../../src/base/random.ts';
import { pick } from '../helpers/seed.ts';
import { chance } from '../sim/draw.ts';

export type FieldGenerators = Readonly<Record<string, (job: string) => unknown>>;

/** Draws the values that the requests of one sequence share. */
export interface Pools {
  readonly random: Random;
  name(): string;
  id(): string;
  duration(): string;
  time(offsetMs: number): string;
}

export const NODES = ['s1', 'a1', 'a1', 'constructor'];
export const MINUTE_MS = 60_000;

export function jobFields({ random, name, id, duration, time }: Pools): FieldGenerators {
  const one = (...items: readonly unknown[]) => pick(random, items);
  return {
    executor: () => 'worker',
    timezone: () => one('Europe/Berlin', 'America/New_York'),
    disabled: () => chance(random, 0.2),
    tags: () => ({ role: one(...NODES) }),
    metadata: () => ({ team: name() }),
    retries: () => one(1, 3),
    retry: () => ({ delay: one('0s', '1s', '11m'), node: one('same', 'other', 'any'), jitter: one(0, 0.5) }),
    on_lost: () => 'retry',
    ephemeral: () => true,
    starts_at: () => time(pick(random, [-1, 1]) * MINUTE_MS),
    expires_at: () => time(pick(random, [1, 20]) * MINUTE_MS),
    targets: () => one(1, 2, 'all'),
    start_within: duration,
    keep_runs_for: duration,
    keep_failures_for: duration,
    keep_results_for: duration,
    catch_up: () => one('none', 'all'),
    pause_after: () => one(1, 2),
    limits: () => Object.fromEntries([[name(), one(1, 2)]]),
    nats_subjects: () => [one('x.y', 'x.*', 'x.>')],
    notify: () => ({ to: ['ops'], slower_than: duration() }),
    processors: () => ({ log: {} }),
    must_start_within: duration,
    must_succeed_by: duration,
    calendars: () => [name()],
    on_closed: () => one('next', 'previous'),
    blackout: () => [name()],
    jitter: duration,
    gather: duration,
    max_runs: () => one(1, 3),
    delay: duration,
    key: () => id(),
    priority: () => 3,
    timeout: duration,
    after_match: () => 'date',
    after_window: duration,
    after_timeout: duration,
    approve_within: duration,
    defaults: () => one(2027, '2027'),
    description: () => one('Sends the invoices.', 'See https://example.org/runbook'),
    errexit: () => one(true, false),
    env: () => ({ PIN: `\${secret:${name()}}` }),
    nats_stream: () => 'ORDERS',
    nats_encoding: () => one('text', 'base64'),
  };
}

export function runOptions({ random, id, duration, time }: Pools): FieldGenerators {
  const one = (...items: readonly unknown[]) => pick(random, items);
  return {
    delay: () => one('0s', duration()),
    at: () => time(pick(random, [-5_000, 2_000, 11 * MINUTE_MS])),
    key: () => id(),
    key_for: () => one('0s', duration()),
    on_same_key: () => one('keep', 'update', 'postpone', 'replace'),
    concurrency_key: () => one('x', 'x', id()),
    priority: () => one(0, 5),
    payload: () => one('a', 'b'),
    attempt_timeout: () => duration(),
    retries: () => one(0, 2),
    start_within: () => duration(),
    expires_in: () => duration(),
    retry: () => one({ on: ['lost'] }, { delay: duration(), jitter: 1 }, {}),
    type: () => one('x', 'x', id()),
    headers: () => ({ [pick(random, ['tenant', 'constructor', 'traceparent'])]: id() }),
  };
}
