/** The rows of the BullMQ migration guide, on BullMQ with Redis and on Carillon's TypeScript library. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after } from 'node:test';
import { findRedis } from '../../bench/debian-programs.ts';
import { VERSIONS } from '../../bench/queues/clients.ts';
import { startRedis } from '../../bench/queues/databases.ts';
import { nodeEnvironment } from '../apps/node-environment.ts';
import { startDevNode } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { observeCarillon } from './carillon.ts';
import { testGuide } from './guide.ts';
import { attemptsOf, drain, errorAndKills, orderOf, passTime, pileOf, seenBy, spreadOf } from './scenarios.ts';
import type { Side, System } from './side.ts';

const DRIVER = join(projectRoot(), 'test/migration/drivers/node.mjs');

const program = (await findRedis()) ?? assert.fail('Redis is neither installed nor available from Debian');
const libraries = await nodeEnvironment('bullmq', { bullmq: VERSIONS.bullmq, ioredis: VERSIONS.ioredis });
const [redis, node] = await Promise.all([startRedis(program), startDevNode()]);
after(() => redis.close());

const driven = (system: string) => ({
  producer: [process.execPath, DRIVER, system, 'producer'],
  worker: [process.execPath, DRIVER, system, 'worker'],
  environment: { LIBRARIES: libraries, REDIS_URL: redis.urls[0] ?? '', CARILLON_URL: node.url, CARILLON_TOKEN: '' },
});

const bullmq: System = {
  ...driven('bullmq'),
  async advance(side, id) {
    const state = await side.evaluate<string>(`queue.getJobState("${id}")`);
    if (state === 'completed' || state === 'failed') return { state: state === 'failed' ? state : 'succeeded' };
    if (state !== 'delayed') return { state: 'active' };
    const { delay } = await side.evaluate<{ delay: number }>(`queue.getJob("${id}")`);
    if (delay < 1_000) return { state: 'active' };
    await side.evaluate(`(await queue.getJob("${id}")).promote()`);
    return { state: 'active', waitsMs: [Math.round(delay / 1_000) * 1_000] };
  },
  waiting: (side) => side.evaluate('queue.getJobCountByTypes("waiting", "delayed")'),
};

const TWO_RETRIES = ['{ attempts: 3 }', '{ retries: 2, retry: { delay: 0 } }'];
const twoRetries = (isCarillon: boolean) => TWO_RETRIES[Number(isCarillon)] as string;

async function alwaysFails(side: Side) {
  await side.open();
  return attemptsOf(side, ['boom()'], side.code[0]);
}

/** Enqueues `first`, `second` while that run is waiting, and `third` after it has succeeded. */
async function duplicates(side: Side) {
  await side.open();
  const first = await side.enqueue('first', side.code[0]);
  await side.enqueue('second', side.code[0]);
  side.work();
  await side.finish(first);
  await side.enqueue('third', side.code[0]);
  return drain(side);
}

async function withFailure(side: Side, isCarillon: boolean) {
  await side.open();
  await attemptsOf(side, ['boom()'], twoRetries(isCarillon));
}

async function failures(side: Side, isCarillon: boolean) {
  return side.evaluate(isCarillon ? '(await queue.counts()).failed' : 'queue.getFailedCount()');
}

