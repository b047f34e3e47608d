/** Jobs that JetStream and NATS messages trigger, on real nodes. The tests run concurrently, each with its own stream. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { AckPolicy, jetstreamManager, type StreamConfig } from '@nats-io/jetstream';
import { connect, headers as createHeaders, nanos } from 'nats';
import { connect as connectCarillon } from '../../src/client/connect.ts';
import { carillon, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { bySize } from '../helpers/size.ts';

const directory = await temporaryDirectory();
const nats = await startNatsServer({ config: `jetstream { store_dir: "${directory}" }` });
nats.unref();
const node = await startDevNode({ args: ['--nats-url', nats.url] });
const client = await connect({ port: nats.port, token: nats.token });
const manager = await jetstreamManager(client, { timeout: 30_000 });
after(async () => {
  await Promise.all([client.close(), node.stop()]);
  await nats.stop();
});

const eventually = (description: string, probe: () => Promise<boolean>) =>
  until(description, async () => (await probe()) || undefined, 60_000);
const addStream = (name: string, config: Partial<StreamConfig> = {}) =>
  manager.streams.add({ name, subjects: [`${name}.>`], ...config });
const consumersOf = (stream: string) => manager.consumers.list(stream).next();
const why = async (name: string, server = node) =>
  String((await server.call('GET', `/v1/jobs/${name}/why`)).body['answer']);
const linesOf = async (name: string) =>
  (await readFile(join(directory, name), 'utf8').catch(() => '')).split('\n').slice(0, -1);

/** Each run appends a line, by default its payload, to a file named after the job. */
async function put(name: string, fields: object = {}, line = '$(cat)', server = node): Promise<void> {
  const body = {
    name,
    nats_stream: name,
    concurrency: 'queue',
    command: `echo "${line}" >> ${join(directory, name)}`,
    ...fields,
  };
  const { status, text } = await server.call('POST', '/v1/jobs', { body });
  assert.ok(status < 300, text);
}

async function publish(subject: string, ...payloads: readonly (string | Uint8Array)[]): Promise<void> {
  for (const payload of payloads) await manager.jetstream().publish(subject, payload);
}

async function assertRuns(name: string, ...lines: readonly string[]): Promise<void> {
  await eventually(`${lines.length} runs of ${name}`, async () => (await linesOf(name)).length >= lines.length);
  assert.deepEqual(await linesOf(name), lines);
}

function untilAcknowledged(stream: string) {
  return eventually(`acknowledgements on ${stream}`, async () => {
    const [consumer] = await consumersOf(stream);
    return consumer?.num_pending === 0 && consumer.num_ack_pending === 0;
  });
}

function withHeaders(headerValues: Readonly<Record<string, string>>) {
  const headers = createHeaders();
  for (const [name, value] of Object.entries(headerValues)) headers.set(name, value);
  return { headers, timeout: 30_000 };
}

/** Retries until the server has subscribed. */
async function request(subject: string, payload: string, headers: Readonly<Record<string, string>> = {}) {
  const response = await until(subject, () =>
    client.request(subject, payload, withHeaders(headers)).catch(() => undefined),
  );
  return response.json<{ readonly run: { readonly id: string }; readonly repeated?: true }>();
}

