import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { carillon } from '../../cli.ts';

const RUNNING = { id: 'r1', state: 'running' };
const BATCH = { batch: 'm1', runs: [{ id: 'r1' }] };
const FINISHED = { runs: 1, succeeded: 1, failed: 0, cancelled: 0, missed: 0, ended_at: '2026-12-21T03:00:00Z' };
/** This error is not retried, so the command fails immediately. */
const UNAUTHORIZED = { code: 'unauthorized', detail: 'the token is unknown', status: 401 };

/** A server that gives these responses in turn. Null drops the connection. */
async function scriptedServer(...responses: (Readonly<Record<string, unknown>> | null)[]) {
  const requestHeaders: string[] = [];
  const server = createServer((request, response) => {
    requestHeaders.push(request.rawHeaders.join(' '));
    const reply = responses.shift();
    if (reply == null) response.socket?.destroy();
    else response.writeHead(Number(reply['status'] ?? 200), { Connection: 'close' }).end(JSON.stringify(reply));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  after(() => server.close());
  const env = { CARILLON_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  return {
    requestHeaders,
    cli: (...args: string[]) => carillon(args, { env, skipsPauses: true, input: '{}\n\n{}\n{}\n' }),
  };
}

test('`run wait` survives a server restart', async () => {
  const execution = { node_name: 'n1', outcome: 'succeeded', exit_code: 0, attempt: 1, output: 'hello\n' };
  const { cli } = await scriptedServer(RUNNING, null, null, { id: 'r1', state: 'succeeded', executions: [execution] });

  const { code, out } = await cli('run', 'wait', 'r1');

  assert.deepEqual([code, out], [0, 'hello\n']);
});

test('`run-many` sends its request ID, and keeps waiting across a server restart', async () => {
  const { cli, requestHeaders } = await scriptedServer(BATCH, null, null, FINISHED);

  const { code, out } = await cli('job', 'run-many', 'a', '--wait', '--request-id', 'import-7');

  assert.deepEqual([code, out], [0, 'r1\n']);
  assert.match(requestHeaders[0] ?? '', /import-7/);
});

test('`run-many` exits with status 1 and ends with a summary if runs are refused', async () => {
  const problem = { code: 'overloaded', detail: 'the backlog is full' };
  const { cli } = await scriptedServer({ batch: 'm1', runs: [{ problem }, { id: 'r1' }, { problem }] });

  const { code, out, error } = await cli('job', 'run-many', 'a');

  assert.deepEqual([code, out], [1, 'r1\n']);
  assert.match(error, /^standard input:1: the backlog is full\nstandard input:4: the backlog is full\n/);
  assert.match(error, /\nwarning: 2 of 3 runs were refused: 2 overloaded \(the backlog is full\)\n$/);
});

test('if waiting for runs fails, the CLI prints the command to resume waiting', async () => {
  const { cli } = await scriptedServer(RUNNING, UNAUTHORIZED, BATCH, UNAUTHORIZED, { ended_at: null }, FINISHED);

  const singleRun = await cli('run', 'wait', 'r1');
  const batchRun = await cli('job', 'run-many', 'a', '--wait');
  const resumedWait = await cli('run', 'wait', '--batch', 'm1');

  assert.deepEqual([singleRun.code, batchRun.code, resumedWait.code], [125, 125, 0]);
  assert.match(singleRun.error, /\nrun r1 may still be running; to wait for it: carillon run wait r1\n$/);
  assert.match(batchRun.error, /\nthe runs of batch m1 may still be running; .*: carillon run wait --batch m1\n$/);
  assert.match(resumedWait.error, /the run has ended: 1 succeeded/);
});

const WITH_FOLLOW_UP = { ...BATCH, follow_up: 'report' };

for (const [state, status] of [
  ['succeeded', 0],
  ['failed', 1],
] as const)
  test(`run-many --wait exits with status ${status} if the follow-up job (--then) has ${state}`, async () => {
    const waiting = { ...FINISHED, follow_up: { job: 'report', state: 'waiting', run: null } };
    const started = { ...FINISHED, follow_up: { job: 'report', state: 'started', run: 'r2' } };
    const { cli } = await scriptedServer(WITH_FOLLOW_UP, waiting, started, { id: 'r2', state });

    const { code, out, error } = await cli('job', 'run-many', 'a', '--then', 'report', '--wait');

    assert.deepEqual([code, out], [status, 'r1\n']);
    assert.match(error, new RegExp(`run r2 of job report has ended: ${state}`));
  });

test('`run wait --batch` exits with status 1 and says why if the follow-up job (--then) was refused', async () => {
  const problem = { code: 'conflict', detail: "job 'report' is disabled" };
  const batch = { ...FINISHED, follow_up: { job: 'report', state: 'refused', run: null, problem } };
  const { cli } = await scriptedServer(batch, batch);

  const { code, error } = await cli('run', 'wait', '--batch', 'm1');

  assert.equal(code, 1);
  assert.match(error, /job report did not start: job 'report' is disabled/);
});