await testGuide(join(projectRoot(), 'docs/migrate.md'), [bullmq, { ...driven('carillon'), ...observeCarillon(node) }], {
  'one attempt, the default in BullMQ': {
    async run(side) {
      await side.open();
      return errorAndKills(side, 1, side.code[0]);
    },
    expected: { throws: 1, killed: 2, state: 'succeeded' },
  },
  'more attempts for one job in such a queue': {
    async run(side, isCarillon) {
      await side.open(isCarillon ? "{ retries: 1, retry: { on: ['lost'] } }" : '');
      return attemptsOf(side, ['boom()'], side.code[0]);
    },
    expected: { state: 'failed', attempts: 2, waits: [] },
  },
  'five attempts without a backoff': { run: alwaysFails, expected: { state: 'failed', attempts: 5, waits: [] } },
  'fixed backoff': { run: alwaysFails, expected: { state: 'failed', attempts: 3, waits: [60, 60] } },
  'exponential backoff': {
    run: alwaysFails,
    expected: { state: 'failed', attempts: 4, waits: [1_800, 3_600, 7_200] },
  },
  jitter: {
    async run(side) {
      await side.open();
      return spreadOf(side, [30, 60], side.code[0]);
    },
    expected: { isSpread: true, outside: [] },
  },
  'a delay that depends on the error': {
    async run(side, isCarillon) {
      const [code = '', custom = ''] = side.code;
      await side.open(isCarillon ? '' : code);
      const options = isCarillon ? '{ retries: 7 }' : `{ attempts: 8, ...${custom} }`;
      return (await attemptsOf(side, [isCarillon ? code : 'boom()'], options)).waits;
    },
    expected: Array(7).fill(60),
  },
  'the number of retries so far': {
    async run(side, isCarillon) {
      await side.open();
      const see = `see(${side.code[0]});`;
      const postpone = isCarillon ? 'context.snooze(0)' : 'await job.moveToDelayed(0, token); throw new DelayedError()';
      return seenBy(side, [`${see} boom()`, `${see} ${postpone}`, `${see} boom()`], twoRetries(isCarillon));
    },
    expected: [0, 1, 1, 2],
  },
  'fail without a retry': {
    async run(side, isCarillon) {
      await side.open();
      return attemptsOf(side, side.code, twoRetries(isCarillon));
    },
    expected: { state: 'failed', attempts: 1, waits: [] },
  },
  'postpone without using a retry': {
    async run(side, isCarillon) {
      await side.open();
      const postpone = side.code[0] ?? '';
      return attemptsOf(side, [postpone, postpone, ''], isCarillon ? '{ retries: 0 }' : '');
    },
    expected: { state: 'succeeded', attempts: 3, waits: [300, 300] },
  },
  'resume after a failure': {
    async run(side, isCarillon) {
      await side.open();
      const [save, saved] = side.code;
      return seenBy(side, [`${save}; boom()`, `see(${saved})`], twoRetries(isCarillon));
    },
    expected: [7],
  },
  'stalled jobs': {
    async run(side, isCarillon) {
      await side.open(isCarillon ? '' : side.code[0]);
      return errorAndKills(side, 2, twoRetries(isCarillon));
    },
    expected: { throws: 3, killed: 2, state: 'failed' },
    inCarillon: { throws: 3, killed: 3, state: 'succeeded' },
  },
  'list failed jobs': {
    async run(side, isCarillon) {
      await withFailure(side, isCarillon);
      const listed = await side.evaluate<{ items: { error: string }[] } & { failedReason: string }[]>(
        `${side.code[0]}`,
      );
      return isCarillon ? listed.items.map(({ error }) => error) : listed.map(({ failedReason }) => failedReason);
    },
    expected: ['down'],
  },
  'retry failed jobs': {
    async run(side, isCarillon) {
      await withFailure(side, isCarillon);
      await side.evaluate(`${side.code[0]}`);
      await side.untilAttempts(4);
      await side.until('it has failed again', async () => (await failures(side, isCarillon)) || undefined);
      return (await side.attempts()).length - 3;
    },
    expected: 1,
    inCarillon: 3,
  },
  'remove failed jobs': {
    async run(side, isCarillon) {
      await withFailure(side, isCarillon);
      const before = await failures(side, isCarillon);
      await side.evaluate(`${side.code[0]}`);
      return [before, await failures(side, isCarillon)];
    },
    expected: [1, 0],
  },
  'a parent that needs all its children': {
    async run(side, isCarillon) {
      await side.open(isCarillon ? '{ retries: 0 }' : '');
      await side.script('bad', 'boom()');
      side.work();
      for (const children of ['["good", "bad"]', '["good", "good"]'])
        await side.evaluate(
          isCarillon
            ? `queue.enqueueMany(${children}.map((payload) => ({ payload })), ${side.code[0]})`
            : `flows.add({ name: 'report', queueName: name, data: {}, children: ${children}.map((child) =>
                  ({ name: child, queueName: name, data: {}, opts: ${side.code[0]} })) })`,
        );
      await side.untilAttempts(5);
      return drain(side);
    },
    expected: ['good', 'bad', 'good', 'good', 'report'],
  },
  priority: {
    async run(side, isCarillon) {
      const [high = '', low = '', ofQueue] = side.code;
      await side.open(isCarillon ? ofQueue : '');
      return orderOf(side, { low, first: '', high, second: '' });
    },
    expected: ['first', 'second', 'high', 'low'],
  },
  'unique while it is active': { run: duplicates, expected: ['first', 'third'] },
  'a job ID': { run: duplicates, expected: ['first'], inCarillon: ['first', 'third'] },
  throttle: {
    async run(side) {
      await side.open();
      await side.enqueue('first', side.code[0]);
      await side.enqueue('second', side.code[0]);
      await passTime(6_000);
      await side.enqueue('third', side.code[0]);
      side.work();
      return drain(side);
    },
    expected: ['first', 'third'],
    inCarillon: ['first'],
  },
  debounce: {
    async run(side) {
      await side.open();
      for (const payload of ['first', 'second', 'third']) await side.enqueue(payload, side.code[0]);
      side.work();
      await side.untilAttempts(1);
      return drain(side);
    },
    expected: ['third'],
  },
  'a repeatable job that does not pile up': {
    async run(side, isCarillon) {
      await side.open(isCarillon ? side.code[1] : '');
      await side.evaluate(`${side.code[0]}`);
      return pileOf(side);
    },
    expected: 1,
  },
  'a cron schedule': {
    async run(side, isCarillon) {
      await side.open();
      await side.evaluate(`${side.code[0]}`);
      const first = isCarillon ? '(await queue.schedules().next()).value' : '(await queue.getJobSchedulers())[0]';
      const next = new Date(await side.evaluate<string | number>(`${first}.next`));
      return [next.toLocaleTimeString('en-GB', { timeZone: 'Asia/Tokyo' }), next.getTime() - Date.now() <= 86_400_000];
    },
    expected: ['03:00:00', true],
  },
});
