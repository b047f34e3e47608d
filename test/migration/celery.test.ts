/** The rows of the Celery migration guide, on Celery with Redis and on Carillon's Python worker command. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after } from 'node:test';
import { celeryEnvironment } from '../../bench/celery/environment.ts';
import { findRedis } from '../../bench/debian-programs.ts';
import { startRedis } from '../../bench/queues/databases.ts';
import { startDevNode } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { observeCarillon } from './carillon.ts';
import { testGuide } from './guide.ts';
import { attemptsOf, drain, errorAndKills, orderOf, passTime, pileOf, seenBy, spreadOf } from './scenarios.ts';
import type { Progress, Side, System } from './side.ts';

const DRIVERS = join(projectRoot(), 'test/migration/drivers');
const STATES: Record<string, Progress['state']> = { SUCCESS: 'succeeded', FAILURE: 'failed' };

const program = (await findRedis()) ?? assert.fail('Redis is neither installed nor available from Debian');
const python = join(await celeryEnvironment('celery-guide'), 'python');
const [redis, node] = await Promise.all([startRedis(program), startDevNode()]);
after(() => redis.close());

const driven = (system: string, worker: string) => ({
  producer: [python, '-m', 'app'],
  worker: [python, '-m', system, ...worker.split(' ')],
  environment: {
    ...{ SYSTEM: system, PYTHONPATH: DRIVERS, PYTHONDONTWRITEBYTECODE: '1', C_FORCE_ROOT: '1' },
    ...{ REDIS_URL: redis.urls[0] ?? '', CARILLON_URL: node.url, CARILLON_TOKEN: '' },
  },
});

const celery: System = {
  ...driven('celery', '--app app worker --concurrency 1 --without-mingle --without-gossip'),
  async advance(side, id) {
    if ((await side.read('expired')).includes(id)) return { state: 'expired' };
    const state = STATES[await side.evaluate<string>(`app.AsyncResult("${id}").state`)];
    if (state === undefined) return { state: 'active' };
    const waits = await side.read<[string, number]>('waits');
    return { state, waitsMs: waits.flatMap(([task, seconds]) => (task === id ? seconds * 1_000 : [])) };
  },
  waiting: (side) => side.evaluate('app.connection().default_channel._size(QUEUE)'),
};

const TWO_RETRIES = ['autoretry_for=(Exception,), max_retries=2', 'retries=2'];
const RETRY = ['raise self.retry(countdown=60)', 'raise carillon.Fail("busy", retry=60, exact=True)'];
const twoRetries = (isCarillon: boolean) => TWO_RETRIES[Number(isCarillon)] as string;

/** The row's code is the options of the task. */
const withSteps = (...steps: string[]) =>
  async function run(side: Side) {
    await side.open(side.code[0]);
    return attemptsOf(side, steps);
  };

/** One run fails, and then ends with a step that is not retried. Another run uses up its retries. */
const withFinalStep = (step: string) =>
  async function run(side: Side) {
    const early = await withSteps('boom()', step)(side);
    await side.script('exhausted', 'boom()');
    return [early, await side.finish(await side.enqueue('exhausted'))];
  };
const ENDED_EARLY_AND_EXHAUSTED = [
  { state: 'failed', attempts: 2, waits: [180] },
  { state: 'failed', waits: [180, 180, 180] },
];

