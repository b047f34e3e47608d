/** Requests that outlast their token. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { whileValid } from '../../../src/api/access/authorize.ts';
import type { WorkerAnswer, WorkerAttemptSpec, WorkerCall } from '../../../src/api/workers/worker-call.ts';
import { NOTHING_CHANGED } from '../../../src/scheduler/storage/changes.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { jobView, NOW_MS } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const WORK_REQUEST = { worker: '0'.repeat(32), jobs: ['resize'] };
const TASK: WorkerAttemptSpec = {
  ...{ execution: 'e', run: 'r', job: 'resize', attempt: 1, fence: 1, scheduledAtMs: null },
  ...{ input: '"private"', parents: [], timeoutMs: null, isTriedAgain: false, enqueuedMs: 0, leaseMs: 15_000 },
};

/** A server on which every wait lasts until `release`, and a token that expires in ten seconds. */
async function waitingServer(permissions: object = { role: 'operator' }) {
  const clock = new VirtualClock(NOW_MS);
  const workerCalls: WorkerCall[] = [];
  const abandoned: WorkerCall[] = [];
  let release = (): void => {};
  const gate = new Promise<void>((resolve) => {
    release = resolve;
  });
  const work = async (call: WorkerCall): Promise<WorkerAnswer> => {
    workerCalls.push(call);
    if (!call.isLeaving) await gate;
    return { place: 's.1', start: [TASK], stop: [], done: [], validMs: 10_000 };
  };
  const { call, backend, context } = setup({
    clock,
    workers: {
      call: work,
      attach: () => assert.fail('unexpected stream'),
      abandon: (call) => void abandoned.push(call),
    },
  });
  backend.gate = gate;
  const assignToTeam = (team: string): void => {
    const view = jobView('resize');
    backend.stored.set('resize', { ...view, job: { ...view.job, executor: 'worker', metadata: { team } } });
  };
  assignToTeam('images');
  const created = await call('POST', '/v1/tokens/box', { ...permissions, expires: '10s' });
  const headers = { authorization: `Bearer ${String(at(created.json, 'token'))}` };
  /** Returns once the request is waiting. */
  const wait = async (method: string, url: string, body?: unknown) => {
    const reply = call(method, url, body, headers);
    while (context.waiting.count + workerCalls.length === 0) await new Promise(setImmediate);
    return { reply };
  };
  return { call, backend, context, clock, workerCalls, abandoned, release, assignToTeam, wait };
}

type Server = Awaited<ReturnType<typeof waitingServer>>;

const INVALIDATIONS: Readonly<Record<string, (server: Server) => unknown>> = {
  'is revoked here': ({ call }) => call('DELETE', '/v1/tokens/box'),
  'is revoked on another server': ({ backend }) => {
    backend.records.delete('box');
    backend.tokens.recordsIndex = () => Number.MAX_SAFE_INTEGER;
    for (const listener of backend.listeners) listener({ ...NOTHING_CHANGED, cluster: true }, backend.index);
  },
  expires: ({ clock }) => clock.advance(10_000),
};

for (const [invalidation, invalidate] of Object.entries(INVALIDATIONS)) {
  for (const [method, url, body] of [
    ['POST', '/v1/work', WORK_REQUEST],
    ['POST', '/v1/jobs/resize/run', undefined],
    ['GET', '/v1/runs/0-2a-s1795608000000?wait=20s', undefined],
  ] as const) {
    test(`a waiting ${method} ${url} fails at once when its token ${invalidation}`, async () => {
      const server = await waitingServer();
      const { reply } = await server.wait(method, url, body);

      await invalidate(server);

      const { status, text } = await reply;
      assert.equal(status, 401);
      assert.match(text, invalidation === 'expires' ? /token box expired/ : /may have been revoked/);
      assert.equal(text.includes('is not undone'), url.endsWith('/run'));
    });
  }
}

test('a waiting worker is deregistered when its token is revoked, so that no run is assigned to it', async () => {
  const server = await waitingServer();
  const { reply } = await server.wait('POST', '/v1/work', WORK_REQUEST);

  await server.call('DELETE', '/v1/tokens/box');

  assert.equal((await reply).status, 401);
  assert.deepEqual(
    server.workerCalls.map(({ isLeaving }) => isLeaving),
    [false, true],
  );
});

test('revoking a token warns only if it is in use', async () => {
  const server = await waitingServer();
  await server.call('POST', '/v1/tokens/other', { role: 'viewer' });
  const { reply } = await server.wait('POST', '/v1/work', WORK_REQUEST);

  const unused = await server.call('DELETE', '/v1/tokens/other');
  const used = await server.call('DELETE', '/v1/tokens/box');
  await reply;

  assert.equal(unused.headers['carillon-warning'], undefined);
  assert.match(String(used.headers['carillon-warning']), /token 'box' was in use by at least 1 connection/);
});

test('a waiting worker is not disturbed when another token is revoked', async () => {
  const server = await waitingServer();
  await server.call('POST', '/v1/tokens/other', { role: 'viewer' });
  const { reply } = await server.wait('POST', '/v1/work', WORK_REQUEST);

  await server.call('DELETE', '/v1/tokens/other');
  server.release();

  assert.equal(at((await reply).json, 'start.0.input'), 'private');
});

test('a waiting worker gets no run of a job that has moved to another team', async () => {
  const server = await waitingServer({ role: 'runner', labels: { team: 'images' } });
  const { reply } = await server.wait('POST', '/v1/work', WORK_REQUEST);

  server.assignToTeam('payroll');
  server.release();

  assert.equal((await reply).status, 403);
  assert.deepEqual(server.abandoned, server.workerCalls.slice(0, 1));
});

test('a download fails at the first chunk after its token was revoked', async () => {
  const { call, backend, context } = await waitingServer({ role: 'admin' });
  const [token] = await backend.tokens.list();
  assert.ok(token !== undefined);
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (;;) yield new Uint8Array(1);
  }
  const request = { query: {}, body: new Uint8Array(), name: '', id: '', rights: { role: 'admin', token } } as const;
  const { file } = whileValid(context, request, { status: 200, headers: {}, body: null, file: chunks() });
  assert.equal((await file?.next())?.done, false);

  await call('DELETE', '/v1/tokens/box');

  await assert.rejects(async () => file?.next(), { code: 'unauthorized' });
});
