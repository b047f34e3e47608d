/** A consumer that is missing after a stream snapshot or a backup was restored. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, type TestContext, test } from 'node:test';
import { jetstreamManager, type StreamConfig } from '@nats-io/jetstream';
import { connect, createInbox, nanos } from 'nats';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { bundledNatsServer, startNatsServer } from '../helpers/nats-server.ts';
import { startNodeWithPast } from '../helpers/node-past.ts';
import { eventually, type StreamJob, streamJob, widenFilter } from '../helpers/stream-job.ts';

const directory = await temporaryDirectory();
// Unlike NATS 2.9, it gives a restored stream a new creation time.
const nats = await startNatsServer({
  binary: await bundledNatsServer(),
  config: `jetstream { store_dir: "${directory}" }`,
});
nats.unref();
const client = await connect({ port: nats.port, token: nats.token });
const timeout = 60_000;
const manager = await jetstreamManager(client, { timeout });
after(() => client.close().then(() => nats.stop()));

interface Setup {
  add(name: string, config?: Partial<StreamConfig>): Promise<StreamJob>;
  /** Restarts the node, from a backup if one is given. */
  whileStopped(action: () => Promise<unknown>, backup?: string): Promise<void>;
}

async function setUp(t: TestContext, prefix: string): Promise<Setup> {
  const options = { args: ['--jetstream-url', nats.url] };
  let node = await startNodeWithPast(options);
  t.after(() => node.stop());
  const jobs: StreamJob[] = [];
  return {
    async add(suffix, config) {
      const job = streamJob(`${prefix}-${suffix}`, manager, node, directory);
      await addStream(job, config);
      jobs.push(job);
      return job;
    },
    async whileStopped(action, backup) {
      await node.stop();
      await action();
      node = await startDevNode(backup === undefined ? { ...options, directory: node.directory } : options);
      if (backup !== undefined) assert.equal((await node.cli('restore', backup)).code, 0);
      for (const job of jobs) job.server = node;
      for (const job of jobs) await job.isPulling();
    },
  };
}

function addStream({ name }: StreamJob, config?: Partial<StreamConfig>): Promise<unknown> {
  return manager.streams.add({ name, subjects: [`${name}.>`], ...config });
}

/** Replaces the stream with a current snapshot of it. */
async function restoreSnapshot({ name }: StreamJob, options: { readonly no_consumers: boolean }): Promise<void> {
  const request = async (verb: string, body: object): Promise<Record<string, unknown>> =>
    (await client.request(`$JS.API.STREAM.${verb}.${name}`, JSON.stringify(body), { timeout })).json();
  const inbox = client.subscribe(createInbox());
  const { config, state } = await request('SNAPSHOT', { deliver_subject: inbox.getSubject(), ...options });
  const chunks: Uint8Array[] = [];
  for await (const message of inbox) {
    chunks.push(message.data);
    if (message.data.length === 0) break;
    message.respond();
  }
  await manager.streams.delete(name);
  const { deliver_subject: subject } = await request('RESTORE', { config, state });
  for (const chunk of chunks) await client.request(String(subject), chunk, { timeout });
}

async function drain(job: StreamJob): Promise<StreamJob> {
  await job.put();
  await job.isPulling();
  await job.publish('eu', '1', '2', '3');
  await job.acknowledged(3);
  await job.ran('1', '2', '3');
  return job;
}

async function rangesOf(job: StreamJob): Promise<string> {
  return (await job.ranges()).map(({ first, last, reason, state }) => `${first}-${last} ${reason} ${state}`).join();
}

