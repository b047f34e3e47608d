/** One set of valid and invalid calls, for a server and for the fake of each library. */
import assert from 'node:assert/strict';
import { IS_RELEASED_LIBRARY } from '../driver-programs.ts';
import { range, type Scenarios } from '../scenario-context.ts';

type Call = readonly [op: string, fields: object];

const enqueue = (options: object): Call => ['enqueue', { run: { payload: 1, ...options } }];
const timing = (schedule: string) => ({ key: 'a', schedule, payload: 1 });
const schedule = (text: string, options = {}): Call => ['schedule', { schedule: { ...timing(text), ...options } }];
const headers = (count: number) => ({ headers: Object.fromEntries(range(count).map((at) => [`X-${at}`, ''])) });
const TEN_YEARS_MS = 3_660 * 86_400_000;

const accepted = (queue: string): readonly Call[] => [
  ['queue', { fields: { priority: 9, on_lost: ' Retry', timeout: '1 hour and 30 minutes', Retries: 2 } }],
  ['queue', { queue: `${queue}-größe_日本` }],
  ['queue', { queue: queue.padEnd(255, 'a') }],
  enqueue({ priority: 9, retries: 1_000, key: 'k'.repeat(255), delay_ms: TEN_YEARS_MS, timeout_ms: 1, ...headers(32) }),
  enqueue({ payload: '"'.padEnd(1_048_576, 'x'), priority: 0, delay_ms: 0 }),
  schedule('@every 14d from 2090-01-04T09:00', { inherit: true, catch_up: 'ALL' }),
  ...[
    ' @Daily',
    '@every 2 weeks',
    '@at 2090-01-31 09:30',
    'CRON_TZ=Europe/Berlin 59 23 31 DEC 7',
    '0 H(0-29) 08-18/2 L-3,15W jan-jun ? 2090',
    '0~30 ~ 1-7 * +fri-sun',
    '0 8 * * 5#3,monL',
    '0 8 * * * # morning\n0 20 * * *',
  ].map((text) => schedule(text)),
];

const IN_WORDS: readonly Call[] = [schedule('daily'), schedule('Weekdays at 9am New York time')];
const CYCLES: readonly Call[] = [
  schedule('0 9 * * 1 every 2 weeks from 2090-01-02'),
  schedule('0 0 7 * * * every 3 days'),
];

const ACCEPTED_POLICIES: readonly Call[] = [
  enqueue({ type: 'Az09_.:/-'.padEnd(128, 'x'), start_within_ms: 60_000 }),
  enqueue({ retry: { delay: '24h', factor: 1.5, jitter: 1, on: ['lost', 'timed-out'], node: 'any' } }),
  schedule('@daily', { type: 'mail', retry: { jitter: 0.5 } }),
  ['queue', { fields: { retry: { jitter: 0.5 } } }],
];
const REFUSED_POLICIES: readonly Call[] = [
  ...[{ type: 'a b' }, { type: 'x'.repeat(129) }, { start_within_ms: 0 }].map(enqueue),
  ...[{ jitter: 1.5 }, { factor: 0.5 }, { on: ['crashed'] }, { delay: '25h' }].map((retry) => enqueue({ retry })),
  schedule('@daily', { type: 'a b' }),
  schedule('@daily', { retry: { jitter: 2 } }),
  ['queue', { fields: { retry: { jitter: 2 } } }],
];

/** The fakes of the previous release accept these. */
const MISREAD: readonly Call[] = [
  ['queue', { fields: { keep_runs_for: '3M' } }],
  ...['@every 3M', '0 9 ? * 2-6 *', '0 9 1 * ? *'].map((text) => schedule(text)),
];

const REFUSED: readonly Call[] = [
  ...['emailQueue', 'a.b', 'a'.repeat(256)].map((queue): Call => ['queue', { queue }]),
  ...[{ priority: 10 }, { on_lost: 'again' }, { timeout: '30' }, { retrys: 1 }].map(
    (fields): Call => ['queue', { fields }],
  ),
  ['put_job', { job: { name: 'nightly', schedule: '0 24 * * *', executor: 'worker' } }],
  ...[
    { priority: 10 },
    { priority: -1 },
    { retries: 1_001 },
    { key: 'é'.repeat(128) },
    { delay_ms: TEN_YEARS_MS + 1 },
    { timeout_ms: 0 },
    headers(33),
    { headers: { 'a b': 'c' } },
    { headers: { a: 'x'.repeat(4_096) } },
    { payload: 'x'.repeat(1_048_577) },
  ].map(enqueue),
  ...['', '60 * * * *', '* * * *', '0 0 0 * *', '*/0 * * * *', '0 8 * * monday', 'often', '@every 5', '@manually'].map(
    (text) => schedule(text),
  ),
  ...[{ key: '' }, { priority: 10 }, { catch_up: 'some' }, { payload: 'x'.repeat(65_537) }].map((options) =>
    schedule('@daily', options),
  ),
  ['schedule_many', { schedules: [{ ...timing('@daily'), key: 'unsaved' }, timing('never')] }],
];

export const REFUSAL_SCENARIOS: Scenarios = {
  async 'a fake and a server accept and refuse the same calls'(context) {
    const { queue } = context;
    const wrong: string[] = [];

    for (const [name, driver] of Object.entries({ server: context.driver(), fake: context.driverWithFake() })) {
      const refused = [...REFUSED, ...REFUSED_POLICIES, ...(name === 'fake' && IS_RELEASED_LIBRARY ? [] : MISREAD)];
      const policies = [...ACCEPTED_POLICIES, ...REFUSED_POLICIES];
      for (const call of [...accepted(queue), ...IN_WORDS, ...CYCLES, ...REFUSED, ...MISREAD, ...policies]) {
        const { error } = await driver.try(call[0], { queue, ...call[1] });
        if (error?.code !== (refused.includes(call) ? 'invalid' : undefined))
          wrong.push(`${name}: ${JSON.stringify(call).slice(0, 150)}: ${JSON.stringify(error) ?? 'accepted'}`);
      }
      assert.deepEqual(await driver.call('schedules', { queue, prefix: 'unsaved' }), []);
    }

    assert.deepEqual(wrong, []);
  },
};
