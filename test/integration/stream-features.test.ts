/**
 * Under each JetStream feature of the packaged NATS, with and without a filter: each message runs once or is recorded once,
 * and nothing else is recorded. All jobs share one node and one outage.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { type ConsumerConfig, jetstreamManager } from '@nats-io/jetstream';
import { connect, headers as createHeaders, nanos } from 'nats';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { startNatsProxy } from '../helpers/nats-proxy.ts';
import { bundledNatsServer, startNatsServer } from '../helpers/nats-server.ts';
import { eventually, meetingPoint, numbers, type StreamJob, streamJob } from '../helpers/stream-job.ts';
import { FEATURES, type Feature, OBSTACLES, REVIEWED_VERSION, UNTESTED_FIELDS } from './stream-feature-table.ts';

const directory = await temporaryDirectory();
const binary = await bundledNatsServer();
const nats = await startNatsServer({ binary, config: `jetstream { store_dir: "${directory}" }` });
nats.unref();
const proxy = await startNatsProxy(nats);
const node = await startDevNode({ args: ['--jetstream-url', proxy.url] });
const client = await connect({ port: nats.port, token: nats.token });
const manager = await jetstreamManager(client, { timeout: 60_000 });
after(async () => {
  await Promise.all([client.close(), node.stop()]);
  proxy.close();
  await nats.stop();
});

const wordOf = (number: number): string => ([2, 5, 7, 9].includes(number) ? 'us' : 'eu');

/** The library refuses or drops some settings. */
async function request(subject: string, body: object): Promise<void> {
  const response = await client.request(`$JS.API.${subject}`, JSON.stringify(body), { timeout: 60_000 });
  assert.equal(response.json<{ error?: object }>().error, undefined);
}

function publish(subject: string, body: string, fields: Readonly<Record<string, string>> = {}): void {
  const headers = createHeaders();
  for (const [name, value] of Object.entries(fields)) headers.set(name, value);
  client.publish(subject, body, headers.keys().length > 0 ? { headers } : {});
}

async function setUp(name: string, stream: Feature['stream'] = {}, fields: object = {}): Promise<StreamJob> {
  const subjects = [`${name}.>`];
  const isCopy = 'mirror' in stream || 'sources' in stream;
  if (isCopy) await manager.streams.add({ name: `${name}-origin`, subjects, allow_direct: true });
  await request(`STREAM.CREATE.${name}`, { name, ...(!isCopy && { subjects }), ...stream });
  const job = streamJob(name, manager, node, directory);
  await job.put(fields);
  await job.isPulling();
  return job;
}

async function setConsumer(job: StreamJob, settings: object, how: 'update' | 'replace'): Promise<ConsumerConfig> {
  const { name, config } = (await job.consumer()) ?? assert.fail();
  if (how === 'replace') await job.deleteConsumer();
  await request(`CONSUMER.CREATE.${job.name}.${name}`, { stream_name: job.name, config: { ...config, ...settings } });
  return config;
}

const [cut, restore] = [meetingPoint(proxy.cut), meetingPoint(proxy.restore)];

