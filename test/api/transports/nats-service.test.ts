import assert from 'node:assert/strict';
import { after, mock, test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type ServiceInfo, Svcm } from '@nats-io/services';
import { connect, type Msg } from 'nats';
import { OPERATION_ENTRIES } from '../../../src/api/operation-table.ts';
import { parseNatsAddress } from '../../../src/api/transports/nats-address.ts';
import { startNatsService } from '../../../src/api/transports/nats-service.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { carillon } from '../../cli/cli.ts';
import { TestLog } from '../../cluster/nats-world.ts';
import { until } from '../../helpers/dev-node.ts';
import { startNatsServer } from '../../helpers/nats-server.ts';
import { attemptView, FakeBackend, fakeContext, GROUP, jobView, runView } from '../fake-backend.ts';
import { at } from '../http-transport.ts';
import { codeOf, natsFixture } from '../nats-transport.ts';

const DOCUMENT = '{"name": "job_name", "command": "/bin/true", "schedule": "@every 2m", "tags": {"my_role": "web:1"}}';

const { nats, setup, gauges } = natsFixture();

test('a basic Dkron job is stored verbatim, read, listed, toggled, run and deleted over NATS', async () => {
  const { request, backend } = await setup();

  const stored = await request('job.put', DOCUMENT, { 'Nats-Msg-Id': 'mine' });
  const found = await request('job.get', { name: 'job_name' });
  const list = await request('job.list', { metadata: { a: 'b' }, _start: 0, _end: 5, disabled: false });
  const toggled = await request('job.toggle', { name: 'job_name' });
  const runReply = await request('job.run', { name: 'job_name', timeout: '5s' });
  const nonWaiting = await request('job.run', { name: 'job_name', wait: false });
  const deleted = await request('job.delete', { name: 'job_name' });

  assert.equal(backend.submissions[0]?.requestId, 'mine');
  assert.equal(stored.headers?.get('Location'), '/v1/jobs/job_name');
  assert.deepEqual(stored.json(), found.json());
  assert.equal(at(found.json(), 'executor_config.command'), '/bin/true');
  assert.equal(list.headers?.get('X-Total-Count'), '1');
  assert.deepEqual({ ...backend.filter?.metadata }, { a: 'b' });
  assert.deepEqual([backend.filter?.end, backend.filter?.disabled], [5, 'false']);
  assert.equal(at(toggled.json(), 'disabled'), true);
  assert.match(runReply.string(), new RegExp(`"state":"succeeded".*"group":${GROUP},`));
  assert.deepEqual(Object.keys(at(nonWaiting.json(), 'run') as object), ['id', 'state', 'phase']);
  assert.equal(at(deleted.json(), 'name'), 'job_name');
});

test('every NATS API subject responds to a request', async () => {
  const { request, backend } = await setup();
  backend.stored.set('a', jobView('a'));
  backend.finished.set('r', { run: runView('r'), executions: [attemptView('r-0-1')], job: null });

  for (const [subject, id] of [
    ['job.executions', ''],
    ['job.execution', 'r-0-1'],
    ['job.run-get', 'r'],
    ['job.runs', ''],
    ['job.fires', ''],
    ['schedule.preview', ''],
    ['job.score', ''],
  ] as const) {
    const reply = await request(subject, { name: 'a', id });
    assert.equal(codeOf(reply), '', `${subject}: ${reply.string()}`);
  }
  for (const subject of ['job.busy', 'job.starts', 'job.list', 'cluster.members', 'cluster.leader', 'cluster.health']) {
    const reply = await request(subject);
    assert.equal(codeOf(reply), '', `${subject}: ${reply.string()}`);
  }
});

