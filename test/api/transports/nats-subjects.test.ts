/** Jobs triggered by NATS subjects, against a real NATS server. */
import assert from 'node:assert/strict';
import { connect, headers as createHeaders } from 'nats';
import { parseNatsAddress } from '../../../src/api/transports/nats-address.ts';
import { startNatsService } from '../../../src/api/transports/nats-service.ts';
import type { ValidationError } from '../../../src/base/errors.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { noMetrics } from '../../../src/base/telemetry.ts';
import { natsSubjects } from '../../../src/jobs/fields/start-fields.ts';
import type { RunOverrides } from '../../../src/jobs/run.ts';
import { payloadOptions } from '../../../src/jobs/runs/payload-options.ts';
import { ALL_CHANGED } from '../../../src/scheduler/storage/changes.ts';
import { until } from '../../helpers/dev-node.ts';
import { hasSubscriber, startNatsServer } from '../../helpers/nats-server.ts';
import { test } from '../../helpers/slow.ts';
import { FakeBackend, fakeContext } from '../fake-backend.ts';
import { codeOf, natsFixture } from '../nats-transport.ts';
import { jobView } from '../views.ts';

const { nats, setup } = natsFixture();

function put(backend: FakeBackend, name: string, subjects: readonly string[] | null): void {
  const view = jobView(name);
  const shell = { executor: 'shell', executorConfig: { command: 'cat' } };
  backend.stored.set(name, { ...view, job: { ...view.job, ...shell, natsSubjects: subjects } });
  backend.index += 1;
  for (const listener of backend.listeners) listener(ALL_CHANGED, backend.index);
}

/** The submitted messages, whether alone or in a batch. */
function eventsOf({ submissions }: FakeBackend) {
  return submissions.flatMap(({ intent, requestId }) => {
    if (intent.type === 'run-job') return [{ name: intent.name, change: intent.change, requestId }];
    if (intent.type !== 'run-jobs') return [];
    return (intent.events ?? []).map((event) => ({
      name: intent.name,
      change: event.change,
      requestId: 'requestId' in event ? event.requestId : '',
    }));
  });
}

/** The job and payload of each run that a message has started. */
function startedRuns(backend: FakeBackend): readonly string[] {
  return eventsOf(backend).map(({ name, change }) => `${name} ${payloadOf(change)}`);
}

function payloadOf(change: RunOverrides | undefined): string {
  return String(payloadOptions('http', {}, change?.payload ?? 'null')['body']);
}

async function untilStarted(backend: FakeBackend, count: number): Promise<readonly string[]> {
  return until(`${count} runs`, async () => (startedRuns(backend).length >= count ? startedRuns(backend) : undefined));
}

test('each message on a subject of a job starts one run with the message as its payload', async () => {
  const { backend } = await setup();
  put(backend, 'invoice', ['orders.*.paid']);
  put(backend, 'mail', ['letters.>']);
  const headers = createHeaders();
  headers.set('Nats-Msg-Id', 'order 7');

  await until('the server subscribes', async () =>
    (await hasSubscriber(nats.client, 'orders.0.paid')) ? true : undefined,
  );
  await untilStarted(backend, 1);
  const before = startedRuns(backend).length;
  for (const id of [1, 2]) nats.client.publish('orders.7.paid', `{"try": ${id}}`, { headers });
  nats.client.publish('letters.a.b', 'to ann');
  nats.client.publish('orders.7.created', 'nobody');
  const runs = (await untilStarted(backend, before + 3)).slice(before);

  assert.deepEqual(runs.toSorted(), ['invoice {"try":1}', 'invoice {"try":2}', 'mail to ann']);
  const ids = eventsOf(backend)
    .slice(before)
    .flatMap(({ name, requestId }) => (name === 'invoice' ? [requestId] : []));
  assert.equal(new Set(ids).size, 1);
});