async function tryFeature(name: string, feature: Feature, isFiltered: boolean): Promise<void> {
  const { stream = {}, consumer, update, headers = {}, lost = [], undetected, warning = undetected } = feature;
  const isCounter = 'allow_msg_counter' in stream;
  const sequenceOf = (number: number): number => Number(stream['first_seq'] ?? 1) + number - 1;
  const isSelected = (number: number): boolean =>
    wordOf(number) === 'eu' || !(isFiltered || name.startsWith('filtered'));
  const wanted: number[] = [];
  const totals = new Map<string, number>();
  const send = (...all: number[]): void => {
    for (const number of all) {
      const subject = `${'subject_transform' in stream ? 'in.' : ''}${name}.${wordOf(number)}`;
      if (isCounter) publish(subject, '', { 'Nats-Incr': `${number - (totals.get(subject) ?? 0)}` });
      else publish(subject, `${number}`, headers[number]);
      if (headers[number]?.['Nats-Msg-Id']) publish(subject, 'duplicate', headers[number]);
      totals.set(subject, number);
      if (isSelected(number) && !headers[number]?.['Nats-Schedule']) wanted.push(number);
    }
  };
  const job = await setUp(name, stream, isFiltered ? { nats_subjects: [`${name}.eu`] } : {});
  const haveRun = (): Promise<void> =>
    job.ran(...wanted.filter((one) => !lost.includes(one)).map((one) => (isCounter ? `{"val":"${one}"}` : `${one}`)));
  send(1, 2, 3);
  await haveRun();
  await job.acknowledged(sequenceOf(3));

  await cut.reach(name);
  await eventually(0, async () => (await job.consumer())?.num_waiting);
  // An interest stream needs its consumer first.
  const isEarly = stream['retention'] === 'interest';
  if (consumer && isEarly) await setConsumer(job, consumer, 'replace');
  send(4, 5, 6, 7, 8);
  await eventually(sequenceOf(8), async () => (await manager.streams.info(name)).state.last_seq);
  if (consumer && !isEarly) await setConsumer(job, consumer, 'replace');
  const { config } = await manager.streams.info(name);
  if (update) await request(`STREAM.UPDATE.${name}`, { ...config, ...update });
  for (const seq of lost) await eventually(null, () => manager.streams.getMessage(name, { seq }));
  // Delete markers take sequence numbers too.
  const markers = (await manager.streams.info(name)).state.last_seq - sequenceOf(8);
  await restore.reach(name);
  if (update && lost.length > 0) {
    // Such tight limits could remove the next messages too, whenever the node stalls.
    await eventually(true, async () => (await job.ranges()).length > 0);
    await request(`STREAM.UPDATE.${name}`, config);
  }
  for (const number of update?.['sealed'] ? [] : [9, 10]) {
    await haveRun();
    await job.isPulling();
    send(number);
  }

  await haveRun();
  // An interest stream drops other subjects at once. Whenever a reader restarts, that looks like a TTL, hence the warning.
  const isAmbiguous = isFiltered && stream['retention'] === 'interest' && 'allow_msg_ttl' in stream;
  // `max_age` also removes the markers, one by one. A marker that expires unread looks like any other message.
  const recorded = await job.ranges();
  const { first_seq: firstStored } = (await manager.streams.info(name)).state;
  const isExpiredMarker = (sequence: number): boolean =>
    sequence > sequenceOf(8) && sequence <= sequenceOf(8) + markers && sequence < firstStored;
  const ranges = recorded
    .filter(({ first, last }) => !(isExpiredMarker(first) && isExpiredMarker(last)))
    .filter(({ first, last, reason }) => !(isAmbiguous && reason === 'unknown' && first === last && !isSelected(first)))
    .map(({ first, last }) => numbers(first, last).map(Number));
  const sequences = wanted.map((number) => sequenceOf(number) + (number > 8 ? markers : 0));
  const missed = isFiltered && undetected ? [] : lost.filter(isSelected);
  assert.deepEqual(
    ranges.flat().filter((sequence) => sequences.includes(sequence)),
    missed,
  );
  assert.deepEqual(
    ranges.filter((range) => !range.some((sequence) => missed.includes(sequence))),
    [],
  );
  if (warning === undefined) await eventually(false, async () => (await job.why()).includes('JetStream stream'));
  else if (isFiltered)
    for (const text of [await job.why(), node.log()])
      assert.match(text, new RegExp(`JetStream stream ${name} [^;\n]*${warning}`));
}

describe('JetStream features, across an outage', { concurrency: true }, () => {
  const meet = (title: string, name: string, run: () => Promise<void>): void => {
    for (const point of [cut, restore]) point.expect(name);
    test(title, () => run().finally(() => cut.reach(name).then(() => restore.reach(name))));
  };

  for (const [key, feature] of Object.entries(FEATURES))
    for (const isFiltered of [false, true]) {
      const name = `${key}-${isFiltered ? 'eu' : 'all'}`;
      const text = JSON.stringify(feature).replaceAll('NAME', name);
      meet(`each message runs once or is recorded: ${name}`, name, () =>
        tryFeature(name, JSON.parse(text), isFiltered),
      );
    }

  for (const [index, [reason, settings]] of Object.entries(OBSTACLES).entries())
    meet(`messages wait, and \`job why\` says "${reason}"`, reason, async () => {
      const job = await setUp(`obstacle-${index}`);
      await cut.reach(reason);
      const original = await setConsumer(job, settings, 'replace');
      await job.publish('eu', '1');
      await restore.reach(reason);

      await eventually(new RegExp(reason), job.why);
      assert.equal(await job.runCount(), 0);
      if ('pause_until' in settings) await manager.consumers.resume(job.name, original.name ?? '');
      else if ('priority_groups' in settings)
        await setConsumer(job, { priority_groups: [], priority_policy: 'none', priority_timeout: 0 }, 'update');
      else await job.deleteConsumer();

      await job.ran('1');
    });
});

