/** `carillon restore --job` after a gap in the archive, a forgotten deletion, and a return to a disk snapshot. */
import assert from 'node:assert/strict';
import { cp, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { readSpans } from '../../src/backup/archive/span.ts';
import { listTimelines, type Timeline } from '../../src/backup/archive/timeline.ts';
import { backupName } from '../../src/backup/backup-store.ts';
import { openStore } from '../../src/backup/system-backup-location.ts';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startNodeWithPast } from '../helpers/node-past.ts';
import { eventually } from '../helpers/stream-job.ts';

const store = await temporaryDirectory();
const args = ['--backup-dir', store, '--backup-continuous'];
let node = await startNodeWithPast({ args });
after(() => node.stop());
before(async () => {
  await call('PUT', 'queues/first', {});
  await eventually(/backup \S+ is in/, async () => node.log());
});

test('repeating a restore with a later file changes nothing, and warns', async () => {
  const folder = await temporaryDirectory();
  await call('PUT', 'queues/filed', {});
  for (const name of ['early', 'late']) {
    await enqueue('filed', name);
    await cli('backup', join(folder, name));
  }
  await call('DELETE', 'jobs/filed');
  await cli('restore', join(folder, 'early'), '--job', 'filed');

  const output = await cli('restore', join(folder, 'late'), '--job', 'filed', '--json');

  assert.match(output, /"outcome":"unchanged".*later runs/s);
  assert.match(await call('GET', 'jobs/filed/contents'), /"active_runs":1,/);
});

test('a forgotten deletion is found before the last base backup, also when the restore is repeated', async () => {
  await call('PUT', 'queues/edited', {});
  await enqueue('edited', 'lost');
  await call('DELETE', 'jobs/edited');
  for (let retries = 0; retries < 55; retries += 1) await save('edited', { retries });
  await takeBase();

  assert.match(await cli('restore', store, '--job', 'edited', '--merge'), /restored with 1 run/);
  assert.match(await cli('restore', store, '--job', 'edited'), /restored already/);
});

test('undoing a purge waits for the log, although a later backup has been stored', async () => {
  const folder = await temporaryDirectory();
  const [copy, link] = [join(folder, 'copy'), join(folder, 'link')];
  await call('PUT', 'queues/unshipped', {});
  await enqueue('unshipped', 'purged');
  const flags = ['--job', 'unshipped', '--as-of', `entry:${await shipped()}`, '--dry-run'];
  await cp(store, copy, { recursive: true, filter: (path) => !path.endsWith('.part') });
  await symlink(copy, link);
  await cli('queue', 'purge', 'unshipped');
  await shipped();
  await cli('backup', join(copy, backupName('dev', Date.now())), '--force');

  const restoring = cli('restore', link, ...flags);
  await cli('restore', store, ...flags);
  await symlink(store, `${link}.new`);
  await rename(`${link}.new`, link);

  assert.match(await restoring, /just before its purge:\n.*\n +1 delayed run/);
});

test('with a gap in the archive', async (t) => {
  for (const name of ['untouched', 'retried', 'hidden']) {
    await call('PUT', `queues/${name}`, {});
    await enqueue(name, 'first', 'second', 'third');
  }
  const asOf = `entry:${await commitIndex()}`;
  for (const name of ['untouched', 'retried']) await cli('queue', 'purge', name);
  const beforeGap = await shipped();
  await cli('queue', 'purge', 'hidden');
  await cli('run', 'retry', '--job', 'retried', '--phase', 'cancelled', '--as-scheduled', '--header', 'kind=first');
  for (const name of ['untouched', 'retried']) {
    await save(name, { keep_runs: 1, keep_results_for: '0s' });
    await eventually(1, async () => JSON.parse(await call('GET', `runs?job=${name}&phase=cancelled`)).items.length);
  }
  await takeBase();
  const timeline = await newestTimeline();
  for (const file of await timeline.lastSegments()) if (file.first > beforeGap) await file.store.remove(file.name);

  await t.test('an earlier purge is undone, and runs that may have been retried return as missed', async () => {
    await cli('restore', store, '--job', 'untouched', '--job', 'retried', '--as-of', asOf);

    assert.match(await call('GET', 'jobs/untouched/contents'), /"active_runs":3,.*"kept_failures":0/);
    // The first missed run displaces the last cancelled one from the history.
    assert.match(await call('GET', 'jobs/retried/contents'), /"active_runs":1,.*"kept_failures":3/);
  });

  await t.test('a purge in the gap is refused, with a command that retries its runs', async () => {
    const { code, error } = await node.cli('restore', store, '--job', 'hidden', '--as-of', asOf);

    assert.equal(code, 125);
    const retry =
      /is missing .*no purge.*retention has kept: carillon ([^\n]*)/s.exec(error)?.[1] ?? assert.fail(error);
    assert.match(await cli(...retry.split(' ')), /^3 runs retried/);
  });

  await t.test('a mistyped name is refused without reading the older log', async () => {
    const { error } = await node.cli('restore', store, '--job', 'hiden', '--as-of', '0s');

    assert.match(error, /no job 'hiden'.*check the name/);
    assert.doesNotMatch(error, /is missing/);
  });
});

