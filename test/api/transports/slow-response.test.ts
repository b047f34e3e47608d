import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { SILENCE_MS } from '../../../src/api/transports/http-streams.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { until } from '../../helpers/dev-node.ts';
import { jobView, NOW_MS, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

/** An HTTP server on a real port, where runs of job `a` last until `finishRun` is called. */
async function waitForRun(query = '', path = '/v1/jobs/a/run', body = '') {
  const clock = new VirtualClock(NOW_MS);
  const { backend, transport } = setup({ clock });
  for (const name of ['a', '_exec']) backend.stored.set(name, jobView(name));
  let finishRun = (): void => {};
  backend.gate = new Promise((resolve) => {
    finishRun = resolve;
  });
  const url = await transport.listen({ host: '127.0.0.1', port: 0 });
  after(() => {
    transport.instance.server.closeAllConnections();
    return transport.instance.close();
  });
  const client = new AbortController();
  const pendingResponse = fetch(`${url}${path}${query}`, { method: 'POST', body, signal: client.signal });
  pendingResponse.catch(() => {});
  await until('the run has started', async () => backend.submissions[0]);
  return { clock, backend, pendingResponse, client, finishRun: () => finishRun() };
}

test('a long wait for a run gets the headers early, then keep-alive spaces, then the run', async () => {
  const { clock, pendingResponse, finishRun } = await waitForRun('?pretty');

  clock.advance(SILENCE_MS);
  const response = await pendingResponse;
  clock.advance(3 * SILENCE_MS);
  finishRun();
  const text = await response.text();

  assert.deepEqual([response.status, response.headers.get('location')], [200, '/v1/jobs/a']);
  assert.match(response.headers.get('content-type') ?? '', /^application\/json/);
  assert.match(text, /^ {4}\{\n {4}"/);
  assert.equal(at(JSON.parse(text), 'run.state'), 'succeeded');
  assert.equal(clock.pending, 0);
});

test('a long wait for `exec` also gets keep-alives', async () => {
  const { clock, pendingResponse, finishRun } = await waitForRun('', '/v1/exec', '{"command": "uptime"}');

  clock.advance(SILENCE_MS);
  const response = await pendingResponse;
  finishRun();

  assert.deepEqual([response.status, response.headers.get('location')], [200, '/v1/jobs/_exec']);
  assert.equal(at(await response.json(), 'run.state'), 'succeeded');
});

test('a long wait for a cancellation also gets keep-alives', async () => {
  const { clock, backend, pendingResponse, finishRun } = await waitForRun('', '/v1/runs/0-2a-hrun0/stop');

  clock.advance(SILENCE_MS);
  const response = await pendingResponse;
  backend.finished.set('0-2a-hrun0', { run: runView('0-2a-hrun0', { state: 'cancelled' }), executions: [], job: null });
  finishRun();

  assert.deepEqual([response.status, response.headers.get('location')], [200, null]);
  assert.equal(at(await response.json(), 'run.state'), 'cancelled');
});

test("a long wait that times out returns the run's current state", async () => {
  const { clock, backend, pendingResponse, finishRun } = await waitForRun();
  backend.waitAnswer = { type: 'failed', code: 'deadline', message: 'it has not ended' };
  backend.runs.get = async (id) => ({ run: runView(id, { state: 'running' }), executions: [], job: null, index: 1 });

  clock.advance(SILENCE_MS);
  const response = await pendingResponse;
  clock.advance(60 * 60_000);
  finishRun();

  assert.equal(response.status, 200);
  assert.equal(at(await response.json(), 'run.state'), 'running');
});

test('a request with a timeout gets no keep-alives, so that its status can report the timeout', async () => {
  const { clock, backend, pendingResponse, finishRun } = await waitForRun('?timeout=10m');
  backend.waitAnswer = { type: 'failed', code: 'deadline', message: 'it has not ended' };

  clock.advance(10 * SILENCE_MS);
  finishRun();
  const response = await pendingResponse;

  assert.equal(response.status, 202);
  assert.match(await response.text(), /^\{/);
});

test('keep-alives stop when the client disconnects', async () => {
  const { clock, pendingResponse, client } = await waitForRun();
  clock.advance(SILENCE_MS);
  await pendingResponse;

  client.abort();

  await until('no timer is left', async () => (clock.pending === 0 ? true : undefined));
});