describe('JetStream features, while the job is reading', { concurrency: true }, () => {
  test('the table is for this version of NATS, and has every setting that it reports', async () => {
    const job = await setUp('fields');
    const settings = Object.values(FEATURES).map(({ stream, update, consumer }) => ({
      ...stream,
      ...update,
      ...consumer,
    }));
    const known = [...UNTESTED_FIELDS, ...[...settings, ...Object.values(OBSTACLES)].flatMap(Object.keys)];

    const reported = Object.keys({
      ...(await manager.streams.info('fields')).config,
      ...(await job.consumer())?.config,
    });

    assert.equal(client.info?.version, REVIEWED_VERSION);
    assert.deepEqual(
      reported.filter((field) => !known.includes(field)),
      [],
    );
  });

  for (const [name, early] of Object.entries({ idle: [], blocked: ['1', '2'] }))
    test(`a pause in NATS stops a reader that is ${name}`, async () => {
      const job = await setUp(name, {}, { max_backlog: 1 });
      const consumer = (await job.consumer())?.name ?? '';
      await job.post('pause');
      await job.publish('eu', ...early);
      await job.acknowledged(Math.min(1, early.length));

      await manager.consumers.pause(name, consumer, new Date('2100-01-01'));
      await job.publish('eu', 'late');
      await eventually(/is paused in NATS/, job.why);
      await job.post('resume');
      await job.ran(...early.slice(0, 1));
      // The leader has looked at the consumer again since the backlog emptied.
      for await (const _ of client.subscribe(`$JS.API.CONSUMER.INFO.${name}.*`, { max: 2 }))
        assert.equal(await job.runCount(), Math.min(1, early.length));
      await manager.consumers.resume(name, consumer);

      await job.ran(...early, 'late');
      await eventually(false, async () => (await job.why()).includes('paused in NATS'));
    });

  test("an operator's edit of the consumer's filter skips no message, and runs no other", async () => {
    const job = await setUp('edited', {}, { nats_subjects: ['edited.eu'] });

    await setConsumer(job, { filter_subject: 'edited.us' }, 'update');
    for (const word of ['eu', 'us']) await job.publish(word, word);
    await job.publish('eu', 'last');

    await job.ran('eu', 'last');
  });

  for (const retention of ['limits', 'interest', 'workqueue']) {
    test(`a scheduled message runs once, when NATS publishes it (${retention})`, async () => {
      const job = await setUp(`scheduled-${retention}`, { retention, allow_msg_schedules: true });
      await job.put({ command: `echo $CARILLON_SUBJECT >> ${directory}/${job.name}.out` });
      const at = `@at ${new Date(Date.now() + 5_000).toISOString()}`;

      publish(`${job.name}.plan`, '', { 'Nats-Schedule': at, 'Nats-Schedule-Target': `${job.name}.due` });

      await job.ran(`${job.name}.due`);
    });

    test(`expired messages of other subjects are no loss (${retention})`, async () => {
      const name = `others-${retention}`;
      const job = await setUp(name, { retention, allow_msg_ttl: true }, { nats_subjects: [`${name}.eu`] });

      publish(`${name}.us`, '', { 'Nats-TTL': '1s' });
      await eventually(2, async () => (await manager.streams.info(name)).state.first_seq);
      await job.publish('eu', '2');

      await job.ran('2');
      assert.deepEqual(await job.ranges(), []);
    });
  }

  test('a message ID that returns after the duplicate_window runs again', async () => {
    const job = await setUp('window', { duplicate_window: nanos(500) });
    const isDuplicate = async (): Promise<boolean> =>
      (await manager.jetstream().publish('window.eu', 'same', { msgID: 'a' })).duplicate;

    await isDuplicate();
    await eventually(false, isDuplicate);
    await job.publish('eu', 'last');

    await job.ran('same', 'same', 'last');
  });

  test('a backlog without a filter costs no stream request per pull', async () => {
    const job = await setUp('requests', { max_age: nanos(3_600_000) });
    await job.post('pause');
    await job.post('disable');
    await eventually(0, async () => (await job.consumer())?.num_waiting);
    await setConsumer(job, { max_batch: 1 }, 'update');
    await job.publish('eu', ...numbers(1, 50));
    const requests = client.subscribe('$JS.API.STREAM.INFO.requests');

    await job.post('enable');
    await job.acknowledged(50);

    assert.ok(requests.getReceived() < 40, `${requests.getReceived()} requests`);
  });

  for (const remedy of ['raise', 'purge'])
    test(`kept messages that fill max_ack_pending are reported (${remedy})`, async () => {
      const name = `kept-${remedy}`;
      const job = await setUp(name, { retention: 'workqueue' }, { nats_subjects: [`${name}.eu`] });
      await job.publish('us', 'old');
      await job.publish('eu', 'a');
      await job.ran('a');
      await job.post('disable');
      await eventually(0, async () => (await job.consumer())?.num_waiting);
      // Like the replacement of an expired consumer.
      await setConsumer(job, { description: `Carillon job ${name} (recovered)`, max_ack_pending: 1 }, 'replace');
      await job.put({ disabled: false });
      await job.hasRanges('1-2 filter-changed open');
      await job.post('ranges/dismiss?range=all');

      await eventually(/has reached max_ack_pending/, job.why);
      await job.publish('eu', 'b');
      await job.ran('a', 'b');
      if (remedy === 'raise') await setConsumer(job, { max_ack_pending: 10 }, 'update');
      else await manager.streams.purge(name, { filter: `${name}.us` });

      await eventually(false, async () => (await job.why()).includes('max_ack_pending'));
      await eventually(null, () => manager.streams.getMessage(name, { seq: 3 }));
      if (remedy === 'purge') return;
      await job.post('ranges/run?range=1-2');
      await job.ran('a', 'b', 'old');
    });

  test('a delete marker starts no run', async () => {
    const job = await setUp('marked', { allow_msg_ttl: true, subject_delete_marker_ttl: nanos(5_000) });

    publish('marked.eu', '1', { 'Nats-TTL': '5s' });
    await job.acknowledged(2);
    await job.publish('eu', '3');

    await job.ran('1', '3');
    assert.deepEqual(await job.ranges(), []);
  });

  test('messages that expire in the middle of a backlog are recorded', async () => {
    const job = await setUp('backlog', { allow_msg_ttl: true }, { nats_subjects: ['backlog.eu'], max_backlog: 1 });
    await job.post('pause');
    await job.publish('eu', '1', '2');
    await eventually(0, async () => (await job.consumer())?.num_waiting);
    await job.publish('eu', '3');

    publish('backlog.eu', '4', { 'Nats-TTL': '1s' });
    await job.publish('eu', '5');
    await eventually(4, async () => (await manager.streams.info('backlog')).state.messages);
    await job.post('resume');

    await job.ran('1', '2', '3', '5');
    await job.hasRanges('4-4 unknown gone');
  });

  for (const [name, unread] of Object.entries({ drained: [], behind: ['2', '3'] }))
    test(`a recreated stream runs, and only unread messages of the old one are recorded (${name})`, async () => {
      const job = await setUp(name);
      await job.publish('eu', '1');
      await job.ran('1');
      if (unread.length > 0) await job.post('disable');
      await eventually(unread.length > 0 ? 0 : 1, async () => (await job.consumer())?.num_waiting);
      await job.publish('eu', ...unread);
      await eventually(new RegExp(`stream="${name}"} ${unread.length}\n`), () => job.get('/metrics'));
      // A new pull is sure to be waiting when the stream is deleted.
      if (unread.length === 0)
        for await (const _ of client.subscribe(`$JS.API.CONSUMER.MSG.NEXT.${name}.*`, { max: 1 }))
          await job.isPulling();

      await manager.streams.delete(name);
      await manager.streams.add({ name, subjects: [`${name}.>`] });
      await job.publish('eu', 'a', 'b', 'c');
      if (unread.length > 0) await job.post('enable');

      await job.ran('1', 'a', 'b', 'c');
      await job.hasRanges(...(unread.length > 0 ? ['2-3 discarded gone'] : []));
    });
});