test('a message that matches different subjects of several jobs starts each job once', async () => {
  const { backend } = await setup();
  put(backend, 'archive', ['sales.>']);
  put(backend, 'count', ['sales.*']);
  put(backend, 'greet', ['sales.new']);
  put(backend, 'last', ['closing']);
  await until('the server subscribes', async () => ((await hasSubscriber(nats.client, 'closing')) ? true : undefined));

  nats.client.publish('sales.new', 'ann');
  nats.client.publish('sales.new.abroad', 'bob');
  nats.client.publish('closing', 'now');
  await until('the last run', async () => (startedRuns(backend).includes('last now') ? true : undefined));

  const runs = startedRuns(backend).filter((run) => !run.startsWith('last '));
  assert.deepEqual(runs.toSorted(), ['archive ann', 'archive bob', 'count ann', 'greet ann']);
});

test('a message with a NUL among its first bytes is passed on', async () => {
  const { backend } = await setup();
  put(backend, 'meter', ['meter']);
  await until('the server subscribes', async () => ((await hasSubscriber(nats.client, 'meter')) ? true : undefined));
  await untilStarted(backend, 1);

  nats.client.publish('meter', Uint8Array.of(0xff, 0, 0x80, 1));
  nats.client.publish('meter', Uint8Array.of(8, 0, 16, 7));

  assert.equal((await untilStarted(backend, 2))[1], 'meter \x08\x00\x10\x07');
});

test('a server unsubscribes when it leaves the queue group, or when a job drops its subject', async () => {
  const { backend, service } = await setup();
  put(backend, 'a', ['a.x']);
  put(backend, 'b', ['b.x']);
  const untilSubscribed = (subject: string, expected: boolean) =>
    until(`${subject} has a subscriber: ${expected}`, async () =>
      (await hasSubscriber(nats.client, subject)) === expected ? true : undefined,
    );
  await untilSubscribed('a.x', true);
  await untilSubscribed('b.x', true);

  put(backend, 'a', null);
  await untilSubscribed('a.x', false);
  assert.ok(await hasSubscriber(nats.client, 'b.x'));
  service.setReady(false);
  await untilSubscribed('b.x', false);
});

test("a lagging server stops taking requests, but stays subscribed to the jobs' subjects", async () => {
  const { backend, service } = await setup();
  put(backend, 'late', ['late']);
  await until('the server subscribes', async () => (await hasSubscriber(nats.client, 'late')) || undefined);
  const { id } = (await nats.client.request('$SRV.PING.carillon')).json<{ id: string }>();

  service.setReady(false, true);
  await until('it has left', async () => !(await hasSubscriber(nats.client, `$SRV.PING.carillon.${id}`)) || undefined);

  assert.ok(await hasSubscriber(nats.client, 'late'));
});

test('a burst of 3,000 messages starts one run per message', { slow: true }, async () => {
  const { backend, request } = await setup();
  put(backend, 'burst', ['burst']);
  await until('the server subscribes', async () => ((await hasSubscriber(nats.client, 'burst')) ? true : undefined));
  await untilStarted(backend, 1);
  let release = (): void => {};
  const gate = new Promise<void>((resolve) => {
    release = resolve;
  });
  const submit = backend.submit.bind(backend);
  backend.submit = (submission) => gate.then(() => submit(submission));
  const payloads = Array.from({ length: 3_000 }, (_, index) => `n${index}`);

  for (const payload of payloads) nats.client.publish('burst', payload);
  // The server reads its connection in order, so it has the whole burst when it responds.
  await request('job.list');
  release();

  assert.deepEqual(
    (await untilStarted(backend, 3_001)).slice(1),
    payloads.map((payload) => `burst ${payload}`),
  );
});

