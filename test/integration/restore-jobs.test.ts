/** Restoring a backup's jobs into a running cluster that has its own jobs. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type DevNode, type ProcessResult, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { startNodeWithPast } from '../helpers/node-past.ts';

/** Returns each job's command, concurrency limits and pause reason. */
async function jobsOf(node: DevNode): Promise<Readonly<Record<string, unknown>>> {
  const { items } = await node.call('GET', '/v1/jobs?consistent=true');
  return Object.fromEntries(
    items.map(({ name, executor_config, limits, paused }) => [
      name,
      [(executor_config as { command: string }).command, limits, (paused as { reason: string } | null)?.reason],
    ]),
  );
}

function expectSuccess({ code, out, error }: ProcessResult): string {
  assert.equal(code, 0, error);
  return out;
}

test("a backup's jobs are added to a running cluster, and overwrite existing ones only with --replace", async (t) => {
  const [source, target] = await Promise.all([startDevNode(), startNodeWithPast()]);
  t.after(() => Promise.all([source.stop(), target.stop()]));
  const job = { schedule: '@yearly', command: 'true' };
  await source.call('PUT', '/v1/limits/db?units=4');
  await source.call('POST', '/v1/jobs', { body: { ...job, name: 'one', limits: { db: 2 } } });
  await source.call('POST', '/v1/jobs', { body: { ...job, name: 'a-child', schedule: '', parent_job: 'one' } });
  await source.call('POST', '/v1/jobs', { body: { ...job, name: 'labelled', metadata: { team: 'x' } } });
  expectSuccess(await source.cli('job', 'pause', '--label', 'team=x', '--reason', 'audit'));
  await target.call('PUT', '/v1/limits/db?units=1');
  for (const name of ['one', 'own'])
    await target.call('POST', '/v1/jobs', { body: { ...job, name, command: 'false' } });
  const folder = await temporaryDirectory();
  const [fullBackup, jobsOnly] = [join(folder, 'whole'), join(folder, 'jobs')];
  expectSuccess(await source.cli('backup', fullBackup));
  expectSuccess(await source.cli('backup', jobsOnly, '--jobs-only'));

  const mergeOutput = expectSuccess(await target.cli('restore', fullBackup, '--jobs-only'));
  const jobs = await jobsOf(target);
  const replaceOutput = expectSuccess(await target.cli('restore', jobsOnly, '--jobs-only', '--replace'));

  assert.match(mergeOutput, /^limit db already exists and was kept\njob one already exists and was kept\n/);
  const added = { 'a-child': ['true', null, undefined], labelled: ['true', null, 'audit'] };
  const existingJob = ['false', null, undefined];
  assert.deepEqual(jobs, { ...added, one: existingJob, own: existingJob });
  assert.match(replaceOutput, /^limit db has 4 units\njob one is stored in place of the one before/);
  assert.deepEqual(await jobsOf(target), { ...added, one: ['true', { db: 2 }, undefined], own: existingJob });
});

test('calendars are restored with the jobs that use them, and existing ones are kept by default', async (t) => {
  const [source, target] = await Promise.all([startDevNode(), startNodeWithPast()]);
  t.after(() => Promise.all([source.stop(), target.stop()]));
  const closed = { feasts: ['12-25'], nights: ['mon-fri 18:00-24:00'], same: ['01-01'], unused: ['05-01'] };
  for (const [name, days] of Object.entries(closed))
    await source.call('PUT', `/v1/calendars/${name}`, { body: { closed: days } });
  await target.call('PUT', '/v1/calendars/same', { body: { closed: closed.same } });
  await target.call('PUT', '/v1/calendars/nights', { body: { closed: ['sat-sun'] } });
  const job = { name: 'one', schedule: '@daily', command: 'true', calendars: ['feasts', 'same'], blackout: ['nights'] };
  await source.call('POST', '/v1/jobs', { body: job });
  const file = join(await temporaryDirectory(), 'jobs');
  expectSuccess(await source.cli('backup', file, '--jobs-only'));
  const calendars = async () => {
    const { items } = await target.call('GET', '/v1/calendars?consistent=true');
    return Object.fromEntries(items.map((calendar) => [calendar['name'], calendar['closed']]));
  };

  const mergeOutput = expectSuccess(await target.cli('restore', file, '--jobs-only'));
  const calendarsAfterMerge = await calendars();
  expectSuccess(await target.cli('restore', file, '--jobs-only', '--replace'));

  assert.match(
    mergeOutput,
    /^calendar feasts is set\ncalendar nights already exists and was kept, although the backup has different closed days\njob one /,
  );
  assert.deepEqual(calendarsAfterMerge, { feasts: closed.feasts, nights: ['sat-sun'], same: closed.same });
  assert.deepEqual(await calendars(), { feasts: closed.feasts, nights: closed.nights, same: closed.same });
});