await testGuide(
  join(projectRoot(), 'docs/clients/celery.md'),
  [celery, { ...driven('carillon', 'worker app:mail'), ...observeCarillon(node) }],
  {
    'no retries, the default in Celery': {
      async run(side, isCarillon) {
        await side.open(isCarillon ? side.code[0] : '');
        await side.script('throws', 'boom()');
        await side.script('killed', 'hang()', '');
        await side.enqueue('throws');
        const id = await side.enqueue('killed');
        side.work();
        await side.replaceWorker(2);
        const isEnded = isCarillon ? (await side.finish(id)).state === 'failed' : await isEndedLater(side, id);
        return { attempts: await drain(side), isEnded };
      },
      expected: { attempts: ['throws', 'killed'], isEnded: false },
      inCarillon: { attempts: ['throws', 'killed'], isEnded: true },
    },
    'repeat a task only if its worker dies': {
      async run(side) {
        await side.open(side.code[0]);
        return errorAndKills(side, 1);
      },
      expected: { throws: 1, killed: 2, state: 'succeeded' },
    },
    'repeat a task if its child process crashes': {
      async run(side) {
        await side.open(side.code[0]);
        return (await attemptsOf(side, ['crash()', 'boom()'])).attempts;
      },
      expected: 2,
      inCarillon: 4,
    },
    'retry on any exception': {
      run: withSteps('boom()'),
      expected: { state: 'failed', attempts: 4, waits: [180, 180, 180] },
    },
    'exponential backoff': {
      run: withSteps('boom()'),
      expected: { state: 'failed', attempts: 4, waits: [240, 480, 600] },
    },
    'jitter, the default with a backoff in Celery': {
      async run(side) {
        await side.open(side.code[0]);
        return spreadOf(side, [0, 240]);
      },
      expected: { isSpread: true, outside: [] },
    },
    'retry after a given delay': {
      async run(side, isCarillon) {
        await side.open(isCarillon ? 'retries=7' : 'max_retries=7');
        return attemptsOf(side, side.code.slice(0, 1));
      },
      expected: { state: 'failed', attempts: 8, waits: Array(7).fill(60) },
    },
    'retry only if the task asks for it': {
      async run(side, isCarillon) {
        await side.open(side.code[0]);
        return attemptsOf(side, [RETRY[Number(isCarillon)] as string, 'boom()']);
      },
      expected: { state: 'failed', attempts: 2, waits: [60] },
    },
    'more retries than the default': {
      async run(side, isCarillon) {
        await side.open(side.code[0]);
        return attemptsOf(side, [...Array(12).fill(RETRY[Number(isCarillon)]), 'boom()', '']);
      },
      expected: { state: 'failed', attempts: 13, waits: Array(12).fill(60) },
    },
    'fail without a retry': {
      async run(side, isCarillon) {
        await side.open(isCarillon ? twoRetries(true) : `${twoRetries(false)}, ${side.code[0]}`);
        return attemptsOf(side, [isCarillon ? `${side.code[0]}` : 'raise ValueError("no address")']);
      },
      expected: { state: 'failed', attempts: 1, waits: [] },
    },
    'retry only some exceptions': {
      run: withFinalStep('raise ValueError("no address")'),
      expected: ENDED_EARLY_AND_EXHAUSTED,
    },
    'the number of retries so far': {
      async run(side, isCarillon) {
        await side.open(isCarillon ? twoRetries(true) : 'autoretry_for=(OSError,), max_retries=2, acks_late=True');
        const see = `see(${side.code[0]});`;
        const requeue = isCarillon ? 'carillon.Snooze(0)' : 'Reject(requeue=True)';
        return seenBy(side, [`${see} boom()`, `${see} raise ${requeue}`, `${see} boom()`]);
      },
      expected: [0, 1, 1, 2],
    },
    'a time limit, without a retry': {
      run: withFinalStep('hang()'),
      expected: ENDED_EARLY_AND_EXHAUSTED,
    },
    'expire a task that has not started': {
      async run(side) {
        await side.open();
        const stale = await side.enqueue('stale', side.code[0]);
        await passTime(11_000);
        side.work();
        return { state: (await side.finish(stale)).state, attempts: await drain(side) };
      },
      expected: { state: 'expired', attempts: [] },
    },
    'expire a task after a failure': {
      async run(side, isCarillon) {
        await side.open(twoRetries(isCarillon));
        side.work();
        await drain(side);
        await side.script('slow', 'time.sleep(11); boom()', '');
        return (await side.finish(await side.enqueue('slow', side.code[0]))).state;
      },
      expected: 'expired',
    },
    'react to a final failure': {
      async run(side, isCarillon) {
        await side.open(twoRetries(isCarillon));
        const reports = isCarillon && `client.work([client.get_queue("report").handler(lambda _: handle("report"))])`;
        if (reports) await side.evaluate(`str([${side.code[0]?.replace('"mail ', `"${side.queue} `)}, ${reports}])`);
        await attemptsOf(side, ['boom()'], isCarillon ? '' : side.code[0]);
        await side.untilAttempts(4);
        return drain(side);
      },
      expected: ['run', 'run', 'run', 'report'],
    },
    'a chord': {
      async run(side, isCarillon) {
        await side.open(isCarillon ? 'retries=0' : '');
        await side.script('bob', 'boom()', '');
        side.work();
        for (const attempts of [2, 5]) {
          await side.evaluate(`str(${side.code[0]})`);
          await side.untilAttempts(attempts);
        }
        return drain(side);
      },
      expected: ['ada', 'bob', 'ada', 'bob', 'report'],
    },
    priority: {
      async run(side, isCarillon) {
        const [high = '', low = '', ofTask] = side.code;
        await side.open(isCarillon ? ofTask : '');
        return orderOf(side, { low, first: '', high, second: '' });
      },
      expected: ['first', 'second', 'high', 'low'],
    },
    deduplication: {
      async run(side) {
        await side.open();
        for (const payload of ['first', 'second']) await side.enqueue(payload, side.code[0]);
        side.work();
        return drain(side);
      },
      expected: ['first', 'second'],
      inCarillon: ['first'],
    },
    'a periodic task': {
      async run(side, isCarillon) {
        await side.open();
        if (isCarillon) await side.evaluate(`${side.code[0]}`);
        else side.start('beat', [python, '-m', 'celery', '--app', 'app', 'beat'], { BEAT: `${side.code[0]}` });
        return pileOf(side);
      },
      expected: 'several',
    },
    'a day of the month and a weekday': {
      async run(side, isCarillon) {
        await side.open();
        const next = isCarillon
          ? `[send.schedule("rare", ${side.code[0]}, timezone="UTC", payload="ada"), next(mail.schedules()).next][1]`
          : `app.now() + (${side.code[0]}).remaining_estimate(app.now())`;
        const minute = new Date(Date.parse(await side.evaluate<string>(next)) + 30_000);
        return [minute.getUTCDay(), minute.getUTCDate(), minute.getUTCHours()];
      },
      expected: [5, 13, 8],
    },
  },
);

/** Waits for longer than the visibility timeout. */
async function isEndedLater(side: Side, id: string): Promise<boolean> {
  await passTime(15_000);
  return side.evaluate(`app.AsyncResult("${id}").ready()`);
}
