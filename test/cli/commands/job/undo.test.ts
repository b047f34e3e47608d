/** What the CLI reports about undoing a purge, a deletion or a pause. */
import assert from 'node:assert/strict';
import { MINUTE_MS } from '../../../../src/base/time-units.ts';
import { jobView } from '../../../api/fake-backend.ts';
import { makeRuns } from '../../../api/repairs/failing-queue.ts';
import { statusOf } from '../../../calls/membership-status.ts';
import { test } from '../../../helpers/slow.ts';
import { serve } from '../../cli.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;
const UNDO = 'run retry --job mail --phase cancelled --as-scheduled --since';
const WARNING = /retention may have dropped cancelled runs of job mail/;

async function purgedQueue(count: number, fields: object = {}) {
  const queue = await virtualCli(fields);
  await queue.enqueue(...makeRuns(count, (payload) => ({ payload, delay: '3d' })));
  await queue.ok('queue purge mail --no-wait');
  await queue.settle();
  return queue;
}

test('a purge can be undone, once', SLOW, async () => {
  const { cli, ok } = await purgedQueue(5);

  assert.deepEqual(await cli(`${UNDO} 1h`), { code: 0, out: '5 runs retried\n', error: '' });
  assert.equal(await ok(`${UNDO} 1h`), '0 runs retried\n');
});

test('a purge prints a command that undoes it, but not an earlier purge', SLOW, async () => {
  const { cli, ok, enqueue, settle } = await purgedQueue(5);
  await enqueue(...makeRuns(2, (payload) => ({ payload, delay: '3d' })));

  const { code, out, error } = await cli('queue purge mail');
  await settle();

  assert.deepEqual([code, out], [0, 'cancelled 2 runs of job mail\n']);
  const undo = /^to undo this before retention drops .*: carillon (.*)\n$/.exec(error)?.[1];
  assert.equal(await ok(undo ?? assert.fail(`no undo command in '${error}'`)), '2 runs retried\n');
});

for (const flags of ['--delete-payloads', '--only retrying', '--json'])
  test(`purging delayed runs with ${flags} suggests no undo`, SLOW, async () => {
    const { cli, enqueue } = await virtualCli();
    await enqueue({ delay: '3d' });

    const { code, error } = await cli(`queue purge mail --no-wait ${flags}`);

    assert.deepEqual([code, error], [0, '']);
  });

test('undoing a purge warns if keep_runs has dropped runs of the period', SLOW, async () => {
  const { cli } = await purgedQueue(5, { keep_runs: 2, keep_results_for: '0s' });

  assert.match((await cli(`${UNDO} 1h --dry-run`)).error, WARNING);
  const { out, error } = await cli(`${UNDO} 1h`);

  assert.equal(out, '2 runs retried\n');
  assert.match(error, WARNING);
  assert.doesNotMatch((await cli(`${UNDO} 1s`)).error, WARNING);
  assert.doesNotMatch((await cli('run retry --job mail --all')).error, WARNING);
});

test('an undo without --job warns of a job that has no cancelled run left', SLOW, async () => {
  const { cli, enqueue, ok, settle } = await virtualCli({ keep_runs: 1, keep_results_for: '0s' });
  for (const tenant of ['dropped', 'kept']) {
    await enqueue({ delay: '3d', headers: { tenant } });
    await ok('queue purge mail --no-wait');
    await settle();
  }
  const undo = 'run retry --header tenant=dropped --phase cancelled --since 1h';

  assert.match((await cli(`${undo} --job mail`)).error, WARNING);
  assert.match((await cli(undo)).error, WARNING);
});

test('undoing a purge warns once the default retention has dropped runs', SLOW, async () => {
  const { cli, cluster, settle } = await purgedQueue(105);
  cluster.jump(65 * MINUTE_MS);
  await settle();

  const { out, error } = await cli(`${UNDO} 2h`);

  assert.equal(out, '100 runs retried\n');
  assert.match(error, WARNING);
});

test('`job resume` says that a job runs on its schedule only if it does', SLOW, async () => {
  const { ok } = await virtualCli();
  await ok('job add manual --command true');
  for (const name of ['daily', 'off']) await ok(`job add ${name} --command true --schedule @daily`);
  await ok('job pause manual daily off');
  await ok('job disable off');

  assert.equal(await ok('job resume off'), 'job off is resumed, but stays disabled until: carillon job enable off\n');
  assert.equal(await ok('job resume manual daily'), 'job manual is resumed\njob daily runs on its schedule\n');
});

test('with a continuous backup, deleting an idle job prints the command that undoes it', async () => {
  const { cli, backend, context } = await serve();
  Object.assign(context, { archiveLocation: '/mnt/backups' });
  backend.membershipAnswer = { type: 'done', status: statusOf([]), leader: 'a' };
  backend.stored.set('a', jobView('a'));

  assert.equal(
    (await cli(['job', 'delete', 'a'])).error,
    'to undo this: carillon restore /mnt/backups --job a --merge\n',
  );
});

test('`job list --deleted` shows the version that restores a job', SLOW, async () => {
  const { cli, ok } = await virtualCli();
  await ok('job delete mail');

  const version = /^mail +(\d+) /m.exec(await ok('job list --deleted'))?.[1];

  assert.equal(await ok('job list --deleted --search other --json'), '[]\n');
  assert.match((await cli('job list --deleted --paused')).error, /cannot be used with/);
  await ok(`job restore-version mail ${version}`);
  assert.equal(await ok('job list --deleted'), 'no deleted jobs\n');
});

test('`job create NAME -- COMMAND` points to `job add`', async () => {
  const { cli } = await serve();

  const { error } = await cli(['job', 'create', 'backup', '--schedule', '0 2 * * *', '--', './backup.sh']);

  assert.match(error, /carillon job add backup .*--command \.\/backup\.sh/);
});
