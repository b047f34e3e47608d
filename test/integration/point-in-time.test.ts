/** The commands that read a continuous backup, and a restore that keeps waiting runs. */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { readSpans } from '../../src/backup/archive/span.ts';
import { openFolderStore } from '../../src/backup/system-folder-store.ts';
import { connect } from '../../src/client/connect.ts';
import { Cluster } from '../helpers/cluster.ts';
import { carillon, type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

async function cli(node: DevNode, ...words: string[]): Promise<string> {
  const { code, out, error } = await node.cli(...words);
  assert.equal(code, 0, error);
  return error + out;
}

async function untilRuns(node: DevNode, job: string, phase: string, count: number): Promise<void> {
  await until(
    `${job} has ${count} ${phase}`,
    async () => {
      const { body } = await node.call('GET', `/v1/runs?job=${job}&consistent=true&phase=${phase}`);
      return (body['items'] as unknown[]).length === count || undefined;
    },
    60_000,
  );
}

/** If a scheduled backup is its first base, a timeline appears only with its first segment. Hence the writes. */
function untilTimelines(node: DevNode, place: string, count: number): Promise<true> {
  return until(
    `the archive has ${count} timelines`,
    async () => {
      await node.call('PUT', '/v1/queues/first', { body: {} });
      return (await readSpans(openFolderStore(place))).length === count || undefined;
    },
    60_000,
  );
}

test('an archive is read as of a time, and a recovery starts another timeline', async (t) => {
  const [place, scratch, cluster] = await Promise.all([
    temporaryDirectory(),
    temporaryDirectory(),
    Cluster.create({ expect: 1 }),
  ]);
  t.after(() => cluster.close());
  const server = await cluster.startServer('s1', ['--backup-dir', place, '--backup-continuous']);
  const show = (...flags: string[]) => carillon(['backup', 'show', place, '--jobs', ...flags], { TMPDIR: scratch });
  await cluster.untilNewestLevel();
  await untilTimelines(server, place, 1);
  await server.call('PUT', '/v1/queues/second', { body: {} });
  const time = new Date().toISOString();
  const { body: status } = await server.call('GET', '/v1/cluster');
  await cli(server, 'job', 'delete', 'second');
  await server.call('PUT', '/v1/queues/last', { body: {} });
  await cluster.stop('s1');

  assert.equal(status['archive'], place);
  assert.match((await carillon(['backup', 'list', place, '--verify'])).out, /\n {2}restorable from /);
  assert.match((await show('--verify')).out, /2 jobs.*\nlast .*the state is consistent/s);
  assert.match((await show('--as-of', time)).out, /2 jobs.*\nsecond /s);
  assert.match((await show('--as-of', '1h')).error, /reaches back only to/);
  assert.match((await show('--as-of', '-1h')).error, /reaches back only to/);
  assert.match((await show('--as-of', '2972-01-01T00:00:00Z')).error, /is in the future/);
  assert.match((await show('--as-of', '1ms')).error, /warning: the archive ends earlier/);
  assert.match((await show('--as-of', 'yesteday')).error, /--as-of yesteday: use a time/);
  assert.match((await server.cli('restore', scratch, '--as-of', time)).error, /has no continuous backup/);

  await cli(server, 'cluster', 'recover', '--data-dir', server.directory);
  const recovered = await cluster.startServer('s1');
  await untilTimelines(recovered, place, 2);

  const { error } = await show();
  const [, id = ''] = /several timelines.*\n {2}(\S+) .*\n {2}\S+ /.exec(error) ?? assert.fail(error);
  assert.ok((await show('--timeline', id.slice(0, 8))).out.includes(id));
  assert.ok((await cli(recovered, 'backup', 'list', place)).includes(`${id}  cluster ${cluster.name}, from`));
  await until(
    'the recovery is over',
    async () => (await recovered.call('DELETE', '/v1/jobs/last')).status === 200 || undefined,
  );
  await cli(recovered, 'restore', place, '--jobs-only', '--as-of', time);
  assert.equal((await recovered.call('GET', '/v1/jobs/second')).status, 200);
  assert.deepEqual(
    (await readdir(scratch)).filter((name) => name.startsWith('carillon-verify-')),
    [],
  );
});

test('backup-continuous requires backup-dir', async () => {
  const { error } = await carillon(['dev', '--http-addr', '127.0.0.1:0', '--backup-continuous']);

  assert.match(error, /backup-dir.*is required with backup-continuous/);
});

test('--keep-waiting holds waiting, retrying and overdue runs, which then continue in order', async (t) => {
  const [source, target, folder] = await Promise.all([startDevNode(), startDevNode(), temporaryDirectory()]);
  const [before, after] = await Promise.all([connect(source.url), connect(target.url)]);
  t.after(async () => {
    await Promise.all([before.close(), after.close()]);
    await Promise.all([source.stop('SIGKILL'), target.stop('SIGKILL')]);
  });
  const [backup, done, gate] = [join(folder, 'backup'), join(folder, 'done'), join(folder, 'gate')];
  const retry = { delay: '1h' };
  const command = `name=$(cat); until test -e ${gate}; do test $name = a1 && exit 3; sleep 0.1; done; echo $name >>${done}`;
  await source.call('PUT', '/v1/queues/bill', { body: { command, retry } });
  await source.call('PUT', '/v1/queues/mail', { body: { retry } });
  const runs = ['a1', 'b1', 'a2', 'b2', 'a3', 'b3'].map((payload) => ({ payload, concurrency_key: payload[0] }));
  await source.call('POST', '/v1/jobs/bill/runs', { body: { runs } });
  before.getQueue('mail').work(() => Promise.reject(new Error('down')));
  await before.getQueue('mail').enqueue('retried');
  for (const job of ['bill', 'mail']) await untilRuns(source, job, 'retrying', 1);
  await untilRuns(source, 'bill', 'running', 1);
  await before.close();
  await source.call('POST', '/v1/jobs/mail/run', { body: { payload: { is: 'overdue' }, delay: '2s' } });
  await source.call('PUT', '/v1/queues/urgent', { body: { start_within: '5s' } });
  await source.call('POST', '/v1/jobs/urgent/run?wait=false');
  await writeFile(backup, Buffer.from(await (await fetch(`${source.url}/v1/backup`)).arrayBuffer()));
  await untilRuns(source, 'mail', 'delayed', 0);
  await source.stop('SIGKILL');
  const mails: unknown[] = [];

  await cli(target, 'restore', backup, '--keep-waiting');
  after.getQueue('mail').work(async (payload) => void mails.push(payload));

  await untilRuns(target, 'mail', 'waiting', 1);
  await untilRuns(target, 'bill', 'waiting', 4);
  await untilRuns(target, 'bill', 'owed', 1);
  await untilRuns(target, 'urgent', 'missed', 1);
  assert.match(await cli(target, 'queue', 'failures', 'urgent'), /restored/);
  await writeFile(gate, '');
  await cli(target, 'backup', backup, '--force');
  await cli(target, 'backup', 'show', backup, '--verify');
  assert.equal(mails.length, 0);
  await cli(target, 'job', 'resume', '--all');
  await untilRuns(target, 'mail', 'succeeded', 1);
  await untilRuns(target, 'bill', 'succeeded', 2);
  const { body } = await target.call('GET', '/v1/runs?phase=retrying&consistent=true');
  for (const { id } of body['items'] as { id: string }[]) await cli(target, 'run', 'now', id);
  await untilRuns(target, 'bill', 'succeeded', 5);
  await untilRuns(target, 'mail', 'succeeded', 2);
  assert.deepEqual(mails, [{ is: 'overdue' }, 'retried']);
  assert.equal((await readFile(done, 'utf8')).replace('b1\n', ''), 'b2\nb3\na1\na2\na3\n');
});