test('after a return to a disk snapshot, the advised command returns only the lost runs, once', async () => {
  for (const name of ['mail', 'quiet']) await call('PUT', `queues/${name}`, {});
  for (const name of ['mail', 'quiet']) await enqueue(name, 'before');
  await node.stop();
  const snapshot = await temporaryDirectory();
  await cp(node.directory, snapshot, { recursive: true });
  node = await startDevNode({ args, directory: node.directory });
  await call('PUT', 'queues/added', {});
  await call('POST', 'exec', { command: 'true' });
  for (const name of ['mail', 'added']) await enqueue(name, 'lost');
  await call('POST', 'jobs/mail/runs', { runs: [{}] });
  await shipped();
  await node.stop();
  node = await startDevNode({ args, directory: snapshot });
  await enqueue('mail', 'after');
  await eventually(3, async () => (await readSpans(openStore(store))).length);
  await eventually(/archive-ahead/, () => call('GET', 'cluster'));
  const advice = await call('GET', 'cluster');
  assert.match(advice, /Runs that finished after the snapshot may run again/);
  const [, command = '', folder = ''] =
    /carillon (restore .*?) and .*delete ([^"]*)\./.exec(advice) ?? assert.fail(advice);

  for (const _time of [1, 2]) await cli(...command.split(' '));

  assert.match(await cli(...command.replace('--all-jobs --merge', '--job mail').split(' ')), /restored already/);
  assert.match(await call('GET', 'jobs/mail/contents'), /"active_runs":3,.*"kept_failures":1/);
  for (const name of ['added', 'quiet']) assert.match(await call('GET', `jobs/${name}/contents`), /"active_runs":1,/);
  assert.ok(!JSON.parse(await call('GET', 'jobs/quiet')).paused);
  assert.equal(JSON.parse(await call('POST', 'exec?timeout=10s', { command: 'true' })).run.state, 'succeeded');
  await rm(folder, { recursive: true });
  assert.equal((await listTimelines(openStore(store))).length, 2);
});

async function call(method: string, path: string, body?: object): Promise<string> {
  const query = method === 'GET' ? `${path.includes('?') ? '&' : '?'}consistent=true` : '';
  const { status, text } = await node.call(method, `/v1/${path}${query}`, { body });
  assert.ok(status < 300, `${path}: ${text}`);
  return text;
}

async function cli(...words: string[]): Promise<string> {
  const { code, out, error } = await node.cli(...words);
  assert.equal(code, 0, out + error);
  return out + error;
}

function save(name: string, fields: object): Promise<string> {
  return call('POST', 'jobs', { name, schedule: '@manually', executor: 'worker', ...fields });
}

function enqueue(job: string, ...kinds: string[]): Promise<string> {
  const runs = kinds.map((kind, at) => ({ delay: `${72 + at}h`, headers: { kind } }));
  return call('POST', `jobs/${job}/runs`, { runs });
}

async function commitIndex(): Promise<number> {
  return JSON.parse(await call('GET', 'cluster')).commit_index;
}

async function newestTimeline(): Promise<Timeline> {
  const spans = (await readSpans(openStore(store))).toSorted((left, right) => left.firstMs - right.firstMs);
  return spans.at(-1)?.timeline ?? assert.fail('no timeline');
}

/** Returns the last index of the segments, once they have all writes. A base backup can be ahead of them. */
async function shipped(): Promise<number> {
  const index = await commitIndex();
  return until('the log is shipped', async () => {
    const last = (await (await newestTimeline()).lastSegments())[0]?.last ?? 0;
    return last >= index ? last : undefined;
  });
}

async function takeBase(): Promise<void> {
  await shipped();
  await cli('backup', join(store, backupName('dev', Date.now())), '--force');
}
