/** What each way back keeps of a job besides its runs: its definition, its position in a stream, and its pause. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from 'nats';
import type { PausedType } from '../../src/api/common-schemas.ts';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { shellWords } from '../helpers/shell-words.ts';
import { eventually, streamJob } from '../helpers/stream-job.ts';

const directory = await temporaryDirectory();
const store = join(directory, 'store');
const nats = await startNatsServer({ config: `jetstream { store_dir: "${directory}" }` });
nats.unref();
const client = await connect({ port: nats.port, token: nats.token });
const manager = await jetstreamManager(client, { timeout: 60_000 });
const node = await startDevNode({ args: ['--backup-dir', store, '--backup-continuous', '--jetstream-url', nats.url] });
after(async () => {
  await Promise.all([node.stop(), client.close()]);
  await nats.stop();
});
before(async () => {
  await cli('queue create first');
  await eventually(0, async () => (await node.cli('backup', 'show', store)).code);
});

test('--merge lists the fields that a recreated queue lacks, and prints the command that returns them', async () => {
  await node.call('PUT', '/v1/queues/mail', { body: { retries: 1, timeout: '30s' } });
  const undo = printed(await cli('job delete mail --yes'), 'to undo this');
  await cli('queue create mail');

  const [preview, text] = [await cli(`${undo} --dry-run`), await cli(undo)];

  for (const output of [preview, text]) assert.match(output, /keeps its current definition.* in retries, timeout/);
  assert.notEqual((await jobOf('mail')).retries, 1);
  await cli(printed(text, 'to restore the definition'));
  assert.equal((await jobOf('mail')).retries, 1);
  assert.match((await jobOf('mail')).paused.reason, /restored/);
});

test('--replace restores the definition after a --merge, and no run twice', async () => {
  await node.call('PUT', '/v1/queues/sms', { body: { retries: 1 } });
  await cli('queue enqueue sms --delay 72h');
  const undo = printed(await cli('job delete sms --yes'), 'to undo this');
  await cli('queue create sms');
  await cli(undo);
  const replace = undo.replace('--merge', '--replace');

  await cli(`${replace} --dry-run`);
  assert.notEqual((await jobOf('sms')).retries, 1);
  assert.match(await cli(replace), /definition of job sms is restored/);

  assert.equal((await jobOf('sms')).retries, 1);
  assert.match((await node.call('GET', '/v1/jobs/sms/contents')).text, /"active_runs":1,/);
  assert.match(await cli(replace), /restored already/);
});

test('repeating a finished restore with --replace keeps later edits', async () => {
  await cli('queue create edited');
  const replace = printed(await cli('job delete edited --yes'), 'to undo this').replace('--merge', '--replace');
  await cli(replace);
  await cli('job update edited --retries 7');

  assert.match(await cli(replace), /restored already: nothing has changed/);

  assert.equal((await jobOf('edited')).retries, 7);
});

test('the deletion of a job that has never read its stream does not warn of repeated messages', async () => {
  await node.call('POST', '/v1/jobs', {
    body: { name: 'unread', nats_stream: 'UNREAD', command: 'true', disabled: true },
  });

  const deletion = await cli('job delete unread --yes');

  assert.doesNotMatch(deletion + (await cli(printed(deletion, 'to restore only its definition'))), /oldest/);
});

test('--merge says nothing about a definition that is the same', async () => {
  await cli('queue create same');
  const undo = printed(await cli('job delete same --yes'), 'to undo this');
  await cli('queue create same');

  const text = await cli(undo);

  assert.doesNotMatch(text, /definition|paused before/);
  assert.equal(printed(text, 'to let it run'), 'job resume same');
});

for (const [way, label] of [
  ['job delete', 'to undo this'],
  ['queue purge', 'to undo it later'],
] as const)
  test(`undoing ${way} keeps the reason of a pause, and prints the command that returns its end`, async () => {
    const name = way.replace(' ', '-');
    await cli(`queue create ${name}`);
    await cli(`queue pause ${name} --reason outage --until 48h`);
    await cli(`queue enqueue ${name}`);
    const { until } = (await jobOf(name)).paused;

    const text = await cli(printed(await cli(`${way} ${name} --yes`), label));

    assert.equal((await jobOf(name)).paused.until, null);
    assert.equal((await node.cli(...shellWords(printed(text, 'to let it run from that time')))).code, 0);
    const { paused } = await jobOf(name);
    assert.deepEqual([paused.until, paused.hold], [until, true]);
    assert.match(paused.reason, /paused before: outage$/);
    assert.match(text, /was paused before the restore \(outage\)/);
    assert.doesNotMatch(text, /to let it run:/);
    await cli(printed(text, 'to end that pause too'));
    assert.equal((await jobOf(name)).paused, null);
  });

test('a pause that began after the backup file was written is kept', async () => {
  const file = join(directory, 'early.gz');
  await cli('queue create late');
  await cli(`backup ${file}`);
  await cli('queue pause late --reason outage');
  await cli('job delete late --yes');

  await cli(`restore ${file} --job late`);

  assert.match((await jobOf('late')).paused.reason, /outage/);
});

test('a paused type is still paused after each way back', async () => {
  const file = join(directory, 'types.gz');
  const pausedTypes = async (): Promise<unknown[]> => {
    const { paused_types: types = [] } = JSON.parse((await node.call('GET', '/v1/queues/bills?consistent=true')).text);
    return types.map(({ type, pause }: PausedType) => [type, pause.reason, pause.until]);
  };
  await cli('queue create bills');
  await cli('queue pause bills --type invoice --reason taxes --until 48h');
  const inBackup = await pausedTypes();
  await cli(`backup ${file}`);
  await cli('queue resume bills --type invoice');
  await cli('queue pause bills --type refund');
  const atDeletion = await pausedTypes();

  for (const [commandOf, expected] of [
    [(deletion: string) => printed(deletion, 'to restore only its definition'), atDeletion],
    [() => `restore ${file} --job bills`, atDeletion],
    [() => `restore ${file} --jobs-only`, inBackup],
  ] as const) {
    const command = commandOf(await cli('job delete bills --yes'));

    const text = await cli(command);

    assert.deepEqual(await pausedTypes(), expected, command);
    assert.match(text, /carillon queue resume bills --type (refund|invoice)/);
  }
});

test('a run whose start_within passes during a kept pause stays as a failure to retry', async () => {
  await node.call('PUT', '/v1/queues/urgent', { body: { start_within: '3s' } });
  await cli('queue pause urgent --reason outage');
  await cli('queue enqueue urgent --delay 5s');

  await cli(printed(await cli('job delete urgent --yes'), 'to undo this'));

  await eventually(/"reason":"restored"/, async () => (await node.call('GET', '/v1/runs?job=urgent')).text);
});

test('a restore says that the schedules of a queue did not run meanwhile', async () => {
  await cli('queue create reports');
  await cli('queue schedule reports ann --schedule @daily');

  const text = await cli(printed(await cli('job delete reports --yes'), 'to undo this'));

  for (const output of [text, await cli('job missed reports')])
    assert.match(output, /queue schedules enqueued no runs/);
});

test('restore-version continues in the stream where the job stopped, also in a recreated job', async () => {
  const job = await readingJob('orders', node);

  const deletion = await cli('job delete orders --yes');
  await job.publish('eu', 'c');
  const restore = printed(deletion, 'to restore only its definition');
  assert.doesNotMatch(deletion + (await cli(restore)), /oldest/);
  await job.ran('a', 'b', 'c');

  await cli('job delete orders --yes');
  await cli('queue create orders');
  await job.publish('eu', 'd');
  await cli(restore);
  await job.ran('a', 'b', 'c', 'd');
});

test('a recreated job continues in its stream, unless a new starts_at asks for a replay', async () => {
  const job = await readingJob('again', node);
  const replay = { starts_at: '2020-01-01T00:00:00Z' };
  const recreate = async (payload: string, create: () => Promise<unknown>) => {
    await cli('job delete again --yes');
    await job.publish('eu', payload);
    await create();
  };

  await recreate('c', () => job.put());
  await job.ran(...'abc');
  await recreate('d', () => cli('job add again --schedule @yearly --command true').then(() => job.put()));
  await job.ran(...'abcd');
  await recreate('e', () => job.put(replay));
  await job.ran(...'abcd', ...'abcde');
  await recreate('f', () => job.put(replay));
  await job.ran(...'abcd', ...'abcdef');
  await job.hasRanges();
});

test('--jobs-only continues in the stream from the backup, or from a later deletion', async (t) => {
  const args = ['--nats-url', nats.url, '--cluster', 'target'];
  const [source, target] = await Promise.all([otherNode(t), startDevNode({ args })]);
  t.after(() => target.stop());
  const [job, file] = [await readingJob('moved', source), join(directory, 'moved.gz')];
  await cli('job pause moved', source);
  await cli(`backup --jobs-only ${file}`, source);
  await cli('job delete moved --yes', source);
  await job.publish('eu', 'c');
  job.server = target;

  const overNats = await target.cli('restore', file, '--jobs-only', '--url', nats.url, '--cluster', 'target');
  assert.match(overNats.error, /position of job moved cannot be restored over NATS: use an http/);
  await cli(`restore ${file} --jobs-only`, target);
  await cli('job resume moved', target);
  await job.ran(...'abc');

  await cli('job delete moved --yes', target);
  await job.publish('eu', 'd');
  await cli(`restore ${file} --jobs-only`, target);
  await cli('job resume moved', target);
  await job.ran(...'abcd');
});

test('restore-version warns of the messages whose runs were deleted, and a later restore runs them once', async () => {
  const job = await readingJob('bills', node);
  await cli('job pause bills');
  await job.publish('eu', 'c', 'd');
  await job.acknowledged(4);
  const deletion = await cli('job delete bills --yes');

  const text = await cli(printed(deletion, 'to restore only its definition'));
  await cli(printed(deletion, 'to undo this'));
  await cli('job resume bills');

  assert.match(
    text,
    /continues in stream bills after message 4.* 2 unfinished or failed runs.*restore .*--job bills --merge/,
  );
  await job.ran('a', 'b', 'c', 'd');
});

test('in another cluster, the pauses of the backup are kept and the times since are reported', async (t) => {
  const [source, target, whole] = await Promise.all([otherNode(t), otherNode(t), otherNode(t)]);
  const file = join(directory, 'source.gz');
  await cli('job add wipe --schedule @yearly --command true', source);
  await cli('job add vacuum --schedule @yearly --command true --label team=db', source);
  await source.call('POST', '/v1/jobs', { body: { name: 'tick', schedule: '* * * * * *', command: 'true' } });
  await cli('job pause wipe --reason corrupts-data', source);
  await cli('job pause --label team=db --reason migration', source);
  await cli(`backup ${file}`, source);
  const { success_count: count } = await jobOf('tick', source);
  await eventually(true, async () => (await jobOf('tick', source)).success_count > count + 1);
  await node.call('PUT', '/v1/queues/wipe', { body: {} });

  await t.test('--all-jobs', async () => {
    await target.call('PUT', '/v1/queues/wipe', { body: {} });
    const text = await cli(`restore ${file} --all-jobs --merge`, target);

    assert.match((await jobOf('wipe', target)).paused.reason, /corrupts-data/);
    assert.match((await jobOf('vacuum', target)).paused.reason, /migration/);
    assert.deepEqual(text.match(/to let it run.*/g), ['to let it run: carillon job resume tick']);
    assert.match(text, /to restore the definition, repeat this command with --replace instead of --merge/);
    await cli(`restore ${file} --all-jobs --replace`, target);
    assert.equal((await jobOf('wipe', target)).schedule, '@yearly');

    const gap = /(\d+) scheduled times passed between the backup and the restore of job tick.*: carillon (.*)/;
    const [, times, backfill = ''] = gap.exec(text) ?? assert.fail(text);
    assert.match(await cli('job missed tick', target), gap);
    await cli('job resume tick', target);
    assert.equal((await cli(backfill, target)).match(/succeeded$|succeeded /gm)?.length, Number(times));
    assert.doesNotMatch(await cli('job missed tick', target), gap);
  });

  await t.test('--jobs-only', async () => {
    const text = await cli(`restore ${file} --jobs-only --replace`);

    assert.match(text, /job wipe is paused in the backup \(corrupts-data\), but not here/);
    assert.match(text, /since the backup are neither run nor recorded/);
  });

  await t.test('a full restore with --keep-waiting', async () => {
    await cli('job pause --all --reason freeze', source);
    await cli(`backup ${file} --force`, source);

    assert.match(await cli(`restore ${file} --keep-waiting`, whole), /all jobs were paused in the backup \(freeze\)/);
  });
});

async function readingJob(name: string, server: DevNode) {
  const job = streamJob(name, manager, server, directory);
  await manager.streams.add({ name, subjects: [`${name}.>`] });
  await job.put();
  await job.publish('eu', 'a', 'b');
  await job.ran('a', 'b');
  return job;
}

async function otherNode(t: TestContext, environment: Record<string, string> = {}): Promise<DevNode> {
  const other = await startDevNode({ args: ['--jetstream-url', nats.url], environment });
  t.after(() => other.stop());
  return other;
}

async function cli(line: string, server = node): Promise<string> {
  const { code, out, error } = await server.cli(...line.split(' '));
  assert.equal(code, 0, `${line}: ${error}`);
  return out + error;
}

function printed(text: string, label: string): string {
  const command = new RegExp(`${label}: carillon (.*)`).exec(text)?.[1] ?? assert.fail(text);
  return command.replace(/ --url \S+/, '');
}

async function jobOf(name: string, server = node) {
  return JSON.parse((await server.call('GET', `/v1/jobs/${name}?consistent=true`)).text);
}
