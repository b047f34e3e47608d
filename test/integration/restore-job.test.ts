/** `carillon restore --job` on a real node with a continuous backup. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cp, readFile, rename, symlink } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { openBackup } from '../../src/backup/backup-file.ts';
import { backupName } from '../../src/backup/backup-store.ts';
import { decodeRow } from '../../src/scheduler/state/model/row-bytes.ts';
import type { RunRow } from '../../src/scheduler/state/model/run-row.ts';
import { carillon, temporaryDirectory } from '../helpers/dev-node.ts';
import { startNodeWithPast } from '../helpers/node-past.ts';
import { bySize } from '../helpers/size.ts';
import { eventually } from '../helpers/stream-job.ts';

const DELAYED = bySize({ quick: 200, all: 200, long: 100_000 });
const directory = await temporaryDirectory();
const [store, file] = [join(directory, 'store'), join(directory, 'backup.gz')];
const node = await startNodeWithPast({ args: ['--backup-dir', store, '--backup-continuous'] });
after(() => node.stop());
before(async () => {
  await call('POST', 'jobs', { name: 'tick', schedule: '* * * * * *', command: 'true', start_within: '1m' });
});

test('waiting runs continue in order, failures keep their error, and a repeat after they have run adds nothing', async () => {
  const output = join(directory, 'mail.out');
  const job = { name: 'mail', schedule: '@manually', command: 'echo mailbox full; exit 3' };
  await call('POST', 'jobs', job);
  await call('POST', 'jobs/mail/runs', { runs: [{ payload: 'failure' }] });
  await eventually(/mailbox full/, () => call('GET', 'queues/mail/failures'));
  await call('POST', 'jobs', { ...job, command: `echo "$(cat)" >> ${output}` });
  await call('POST', 'jobs/mail/pause?hold=true');
  const payloads = ['first', randomBytes(300_000).toString('hex'), 'third'];
  for (const payload of payloads) await call('POST', 'jobs/mail/run?wait=false', { payload, concurrency_key: 'ann' });
  await call('DELETE', 'jobs/mail');
  const [{ deleted_at: deletedAt }] = JSON.parse(await call('GET', 'jobs/mail/versions'));

  assert.match(await cli('restore', store, '--job', 'mail'), /just before its deletion/);
  assert.match(await call('GET', 'jobs/mail/contents'), /"active_runs":3,.*"kept_failures":1/);
  assert.match(await call('GET', 'queues/mail/failures'), /mailbox full/);
  await call('POST', 'jobs/mail/resume');
  await eventually(/"active_runs":0/, () => call('GET', 'jobs/mail/contents'));
  assert.match(await cli('restore', store, '--job', 'mail', '--merge'), /restored already/);
  await cli('queue', 'retry', 'mail', '--all');
  await eventually(/"active_runs":0/, () => call('GET', 'jobs/mail/contents'));

  const lines = (await readFile(output, 'utf8')).trim().split('\n');
  assert.ok(lines.join() === [...payloads, 'failure'].join(), lines.map((line) => line.slice(0, 10)).join());

  // The record of the restore is deleted with the job, but the archive still shows it.
  await call('DELETE', 'jobs/mail');
  assert.match(await cli('restore', store, '--job', 'mail', '--as-of', deletedAt), /omitted 4 runs/);
  assert.match(await call('GET', 'jobs/mail/contents'), /"active_runs":0,.*"kept_failures":0/);
});

for (const hasLaterBackup of [false, true])
  test(`a restore waits for a log that has not reached the deletion yet${hasLaterBackup ? ', although a backup has' : ''}`, async () => {
    const name = hasLaterBackup ? 'overtaken' : 'late';
    const [copy, link] = [join(directory, `${name}-copy`), join(directory, name)];
    await call('PUT', `queues/${name}`, {});
    await call('DELETE', `jobs/${name}`);
    await cli('restore', store, '--job', name);
    // The copy ends after the first deletion.
    await cp(store, copy, { recursive: true, filter: (path) => !path.endsWith('.part') });
    await symlink(copy, link);
    await call('POST', `jobs/${name}/runs`, { runs: [{}] });
    await call('DELETE', `jobs/${name}`);
    if (hasLaterBackup) await cli('backup', join(copy, backupName('dev', Date.now())), '--force');

    const restoring = cli('restore', link, '--job', name, '--dry-run');
    await cli('restore', store, '--job', name, '--dry-run');
    await symlink(store, `${link}.new`);
    await rename(`${link}.new`, link);

    assert.match(await restoring, /just before its deletion:\n +1 waiting run/);
  });

test('from a backup file, waiting runs return as missed, and a recreated job is touched only on request', async () => {
  await call('PUT', 'queues/report', {});
  await call('POST', 'jobs/report/runs', { runs: [{}, { delay: '72h' }] });
  await cli('backup', file, '--force');
  const restore = ['restore', file, '--job', 'report'];
  assert.match((await node.cli(...restore, '--merge')).error, /has not been deleted/);
  await call('DELETE', 'jobs/report');
  await call('PUT', 'queues/report', { retries: 7 });

  assert.match(await cli('restore', file, '--jobs-only'), /omits 2 active runs/);
  assert.match((await node.cli(...restore)).error, /has been created again/);
  assert.match(await cli(...restore, '--merge', '--dry-run'), /1 delayed run\n +1 run that may have run/);
  assert.match(await call('GET', 'jobs/report/contents'), /"active_runs":0/);
  await cli(...restore, '--merge');
  assert.match(await call('GET', 'jobs/report/contents'), /"active_runs":1,.*"kept_failures":1/);
  assert.match(await call('GET', 'jobs/report'), /"retries":7/);

  await call('DELETE', 'jobs/report');
  await call('PUT', 'queues/report', { retries: 7 });
  await cli(...restore, '--replace');
  assert.doesNotMatch(await call('GET', 'jobs/report'), /"retries":7/);
});

test('a deleted parent returns before its child, and the printed entry still reaches the deletion', async () => {
  await call('POST', 'jobs', { name: 'extract', schedule: '@manually', command: 'true' });
  await call('POST', 'jobs', { name: 'load', after: 'extract', command: 'true' });
  for (const name of ['load', 'extract']) await call('DELETE', `jobs/${name}`);

  assert.match((await node.cli('restore', store, '--job', 'load')).error, /add --job extract/);
  const preview = ['restore', store, '--job', 'extract', '--dry-run'];
  const [entry = ''] = /entry:\d+/.exec(await cli(...preview)) ?? [];
  assert.match(await cli(...preview, '--as-of', entry), /just before its deletion/);
  await cli('restore', store, '--job', 'load', '--job', 'extract');

  assert.match(await call('GET', 'jobs/load'), /"extract"/);
});

test('a restore that is interrupted before its first step, or between its runs, resumes', async (t) => {
  await call('PUT', 'queues/resumed', {});
  await call('POST', 'jobs/resumed/runs', {
    runs: Array.from({ length: 100 }, (_, payload) => ({ payload, delay: '72h' })),
  });
  const original = await delayedRuns('resumed');
  await call('DELETE', 'jobs/resumed');
  let steps = 0;
  const proxy = createServer((incoming, response) => {
    const { method, url = '', headers } = incoming;
    if (method === 'POST' && url.includes('/restores') && [1, 4].includes(++steps))
      return void response.writeHead(400).end('{"code":"invalid"}');
    incoming.pipe(
      request(node.url + url, { method, headers }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 500, reply.headers)),
      ),
    );
  }).listen(0, '127.0.0.1');
  t.after(() => proxy.close());
  await once(proxy, 'listening');
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;

  for (const status of [125, 125, 0]) {
    const { code, error } = await node.cli('restore', file, '--job', 'resumed', '--url', url);
    assert.equal(code, status, error);
  }

  const { disabled, displayname } = JSON.parse(await call('GET', 'jobs/resumed'));
  assert.deepEqual([disabled, displayname, await delayedRuns('resumed')], [false, '', original]);
});

test('an early --as-of omits work that has run since, and a later restore adds only the later runs', async () => {
  await call('POST', 'jobs', { name: 'early', schedule: '@manually', command: 'true' });
  await enqueueDelayed('early', 'ran', 'kept');
  const asOf = `entry:${JSON.parse(await call('GET', 'cluster')).commit_index}`;
  await cli('run', 'now', '--job', 'early', '--header', 'kind=ran');
  await eventually(/"active_runs":1/, () => call('GET', 'jobs/early/contents'));
  await enqueueDelayed('early', 'later', 'later');
  await call('DELETE', 'jobs/early');

  assert.match(await cli('restore', store, '--job', 'early', '--as-of', asOf), /restored with 1 run,.*omitted 1 run/s);
  assert.match(await cli('restore', store, '--job', 'early'), /restored with 2 runs/);

  assert.match(await cli('restore', store, '--job', 'early'), /restored already/);
  assert.match(await call('GET', 'jobs/early/contents'), /"active_runs":3,.*"kept_failures":0/);
});

test('the command that a purge prints returns dropped runs, but none that was retried', async () => {
  await call('PUT', 'queues/purged', {});
  await enqueueDelayed('purged', 'retried', 'dropped', 'listed');
  const undo = /undo it later: carillon (.*)/.exec(await cli('queue', 'purge', 'purged'))?.[1] ?? assert.fail();
  const retry = ['run', 'retry', '--job', 'purged', '--phase', 'cancelled', '--as-scheduled'];
  await cli(...retry, '--header', 'kind=retried');
  await call('POST', 'jobs', {
    name: 'purged',
    schedule: '@manually',
    executor: 'worker',
    keep_runs: 1,
    keep_results_for: '0s',
  });

  assert.match(await cli(...undo.split(' ')), /just before its purge.*restored with 2 runs/s);

  assert.match(await cli(...undo.split(' ')), /restored already/);
  assert.match(await cli(...retry), /^0 runs retried/);
  assert.match(await call('GET', 'jobs/purged/contents'), /"active_runs":3,/);
});

test('a purge can be undone after the deletion that followed it, without the runs that are restored already', async () => {
  const now = async (): Promise<string> => `entry:${JSON.parse(await call('GET', 'cluster')).commit_index}`;
  const restore = ['restore', store, '--job', 'emptied'];
  await call('PUT', 'queues/emptied', {});
  await enqueueDelayed('emptied', 'early');
  const early = await now();
  await enqueueDelayed('emptied', 'purged', 'purged');
  const beforePurge = await now();
  await cli('queue', 'purge', 'emptied');
  await enqueueDelayed('emptied', 'deleted');
  await call('DELETE', 'jobs/emptied');
  await cli(...restore, '--as-of', early);
  await cli(...restore);

  assert.match(await cli(...restore, '--as-of', beforePurge), /just before its purge.*restored with 2 runs/s);

  assert.match(await cli(...restore, '--as-of', early), /restored already/);
  assert.match(await call('GET', 'jobs/emptied/contents'), /"active_runs":4,.*"kept_failures":0/);
});

test('a deletion is found although later versions of the recreated job have displaced its record', async () => {
  await call('PUT', 'queues/edited', {});
  await enqueueDelayed('edited', 'lost');
  await call('DELETE', 'jobs/edited');
  for (let retries = 0; retries < 55; retries += 1)
    await call('POST', 'jobs', { name: 'edited', schedule: '@manually', executor: 'worker', retries });

  assert.match(await cli('restore', store, '--job', 'edited', '--merge'), /restored with 1 run/);
});

test('a running run returns as missed and a waiting one as waiting, but only if the names and the role are right', async () => {
  await call('POST', 'jobs', { name: 'busy', schedule: '@manually', command: 'sleep 3' });
  await call('POST', 'jobs/busy/runs', { runs: [{ concurrency_key: 'a' }, { concurrency_key: 'a' }] });
  await eventually(/"job_name":"busy"/, () => call('GET', 'busy'));
  await call('DELETE', 'jobs/busy');

  assert.match(
    (await node.cli('restore', store, '--job', 'busy', '--job', 'bsuy')).error,
    /no job 'bsuy' since .*check the name/,
  );
  assert.match(
    (await node.cli('restore', join(directory, 'unmounted'), '--job', 'busy')).error,
    /backup-dir is mounted/,
  );
  const token = (await node.cli('token', 'create', 'app', '--role', 'operator')).out.trim();
  const denied = await carillon(['restore', store, '--job', 'busy'], { CARILLON_URL: node.url, CARILLON_TOKEN: token });
  assert.match(denied.error, /^carillon: .*admin/);
  assert.equal((await node.call('GET', '/v1/jobs/busy')).status, 404);

  assert.match(await cli('restore', store, '--job', 'busy'), /1 waiting run\n.*\n +1 run that may have run/);
  assert.match(await call('GET', 'jobs/busy/contents'), /"active_runs":1,.*"kept_failures":1/);
  assert.match(await cli('run', 'list', '--job', 'busy', '--json'), /left its outcome unknown, so it may have run/);
});

// Last, because each later restore would replay these runs.
test('the command that a deletion prints returns delayed runs with their payloads, keys, order and due times', async () => {
  await call('PUT', 'queues/remind', {});
  await call('PUT', 'queues/remind/schedules', { schedules: [{ key: 'yearly', schedule: '@yearly' }] });
  const all = Array.from({ length: DELAYED }, (_, n) => ({
    ...{ payload: { n }, key: `key-${n}`, concurrency_key: `tenant-${n % 7}` },
    ...{ delay: `${72 + (n % 3)}h`, priority: n % 4, headers: { n: `${n}` } },
  }));
  while (all.length > 0) await call('POST', 'jobs/remind/runs', { runs: all.splice(0, 1_000) });
  const original = await delayedRuns('remind');
  const undo = /to undo this: carillon (.*)/.exec(await cli('queue', 'delete', 'remind'))?.[1] ?? assert.fail();

  assert.match(await cli(...undo.split(' ')), /just before its deletion.*is restored with/s);

  assert.equal(original.length, DELAYED);
  assert.deepEqual(await delayedRuns('remind'), original);
  assert.match(await call('GET', 'queues/remind/schedules'), /yearly/);
  const fires = await call('GET', 'jobs/tick/fires');
  assert.match(fires, /"outcome":"ran"/);
  assert.doesNotMatch(fires, /"outcome":"(missed|skipped)"/);
  await cli('backup', 'show', file, '--verify');
});

async function call(method: string, path: string, body?: object): Promise<string> {
  const url = `/v1/${path}${method === 'GET' ? '?consistent=true' : ''}`;
  const { status, text } = await node.call(method, url, { body, timeoutMs: 120_000 });
  assert.ok(status < 300, `${path}: ${text}`);
  return text;
}

function enqueueDelayed(job: string, ...kinds: string[]): Promise<string> {
  return call('POST', `jobs/${job}/runs`, {
    runs: kinds.map((kind, at) => ({ delay: `${72 + at}h`, headers: { kind } })),
  });
}

async function cli(...args: string[]): Promise<string> {
  const { code, out, error } = await node.cli(...args);
  assert.equal(code, 0, out + error);
  return out + error;
}

/** In the order in which they will start. Leaves a backup in `file`. */
async function delayedRuns(job: string): Promise<unknown[]> {
  const { uid } = JSON.parse(await call('GET', `jobs/${job}`));
  await cli('backup', file, '--force');
  const runs: RunRow[] = [];
  for await (const rows of (await openBackup(file)).rows())
    for (const { key, value } of rows) if (key.startsWith('run/')) runs.push(decodeRow(Buffer.from(value)));
  return runs
    .filter(({ id, phase }) => id.startsWith(`${uid}-`) && phase === 'delayed')
    .sort((left, right) => (left.beginsMs ?? 0) - (right.beginsMs ?? 0))
    .map(({ change, key, line, priority, options, beginsMs }) => [change, key, line, priority, options, beginsMs]);
}