describe('NATS triggers', { concurrency: true }, () => {
  test('stored and new messages start one run each, and an invalid message is counted and not redelivered', async () => {
    await addStream('plain');
    await publish('plain.a', '1', Uint8Array.of(0xff, 0, 0x80), '2');

    await put('plain', {}, '$CARILLON_SUBJECT $(wc -c)');
    await assertRuns('plain', 'plain.a 1', 'plain.a 1');
    await publish('plain.b', 'x'.repeat(900_000), '');

    await assertRuns('plain', 'plain.a 1', 'plain.a 1', 'plain.b 900000', 'plain.b 0');
    await untilAcknowledged('plain');
    assert.match((await node.call('GET', '/metrics')).text, /messages_dropped_total\{reason="invalid"\} 1\n/);
  });

  for (const retention of ['limits', 'interest', 'workqueue'] as const)
    test(`with ${retention} retention, messages wait in order through a full backlog and a disabled job`, async () => {
      const name = retention;
      const payloads = Array.from({ length: 12 }, (_, index) => String(index));
      await addStream(name, { retention });
      await put(name, { max_backlog: 2 });
      assert.equal((await node.call('POST', `/v1/jobs/${name}/pause`, { body: {} })).status, 200);
      await untilAcknowledged(name);

      await publish(`${name}.a`, ...payloads);
      await eventually('a full backlog', async () => (await consumersOf(name))[0]?.ack_floor.stream_seq === 2);
      await put(name, { disabled: true });
      await put(name, { max_backlog: 3, disabled: false });
      await node.call('POST', `/v1/jobs/${name}/resume`, { body: {} });
      await assertRuns(name, ...payloads);
      await manager.consumers.update(name, (await consumersOf(name))[0]?.name ?? '', { ack_wait: nanos(500) });
      await untilAcknowledged(name);
      await publish(`${name}.a`, 'last');

      await assertRuns(name, ...payloads, 'last');
    });

  test('`concurrency: forbid` delays messages instead of dropping them', async () => {
    await addStream('forbid');
    await publish('forbid.a', '1', '2', '3');

    await put('forbid', { concurrency: 'forbid' });

    await assertRuns('forbid', '1', '2', '3');
  });

  test('messages that are coalesced into one run give it the subject of the newest message', async () => {
    await addStream('gather');
    await publish('gather.a', '1');
    await publish('gather.b', '2');

    await put('gather', { gather: '3s', gather_payloads: 'all' }, '$CARILLON_SUBJECT $(cat)');

    await assertRuns('gather', 'gather.b ["1","2"]');
  });

  test('deleting the JetStream consumer repeats no run, even after old runs are pruned, and recreating the stream loses no message', async () => {
    await addStream('again');
    await publish('again.a', '1', '2');
    await put('again', { keep_runs: 1, keep_results_for: '0s' });
    await assertRuns('again', '1', '2');

    await manager.consumers.delete('again', (await consumersOf('again'))[0]?.name ?? '');
    await publish('again.a', '3');
    await assertRuns('again', '1', '2', '3');
    await manager.streams.delete('again');
    await addStream('again');
    await publish('again.a', '4', '5');

    await assertRuns('again', '1', '2', '3', '4', '5');
  });

  test("a job's subjects filter the stream, a changed filter applies to later messages, and a deleted job leaves no consumer", async () => {
    await addStream('filter');
    await publish('filter.b', 'early');
    await publish('filter.a.x', '1');
    await put('filter', { nats_subjects: ['filter.a.*', 'filter.a.>'] });
    await assertRuns('filter', '1');

    await put('filter', { nats_subjects: ['filter.b'] });
    await eventually(
      'the filter is updated',
      async () => (await consumersOf('filter'))[0]?.config.filter_subject === 'filter.b',
    );
    await publish('filter.a.x', 'late');
    await publish('filter.b', '2');
    await assertRuns('filter', '1', '2');
    await node.call('DELETE', '/v1/jobs/filter');

    await eventually('the consumer is deleted', async () => (await consumersOf('filter')).length === 0);
  });

  test('several subjects filter a stream, or `job why` reports that NATS is too old', async () => {
    await addStream('several');
    for (const last of ['a', 'b', 'c']) await publish(`several.${last}`, last);

    await put('several', { nats_subjects: ['several.a', 'several.c'] });

    if (!client.info?.version.startsWith('2.9.')) return assertRuns('several', 'a', 'c');
    await eventually('the cause is reported', async () => (await why('several')).includes('need NATS 2.10'));
  });

  test("stream messages older than a job's `starts_at` are skipped", async () => {
    await addStream('later');
    await publish('later.a', 'old');
    const startMs = Math.ceil((Date.now() + 1) / 1_000) * 1_000;

    await put('later', { starts_at: new Date(startMs).toISOString() });
    await eventually('the start time has passed', async () => Date.now() > startMs);
    await publish('later.a', 'new');

    await assertRuns('later', 'new');
  });

  test('`job why`, the log and a metric report a missing stream until it exists', async () => {
    await put('missing');
    await eventually('the cause is reported', async () =>
      /stream missing is not being consumed: stream not found/.test(await why('missing')),
    );
    assert.match((await node.call('GET', '/metrics')).text, /carillon_nats_streams_failing [1-9]/);

    await addStream('missing');
    await publish('missing.a', '1');

    await assertRuns('missing', '1');
    await eventually('the job has recovered', async () => !(await why('missing')).includes('JetStream'));
    assert.match(await why('missing'), /runs for each message in stream missing/);
    assert.match(node.log(), /stream not found/);
  });

  test('a push consumer that delivers to the subject of a job starts one run per message', async () => {
    await addStream('pushed');
    await publish('pushed.a', '1', '2', '3', '4', '5');
    await put('pushed', { nats_stream: '', nats_subjects: ['deliveries'] });
    const delivery = { deliver_subject: 'deliveries', deliver_group: 'carillon-dev', ack_wait: nanos(1) };

    await manager.consumers.add('pushed', { durable_name: 'push', ack_policy: AckPolicy.Explicit, ...delivery });
    await untilAcknowledged('pushed');
    await publish('pushed.a', 'last');

    await assertRuns('pushed', '1', '2', '3', '4', '5', 'last');
  });

  test("`job why` reports a stream that overlaps a job's subjects", async () => {
    await addStream('shadow');

    await put('shadow', { nats_stream: '', nats_subjects: ['shadow.*'] });

    await eventually('the cause is reported', async () =>
      /stream shadow stores shadow.>.*set nats_stream/.test(await why('shadow')),
    );
  });

  test('the log and the CLI report a stream that captures the API subjects', async () => {
    await addStream('API', { subjects: ['carillon.*.api.job.list'] });
    await put('api', { nats_stream: '', nats_subjects: ['api'] });

    const { code, error } = await carillon(['job', 'list', '--url', nats.url, '--cluster', 'other']);

    assert.notEqual(code, 0);
    assert.match(error, /JetStream stream API answered in place of Carillon/);
    await eventually('the stream is logged', async () => node.log().includes('JetStream stream API stores'));
  });

  test('a message that matches two subjects of a job starts one run', async () => {
    await put('overlap', { nats_stream: '', nats_subjects: ['o.>', 'o.*'] }, '$CARILLON_SUBJECT');

    await request('o.a', '');
    await request('o.a.b', '');

    await assertRuns('overlap', 'o.a', 'o.a.b');
  });

  test('messages are deduplicated only by the Nats-Msg-Id and Idempotency-Key headers', async () => {
    await put('keys', { nats_stream: '', nats_subjects: ['keys'] });
    const names = ['Nats-Msg-Id', 'Idempotency-Key', 'idempotency-key', 'nats-msg-id', 'Orig-Nats-Msg-Id'];
    const isDeduplicatedByHeader = (subject: string) =>
      Promise.all(
        names.map(async (name) => {
          const send = async () => (await request(subject, '{"name":"keys"}', { [name]: name })).run.id;
          return new Set([await send(), await send()]).size === 1;
        }),
      );

    assert.deepEqual(await isDeduplicatedByHeader('keys'), [true, true, true, false, false]);
    assert.deepEqual(await isDeduplicatedByHeader('carillon.dev.api.job.run'), [true, true, true, true, false]);
  });

  test("a message's subject and headers are visible to a shell command, to a worker and in `run show`", async (t) => {
    const application = await connectCarillon(node.url);
    t.after(() => application.close());
    const headerValues = { Tenant: 'acme', Authorization: 'Bearer x' };
    await addStream('work');
    await put('work', { command: undefined, executor: 'worker' });
    await put('headers', { nats_stream: '', nats_subjects: ['orders.*.paid'] }, '$CARILLON_HEADERS');

    const { run } = await request('orders.7.paid', '', headerValues);
    await manager.jetstream().publish('work.a', '', withHeaders(headerValues));
    const seen = await new Promise((resolve) => void application.work('work', (_, { headers }) => resolve(headers)));

    const expected = '{"Carillon-Subject":"orders.7.paid","Tenant":"acme"}';
    await assertRuns('headers', expected);
    assert.ok((await node.cli('run', 'show', run.id)).out.includes(expected));
    assert.deepEqual(seen, {
      'Carillon-Subject': 'work.a',
      'Carillon-Stream': 'work',
      'Carillon-Sequence': '1',
      Tenant: 'acme',
    });
  });

  if (bySize({ quick: false, all: false, long: true }))
    test('an outage of NATS is reported, and consuming continues after it', async (t) => {
      const config = `jetstream { store_dir: "${await temporaryDirectory()}" }`;
      let otherNats = await startNatsServer({ config });
      const { port, token, url } = otherNats;
      const consumerNode = await startDevNode({ args: ['--jetstream-url', url] });
      const publisher = await connect({ port, token, maxReconnectAttempts: -1 });
      t.after(() => Promise.all([publisher.close(), consumerNode.stop(), otherNats.stop()]));
      await (await jetstreamManager(publisher)).streams.add({ name: 'outage' });
      await put('outage', {}, undefined, consumerNode);
      publisher.publish('outage', '1');
      await assertRuns('outage', '1');

      await otherNats.stop();
      await eventually('the outage is reported', async () =>
        (await why('outage', consumerNode)).includes('is not being consumed'),
      );
      otherNats = await startNatsServer({ config, port, token });
      await until('NATS', () =>
        publisher
          .request('outage', '2', { ...withHeaders({ 'Nats-Msg-Id': '2' }), timeout: 500 })
          .catch(() => undefined),
      );

      await assertRuns('outage', '1', '2');
    });

  if (bySize({ quick: false, all: false, long: true }))
    test('a restored cluster resumes a stream after the last acknowledged message, and needs `jetstream-url` if the stream is on another NATS', async (t) => {
      const [args, file] = [['--jetstream-url', nats.url], join(directory, 'backup')];
      const oldNode = await startDevNode({ args });
      await addStream('restore');
      await put('restore', {}, undefined, oldNode);
      await publish('restore.a', '1');
      await assertRuns('restore', '1');
      assert.equal((await oldNode.cli('backup', file)).code, 0);
      await publish('restore.a', '2');
      await assertRuns('restore', '1', '2');
      await oldNode.stop();
      await publish('restore.a', '3');

      const emptyNode = await startDevNode({ environment: { PATH: process.env['PATH'] ?? '' } });
      const { code, error } = await emptyNode.cli('restore', file);
      assert.equal(code, 0, error);
      await eventually('the cause is reported', async () =>
        (await why('restore', emptyNode)).includes('set jetstream-url'),
      );
      await emptyNode.stop();
      const restored = await startDevNode({ args, directory: emptyNode.directory });
      t.after(() => restored.stop());

      await assertRuns('restore', '1', '2', '3');
    });
});