describe('a message that expires while the leader is stalled is recorded', { concurrency: true }, () => {
  const signal = (name: NodeJS.Signals) => meetingPoint(() => void process.kill(node.pid, name));
  const [stall, resume] = [signal('SIGSTOP'), signal('SIGCONT')];

  for (const [name, stream, headers, count, range] of [
    ['stalled-age', { max_age: nanos(1_000) }, {}, 0, '1-1 discarded gone'],
    ['stalled-ttl', { allow_msg_ttl: true }, { 'Nats-TTL': '1s' }, 0, '1-1 discarded gone'],
    ['stalled-full-pull', { allow_msg_ttl: true }, { 'Nats-TTL': '1s' }, 8, '9-9 unknown gone'],
  ] as const) {
    for (const point of [stall, resume]) point.expect(name);
    test(name, async (t) => {
      t.after(() => stall.reach(name).then(() => resume.reach(name)));
      const job = await setUp(name, stream, { nats_subjects: [`${name}.eu`] });

      await stall.reach(name);
      await job.publish('eu', ...numbers(1, count));
      await eventually(0, async () => (await job.consumer())?.num_waiting);
      publish(`${name}.eu`, 'lost', headers);
      await eventually([count + 1, count], async () => {
        const { state } = await manager.streams.info(name);
        return [state.last_seq, state.messages];
      });
      await resume.reach(name);

      await job.hasRanges(range);
    });
  }
});