describe('stream restores', { concurrency: true }, () => {
  test('a drained stream that returns without its consumer', async (t) => {
    const { add, whileStopped } = await setUp(t, 'drained');
    const [queue, interest, empty, dropped, continued] = await Promise.all([
      add('queue', { retention: 'workqueue' }).then(drain),
      add('interest', { retention: 'interest' }).then(drain),
      add('empty').then(drain),
      add('dropped', { retention: 'interest' }).then(drain),
      add('continued').then(drain),
    ]);

    await whileStopped(async () => {
      for (const job of [queue, interest]) await restoreSnapshot(job, { no_consumers: true });
      for (const { name } of [empty, dropped, continued]) await manager.streams.delete(name);
      await addStream(empty);
      await addStream(continued, { first_seq: 4 });
      await addStream(dropped, { retention: 'interest' });
      await dropped.publish('eu', 'a', 'b', 'c');
    });

    for (const job of [queue, interest])
      await t.test(`has no range after a current snapshot (${job.name})`, async () => {
        await job.publish('eu', '4');
        await job.ran('1', '2', '3', '4');
        assert.equal(await rangesOf(job), '');
        assert.match(job.server.log(), new RegExp(`${job.name} has a new creation time.*cannot be detected`));
      });
    await t.test('has a range if it was recreated, even with the same last sequence number', async () => {
      assert.equal(await rangesOf(dropped), '1-4 unknown gone');
      assert.equal(await rangesOf(continued), '4-4 unknown gone');
    });
    await t.test('reports no upper bound for the unseen end of the old stream', async () => {
      await eventually(/missed-messages/, empty.attention);
      assert.match(await empty.attention(), /an unknown number of stream messages may have no run/);
      assert.match(await empty.why(), /4: .*any number of unseen messages, or none/);
    });
  });

  test('deleting the consumer of a stream that was restored earlier runs the ranges', async (t) => {
    const { add, whileStopped } = await setUp(t, 'deleted');
    const jobs = [await add('limits'), await add('backlog'), await add('queue', { retention: 'workqueue' })] as const;
    const [limits, backlog, queue] = jobs;
    await Promise.all([widenFilter(limits), widenFilter(backlog), drain(queue)]);
    await whileStopped(async () => {
      await backlog.publish('eu', 'b');
      for (const job of jobs) await restoreSnapshot(job, { no_consumers: false });
    });
    await backlog.ran('a', 'b');
    // The next pull follows the reader's idle check.
    for await (const _ of client.subscribe(`$JS.API.CONSUMER.MSG.NEXT.${backlog.name}.*`, { max: 1, timeout }))
      await backlog.isPulling();

    await whileStopped(async () => {
      for (const job of jobs) await job.deleteConsumer();
      await queue.publish('eu', '4');
    });

    assert.deepEqual(await Promise.all(jobs.map(rangesOf)), ['', '', '']);
    await limits.ran('a', 'old');
    await backlog.ran('a', 'b', 'old');
    await queue.ran('1', '2', '3', '4');
  });

  test('messages since a backup are unknown if the consumer may have expired', async (t) => {
    const { add, whileStopped } = await setUp(t, 'backup');
    const expiring = { consumer_limits: { inactive_threshold: nanos(6_000) } };
    const jobs = await Promise.all([
      add('expired', expiring).then(drain),
      add('queue', { ...expiring, retention: 'workqueue' }).then(drain),
      add('deleted').then(drain),
    ]);
    const [expired, queue, deleted] = jobs;
    const file = join(directory, 'backup.gz');
    assert.equal((await expired.server.cli('backup', file)).code, 0);
    for (const job of jobs) await job.publish('eu', '4');
    for (const job of jobs) await job.acknowledged(4).then(() => job.ran('1', '2', '3', '4'));

    await whileStopped(async () => {
      await deleted.deleteConsumer();
      for (const job of jobs) await eventually(undefined, job.consumer);
      await queue.publish('eu', 'unread');
    }, file);
    await expired.publish('eu', 'new');

    assert.equal(await rangesOf(expired), '4-4 unknown open');
    await expired.ran('1', '2', '3', '4', 'new');
    await expired.post('ranges/run?range=all');
    await expired.ran('1', '2', '3', '4', 'new', '4');
    await queue.ran('1', '2', '3', '4', 'unread');
    await queue.hasRanges('4-4 unknown gone');
    await deleted.ran('1', '2', '3', '4', '4');
  });
});