test("a NATS request to a job's subject receives the created run or an error as its reply", async () => {
  const { backend } = await setup();
  put(backend, 'asked', ['asked']);
  await until('the server subscribes', async () => ((await hasSubscriber(nats.client, 'asked')) ? true : undefined));

  const accepted = await nats.client.request('asked', 'a', { timeout: 20_000 });
  backend.answer = { type: 'refused', code: 'conflict', message: 'another run is open' };
  const refused = await nats.client.request('asked', 'b', { timeout: 20_000 });

  const { job, run } = accepted.json<{ job: string; run: object }>();
  assert.deepEqual([codeOf(accepted), job, Object.keys(run)], ['', 'asked', ['id', 'state']]);
  assert.deepEqual([codeOf(refused), refused.headers?.get('Nats-Service-Error')], ['409', 'another run is open']);
  assert.equal(refused.json<{ code: string }>().code, 'conflict');
});

test("no reply is sent if the reply subject belongs to the cluster's API, where the reply would act as a request", async () => {
  const { backend, cluster } = await setup();
  put(backend, 'relay', ['relay']);
  await until('the server subscribes', async () => ((await hasSubscriber(nats.client, 'relay')) ? true : undefined));
  const reply = `carillon.${cluster}.api.job.list`;
  const requests = nats.client.subscribe(reply);

  nats.client.publish('relay', 'a', { reply });
  await nats.client.request('relay', 'b', { timeout: 20_000 });

  assert.ok(startedRuns(backend).includes('relay a'));
  assert.equal(requests.getReceived(), 0);
  requests.unsubscribe();
});

test('a lost connection is counted, since NATS does not say how many messages it discarded', {
  slow: true,
}, async (t) => {
  const server = await startNatsServer();
  const client = await connect({ servers: `127.0.0.1:${server.port}`, token: server.token, reconnect: false });
  const backend = new FakeBackend();
  let disconnects = 0;
  const count = (name: string, _labels?: object, by = 1): void => {
    if (name === 'carillon_nats_subject_disconnects_total') disconnects += by;
  };
  const context = fakeContext(backend, { clock: new SystemClock({ unref: true }), metrics: { ...noMetrics, count } });
  const address = parseNatsAddress(server.url);
  const service = startNatsService({ context, cluster: 'lost', nodeName: 'alpha', version: '0.1.0', door: address });
  t.after(() => service.stop(0));
  await service.connected;
  put(backend, 'lost', ['lost']);
  await until('the server subscribes', async () => ((await hasSubscriber(client, 'lost')) ? true : undefined));

  await server.stop('SIGKILL');

  assert.equal(await until('the disconnect is counted', async () => disconnects || undefined), 1);
});

test('reserved and malformed subjects are rejected with the allowed format', () => {
  const invalidSubjects: readonly (readonly [given: string, expected: RegExp])[] = [
    ['carillon.dev.api.job.run', /reserved for the cluster/],
    ['$SYS.>', /reserved for the cluster or for NATS/],
    ['>', /between the servers/],
    ['*.created', /between the servers/],
    ['orders..created', /not allowed/],
    ['orders.>.x', /not allowed/],
    ['orders.a*', /not allowed/],
  ];
  for (const [given, expected] of invalidSubjects) {
    const errors: ValidationError[] = [];
    assert.equal(natsSubjects.read(given, 'nats_subjects', errors), undefined);
    assert.match(String(errors[0]?.message), expected, given);
  }
  const validationErrors: ValidationError[] = [];
  assert.deepEqual(natsSubjects.read('orders.*, mail.>', 'nats_subjects', validationErrors), ['orders.*', 'mail.>']);
  assert.deepEqual(natsSubjects.read(['a', 'a.b'], 'nats_subjects', validationErrors), ['a', 'a.b']);
  assert.deepEqual(validationErrors, []);
});

test('a job with overlapping subjects is accepted', async () => {
  const { request } = await setup();

  for (const subjects of ['orders.*, orders.created', 'orders.>, orders.a.b']) {
    const job = { name: 'both', command: 'true', nats_subjects: subjects };
    assert.equal((await request('job.put', job)).json<{ name: string }>().name, 'both');
  }
});