for (const [what, subject, body, code] of [
  ['broken JSON', 'job.put', '{', '400'],
  ['an empty put', 'job.put', undefined, '400'],
  ['a bad schedule', 'job.put', { name: 'a', schedule: '61 * * * *', command: 'x' }, '400'],
  ['a list as request', 'job.get', [], '400'],
  ['a non-string name', 'job.get', { name: 7 }, '400'],
  ['a bad query', 'job.list', { _sort: 'color' }, '400'],
  ['an unknown job', 'job.get', { name: 'nobody' }, '404'],
] as const) {
  test(`${what} returns NATS service error ${code} with problem details in the body`, async () => {
    const { request } = await setup();

    const reply = await request(subject, body);

    assert.equal(codeOf(reply), code);
    assert.equal(at(reply.json(), 'status'), Number(code));
    assert.equal(reply.headers?.get('Nats-Service-Error'), at(reply.json(), 'detail'));
  });
}

test('a response that cannot be serialised becomes a 500, and the cause is logged', async () => {
  const log = new TestLog();
  const { request, backend } = await setup({ log });
  // A circular job stands in for an unforeseen bug.
  const circular: Record<string, Json> = {};
  circular['self'] = circular;
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, executorConfig: circular } });

  const reply = await request('job.get', { name: 'a' });

  assert.equal(codeOf(reply), '500');
  assert.equal(at(reply.json(), 'code'), 'internal');
  assert.match(String(log.lines.find(({ level }) => level === 'error')?.fields['error']), /RangeError/);
});

test('a write with an unknown field is refused, and a read has a warning header', async () => {
  const { request } = await setup();

  const reply = await request('job.put', { name: 'a', schedule: '@hourly', command: 'x', targets: 1, comand: 1 });
  const paused = await request('job.pause', { all: true, dry_run: true });
  const listed = await request('job.list', { stauts: 'failed' });

  assert.match(reply.headers?.get('Nats-Service-Error') ?? '', /^job a: comand: is not a field of a job/);
  assert.match(paused.headers?.get('Nats-Service-Error') ?? '', /^unknown field: dry_run/);
  assert.equal(listed.headers?.get('Carillon-Warning'), 'unknown fields were ignored: stauts (did you mean status?)');
});

test('a response too large for NATS gives an error that recommends pagination', async () => {
  const { request, backend } = await setup();
  for (let n = 0; n < 100; n += 1) backend.stored.set(`job-${n}`, jobView(`job-${n}`));

  const all = await request('job.list', {});
  const page = await request('job.list', { _start: 0, _end: 25 });

  assert.equal(codeOf(all), '413');
  assert.match(String(at(all.json(), 'detail')), /_start and _end/);
  assert.equal((page.json() as unknown[]).length, 25);
});

test('run output too large for NATS is truncated to its tail', async () => {
  const { request, backend } = await setup();
  backend.stored.set('a', jobView('a'));
  backend.shape = { outputTail: `${'\u0001'.repeat(60_000)}the end` };

  const reply = await request('job.run', { name: 'a' });

  assert.equal(codeOf(reply), '');
  assert.match(String(at(reply.json(), 'run.executions.0.output')), /the end$/);
  assert.match(reply.headers?.get('Carillon-Warning') ?? '', /outputs are truncated/);
});

test('waiting for a long run does not block other requests', async () => {
  const { request, backend } = await setup();
  backend.stored.set('a', jobView('a'));
  let release = (): void => {};
  backend.gate = new Promise((resolve) => {
    release = resolve;
  });

  const running = request('job.run', { name: 'a' });
  const found = await request('job.get', { name: 'a' });
  release();
  const ended = await running;

  assert.equal(at(found.json(), 'name'), 'a');
  assert.equal(at(ended.json(), 'run.state'), 'succeeded');
});

