/** A date that ends a selection includes that day. The virtual clock starts on 1 January 2026. */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../src/base/time-units.ts';
import { test } from '../helpers/slow.ts';
import { virtualCli } from './virtual-cli.ts';

/** One run fails at 21:00 on 1 January in Tokyo. */
async function setup() {
  const world = await virtualCli({ timezone: 'Asia/Tokyo' });
  await world.enqueue({ payload: 'needle' });
  return world;
}

test('lists, counts, searches and exports include the day in --until, and no later one', { slow: true }, async () => {
  const { cli, get } = await setup();

  for (const line of [
    'run list --job mail',
    'run list --job mail --format csv',
    'run count --job mail --by job',
    'run search needle --job mail',
    'queue failures mail --json',
    'audit --job mail',
  ]) {
    const outputUntil = async (date: string) => (await cli(`${line} --until ${date}`)).out;
    const [before, sameDay, today] = [
      await outputUntil('2025-12-31'),
      await outputUntil('2026-01-01'),
      await outputUntil('today'),
    ];

    assert.equal(sameDay, await outputUntil('2026-01-03'), line);
    assert.equal(today, sameDay, line);
    assert.notEqual(before, sameDay, line);
  }
  assert.equal(await get('/v1/queues/mail/failures?until=2026-01-01T00:00', 'count'), 0);
  assert.equal((await cli('run count --job mail --until today')).error, '');
});

test('commands that change runs print the instant at which a date ends', { slow: true }, async () => {
  const { cli, enqueue, cluster } = await setup();
  await enqueue({ delay: '2h' });

  for (const [line, flag, done] of [
    ['run retry --job mail --dry-run', '--until', /1 run would be retried/],
    ['run retry --job mail', '--until', /1 run retried/],
    ['queue retry mail', '--until', /1 /],
    ['queue discard mail', '--until', /1 /],
    ['run cancel --job mail --phase delayed', '--due-until', /1 run cancelled/],
  ] as const) {
    const { out, error } = await cli(`${line} ${flag} 2026-01-01`);
    await cluster.runFor(3_000);

    assert.match(out, done, line);
    assert(error.includes(`${flag} 2026-01-01 ends at 2026-01-01T14:59:59.999Z`), `${line}: ${error}`);
  }
});

test("missed times include the last day, but a backfill's range and a pause end at 00:00", { slow: true }, async () => {
  const { post, get, ok, cluster } = await virtualCli();
  await post('/v1/jobs', {
    name: 'report',
    schedule: '0 12 * * *',
    timezone: 'Asia/Tokyo',
    command: 'true',
    catch_up: 'none',
  });
  cluster.jump(5 * DAY_MS);
  await cluster.runFor(5_000);

  const missed = await ok('job missed report --since 2026-01-02 --until 2026-01-03 --json');
  const planned = await get('/v1/jobs/report/missed?from=2026-01-02&to=2026-01-03', '0.count');
  const outcomes = await get('/v1/jobs/report/fires?from=2026-01-02&to=2026-01-02', 'items');
  await ok('job pause report --until 2026-02-01');

  assert.deepEqual([JSON.parse(missed).count, planned, (outcomes as unknown[]).length], [2, 1, 1]);
  assert.equal(await get('/v1/jobs/report', 'paused.until'), '2026-01-31T15:00:00Z');
});
