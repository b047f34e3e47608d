/** The remedies that docs/reference/lost-or-repeated-work.md gives for work that a restore would repeat or omit. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { carillon, type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startNodeWithPast } from '../helpers/node-past.ts';

const DAY_MS = 86_400_000;

async function cli(node: DevNode, ...words: string[]): Promise<string> {
  const { code, out, error } = await node.cli(...words);
  assert.equal(code, 0, error);
  return error + out;
}

async function runIds(node: DevNode, phase?: string, job = 'mail'): Promise<readonly string[]> {
  const { body } = await node.call('GET', `/v1/runs?job=${job}&consistent=true${phase ? `&phase=${phase}` : ''}`);
  return (body['items'] as { id: string }[]).map(({ id }) => id);
}

async function untilRuns(node: DevNode, count: number, phase: string, job: string): Promise<void> {
  await until(
    `${job} has ${count} ${phase}`,
    async () => (await runIds(node, phase, job)).length === count || undefined,
  );
}

async function groupsOf(node: DevNode, job: string): Promise<readonly { readonly id: string }[]> {
  return JSON.parse((await node.cli('queue', 'failures', job, '--json')).out).groups;
}

test('after a restore', async (t) => {
  const [source, target, folder] = await Promise.all([startNodeWithPast(), startDevNode(), temporaryDirectory()]);
  t.after(() => Promise.all([source.stop(), target.stop()]));
  const [backup, sent] = [join(folder, 'backup'), join(folder, 'sent')];
  await source.call('PUT', '/v1/queues/mail', { body: { command: `grep -v bad >>${sent}`, retries: 0 } });
  await source.call('POST', '/v1/jobs/mail/run', { body: { payload: 'bad' } });
  await source.call('POST', '/v1/jobs/mail/run', { body: { payload: 'later', delay: '30d' } });
  const schedule = `@at ${new Date(Date.now() + DAY_MS).toISOString().slice(0, 19)}Z`;
  await source.call('PUT', '/v1/queues/mail/schedules', {
    body: { schedules: [{ key: 'c7', schedule, payload: 'once' }] },
  });
  const [failed, delayed] = [await runIds(source, 'owed'), await runIds(source, 'delayed')];
  assert.deepEqual([failed.length, delayed.length], [1, 1]);
  const gate = join(folder, 'gate');
  const command = `until test -e ${gate}; do sleep 0.1; done`;
  await source.call('POST', '/v1/jobs', {
    body: { name: 'report', schedule: '@every 1s', max_runs: 1, start_within: '1h', command },
  });
  await source.call('PUT', '/v1/queues/bill', {
    body: { command: `grep -q good || test -e ${gate} || exit 3; ${command}`, retry: { delay: '1h' } },
  });
  await source.call('POST', '/v1/jobs/bill/runs', {
    body: { runs: ['bad', 'good', 'good'].map((payload) => ({ payload, concurrency_key: payload })) },
  });
  await untilRuns(source, 1, 'running', 'report');
  for (const phase of ['retrying', 'running', 'waiting']) await untilRuns(source, 1, phase, 'bill');
  await cli(source, 'backup', backup);
  await writeFile(gate, '');
  const restored = await cli(target, 'restore', backup);

  await t.test('waiting, running and retrying runs are in separate error groups, which can be retried', async () => {
    await untilRuns(target, 3, 'owed', 'bill');
    const groups = await groupsOf(target, 'bill');
    assert.equal(groups.length, 3);

    for (const { id } of groups) await cli(target, 'queue', 'retry', 'bill', '--group', id);

    await untilRuns(target, 3, 'succeeded', 'bill');
  });

  await t.test('a scheduled run that was running has no error group, and can be retried by its ID', async () => {
    assert.deepEqual(await groupsOf(target, 'report'), []);
    const [id = assert.fail()] = await runIds(target, 'failed', 'report');
    assert.ok((await cli(target, 'run', 'list', '--phase', 'owed')).includes(id));

    await cli(target, 'run', 'retry', id);

    await untilRuns(target, 1, 'succeeded', 'report');
  });

  await t.test('a delayed run is back, and can be cancelled', async () => {
    assert.match(restored, /delayed runs that are not due yet will run/);
    assert.deepEqual(await runIds(target, 'delayed'), delayed);

    await cli(target, 'run', 'cancel', ...delayed);

    assert.deepEqual([await runIds(target, 'delayed'), await runIds(target, 'cancelled')], [[], delayed]);
  });

  await t.test('a failure is open, and is not retried once it is discarded', async () => {
    assert.deepEqual(await runIds(target, 'owed'), failed);

    await cli(target, 'queue', 'discard', 'mail', '--all');
    await cli(target, 'queue', 'retry', 'mail', '--all');

    assert.deepEqual(await runIds(target, 'owed'), []);
    assert.equal((await runIds(target)).length, 2);
  });

  await t.test('of jobs only, an omitted @at schedule is identified, and its run can be enqueued', async () => {
    // The command decides by its own clock whether a time has passed.
    const clock = `data:text/javascript,const{now}=Date;Date.now=()=>now()+${2 * DAY_MS}`;
    const environment = { CARILLON_URL: target.url, NODE_OPTIONS: `--import=${clock}` };
    await target.call('DELETE', '/v1/jobs/mail');

    const { error } = await carillon(['restore', backup, '--jobs-only', '--schedules'], environment);

    assert.match(error, /queue mail: schedule "c7" \(@at .*\) had not run.*enqueue/);
    assert.deepEqual((await target.call('GET', '/v1/queues/mail/schedules?consistent=true')).body['items'], []);
    await target.call('POST', '/v1/jobs/mail/run', { body: { payload: 'once' } });
    assert.equal(await readFile(sent, 'utf8'), 'once\n');
  });
});