test('the service responds to NATS service discovery', async () => {
  const { cluster } = await setup();

  // The client stops collecting at a gap between responses, so repeat the request.
  const infos: ServiceInfo[] = [];
  const isThisCluster = ({ description }: ServiceInfo): boolean => description.endsWith(`cluster ${cluster}`);
  for (let tries = 0; tries < 10 && !infos.some(isThisCluster); tries += 1) {
    for await (const info of await new Svcm(nats.client).client().info('carillon')) infos.push(info);
  }

  const serviceInfo = infos.find(isThisCluster);
  const subjects = serviceInfo?.endpoints.map((endpoint) => endpoint.subject);
  assert.deepEqual(
    subjects,
    OPERATION_ENTRIES.flatMap(([, { nats }]) => nats ?? []).map((subject) => `carillon.${cluster}.api.${subject}`),
  );
  assert.equal(serviceInfo?.endpoints[0]?.queue_group, `carillon-${cluster}`);
});

test('a server leaves the NATS queue group while it is not ready, and rejoins once it is ready', async () => {
  const { request, service } = await setup();

  service.setReady(false);
  await assert.rejects(async () => {
    for (;;) await request('cluster.health');
  }, /no responders/i);
  service.setReady(true);

  let reply: Msg | undefined;
  while (reply === undefined) reply = await request('cluster.health').catch(() => undefined);
  assert.equal(at(reply.json(), 'status'), 'healthy');
});

test('a service that has ended is not kept in memory', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  const add = mock.method(Svcm.prototype, 'add');
  const { service, request } = await setup();
  const serviceRef = new WeakRef((await add.mock.calls[0]?.result) ?? {});
  add.mock.restore();
  add.mock.resetCalls();

  service.setReady(false);

  await until('the service is garbage-collected', async () => {
    collectGarbage();
    return serviceRef.deref() === undefined ? true : undefined;
  });
  await assert.rejects(request('cluster.health'), /no responders/i);
});

test('stopping the service completes pending requests, then closes the connection', async () => {
  const { request, service, backend } = await setup();
  backend.stored.set('a', jobView('a'));
  let release = (): void => {};
  backend.gate = new Promise((resolve) => {
    release = resolve;
  });
  const running = request('job.run', { name: 'a' });
  while (backend.submissions.length === 0) await new Promise(setImmediate);

  const stopped = service.stop(5_000);
  release();

  assert.equal(at((await running).json(), 'run.state'), 'succeeded');
  await stopped;
  await assert.rejects(request('cluster.health'), /no responders/i);
  assert.deepEqual([gauges.includes(1), gauges.at(-1)], [true, 0]);
});

test('a stopping server tells a polling worker to retry', async () => {
  let onPoll = (): void => {};
  const isPolling = new Promise<void>((resolve) => {
    onPoll = resolve;
  });
  const workers = {
    call: () => new Promise<never>(() => onPoll()),
    attach: () => assert.fail('unexpected stream'),
    abandon() {},
  };
  const { request, service, backend } = await setup({ workers });
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, executor: 'worker' } });
  const poll = request('job.work', { worker: '0'.repeat(32), jobs: ['a'], wait: '10s' });
  await Promise.race([isPolling, poll]);

  await service.stop(0);

  assert.match((await poll).string(), /shutting down; retry/);
  assert.equal(codeOf(await poll), '503');
});

test('the command line works over NATS as over HTTP', async () => {
  const { backend, cluster } = await setup();
  const env = { CARILLON_URL: nats.server.url, CARILLON_CLUSTER: cluster };

  const put = await carillon(['job', 'put', '-'], { env, input: DOCUMENT });
  const run = await carillon(['job', 'run', 'job_name'], { env });
  const list = await carillon(['job', 'list', '--metadata', 'x=y'], { env });
  const { metadata } = backend.filter ?? {};
  const missing = await carillon(['job', 'get', 'nobody'], { env });
  const wrongCluster = await carillon(['health', '--cluster', 'nowhere'], { env });

  assert.deepEqual([put.code, put.error], [0, '']);
  assert.deepEqual([run.code, run.out], [0, 'hello\n']);
  assert.match(list.out, /^job_name {2}@every 2m/m);
  assert.deepEqual({ ...metadata }, { x: 'y' });
  assert.deepEqual(
    [missing.code, missing.error],
    [125, `carillon: there is no job 'nobody'; carillon job list shows all\n`],
  );
  assert.match(wrongCluster.error, /no server answers at .* cluster nowhere/);
  assert.equal(wrongCluster.code, 125);
});

