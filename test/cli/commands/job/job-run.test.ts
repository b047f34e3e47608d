/** `job run` against a fake backend. `backend.shape` overrides fields of the attempts that the backend returns. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { GROUP, jobView, runView } from '../../../api/fake-backend.ts';
import { at } from '../../../api/http-transport.ts';
import { hashedRunId } from '../../../jobs/hashed-run-id.ts';
import { carillon, serve, spawnCarillon } from '../../cli.ts';

test('truncated output starts at a whole line, and stderr says how much is missing', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.shape = { id: 'cut-0-1', outputTail: 'f a line\nwhole\nlast\n', outputBytes: 300_000 };

  const run = await cli(['job', 'run', 'a', '--wait']);
  const listed = await cli(['job', 'executions', 'a', '--output']);
  const singleAttempt = await cli(['job', 'executions', 'a', 'cut-0-1']);
  const table = await cli(['job', 'executions', 'a']);

  const logsHint = 'its node may keep more (keep_output): carillon run logs 0-2a-hrun0';
  const truncationNote = `output cut: the last 11 of 300000 bytes; ${logsHint}\n`;
  assert.deepEqual([run.code, run.out, run.error], [0, 'whole\nlast\n', `node0: ${truncationNote}`]);
  for (const { out, error } of [listed, singleAttempt]) {
    assert.match(out, /\nwhole\nlast\n$/);
    assert.doesNotMatch(out, /f a line/);
    assert.equal(error, `cut-0-1: ${truncationNote}`);
  }
  assert.equal(table.error, '');
});

test("a function's result is printed below its output", async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.shape = { id: 'f-0-1', outputTail: 'read', result: '{"rows":42}' };

  const run = await cli(['job', 'run', 'a']);
  const listed = await cli(['job', 'executions', 'a', '--output']);
  const singleAttempt = await cli(['job', 'executions', 'a', 'f-0-1']);
  const table = await cli(['job', 'executions', 'a']);

  assert.equal(run.out, 'read\nresult {"rows":42}\n');
  assert.match(listed.out, /\nf-0-1\nread\nresult \{"rows":42\}\n$/);
  assert.match(singleAttempt.out, /\nread\nresult \{"rows":42\}\n$/);
  assert.doesNotMatch(table.out, /result/);
});

test('`job run` reports which attempt succeeded after retries', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.shape = { attempt: 3 };

  const { code, error } = await cli(['job', 'run', 'a']);

  assert.deepEqual([code, error], [0, 'node0: succeeded at attempt 3\n']);
});

test('a payload is passed verbatim to a command, and as parsed JSON to a function', async () => {
  const { cli, backend } = await serve();
  const view = jobView('a');
  backend.stored.set('a', view);
  const functionJob = { ...view.job, name: 'f', executor: 'function', executorConfig: { module: 'a.js' } };
  backend.stored.set('f', { ...view, job: functionJob });

  const texts = ['1.50', '12345678901234567890', 'null', '{"a": 1}'];
  for (const text of texts) await cli(['job', 'run', 'a', '--payload', text]);
  await cli(['job', 'run', 'f', '--payload', '{"a": 1}']);
  await cli(['job', 'run', 'f', '--payload', 'null']);

  const payloads = backend.submissions.map(({ intent }) => at(intent, 'change.payload'));
  assert.deepEqual(payloads, [...texts.map((text) => JSON.stringify(text)), '{"a":1}', 'null']);
});

test('Ctrl-C makes `job run` exit with 130 and say that the run continues', async () => {
  const { backend, url } = await serve();
  backend.stored.set('a', jobView('a'));
  let finishRun = () => {};
  backend.gate = new Promise((resolve) => {
    finishRun = resolve;
  });
  const submit = backend.submit.bind(backend);
  const signal = new Promise<NodeJS.Signals>((resolve) => {
    backend.submit = (...args) => {
      resolve('SIGINT');
      return submit(...args);
    };
  });

  const { code, out, error } = await spawnCarillon(['job', 'run', 'a', '--url', url], { signal });
  finishRun();

  assert.deepEqual([code, out], [130, '']);
  assert.equal(
    error.trim(),
    `the run of job a continues if it had started; check with: carillon job attempts a --url ${url}`,
  );
});

test('`job run` warns that the run may have started if the server dies during the wait', async () => {
  const server = createServer((_request, response) => response.socket?.destroy());
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const { code, out, error } = await carillon(['job', 'run', 'a', '--url', url]);

  assert.deepEqual([code, out], [125, '']);
  assert.equal(
    error,
    `carillon: ${url} was asked and did not answer: the connection was closed before the answer (ECONNRESET)\n` +
      'the run of job a may have started anyway; check on any available server with: ' +
      'carillon job attempts a\n',
  );
});

test('`job run` sends a timeout only if one is set, and parses a response that follows keep-alive whitespace', async () => {
  const execution = { node_name: 'n1', outcome: 'succeeded', exit_code: 0, attempt: 1, output: 'hello\n' };
  const responses = [
    { run: { id: 'r', state: 'succeeded', executions: [execution] } },
    { code: 'not-found', detail: 'run r is no longer kept', status: 404 },
  ];
  const urls: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    urls.push(request.url);
    response.write('  ');
    response.end(JSON.stringify(responses.shift()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const finishedRun = await carillon(['job', 'run', 'a', '--url', url]);
  const expiredRun = await carillon(['job', 'run', 'a', '--url', url, '--timeout', '2h']);

  assert.deepEqual([finishedRun.code, finishedRun.out], [0, 'hello\n']);
  assert.deepEqual([expiredRun.code, expiredRun.error], [125, 'carillon: run r is no longer kept\n']);
  assert.deepEqual(urls, ['/v1/jobs/a/run', '/v1/jobs/a/run?timeout=2h']);
});

test('`job run` prints the output of a single node unchanged', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.shape = { outputTail: 'one\ntwo' };

  const { code, out, error } = await cli(['job', 'run', 'a']);

  assert.deepEqual([code, out, error], [0, 'one\ntwo\n', '']);
});

test('`job run` prefixes each line with its node if several nodes ran the job', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.targets = 2;
  backend.shape = { outputTail: 'one\ntwo\n' };

  const { out } = await cli(['job', 'run', 'a']);

  assert.equal(out, 'node0 | one\nnode0 | two\nnode1 | one\nnode1 | two\n');
});

for (const [what, shape, expected] of [
  ["the job's exit code", { state: 'failed', exitCode: 7 }, 7],
  ['128+n for a signal', { state: 'failed', exitCode: null, signal: 'SIGTERM' }, 143],
  ['124 when it timed out', { state: 'timed-out', exitCode: null, signal: 'SIGKILL' }, 124],
  ['130 when it was cancelled', { state: 'cancelled', exitCode: null }, 130],
  ['1 when it failed without a code', { state: 'lost', exitCode: null }, 1],
] as const) {
  test(`"job run" exits with ${what}`, async () => {
    const { cli, backend } = await serve();
    backend.stored.set('a', jobView('a'));
    backend.shape = shape;

    const { code, out, error } = await cli(['job', 'run', 'a']);

    assert.deepEqual([code, out], [expected, 'hello\n']);
    assert.match(error, new RegExp(`^node0: ${shape.state}`));
  });
}

test("`job run` exits with the job's exit code even if its output pipe is closed", async () => {
  const { url, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.shape = { state: 'failed', exitCode: 7, outputTail: 'x'.repeat(256_000) };

  const text = await spawnCarillon(['job', 'run', 'a'], { env: { CARILLON_URL: url }, closesOutput: true });
  const json = await spawnCarillon(['job', 'run', 'a', '--json'], { env: { CARILLON_URL: url }, closesOutput: true });

  assert.deepEqual([text.code, json.code], [7, 7]);
});

test('`job run` prints the run ID with --no-wait, and the response without loss of numeric precision with --json', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));

  const noWait = await cli(['job', 'run', 'a', '--no-wait']);
  const json = await cli(['job', 'run', 'a', '--json']);

  assert.deepEqual([noWait.code, noWait.out], [0, '0-2a-hrun0\n']);
  assert.match(json.out, new RegExp(`"group":${GROUP},`));
});

test('on a timeout or server shutdown, `job run` exits with 125 and says that the run continues', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.waitAnswer = { type: 'failed', code: 'deadline', message: 'not ended' };

  const timedOut = await cli(['job', 'run', 'a', '--timeout', '1ms']);
  const shuttingDown = await cli(['job', 'run', 'a', '--timeout', '1m']);

  assert.deepEqual([timedOut.code, shuttingDown.code], [125, 125]);
  const advice = 'continues; follow it with: carillon run logs 0-2a-hrun0 -f';
  assert.ok(
    timedOut.error.startsWith(`carillon: run 0-2a-hrun0 of job a has not finished within 1ms and ${advice}`),
    timedOut.error,
  );
  assert.match(shuttingDown.error, /continues, but this server is shutting down/);
});

test('on a timeout, a run that is waiting for a slot is reported as not started', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.waitAnswer = { type: 'failed', code: 'deadline', message: 'not ended' };
  backend.runs.get = async (id) => ({ run: runView(id, { state: 'pending' }), executions: [], job: null, index: 1 });
  backend.runs.blocker = () => 'slot';

  const { code, error } = await cli(['job', 'run', 'a', '--timeout', '1ms']);

  assert.equal(code, 125);
  assert.match(
    error,
    /has not started within 1ms: it waits for a node with a free slot; see: carillon cluster members\n$/,
  );
});

test('`job run` reports that a request ID was already used, and with --retry-failed asks to retry that failed run', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const run = runView(hashedRunId('0-2a', 'h', 'one'), { state: 'failed' });
  backend.answer = { type: 'run', job: jobView('a'), run, isRepeated: true };
  const command = ['job', 'run', 'a', '--no-wait', '--request-id', 'deploy-7'];

  const withoutFlag = await cli(command);
  await cli([...command, '--retry-failed']);
  const withoutRequestId = await cli(['job', 'run', 'a', '--again']);

  assert.deepEqual([withoutFlag.code, withoutFlag.out], [0, `${run.id}\n`]);
  assert.equal(
    withoutFlag.error,
    `run ${run.id} was already started with this request ID, and is failed; to retry it, add --retry-failed\n`,
  );
  assert.deepEqual(
    backend.submissions.map(({ requestId, again }) => [requestId, again]),
    [
      ['deploy-7', undefined],
      ['deploy-7', undefined],
      ['deploy-7', run.id],
    ],
  );
  assert.match(withoutRequestId.error, /--retry-failed requires --request-id/);
});

test('`job run` reports deduplication by key, but not when it merely resent its own request after a lost response', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const run = runView(hashedRunId('0-2a', 'h', 'one'), { state: 'running' });
  backend.answer = { type: 'run', job: jobView('a'), run, isRepeated: true };

  const withoutFlag = await cli(['job', 'run', 'a', '--no-wait']);
  const keyed = await cli(['job', 'run', 'a', '--no-wait', '--key', 'customer-7']);
  const awaited = await cli(['job', 'run', 'a', '--timeout', '1ms', '--key', 'customer-7']);

  const view = jobView('a');
  backend.answer = { type: 'run', job: { ...view, job: { ...view.job, key: 'all' } }, run, isRepeated: true };
  // An ephemeral job is deleted when its run finishes.
  backend.stored.delete('a');
  const withJobKey = await cli(['job', 'run', 'a', '--no-wait']);

  assert.deepEqual([withoutFlag.code, withoutFlag.out, withoutFlag.error], [0, `${run.id}\n`, '']);
  assert.equal(withJobKey.error, `run ${run.id} has the key all, and is running\n`);
  assert.equal(keyed.error, `run ${run.id} has the key customer-7, and is running\n`);
  assert.ok(awaited.error.startsWith(keyed.error), awaited.error);
});

test('`job run` with the deduplication key of a delayed run reports which options were updated and how to postpone the run', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const beginsMs = Date.parse('2026-12-28T06:00:00Z');
  const run = runView(hashedRunId('0-2a', 'h', 'one'), { state: 'delayed', beginsMs });
  backend.answer = { type: 'run', job: jobView('a'), run, isRepeated: true };
  const note = async (...flags: string[]) =>
    (await cli(['job', 'run', 'a', '--no-wait', '--key', 'k', ...flags])).error.trim();
  const payload = ['--payload', 'new'];

  const defaultNote = await note('--at', '18:00', ...payload);
  const updateNote = await note('--on-same-key', 'update', ...payload);
  const updateWithTimeNote = await note('--on-same-key', 'update', '--at', '18:00');
  const postponeNote = await note('--on-same-key', 'Postpone', '--delay', '1h', ...payload);

  const duplicatePrefix = `run ${run.id} has the key k, and is delayed until 2026-12-28T15:00:00+09:00`;
  const originalInputNote = `${duplicatePrefix}: it will start with its original input`;
  const postponeHint = 'to move it to another time: --on-same-key postpone';
  assert.deepEqual(
    [defaultNote, updateWithTimeNote],
    [`${originalInputNote}; ${postponeHint}`, `${originalInputNote}; ${postponeHint}`],
  );
  assert.deepEqual([updateNote, postponeNote], Array(2).fill(`${duplicatePrefix}: it will start with the new input`));
});

test('`job run` does not wait for a delayed run', async () => {
  const { cli, backend } = await serve();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, delayMs: 86_400_000 } });
  backend.answer = { type: 'run', job: view, run: runView('0-2a-hrun0', { state: 'delayed' }) };

  const [byDefault, explicit] = await Promise.all([
    cli(['job', 'run', 'a']),
    cli(['job', 'run', 'a', '--delay', '1h']),
  ]);

  assert.deepEqual([byDefault.code, byDefault.out], [0, '0-2a-hrun0\n']);
  assert.deepEqual([explicit.code, explicit.out], [0, '0-2a-hrun0\n']);
});

test("`job run` waits if --delay 0s overrides the job's delay", async () => {
  const { cli, backend } = await serve();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, delayMs: 86_400_000 } });

  const { code, out } = await cli(['job', 'run', 'a', '--delay', '0s']);

  assert.deepEqual([code, out], [0, 'hello\n']);
});

test('--at and --delay cannot be used together', async () => {
  const { cli } = await serve();

  const { code, error } = await cli(['job', 'run', 'a', '--at', '18:00', '--delay', '1h']);

  assert.equal(code, 125);
  assert.match(error, /--at and --delay cannot be used together\n$/);
});

test('`queue enqueue` accepts the flag that it suggests for a request ID whose run was missed', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const run = runView(hashedRunId('0-2a', 'h', 'one'), { state: 'missed' });
  backend.answer = { type: 'run', job: jobView('a'), run, isRepeated: true };
  const command = ['queue', 'enqueue', 'a', '--request-id', 'order-7'];

  assert.match((await cli(command)).error, /to retry it, add --retry-failed\n$/);
  const { code } = await cli([...command, '--retry-failed']);

  assert.deepEqual([code, backend.submissions.at(-1)?.again], [0, run.id]);
});

test('the error for an empty --payload-file names the flag', async () => {
  const { cli } = await serve();

  const { code, error } = await cli(['job', 'run', 'a', '--payload-file', '']);

  assert.deepEqual(
    [code, error],
    [125, 'carillon: --payload-file is empty: specify a file, or - for standard input\n'],
  );
});
