/**
 * The client library over HTTP and NATS, against a fake backend. `door` is the NATS address at which the API is served.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { type Connection, connect, RefusedRunsError } from 'carillon';
import { OPERATIONS } from '../../src/api/operation-table.ts';
import type { ApiContext } from '../../src/api/request.ts';
import { createHttpTransport } from '../../src/api/transports/fastify-http.ts';
import { parseNatsAddress } from '../../src/api/transports/nats-address.ts';
import { startNatsService } from '../../src/api/transports/nats-service.ts';
import { schemaMismatches } from '../../src/base/json/schema-mismatches.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import { FakeBackend, fakeContext, jobView, runView } from '../api/fake-backend.ts';
import { WorkerServers } from '../api/workers/worker-servers.ts';
import { freePort } from '../helpers/free-port.ts';
import { startLossyProxy } from '../helpers/lossy-proxy.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';

const API_TOKEN = 'a-token-that-nobody-guesses';

interface TestServer {
  readonly backend: FakeBackend;
  readonly url: string;
}

async function serveHttp(overrides: Partial<ApiContext> = {}): Promise<TestServer> {
  const backend = new FakeBackend();
  const context = fakeContext(backend, { clock: new SystemClock({ unref: true }), ...overrides });
  const transport = createHttpTransport({ context, nodeName: 'alpha', version: '0.1.0', apiToken: API_TOKEN });
  after(() => transport.close(0));
  return { backend, url: await transport.listen({ host: '127.0.0.1', port: 0 }) };
}

async function serveNats(overrides: Partial<ApiContext> = {}): Promise<TestServer> {
  const nats = await startNatsServer();
  after(() => nats.stop());
  const backend = new FakeBackend();
  const context = fakeContext(backend, { clock: new SystemClock({ unref: true }), ...overrides });
  const door = parseNatsAddress(nats.url);
  const service = startNatsService({ context, cluster: 'dev', nodeName: 'alpha', version: '0.1.0', door });
  after(() => service.stop(0));
  await service.connected;
  return { backend, url: nats.url };
}

async function open(url: string): Promise<Connection> {
  const carillon = await connect(url, { token: `${API_TOKEN}\n` });
  after(() => carillon.close());
  return carillon;
}

test("a worker's poll is abandoned when its connection closes", async () => {
  const registry = new EventEmitter();
  const workers: ApiContext['workers'] = {
    call: ({ id }) => new Promise(() => registry.emit('call', id)),
    attach: () => assert.fail('unexpected stream'),
    abandon: ({ id }) => void registry.emit('abandon', id),
  };
  const { backend, url } = await serveHttp({ workers });
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, executor: 'worker' } });
  const connection = new AbortController();
  const body = JSON.stringify({ worker: '0'.repeat(32), jobs: ['a'] });
  const headers = { authorization: `Bearer ${API_TOKEN}` };
  fetch(`${url}/v1/work`, { method: 'POST', headers, body, signal: connection.signal }).catch(() => {});
  const called = await once(registry, 'call');

  connection.abort();

  assert.deepEqual(await once(registry, 'abandon'), called);
});

for (const [protocol, serve] of [
  ['HTTP', serveHttp],
  ['NATS', serveNats],
] as const) {
  test(`closing a connection over ${protocol} stops its workers after they have reported their results`, async () => {
    const servers = new WorkerServers();
    const { backend, url } = await serve({ workers: servers.on() });
    const view = jobView('a');
    backend.stored.set('a', { ...view, job: { ...view.job, executor: 'worker' } });
    const carillon = await connect(url, { token: API_TOKEN, cluster: 'dev' });
    let finish: (value: string) => void = () => {};
    const started = new Promise<void>((resolve) => {
      carillon.work('a', () => {
        resolve();
        return new Promise((resolveHandler) => {
          finish = resolveHandler;
        });
      });
    });
    while (servers.rows.size === 0) await servers.advance(0);
    servers.assign('e', null, [...servers.rows.keys()][0]);
    await started;

    const closed = carillon.close();
    finish('done');
    await closed;

    assert.deepEqual([servers.finishes.map(({ result }) => result), servers.presence], [['"done"'], 'leaving']);
  });

  test(`a client over ${protocol} can save, run and list a job and read its output, and gets complete responses`, async () => {
    const { backend, url } = await serve();
    const carillon = await open(url);

    const stored = await carillon.put({ name: 'a', schedule: '@manually', command: 'date', targets: 1 });
    const { state, executions } = await carillon.run('a');
    const id = await carillon.start('a', { env: { LEVEL: 'full' } });
    const [run] = [...backend.finished.keys()];
    const finishedRun = await carillon.wait(run ?? '');
    const printed: string[] = [];
    for await (const event of carillon.logs(finishedRun.id)) if (event.type === 'output') printed.push(event.text);
    const job = await carillon.call('get', { name: 'a' });
    const jobs: string[] = [];
    for await (const { name } of carillon.each('list', { query: { metadata: { team: 'db' } } })) jobs.push(name);

    assert.equal(stored.name, 'a');
    assert.deepEqual([state, executions.length, finishedRun.state], ['succeeded', 1, 'succeeded']);
    assert.equal(id, '0-2a-hrun1');
    const intent = backend.submissions.at(-1)?.intent;
    assert.equal(intent?.type === 'run-job' && intent.change?.executorConfig?.['env'], 'LEVEL=full');
    assert.deepEqual(printed, ['hello\n']);
    assert.deepEqual(schemaMismatches(OPERATIONS.get.answer.schema, job), []);
    assert.deepEqual(jobs, ['a']);
    assert.deepEqual({ ...backend.filter?.metadata }, { team: 'db' });
  });

  test(`a client over ${protocol} is refused for unknown fields`, async () => {
    const { backend, url } = await serve();
    backend.stored.set('a', jobView('a'));
    const carillon = await open(url);
    const job = { name: 'a', schedule: '@daily', command: 'true', attempts: 3 };

    await assert.rejects(carillon.run('a', { order: 17 } as object), { code: 'invalid', message: /order/ });
    await assert.rejects(carillon.put(job), { code: 'invalid', message: /attempts.*retries, which excludes/ });
    assert.deepEqual(backend.submissions, []);
  });

  test(`a request over ${protocol} that is too large is rejected without retries`, async () => {
    const { url } = await serve();
    const carillon = await open(url);

    await assert.rejects(carillon.start('a', { payload: 'x'.repeat(2_200_000) }), { code: 'too-large' });
  });

  test(`a client over ${protocol} receives change events and coded errors`, async () => {
    const { url } = await serve();
    const carillon = await open(url);

    const first = await carillon.events().next();

    assert.deepEqual(first.value, { type: 'change', jobs: 'all', nodes: true, cluster: true });
    await assert.rejects(carillon.run('nobody'), { name: 'CodedError', code: 'not-found' });
    await assert.rejects(carillon.call('get'), { code: /invalid|not-found/ });
  });
}

for (const [protocol, serve] of [
  ['HTTP', serveHttp],
  ['NATS', serveNats],
] as const) {
  test(`a program using ${protocol} exits when its work is done, without closing the connection`, async () => {
    const { backend, url } = await serve();
    backend.stored.set('a', jobView('a'));
    const program = `
      import { connect } from 'carillon';
      const carillon = await connect(${JSON.stringify(url)}, { token: ${JSON.stringify(API_TOKEN)} });
      const { state } = await carillon.run('a');
      console.log(state);`;

    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
      cwd: projectRoot(),
    });

    assert.equal(stdout, 'succeeded\n');
  });
}

test('a program using NATS reconnects after an outage, and can exit during one', async () => {
  const nats = await startNatsServer();
  const serveAt = async (address: string) => {
    const context = fakeContext(new FakeBackend(), { clock: new SystemClock({ unref: true }) });
    const door = parseNatsAddress(address);
    const service = startNatsService({ context, cluster: 'dev', nodeName: 'alpha', version: '0.1.0', door });
    after(() => service.stop(0));
    await service.connected;
  };
  await serveAt(nats.url);
  const program = `
    import { connect } from 'carillon';
    const carillon = await connect(${JSON.stringify(nats.url)});
    console.log('idle');
    await new Promise((resolve) => process.stdin.once('data', resolve));
    const jobs = await carillon.call('list');
    console.log(jobs.length);
    await new Promise((resolve) => process.stdin.once('data', resolve));
    process.stdin.destroy();`;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: projectRoot(),
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exited = once(child, 'exit');

  await once(child.stdout, 'data');
  await nats.stop('SIGKILL');
  const restartedNats = await startNatsServer({ port: nats.port, token: nats.token });
  child.stdin.write('list\n');
  const [listed] = await once(child.stdout, 'data');
  await restartedNats.stop('SIGKILL');
  child.stdin.write('end\n');

  assert.equal(String(listed), '0\n');
  assert.deepEqual(await exited, [0, null]);
});

test('`call()` accepts path, query and body parameters in one flat object', async () => {
  const { backend, url } = await serveHttp();
  backend.stored.set('a', jobView('a'));
  const warnings: string[] = [];
  const carillon = await connect(url, { token: API_TOKEN, note: (text) => warnings.push(text) });
  after(() => carillon.close());

  await carillon.call('list', { metadata: { team: 'db' }, q: 'back' });
  await carillon.call('run', { name: 'a', env: { LEVEL: 'full' } });

  assert.deepEqual([{ ...backend.filter?.metadata }, backend.filter?.text], [{ team: 'db' }, 'back']);
  const intent = backend.submissions.at(-1)?.intent;
  assert.equal(intent?.type === 'run-job' && intent.change?.executorConfig?.['env'], 'LEVEL=full');
  assert.deepEqual(warnings, []);
});

test('`call()` rejects an unknown or misspelt field, because ignoring it could widen the effect of the operation', async () => {
  const { backend, url } = await serveHttp();
  backend.stored.set('a', jobView('a'));
  const warnings: string[] = [];
  const carillon = await connect(url, { token: API_TOKEN, note: (text) => warnings.push(text) });
  after(() => carillon.close());
  const table = [
    ['run-again', { jbo: 'remind' }, /^run-again: unknown members: jbo \(did you mean job\?\)/],
    ['run-again', { id: '17' }, /^run-again: unknown members: id;/],
    ['pause', { name: 'a', untill: '2h' }, /^pause: unknown members: untill \(did you mean until\?\)/],
    ['run', { name: 'a', dely: '2d' }, /^run: unknown members: dely \(did you mean delay\?\)/],
    ['run', { name: 'a', customer: 7 }, /^run: unknown members: customer;/],
    ['run', { name: 'a', body: { dely: '2d' } }, /dely.*delay/],
    ['run-mayn', {}, /^there is no operation run-mayn \(did you mean run-many\?\)$/],
  ] as const;

  for (const [operation, call, message] of table)
    await assert.rejects(carillon.call(operation as 'run', call as object), { code: 'invalid', message });
  assert.deepEqual(backend.submissions, []);

  // Applications may pass a whole job from a response.
  const [job] = await carillon.call('list');
  await carillon.call('run', job);

  assert.deepEqual(
    backend.submissions.map(({ intent }) => intent),
    [{ type: 'run-job', name: 'a' }],
  );
  assert.deepEqual(warnings, []);
});

test('a call whose response is lost is retried with the same request ID', async () => {
  const { backend, url } = await serveHttp();
  backend.stored.set('a', jobView('a'));
  const proxy = await startLossyProxy(url);
  after(() => proxy.close());
  const carillon = await open(proxy.url);

  const { state } = await carillon.run('a');

  assert.equal(state, 'succeeded');
  assert.deepEqual(proxy.lost, ['POST /v1/jobs/a/run']);
  assert.equal(backend.submissions.length, 2);
  assert.equal(backend.submissions[0]?.requestId, backend.submissions[1]?.requestId);
});

test('the health call returns an unhealthy status instead of throwing', async () => {
  const { backend, url } = await serveHttp();
  backend.isHealthy = false;
  const carillon = await open(url);

  const { status, issues } = await carillon.call('health');

  assert.deepEqual([status, issues], ['unhealthy', ['leader: no leader for 6 s']]);
});

test('`connect()` fails immediately if no server responds, and the error explains what to configure', async () => {
  const address = `127.0.0.1:${await freePort()}`;

  await assert.rejects(connect(`http://${address}`), {
    code: 'no-leader',
    message: /nothing listens there \(ECONNREFUSED\); is a node running there\? Set the url of connect\(\)$/,
  });
  await assert.rejects(connect(address), { code: 'invalid', message: /use http:\/\/host:8080/ });
});

test('closing a connection rejects the calls that are waiting for a server', async () => {
  const { url } = await serveHttp();
  const proxy = await startLossyProxy(url);
  const carillon = await connect(proxy.url, { token: API_TOKEN });
  proxy.close();

  const waiting = assert.rejects(carillon.call('list'), { code: /no-leader|outcome-unknown/ });
  await new Promise(setImmediate);
  await carillon.close();

  await waiting;
});

test('the HTTP client loads no third-party packages', () => {
  const loaded = new Set<string>();
  const thirdParty = new Set<string>();
  const load = (file: URL): void => {
    if (loaded.has(file.href)) return;
    loaded.add(file.href);
    assert.ok(existsSync(file), file.href);
    const imports = readFileSync(file, 'utf8').matchAll(/^(?:import|export) [^'"=;]*from '([^']+)';$/gm);
    for (const [, target = ''] of imports) {
      if (target.startsWith('.')) load(new URL(target, file));
      else if (!target.startsWith('node:')) thirdParty.add(target);
    }
  };

  for (const name of ['connect', 'http-client']) load(new URL(`../../src/client/${name}.js`, import.meta.url));

  assert.deepEqual([...thirdParty], []);
  assert.ok(loaded.size > 10);
});

test('startMany throws if a run is refused, and the error says which runs were accepted', async () => {
  const { backend, url } = await serveHttp();
  backend.stored.set('a', jobView('a'));
  const accepted = { type: 'run', run: runView('0-2a-hrun0', { state: 'pending' }) } as const;
  const overloaded = { type: 'refused', code: 'overloaded', message: 'the backlog is full' } as const;
  const responses = [[accepted], [accepted, overloaded]];
  backend.submit = async () => ({ type: 'runs', batch: 'm1', runs: responses.shift() ?? [] });
  const carillon = await connect(url, { token: API_TOKEN, note: () => {} });
  after(() => carillon.close());

  assert.deepEqual(await carillon.startMany('a', [{ payload: 1 }]), { batch: 'm1', ids: ['0-2a-hrun0'] });
  const error: unknown = await carillon.startMany('a', [{ payload: 1 }, { payload: 2 }]).catch((thrown) => thrown);

  assert.ok(error instanceof RefusedRunsError);
  assert.deepEqual(
    [error.code, error.ids, error.refused.map(({ index }) => index)],
    ['overloaded', ['0-2a-hrun0', null], [1]],
  );
});

test('CARILLON_TOKEN is not sent to an explicitly passed URL, which may belong to another cluster', async (t) => {
  const { url } = await serveHttp();
  const { env } = process;
  t.after(() => {
    process.env = env;
  });
  process.env = { ...env, CARILLON_URL: url, CARILLON_TOKEN: API_TOKEN };
  const [byDefault, explicit] = [await connect(), await connect(url)];
  t.after(() => Promise.all([byDefault.close(), explicit.close()]));

  assert.deepEqual(await byDefault.call('list'), []);
  await assert.rejects(explicit.call('list'), { code: 'unauthorized' });
});