test('when NATS comes up, a disconnected service resumes and a never-connected one starts', async () => {
  const first = await startNatsServer();
  const { port, token } = first;
  const createService = (cluster: string) =>
    startNatsService({
      context: fakeContext(new FakeBackend(), { clock: new SystemClock({ unref: true }) }),
      cluster,
      nodeName: 'alpha',
      version: '0.1.0',
      door: parseNatsAddress(first.url),
    });
  const early = createService('early');
  await early.connected;
  await first.stop('SIGKILL');
  const late = createService('late');

  const second = await startNatsServer({ port, token });
  await late.connected;
  const client = await connect({ servers: `127.0.0.1:${port}`, token });
  const requestHealth = (cluster: string) =>
    client.request(`carillon.${cluster}.api.cluster.health`, '', { timeout: 5_000 });
  let reply: Msg | undefined;
  while (reply === undefined) reply = await requestHealth('early').catch(() => undefined);

  assert.equal(at(reply.json(), 'status'), 'healthy');
  assert.equal(at((await requestHealth('late')).json(), 'status'), 'healthy');
  await Promise.all([early.stop(0), late.stop(0), client.close()]);
  await second.stop();
});

test('NATS is reported as unreachable if it dies right after connecting', async () => {
  const server = await startNatsServer();
  const log = new TestLog();
  const gauge = (_name: string, value: number): void => void (value === 1 && process.kill(server.pid, 'SIGKILL'));
  const metrics = { count() {}, observe() {}, gauge };
  const context = fakeContext(new FakeBackend(), { clock: new SystemClock({ unref: true }), metrics, log });
  const address = parseNatsAddress(server.url);
  const service = startNatsService({ context, cluster: 'x', nodeName: 'a', version: '0.1.0', door: address });
  after(() => service.stop(0));

  await log.has('NATS is unreachable');
  await server.stop();
});

test('stopping before the first connection ends the connection attempts', async () => {
  const context = fakeContext(new FakeBackend(), { clock: new SystemClock({ unref: true }) });
  const address = parseNatsAddress('nats://127.0.0.1:9');
  const service = startNatsService({ context, cluster: 'x', nodeName: 'a', version: '0.1.0', door: address });

  await service.stop(0);
});

test('stopping respects its timeout when NATS is frozen', async () => {
  const server = await startNatsServer();
  const context = fakeContext(new FakeBackend(), { clock: new SystemClock({ unref: true }) });
  const address = parseNatsAddress(server.url);
  const service = startNatsService({ context, cluster: 'x', nodeName: 'a', version: '0.1.0', door: address });
  await service.connected;
  process.kill(server.pid, 'SIGSTOP');

  const startedMs = performance.now();
  await service.stop(0);
  const tookMs = performance.now() - startedMs;
  await server.stop('SIGKILL');

  // Waiting for two connection attempts would take 6 s.
  assert.ok(tookMs < 5_000, `it took ${tookMs} ms`);
});

/** A NATS configuration in which `carillon` may subscribe to these subjects, and `admin` may do anything. */
function configAllowing(...subjects: readonly string[]): string {
  const allowedSubjects = ['_INBOX.>', '$SRV.>', ...subjects].map((subject) => `"${subject}"`).join(', ');
  return `authorization { users: [
    { user: carillon, password: x, permissions: { publish: ">", subscribe: [${allowedSubjects}] } }
    { user: admin, password: x }
  ] }`;
}

