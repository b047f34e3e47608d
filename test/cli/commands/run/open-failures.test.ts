/** Work that is still owed, although the default selection of a repair omits it. */
import assert from 'node:assert/strict';
import { at } from '../../../api/http-transport.ts';
import { makeRuns } from '../../../api/repairs/failing-queue.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;
const TIME = '2025-06-01T00:00:00Z';

test('`run retry` counts purged retries, and `--phase owed` retries no other cancelled run', SLOW, async () => {
  const { cli, ok, get, post, enqueue, settle } = await virtualCli();
  await enqueue(...makeRuns(2, (payload) => ({ payload })));
  await ok('queue pause mail --hold');
  await ok('run retry --all');
  await enqueue({ payload: 'flood' });
  await post('/v1/queues/mail/purge');
  await settle();

  for (const flags of ['', ' --all', ' --dry-run'])
    assert.match((await cli(`run retry --job mail${flags}`)).error, /omits 2 cancelled repairs .*--phase owed/);
  assert.equal(await get('/v1/queues/mail/failures', 'count'), 0);
  assert.equal((await ok('run list --phase owed')).match(/ mail /g)?.length, 2);
  assert.equal(await ok('run retry --phase owed'), '2 runs retried\n');
  assert.equal(await ok('run count --phase owed'), '0\n');
});

test('a repaired failure takes no part of the limit of a dry run, and search shows its repair', SLOW, async () => {
  const { ok, get, post, enqueue, settle, cluster } = await virtualCli();
  await enqueue({ payload: 'older' });
  const run = () => post('/v1/jobs/mail/run?wait=false', { scheduled_at: TIME, payload: 'newer' });
  await run();
  await settle();
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  const repair = at((await run()).json, 'run.id');
  await settle();

  assert.match(await ok('run retry --limit 1 --dry-run'), /1 run would/);
  assert.match(await ok('run retry --limit 1'), /^.* is retried as .*\n$/);
  assert.equal(await get('/v1/search?text=newer&state=failed', 'items.0.run.repair.run'), repair);
});

test('the commands for missed times point to open failures', SLOW, async () => {
  const { cli, ok, post, settle } = await virtualCli({ schedule: '0 0 1 6 *' });
  await post('/v1/jobs/mail/run?wait=false', { scheduled_at: TIME });
  await settle();
  await ok('queue pause mail --hold');
  const remedy = `run retry --phase owed --job mail --since ${TIME}`;

  for (const line of [`job missed mail --since ${TIME}`, `job backfill mail --missing --from ${TIME}`])
    assert.match((await cli(line)).error, new RegExp(`1 open failure.*carillon ${remedy}`));
  assert.equal(await ok(remedy), '1 run retried\n');
  assert.equal((await cli(`job missed mail --since ${TIME}`)).error, '');
});

test('a retry warns that it repeats the nodes that succeeded', SLOW, async () => {
  const { cli, ok, enqueue, settle, cluster } = await virtualCli({ targets: 'all' });
  let attempts = 0;
  cluster.fateOf = () => ({ runMs: 0, outcome: ++attempts === 1 ? 'failed' : 'succeeded', outputBytes: 0 });
  await enqueue({ payload: 'x' });
  const warning = /also runs on the nodes that succeeded: .*--phase failed,missed.*job run --node/;

  assert.match((await cli('run retry --all --dry-run --as-scheduled')).error, warning);
  assert.equal(await ok('run retry --phase failed,missed'), '0 runs retried\n');
  await ok('job run mail --node a1 --no-wait');
  await settle();
  assert.equal(attempts, 3);
  assert.match((await cli('queue retry mail --all')).error, warning);
});

test('`run discard --phase owed` also dismisses a cancelled retry, and a failure that is not kept', SLOW, async () => {
  const { ok, get, post, enqueue, settle } = await virtualCli();
  await enqueue({ payload: 7 });
  await post('/v1/jobs/mail/run?wait=false');
  await settle();
  await ok('queue pause mail --hold');
  await ok('queue retry mail --all');
  await enqueue({ payload: 'flood' });
  await post('/v1/queues/mail/purge');
  await settle();

  assert.equal(at((await post('/v1/runs/discard?all=true')).json, 'matched'), 0);
  assert.equal(await ok('run discard --phase owed,cancelled'), '2 runs discarded\n');
  assert.equal(await ok('run count --phase owed'), '0\n');
  assert.deepEqual(await get('/v1/attention', 'items'), []);
});

test('`job missed` points to a shed step, also after a later trigger has run', SLOW, async () => {
  const { cli, ok, post, settle, cluster } = await virtualCli();
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  await post('/v1/jobs', { name: 'send', after: 'mail', command: 'true', targets: 1, max_backlog: 1 });
  await post('/v1/jobs/send/run', { delay: '9h' });
  for (const path of ['jobs/mail/run', 'runs/cancel?job=send', 'jobs/mail/run']) {
    await post(`/v1/${path}`);
    await settle();
  }

  const remedy = /1 workflow step .*still owed.*: carillon (.*)/.exec((await cli('job missed send')).error)?.[1];
  await ok(`${remedy ?? assert.fail('no note')} --as-scheduled`);
  await settle();

  assert.doesNotMatch((await cli('job missed')).error, /still owed/);
});
