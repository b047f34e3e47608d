/** A run's own options, its phase and its reason codes, on a real node. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { type Connection, connect, type JobOptions } from '../../src/client/connect.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

let node: DevNode;
let carillon: Connection;

const headers = { tenant: '$(date) "é"\n', note: 'secret:other' };
const put = (name: string, fields: Partial<JobOptions>) =>
  carillon.put({ schedule: '@manually', targets: 1, ...fields, name });

before(async () => {
  const functions = await temporaryDirectory();
  await writeFile(join(functions, 'headers.mjs'), 'export default (input, { headers }) => headers;');
  await writeFile(
    join(functions, 'late.mjs'),
    `export default (input, { progress, fail }) => {
      for (const stage of [1, 2]) progress({ stage });
      fail('busy', { retry: '2d', exact: true });
    };`,
  );
  node = await startDevNode({ args: ['--functions-dir', functions] });
  carillon = await connect(node.url);
});

test("a command and a function receive a run's headers unchanged", async () => {
  await put('command', { command: 'printenv CARILLON_HEADERS' });
  await put('function', { executor: 'function', executor_config: { module: 'headers.mjs' } });

  const flags = Object.entries(headers).flatMap((entry) => ['--header', entry.join('=')]);
  const { out } = await node.cli('job', 'run', 'command', ...flags);
  const { executions } = await carillon.run('function', { headers });

  assert.deepEqual([JSON.parse(out), executions[0]?.result], [headers, headers]);
});

test('per-run timeout and retries options take effect, and a manual retry of the run keeps its options', async () => {
  await put('slow', { command: 'sleep 60', retry: { delay: '10ms' } });
  const flags = ['--attempt-timeout', '100ms', '--retries', '1', '--header', 'a=b', '--no-wait'];
  flags.push('--retry', 'jitter=0.5', '--retry', 'on=timed-out,lost');

  const first = await carillon.wait((await node.cli('job', 'run', 'slow', ...flags)).out.trim());
  const { items } = await carillon.call('run-again', { query: { job: 'slow' } });
  const replay = await carillon.wait(items[0]?.id ?? '');

  assert.match(
    (await node.cli('run', 'show', first.id)).out,
    /\nheaders \{"a":"b"\}\nattempt timeout 100ms\nretries 1\nretry on=timed-out,lost jitter=0.5\n/,
  );
  for (const run of [first, replay]) {
    assert.deepEqual(run.retry, { on: ['timed-out', 'lost'], jitter: 0.5 });
    assert.deepEqual([run.phase, run.attempt_timeout, run.retries, run.headers], ['failed', '100ms', 1, { a: 'b' }]);
    assert.deepEqual(
      run.executions.map(({ reason_code: code }) => code),
      ['time-limit', 'time-limit'],
    );
  }
});

test("a function's or a command's output says what was shortened or ignored", async () => {
  await put('late', { executor: 'function', executor_config: { module: 'late.mjs' } });
  await put('report', { command: 'echo retry=2d > "$CARILLON_REPORT"; exit 1' });

  const [late, report] = await Promise.all(['late', 'report'].map((name) => node.cli('job', 'run', name)));

  const capped = 'carillon: warning: the retry delay of 2d is shortened to its limit of one day';
  assert.deepEqual(late?.out.trim().split('\n'), [
    'carillon: warning: the percentage of the progress is ignored: it must be a number from 0 to 100',
    'busy',
    capped,
    'carillon: warning: exact is ignored: only workers support it, so retry is the minimum delay',
  ]);
  assert.equal(report?.out.trim(), capped);
});

test('an expired run is shown and counted, and can be retried by its ID', async () => {
  await carillon.queue('fresh');
  const id = (await node.cli('queue', 'enqueue', 'fresh', '--payload', '1', '--start-within', '50ms')).out.trim();

  const { state, reason } = await carillon.wait(id);

  assert.deepEqual([state, reason], ['missed', 'expired']);
  assert.match((await node.cli('run', 'show', id)).out, /it expired.*\nstart within 50ms\n/s);
  assert.match((await node.cli('queue', 'show', 'fresh')).out, /^expired: +1$/m);
  assert.match((await node.call('GET', '/metrics')).text, /^carillon_queue_expired_total\{job_name="fresh"\} 1$/m);
  assert.equal((await node.cli('run', 'retry', id)).code, 0);
  assert.notEqual((await carillon.call('run-get', { id })).retried_as, undefined);
});

test('a backfill can have headers', async () => {
  await put('past', { command: 'printenv CARILLON_HEADERS' });

  const { executions } = await carillon.run('past', { scheduled_at: '2020-01-01T00:00:00Z', headers });

  assert.deepEqual(JSON.parse(executions[0]?.output ?? ''), headers);
});

test('updating a run by its key replaces only the options in the request', async () => {
  await put('later', { command: 'true', delay: '1h', key: 'k' });
  const id = await carillon.start('later', { retries: 3, attempt_timeout: '5s', headers });

  await carillon.start('later', { on_same_key: 'update', retries: 0, headers: { a: 'b' } });

  const run = await carillon.call('run-get', { id });
  assert.deepEqual([run.phase, run.attempt_timeout, run.retries, run.headers], ['delayed', '5s', 0, { a: 'b' }]);
});

test("a run's `phase` is `retrying` during a backoff, and `waiting` while it is blocked by a concurrency key", async () => {
  await put('failing', { command: 'false', retries: 1, retry: { delay: '1h' } });
  const id = await carillon.start('failing', { concurrency_key: 'k' });

  const { run: blockedRun } = await carillon.call('run', { name: 'failing', concurrency_key: 'k', wait: false });
  const run = await until('the run backs off', async () => {
    const found = await carillon.call('run-get', { id });
    return found.next_try_at === null ? undefined : found;
  });

  assert.deepEqual([run.phase, run.state, run.executions[0]?.reason_code], ['retrying', 'running', 'exit-status']);
  assert.deepEqual([blockedRun.phase, blockedRun.state], ['waiting', 'delayed']);
});

for (const error of ['restored', 'node-stopped', 'signal too weak']) {
  test(`the error "${error}" is treated as an ordinary, retryable failure when the job itself reports it`, async () => {
    const command = `echo "error=${error}" > "$CARILLON_REPORT"; exit 3`;
    await put('reporting', { command, retries: 1, retry: { delay: '10ms' } });

    const { why, executions } = await carillon.wait(await carillon.start('reporting'));

    assert.deepEqual([why, ...executions.map(({ reason_code: code }) => code)], [error, 'other', 'other']);
  });
}