/** Starts a service as `carillon` on its own NATS server, with a virtual clock and a health request. */
async function restrictedSetup(config: string) {
  const server = await startNatsServer({ config });
  const servers = `127.0.0.1:${server.port}`;
  const [clock, log] = [new VirtualClock(), new TestLog()];
  const service = startNatsService({
    context: fakeContext(new FakeBackend(), { clock, log }),
    cluster: 'own',
    nodeName: 'alpha',
    version: '0.1.0',
    door: { servers: [servers], user: 'carillon', password: 'x' },
  });
  after(async () => {
    await service.stop(0);
    await server.stop();
  });
  const health = async (): Promise<Msg> => {
    const admin = await connect({ servers, user: 'admin', pass: 'x' });
    try {
      return await admin.request('carillon.own.api.cluster.health', '');
    } finally {
      await admin.close();
    }
  };
  return { server, clock, log, service, health };
}

test('a service denied by NATS permissions is restarted until it is permitted', async () => {
  const { server, clock, log, service, health } = await restrictedSetup(configAllowing());
  await service.connected;
  await log.has('the NATS service has stopped: restarting it in 5 s');
  await assert.rejects(health(), /no responders/i);
  const warnings = log.lines.filter(({ level }) => level === 'warn');
  await server.reload(configAllowing('carillon.own.api.>'));

  clock.advance(5_000);
  await log.has('the NATS service is responding again');

  assert.equal(at((await health()).json(), 'status'), 'healthy');
  assert.equal(warnings.length, 1);
  assert.match(String(warnings[0]?.fields['error']), /Permissions Violation for Subscription to "carillon\.own\.api/);
});

test('a running service that loses a permission recovers when it is restored', async () => {
  const { server, clock, log, service, health } = await restrictedSetup(configAllowing('carillon.own.api.>'));
  await service.connected;
  assert.equal(at((await health()).json(), 'status'), 'healthy');
  await server.reload(configAllowing('carillon.own.api.job.>'));
  await log.has('the NATS service has stopped');
  await server.reload(configAllowing('carillon.own.api.>'));

  clock.advance(5_000);
  await log.has('the NATS service is responding again');

  assert.equal(at((await health()).json(), 'status'), 'healthy');
});

test('a NATS service that has stopped is restarted as soon as NATS is reachable again', async () => {
  const { server, log, service, health } = await restrictedSetup(configAllowing());
  await service.connected;
  await log.has('the NATS service has stopped');
  await server.stop('SIGKILL');

  const next = await startNatsServer({ port: server.port, config: configAllowing('carillon.own.api.>') });
  after(() => next.stop());
  await log.has('the NATS service is responding again');

  assert.equal(at((await health()).json(), 'status'), 'healthy');
});

test('a lasting NATS outage is logged six times a minute, not at each attempt', async () => {
  const [clock, log] = [new VirtualClock(), new TestLog()];
  const context = fakeContext(new FakeBackend(), { clock, log });
  const address = parseNatsAddress('nats://127.0.0.1:9');
  const service = startNatsService({ context, cluster: 'x', nodeName: 'a', version: '0.1.0', door: address });
  after(() => service.stop(0));

  for (let tries = 1; tries <= 6; tries += 1) {
    while (log.lines.length < tries) await new Promise(setImmediate);
    clock.advance(1_000);
  }
  for (let turns = 0; turns < 1_000; turns += 1) {
    await new Promise(setImmediate);
    clock.advance(10);
  }

  assert.equal(log.lines.length, 6);
});

test('a long warning is truncated at the same limit as over HTTP', async () => {
  const { request } = await setup();
  const schedule = Array.from({ length: 20 }, (_, hour) => `* 5-49 ${hour} * * SUN`).join('\n');

  const stored = await request('job.put', { name: 'x', command: 'true', targets: 1, schedule });

  assert.match(stored.headers?.get('Carillon-Warning') ?? '', /^.{2033}\.\.\. \(truncated\)$/);
});