test('--prune counts the schedules of a renamed queue, and restore --schedules brings them back', async (t) => {
  const node = await startNodeWithPast();
  t.after(() => node.stop());
  const path = '/v1/queues/report/schedules';
  const save = (...schedules: object[]) => node.call('PUT', path, { body: { schedules } });
  const read = async (key: string) => (await node.call('GET', `${path}?key=${encodeURIComponent(key)}`)).body;
  await node.call('PUT', '/v1/queues/report', { body: { metadata: { team: 'a' }, timezone: 'Asia/Tokyo' } });
  await node.call('PUT', '/v1/calendars/bank', { body: { closed: ['2090-05-01'] } });
  await save(...Array.from({ length: 1_000 }, (_, number) => ({ key: `c${number}`, schedule: '@yearly' })));
  await save({
    key: 'ü/1',
    schedule: '0 8 1 5 *',
    starts_at: '2090-01-01T00:00:00Z',
    calendars: ['bank'],
    payload: { n: 1 },
    priority: 3,
    inherit: true,
  });
  const original = await read('ü/1');
  const folder = await temporaryDirectory();
  const [backup, file] = [join(folder, 'backup'), join(folder, 'queue.yaml')];
  await writeFile(file, 'kind: queue\nname: reports\nmetadata: {team: a}\n');
  expectSuccess(await node.cli('backup', backup));
  const restore = (...flags: string[]) => node.cli('restore', backup, '--jobs-only', ...flags);

  const pruned = await node.cli('apply', '-f', file, '--prune', '--label', 'team=a', '--yes');
  await node.call('DELETE', '/v1/calendars/bank');

  assert.match(pruned.error, /also removes 1,?001 .*schedules/);
  assert.match((await restore()).error, /omits 1,?001 schedules of 1 queue: add --schedules/);
  await save({ key: 'c7', schedule: '@monthly' });
  assert.match(expectSuccess(await restore('--schedules')), /restored 1,?000 queue schedules, and kept 1 /);
  assert.deepEqual(await read('ü/1'), original);
  assert.match(JSON.stringify(await read('c7')), /@monthly/);
  expectSuccess(await restore('--schedules', '--replace'));
  assert.match(JSON.stringify(await read('c7')), /@yearly/);
});

test('restored intervals keep their next times, also when they are saved again or replace newer ones', async (t) => {
  const node = await startNodeWithPast();
  t.after(() => node.stop());
  const path = '/v1/queues/renew/schedules';
  const save = async (next?: string): Promise<void> => {
    const timing = { schedule: '@every 36500d', next };
    const keepsNext = next !== undefined;
    await node.call('PUT', '/v1/queues/renew', { body: {} });
    await node.call('PUT', path, { body: { keep_next: keepsNext, schedules: [{ key: 'c7', ...timing }] } });
    await node.call('POST', `/v1/jobs?keep_next=${keepsNext}`, { body: { name: 'own', command: 'true', ...timing } });
  };
  const nextTimes = async () => [
    ((await node.call('GET', `${path}?consistent=true`)).body['items'] as { next: string }[])[0]?.next,
    (await node.call('GET', '/v1/jobs/own')).body['next'],
  ];
  const [original, newer] = ['2110-01-02T03:04:05Z', '2111-01-01T00:00:00Z'];
  const backup = join(await temporaryDirectory(), 'backup');
  await save(original);
  expectSuccess(await node.cli('backup', backup));
  for (const name of ['renew', 'own']) await node.call('DELETE', `/v1/jobs/${name}`);

  expectSuccess(await node.cli('restore', backup, '--jobs-only', '--schedules'));
  await save();
  assert.deepEqual(await nextTimes(), [original, original]);

  await save(newer);
  assert.deepEqual(await nextTimes(), [newer, newer]);
  expectSuccess(await node.cli('restore', backup, '--jobs-only', '--schedules', '--replace'));
  assert.deepEqual(await nextTimes(), [original, original]);
});
