/** JetStream messages that start no run, on real nodes. The tests run concurrently, each with its own stream. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { jetstreamManager, type StreamConfig } from '@nats-io/jetstream';
import { connect, nanos } from 'nats';
import { openBackup } from '../../src/backup/backup-file.ts';
import { restoreSteps } from '../../src/backup/restorable.ts';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { eventually, numbers, type StreamJob, streamJob, widenFilter } from '../helpers/stream-job.ts';

const directory = await temporaryDirectory();
const leafAddress = `127.0.0.1:${await freePort()}`;
const limits = 'limits { max_ack_pending: 1000, max_request_batch: 256 }';
const nats = await startNatsServer({
  config: `jetstream { store_dir: "${directory}", domain: hub, ${limits} }
    leafnodes { listen: "${leafAddress}", authorization { user: leaf, password: leaf } }`,
});
nats.unref();
const args = ['--nats-url', nats.url];
const node = await startDevNode({ args });
const client = await connect({ port: nats.port, token: nats.token });
const manager = await jetstreamManager(client, { timeout: 60_000 });
after(async () => {
  await Promise.all([client.close(), node.stop()]);
  await nats.stop();
});

async function setUp(name: string, config: Partial<StreamConfig> = {}, server = node): Promise<StreamJob> {
  await manager.streams.add({ name, subjects: [`${name}.>`], ...config });
  return streamJob(name, manager, server, directory);
}

describe('stream ranges', { concurrency: true }, () => {
  for (const retention of ['limits', 'workqueue'] as const)
    test(`a job on a ${retention} stream that is renamed with --starts-at repeats no message`, async () => {
      const job = await setUp(`old-${retention}`, { retention });
      await job.put();
      await job.publish('eu', 'a', 'b');
      await job.ran('a', 'b');
      const copy = async (...words: string[]) => JSON.stringify(await node.cli('job', 'copy', job.name, ...words));

      assert.doesNotMatch(await copy(`new-${retention}`, '--starts-at', new Date().toISOString()), /run again/);
      if (retention === 'limits') assert.match(await copy('careless', '--disabled'), /stored messages.*run again/);
      assert.equal((await node.cli('job', 'delete', job.name)).code, 0);
      await job.publish('eu', 'c');

      await job.ran('a', 'b', 'c');
    });

  test('messages since a backup are unknown after a restore, and deleting the consumer runs those that are stored', async (t) => {
    const [own, file] = [[...args, '--cluster', 'lost'], join(directory, 'lost.gz')];
    const old = await startDevNode({ args: own });
    t.after(() => old.stop());
    const jobs = [await setUp('kept', {}, old), await setUp('taken', { retention: 'workqueue' }, old)] as const;
    const [kept, taken] = jobs;
    for (const job of jobs) await job.filter('eu');
    assert.equal((await old.cli('backup', file)).code, 0);
    for (const job of jobs) {
      await job.post('pause');
      await job.publish('eu', ...numbers(1, 25));
      await job.acknowledged(25);
    }
    await old.stop();

    const restored = await startDevNode({ args: own });
    t.after(() => restored.stop());
    for (const job of jobs) job.server = restored;
    assert.equal((await restored.cli('restore', file)).code, 0);
    await kept.publish('eu', 'new');

    await kept.ran('new');
    await kept.hasRanges('1-25 unknown open');
    await taken.hasRanges('1-25 unknown gone');
    assert.match((await restored.cli('run', 'failures')).out, /up to 25 stream messages.*carillon job ranges kept/);
    await kept.deleteConsumer();
    await kept.ran('new', ...numbers(1, 25));
    await kept.hasRanges();
  });

  test('a restored job continues from its position, and messages between backup and deletion are unknown', async () => {
    const [job, file] = [await setUp('undone'), join(directory, 'undone.gz')];
    await job.publish('eu', 'before');
    await job.put();
    await job.ran('before');
    assert.equal((await node.cli('backup', file)).code, 0);
    await job.publish('eu', 'between');
    await job.ran('before', 'between');
    assert.equal((await node.cli('job', 'delete', 'undone')).code, 0);
    await job.publish('eu', 'after');

    const { code, error } = await node.cli('restore', file, '--job', 'undone');
    await job.post('resume');

    assert.equal(code, 0, error);
    await job.ran('before', 'between', 'after');
    await job.hasRanges('2-2 unknown open');
  });

  test('a restored job runs no range by itself, and no message twice, if the archive reaches its deletion', async (t) => {
    const store = join(directory, 'archive');
    const own = await startDevNode({
      args: [...args, '--cluster', 'archived', '--backup-dir', store, '--backup-continuous'],
    });
    t.after(() => own.stop());
    const job = await setUp('archived', {}, own);
    await widenFilter(job);
    await job.ran('a');
    await eventually(0, async () => (await own.cli('backup', 'show', store)).code);
    assert.equal((await own.cli('job', 'delete', 'archived')).code, 0);
    await job.publish('eu', 'after');

    const { code, error } = await own.cli('restore', store, '--job', 'archived');
    await job.post('resume');

    assert.equal(code, 0, error);
    await job.ran('a', 'after');
    await job.hasRanges('1-2 filter-changed open');
  });

  test('a stream is not read until a restore has ended, so the messages since the backup are recorded', async (t) => {
    const [own, file] = [[...args, '--cluster', 'slow'], join(directory, 'slow.gz')];
    const old = await startDevNode({ args: own });
    t.after(() => old.stop());
    const job = await setUp('resumed', { retention: 'workqueue' }, old);
    await job.filter('eu');
    await job.isPulling();
    assert.equal((await old.cli('backup', file)).code, 0);
    await job.publish('eu', '1', '2', '3');
    await job.acknowledged(3);
    await old.stop();
    job.server = await startDevNode({ args: own });
    t.after(() => job.server.stop());
    const requests = client.subscribe('$JS.API.STREAM.INFO.resumed');
    const { head, end, rows } = await openBackup(file);
    const send = async (step: object) => {
      const body = { backup: end.sha256, ...step };
      const { status, text } = await job.server.call('POST', '/v1/cluster/restore', { body });
      assert.equal(status, 200, text);
    };

    await send({ step: 'begin', level: head.featureLevel });
    for await (const step of restoreSteps(rows())) await send(step);
    // Reading the job flushes it to disk, where the leader looks for streams every second.
    await job.hasRanges();
    await pause(3_000);
    assert.equal(requests.getReceived(), 0);
    assert.equal((await job.server.cli('restore', file)).code, 0);

    await job.hasRanges('1-3 unknown gone');
    assert.ok(requests.getReceived() > 0);
  });

  test('a trial restore without slots or the production NATS runs nothing, and takes no message', async (t) => {
    const [job, file] = [await setUp('production'), join(directory, 'trial.gz')];
    const tick = streamJob('tick', manager, node, directory);
    await job.put();
    await job.isPulling();
    // Only the trial enables it, so any output is the trial's.
    await tick.put({ nats_stream: '', schedule: '@every 1s', disabled: true });
    assert.equal((await node.cli('backup', file)).code, 0);
    const trial = await startDevNode({ args: ['--slots', '0'] });
    t.after(() => trial.stop());
    tick.server = trial;

    assert.equal((await trial.cli('restore', file)).code, 0);
    await tick.post('enable');
    await eventually(/no-target|"ran"/, () => tick.get('/v1/jobs/tick/fires'));
    await job.publish('eu', ...numbers(1, 10));
    await job.acknowledged(10);

    assert.deepEqual(await tick.lines(), []);
    assert.deepEqual((await trial.call('GET', '/v1/runs?job=production&consistent=true')).body['items'], []);
    await job.ran(...numbers(1, 10));
  });

  test('a job on the origin records a loss that a job on a copy cannot see', async () => {
    const origin = await setUp('origin');
    await manager.streams.add({ name: 'copy', subjects: ['copy.>'] });
    const copy = streamJob('copy', manager, node, directory);
    for (const job of [origin, copy]) {
      await job.put();
      await job.isPulling();
    }
    await origin.post('disable');
    await eventually(0, async () => (await origin.consumer())?.num_waiting);
    await origin.publish('eu', '1', 'lost', '3');
    await manager.streams.deleteMessage('origin', 2);

    await manager.streams.update('copy', { sources: [{ name: 'origin' }] });
    await origin.post('enable');

    for (const job of [origin, copy]) await job.ran('1', '3');
    await origin.hasRanges('2-2 discarded gone');
    assert.deepEqual(await copy.ranges(), []);
  });

  test('a job that moves from a mirror to its origin runs the stored messages again, unless it sets `starts_at`', async () => {
    const upstream = await setUp('upstream');
    await upstream.publish('eu', 'old');
    const startMs = Math.ceil((Date.now() + 1) / 1_000) * 1_000;
    const move = async (name: string, fields: object): Promise<StreamJob> => {
      await manager.streams.add({ name, mirror: { name: 'upstream' } });
      const job = streamJob(name, manager, node, directory);
      await job.put();
      await job.ran('old');
      await job.put({ nats_stream: 'upstream', ...fields });
      await eventually(undefined, job.consumer);
      return job;
    };

    const plain = await move('mirror-plain', {});
    const dated = await move('mirror-dated', { starts_at: new Date(startMs).toISOString() });
    await eventually(true, async () => Date.now() > startMs);
    await upstream.publish('eu', 'new');

    await plain.ran('old', 'old', 'new');
    await dated.ran('old', 'new');
  });

  test("widening a work queue's filter replays nothing, and deleting the consumer then runs the older messages", async () => {
    const job = await setUp('widen', { retention: 'workqueue' });
    await job.publish('us', '1', '2', '3');
    await job.publish('eu', '4');
    await job.filter('eu');
    await job.ran('4');

    await job.filter('*');
    await job.hasRanges('1-4 filter-changed open');
    await job.publish('us', '5');
    await job.ran('4', '5');
    await job.deleteConsumer();

    await job.ran('4', '5', '1', '2', '3');
    await job.hasRanges();
    await eventually(0, async () => (await manager.streams.info('widen')).state.messages);
  });

  for (const retention of ['limits', 'workqueue'] as const)
    test(`a filter change that stopped before its record loses no message (${retention})`, async () => {
      const name = `interrupted-${retention}`;
      const job = await setUp(name, { retention });
      await job.filter('typo');
      await job.publish('typo', '1');
      await job.acknowledged(1);
      await job.put({ nats_subjects: [`${name}.typo`], disabled: true });
      await eventually(0, async () => (await job.consumer())?.num_waiting);
      const consumer = (await job.consumer())?.name ?? '';
      await job.publish('eu', '2');
      // A pull passes that message. Then a reader changes the filter, and is stopped.
      const pull = JSON.stringify({ batch: 1, expires: nanos(1_000) });
      await client.request(`$JS.API.CONSUMER.MSG.NEXT.${name}.${consumer}`, pull, { timeout: 60_000 });
      await manager.consumers.update(name, consumer, { filter_subject: `${name}.eu` });
      await job.publish('eu', '3');

      await job.filter('eu');
      await eventually(/3/, job.lines);
      await job.post('ranges/run?range=all');

      await eventually(numbers(1, 3), async () => (await job.lines()).sort());
    });

  test('a range runs each message once, across a crash, a repeated command and a further filter', async (t) => {
    const own = [...args, '--cluster', 'crash'];
    const job = await setUp('once', {}, await startDevNode({ args: own }));
    t.after(() => job.server.stop());
    await job.publish('asia', 'asia');
    await job.publish('us', ...numbers(1, 6));
    await job.publish('eu', 'eu');
    await job.filter('eu');
    await eventually(/"success_count":1/, () => job.get('/v1/jobs/once'));
    await job.put({ nats_subjects: ['once.us'], max_backlog: 2 });
    await job.post('pause');
    await job.hasRanges('1-8 filter-changed open');

    assert.match((await job.server.cli('job', 'ranges', 'once', '--run', '1-8')).out, /once +1-8 +running/);
    await job.hasRanges('4-8 filter-changed running');
    await job.server.stop('SIGKILL');
    job.server = await startDevNode({ args: own, directory: job.server.directory });
    assert.equal((await job.post('ranges/run?range=1-8')).status, 202);
    await job.post('resume');
    await job.hasRanges();
    await job.filter('>');
    await job.hasRanges('1-8 filter-changed open');
    await job.post('ranges/run?range=all');

    await job.hasRanges();
    await job.ran('eu', ...numbers(1, 6), 'asia');
    assert.doesNotMatch(await job.attention(), /missed-messages/);
  });

  for (const retention of ['limits', 'interest', 'workqueue'] as const)
    test(`with ${retention} retention, the gaps that a filter leaves are not recorded`, async () => {
      const job = await setUp(`gaps-${retention}`, { retention, max_age: nanos(3_600_000) });
      await job.filter('eu');
      await job.isPulling();

      for (const number of numbers(1, 5)) for (const word of ['us', 'eu']) await job.publish(word, number);

      await job.ran(...numbers(1, 5));
      assert.deepEqual(await job.ranges(), []);
    });

  for (const retention of ['limits', 'interest', 'workqueue'] as const)
    test(`with ${retention} retention and a filter, a purged backlog is recorded`, async () => {
      const name = `purged-${retention}`;
      const job = await setUp(name, { retention });
      await job.filter('eu');
      await job.isPulling();
      await job.post('disable');
      await eventually(0, async () => (await job.consumer())?.num_waiting);
      await job.publish('eu', '1', '2', '3');
      await eventually(new RegExp(`stream="${name}"} 3\n`), () => job.get('/metrics'));

      await manager.streams.purge(name);
      await job.publish('eu', '4');
      await job.post('enable');

      await job.ran('4');
      await job.hasRanges('1-3 discarded gone');
    });

  test('what an interest stream has dropped from the middle of a range stays recorded', async () => {
    const job = await setUp('holes', { retention: 'interest' });
    await manager.consumers.add('holes', { durable_name: 'other', ack_policy: 'explicit', filter_subject: 'holes.us' });
    await job.filter('eu');
    await eventually(/job_name="holes",stream/, () => job.get('/metrics'));
    for (const word of ['us', 'asia', 'us', 'eu']) await job.publish(word, word);
    await job.ran('eu');
    await job.filter('*');
    await job.hasRanges('1-4 filter-changed open');

    await job.post('ranges/run?range=1-3');

    await job.ran('eu', 'us', 'us');
    await job.hasRanges('2-2 filter-changed gone', '4-4 filter-changed open');
  });

  test('a filter that can match nothing is reported, and costs no message', async () => {
    const job = await setUp('orders');
    await job.publish('eu', '1', '2');

    await job.put({ nats_subjects: ['order.eu'] });
    await eventually(/has order.eu, but stream orders stores only orders.>/, job.attention);
    await job.filter('eu');

    await job.ran('1', '2');
  });

  test("a mistyped stream keeps an interest stream's backlog", async () => {
    const job = await setUp('typo', { retention: 'interest' });
    await job.put();
    await job.isPulling();

    await job.put({ nats_stream: 'tpyo' });
    await eventually(/stream not found/, job.why);
    await job.publish('eu', '1', '2');
    await eventually(/lag_messages\{job_name="typo",stream="typo"\} 2\n/, () => job.get('/metrics'));
    await job.put();

    await job.ran('1', '2');
  });

  for (const [name, fields] of Object.entries({ full: { max_backlog: 2 }, disabled: { disabled: true } }))
    test(`the consumer of a ${name} queue outlasts its inactive_threshold`, async () => {
      const job = await setUp(name, { retention: 'interest' });
      await job.put();
      await job.isPulling();
      const consumer = (await job.consumer()) ?? assert.fail();
      await manager.consumers.update(name, consumer.name, { inactive_threshold: nanos(12_000) });
      await job.put(fields);
      await job.post('pause');
      await job.publish('eu', ...numbers(1, 50));

      await manager.streams.add({ name: `${name}-timer` });
      await manager.consumers.add(`${name}-timer`, { ack_policy: 'explicit', inactive_threshold: nanos(30_000) });
      await eventually(0, async () => (await manager.streams.info(`${name}-timer`)).state.consumer_count);
      await job.put({ disabled: false });
      await job.post('resume');

      await job.ran(...numbers(1, 50));
    });

  for (const [retention, word] of [
    ['limits', '>'],
    ['limits', 'eu'],
    ['workqueue', 'eu'],
    ['interest', 'eu'],
  ] as const)
    test(`messages that max_msgs discards need attention until dismissed (${retention}, filter ${word})`, async () => {
      const name = `max-${retention}-${word.length}`;
      const job = await setUp(name, { retention, max_msgs: 5 });
      await job.put({ max_backlog: 2, nats_subjects: [`${name}.${word}`] });
      await job.post('pause');
      await job.isPulling();

      await job.publish('eu', ...numbers(1, 40));
      await job.post('resume');
      await eventually(/,40$/, job.lines);

      const lost = (await job.ranges()).flatMap(({ first, last }) => numbers(first, last));
      assert.deepEqual([...(await job.lines()), ...lost].sort(), numbers(1, 40).sort());
      assert.match(await job.why(), /discarded by the stream/);
      await eventually(new RegExp(`"${name}",kind="missed-messages"} ${lost.length}\n`), () => job.get('/metrics'));
      assert.match((await job.post('ranges/run?range=all')).text, /no longer has messages/);
      await job.post('ranges/dismiss?range=all');
      assert.doesNotMatch(await job.attention(), /missed-messages/);
    });

  test('a job that returns to a stream continues where it left, and its unread messages are recorded meanwhile', async () => {
    const [job, other] = [await setUp('first'), await setUp('second')];
    await job.publish('eu', 'a1');
    await other.publish('eu', 'b1');
    await job.put();
    await job.ran('a1');
    await job.put({ disabled: true });
    await job.publish('eu', 'a2');

    await job.put({ nats_stream: 'second', disabled: false });
    await job.hasRanges('2-2 stream-changed open');
    await job.ran('a1', 'b1');
    await eventually(undefined, job.consumer);
    await job.put();

    await job.ran('a1', 'b1', 'a2');
    await job.hasRanges();
  });

  test('binary messages need attention, and run once the job asks for base64', async () => {
    const job = await setUp('binary');
    await job.publish('eu', Uint8Array.of(8, 0x96, 1), Uint8Array.of(8, 0x97, 1), 'text');
    await job.put();
    await job.ran('text');
    assert.match(await job.attention(), /binary 1-2: .*nats_encoding: base64/);
    await job.post('ranges/run?range=all');
    await job.hasRanges('1-2 binary open');

    await job.put({ nats_encoding: 'base64' });
    await job.post('ranges/run?range=all');
    await job.hasRanges();
    await job.publish('eu', Uint8Array.of(8, 0x64));

    await job.ran('text', 'CJYB', 'CJcB', 'CGQ=');
  });

  test("pulls stay within the server's max_request_batch", async () => {
    const job = await setUp('batch');
    const sizes = new Set<number>();
    client.subscribe('$JS.API.CONSUMER.MSG.NEXT.batch.*', {
      callback: (_, pull) => void sizes.add(pull.json<{ batch: number }>().batch),
    });
    await job.publish('eu', ...numbers(1, 30));

    await job.put({ command: undefined, executor: 'worker' });

    await job.acknowledged(30);
    assert.deepEqual([...sizes], [8, 256]);
  });

  test("a leaf node reads the hub's domain", async (t) => {
    const leaf = await startNatsServer({
      config: `jetstream { store_dir: "${await temporaryDirectory()}", domain: edge }
        leafnodes { remotes [{ url: "nats://leaf:leaf@${leafAddress}" }] }`,
    });
    const edge = await startDevNode({
      args: ['--nats-url', leaf.url, '--cluster', 'edge', '--jetstream-domain', 'hub'],
    });
    t.after(() => edge.stop().then(() => leaf.stop()));
    const job = await setUp('remote', {}, edge);
    await job.publish('eu', '1');

    await job.put();

    await job.ran('1');
    await job.acknowledged(1);
  });
});
