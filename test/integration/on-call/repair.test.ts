/** Repairing runs on the command line, against a real node. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { QueuePeriod } from '../../../src/api/queues/schemas.ts';
import { connect } from '../../../src/client/connect.ts';
import { carillon } from '../../cli/cli.ts';
import { temporaryDirectory } from '../../helpers/dev-node.ts';
import { failingQueue, REJECTED, TIMEOUT } from '../../helpers/failing-queue.ts';
import { startNodeWithPast } from '../../helpers/node-past.ts';

const node = await startNodeWithPast();
after(() => node.stop());
const RUNS = [{ payload: TIMEOUT }, { payload: REJECTED }];

async function cli(...args: readonly string[]): Promise<string> {
  const { code, out, error } = await carillon([...args, '--url', node.url]);
  assert.equal(code, 0, error);
  return `${out}${error}`.trim();
}

async function groupOf504(queue: string): Promise<string> {
  const text = await cli('queue', 'failures', queue);
  return /^(\S+) .*status 504/m.exec(text)?.[1] ?? assert.fail(text);
}

test('the CLI retries a failed run with a corrected payload', async (context) => {
  const {
    ids: [first = '', second = ''],
    handled,
    untilCounts,
  } = await failingQueue(context, node, { name: 'edit', runs: RUNS });
  const [file, large] = [join(await temporaryDirectory(), 'payload.json'), { text: 'x'.repeat(300_000) }];
  await writeFile(file, JSON.stringify(large));

  const retry = (await cli('run', 'retry', first, '--payload', '{"customer": 7}')).split(' ').at(-1);
  await untilCounts({ failed: 1 });
  await cli('run', 'retry', second, '--payload-file', file);
  await untilCounts({ failed: 0 });

  assert.deepEqual(handled, [{ customer: 7 }, large]);
  assert.match(await cli('run', 'show', first), new RegExp(`: failed.*\nretried as ${retry}\n`));
  assert.match(await cli('audit', '--job', 'edit'), /run-retry .* edited.* payload/);
});

test('the payload of a run that is still retrying can be edited, and the run stays first in line for its concurrency key', async (context) => {
  const runs = [{ payload: REJECTED, concurrency_key: 'a' }];
  const { ids, handled, untilCounts } = await failingQueue(context, node, { name: 'stuck', retries: 3, runs });
  await cli('queue', 'enqueue', 'stuck', '--concurrency-key', 'a', '--payload', '{"customer": 9}');
  const payload = { text: 'x'.repeat(100_000) };
  const edit = (key: string) =>
    node.call('POST', `/v1/runs/${ids[0]}/retry`, { body: { payload }, headers: { 'idempotency-key': key } });

  await edit('once');
  await untilCounts({ retrying: 0 });
  const [repeated, late] = [await edit('once'), await edit('late')];

  assert.deepEqual([repeated.body['id'], late.status, handled], [ids[0], 409, [payload, { customer: 9 }]]);
});

test('retrying a function job with an edited payload also updates the inputs that appear as payload fields', async () => {
  const body = {
    name: 'greet',
    schedule: '@manually',
    executor: 'function',
    executor_config: { module: 'greet.mjs' },
    inputs: { city: { type: 'text' } },
  };
  const saved = await node.call('POST', '/v1/jobs', { body });
  assert.equal(saved.status, 201, saved.text);
  const id = await cli('queue', 'enqueue', 'greet', '--delay', '1h', '--payload', '{"a":1}', '--input', 'city=Rmoe');
  await cli('run', 'cancel', id);

  const output = await cli('run', 'retry', id, '--payload', '{"a":1,"city":"Rome"}', '--json');

  const [retry, { warning }] = output.split('\n').map((line) => JSON.parse(line));
  assert.match(warning, /due|early/);
  assert.match(await cli('run', 'show', retry.id), /^payload \{"a":1,"city":"Rome"\}$/m);
});

test('the CLI starts a delayed or retrying run immediately', async (context) => {
  const { handled, untilCounts } = await failingQueue(context, node, { name: 'now', retries: 3, runs: RUNS });
  const delayed = await cli('queue', 'enqueue', 'now', '--delay', '3d', '--payload', '{"customer": 9}');

  const singleOutput = await cli('run', 'now', delayed);
  await untilCounts({ delayed: 0 });
  const groupOutput = await cli('run', 'now', '--job', 'now', '--group', await groupOf504('now'));
  await untilCounts({ retrying: 1 });
  await cli('run', 'now', '--job', 'now', '--retrying');
  await untilCounts({ retrying: 0 });

  assert.deepEqual([singleOutput, groupOutput], [`run ${delayed} is due now`, '1 run of job now is due now']);
  assert.deepEqual(handled, [{ customer: 9 }, TIMEOUT, REJECTED]);
});

test('the CLI retries only the runs that failed with status 504', async (context) => {
  const { handled, untilCounts } = await failingQueue(context, node, { name: 'some', runs: RUNS });

  await cli('queue', 'retry', 'some', '--group', await groupOf504('some'));
  await untilCounts({ failed: 1 });

  assert.deepEqual(handled, [TIMEOUT]);
});

test('the CLI pauses a queue with a reason, and resumes it', async () => {
  assert.equal(await cli('queue', 'create', 'held', '--command', 'cat', '--retries', '0'), 'queue held is created');

  const paused = await cli('queue', 'pause', 'held', '--reason', 'provider outage');
  const id = await cli('queue', 'enqueue', 'held', '--payload', 'hello');
  const [shown, listed] = [await cli('queue', 'show', 'held'), await cli('queue', 'list')];
  const resumed = await cli('queue', 'resume', 'held');

  assert.deepEqual([paused, resumed], ['queue held is paused: provider outage', 'queue held is resumed']);
  assert.match(shown, /^paused: .* provider outage$/m);
  assert.match(listed, /^held +1 .* paused: provider outage/m);
  assert.match(await cli('run', 'wait', id), /^hello/);
  assert.match(
    await cli('queue', 'delete', 'held'),
    /^queue held is deleted\ndeleted with it: 1 finished run\nto restore only .*$/,
  );
});

test('queue delete refuses a job that is not a queue, and queue pause warns that it does not hold its runs', async () => {
  await cli('job', 'put', '--name', 'report', '--schedule', '0 3 * * *', '--command', 'date');

  const deleted = await carillon(['queue', 'delete', 'report', '--yes', '--url', node.url]);
  const paused = await cli('queue', 'pause', 'report');

  assert.equal(deleted.code, 125);
  assert.match(deleted.error, /job report was not created as a queue; to delete it: carillon job delete report/);
  assert.match(paused, /^warning: newly enqueued runs still start, because job report does not have on_pause: hold$/m);
  assert.match(await cli('job', 'delete', 'report'), /^job report is deleted\nto restore only .*$/);
});

test('queue delete deletes a worker job that was saved with job put', async () => {
  await cli('job', 'put', '--name', 'mail', '--schedule', '@manually', '--executor', 'worker');

  assert.match(await cli('queue', 'delete', 'mail'), /^queue mail is deleted\nto restore only .*$/);
});

test('the CLI ranks problems by size, acknowledges one, and undoes that', async (context) => {
  await node.call('POST', '/v1/jobs', { body: { name: 'single', schedule: '0 0 3 1 1 *', command: 'false' } });
  await node.call('POST', '/v1/jobs/single/run');
  await failingQueue(context, node, { name: 'known', runs: RUNS });

  assert.match(await cli('run', 'failures'), /^known +2 runs failed.*^single +1 run failed/ms);
  assert.match(await cli('queue', 'acknowledge', 'known'), /^queue known: unretried-failures .* until it ends$/);
  assert.match(await cli('job', 'acknowledge', 'known', '--undo'), /is not acknowledged$/);
});

test('pausing a job that would keep starting runs suggests --hold, which holds them', async () => {
  await node.call('POST', '/v1/jobs', { body: { name: 'leaky', schedule: '@manually', command: 'true', targets: 1 } });

  const plain = await cli('job', 'pause', 'leaky');
  const held = await cli('queue', 'pause', 'leaky', '--hold', '--reason', 'outage');
  await node.call('POST', '/v1/jobs/leaky/run?wait=false');

  assert.match(plain, /still start.*\nto hold them, repeat the command with --hold$/);
  assert.match(held, /^queue leaky is paused: outage\n.*now has on_pause: hold/);
  assert.equal((await node.call('GET', '/v1/queues/leaky?consistent=true')).body['blocked_by'], 'paused');
});

test("the history's peak of running runs is the number of slots, although they are refilled before results are logged", async (context) => {
  await cli('queue', 'create', 'busy');
  const { body } = await node.call('POST', '/v1/jobs/busy/runs', { body: { runs: Array(200).fill({ payload: 1 }) } });
  const client = await connect(node.url);

  const worker = client.work('busy', async () => undefined, { slots: 20 });
  context.after(() => worker.close().then(() => client.close()));
  await node.call('GET', `/v1/batches/${body['batch']}?wait=30s`);

  const { summary } = (await node.call('GET', '/v1/queues/busy/history?consistent=true')).body as QueuePeriod;
  assert.deepEqual([summary?.finished, summary?.running], [200, 20]);
});

test('applying a job file keeps the hold of a pause, and queue delete warns about a scheduled job', async () => {
  const file = join(await temporaryDirectory(), 'dump.json');
  await writeFile(file, JSON.stringify({ name: 'dump', schedule: '@yearly', command: 'true', targets: 1 }));
  await cli('apply', '-f', file, '--yes');
  await cli('job', 'pause', 'dump', '--hold');

  await cli('apply', '-f', file, '--yes');
  await node.call('POST', '/v1/jobs/dump/run?wait=false');
  assert.equal((await node.call('GET', '/v1/queues/dump?consistent=true')).body['blocked_by'], 'paused');
  assert.doesNotMatch(await cli('queue', 'pause', 'dump'), /still start/);
  await cli('job', 'pause', 'dump', '--hold');
  assert.match(await cli('queue', 'delete', 'dump', '--dry-run'), /warning: dump is a scheduled job/);
  const deleted = await cli('queue', 'delete', 'dump');

  const version = /warning: dump is a scheduled job.*carillon job restore-version dump (\d+)/.exec(deleted)?.[1];
  assert.match(await cli('job', 'restore-version', 'dump', version ?? assert.fail(deleted)), /is restored/);
});

test('acknowledge --maintenance silences a job that has no problem yet, until --undo', async () => {
  await node.call('POST', '/v1/jobs', { body: { name: 'mirror', schedule: '@yearly', command: 'false' } });

  const plain = await carillon(['job', 'acknowledge', 'mirror', '--until', '2h', '--url', node.url]);
  assert.match(plain.error, /has no problem to acknowledge.*--maintenance/);
  const period = await cli('job', 'acknowledge', 'mirror', '--maintenance', '--until', '2h');
  await node.call('POST', '/v1/jobs/mirror/run');

  assert.match(period, /^job mirror is in a maintenance period until /);
  assert.equal((await node.call('GET', '/v1/attention?job=mirror&consistent=true')).body['acknowledged'], 1);
  assert.match(await cli('job', 'acknowledge', 'mirror', '--undo'), /failed-run .* is not acknowledged/);
});
