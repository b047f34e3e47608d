/** Queue schedules and `kind: queue` on a real node, with the library and the CLI, over HTTP and NATS. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { runInProcess } from '../cli/in-process.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { type NatsServer, startNatsServer } from '../helpers/nats-server.ts';

let nats: NatsServer;
let node: DevNode;

before(async () => {
  nats = await startNatsServer();
  node = await startDevNode({ args: ['--nats-url', nats.url] });
});

after(async () => {
  await node?.stop();
  await nats?.stop();
});

async function cli(args: readonly string[], { url = node.url, input = '' } = {}): Promise<string> {
  const result = await runInProcess([...args, '--url', url], { input });
  assert.equal(result.code, 0, result.error);
  return result.out;
}

for (const name of ['http', 'nats']) {
  test(`over ${name}, a queue schedule enqueues runs for a worker, and can be listed, explained and removed`, async (context) => {
    const url = name === 'http' ? node.url : nats.url;
    const carillon = await connect(url);
    const queue = await carillon.queue<{ customer: number }>(name);
    const seen: number[] = [];
    const worker = queue.work(async ({ customer }) => void seen.push(customer));
    context.after(() => worker.close().then(() => carillon.close()));
    const key = '../東京 +7';
    const futureSchedule = { schedule: '0 8 * * *', jitter: 60_000, starts_at: new Date('2090-01-01') };

    const outcome = await queue.schedule(key, {
      schedule: '@every 1s',
      timezone: 'Asia/Tokyo',
      payload: { customer: 7 },
    });
    const outcomes = await queue.scheduleMany(
      Array.from({ length: 1_001 }, (_, index) => ({ ...futureSchedule, key: `c${index}` })),
    );
    const keys = new Set<string>();
    for await (const schedule of queue.schedules({ prefix: 'c' })) keys.add(schedule.key);

    assert.deepEqual([outcome, outcomes.length, keys.size], ['created', 1_001, 1_001]);
    assert.equal(await until('the worker has a run', async () => seen[0]), 7);
    assert.match(await cli(['queue', 'fires', name, key], { url }), /\+09:00.* (ran|open) /);
    assert.match(await cli(['queue', 'why', name, key], { url }), /^schedule \.\.\/東京 \+7 at \S+\+09:00: it /);
    assert.deepEqual([await queue.unschedule(key), await queue.unschedule(key)], [true, false]);
  });
}

test('a queue defined in a file keeps its schedules when a change is applied, and pruning the queue deletes them', async () => {
  const file = join(await temporaryDirectory(), 'mail.yaml');
  const definition = 'kind: queue\nname: mail\nmetadata: {team: shop}\n';
  await cli(['queue', 'create', 'mail', '--label', 'team=shop']);
  const flags = [
    '--schedule',
    '0 8 * * *',
    '--timezone',
    'Asia/Tokyo',
    '--retries',
    '2',
    '--payload',
    '[12345678901234567890]',
  ];
  const lines = '{"key": "b", "schedule": "@daily"}\n{"key": 7, "schedule": "@daily"}\n';
  assert.match(await cli(['queue', 'schedule', 'mail', 'a\x1b[2J', ...flags]), /is created; next: .*T08:00:00\+09:00/);
  assert.match(await cli(['queue', 'schedule', 'mail', '-f', '-'], { input: lines }), /^2 schedules: 2 created/);
  assert.equal(
    await cli(['queue', 'unschedule', 'mail', '7', '8']),
    'schedule 7 is removed\nschedule 8 does not exist\n',
  );

  await writeFile(file, definition);
  assert.match(await cli(['plan', '-f', file]), /^no change/);
  await writeFile(file, `${definition}retries: 3\n`);
  assert.match(await cli(['apply', '-f', file]), /^~ mail .*\n +retries +10 -> 3\n\n/);

  const listed = await cli(['queue', 'schedules', 'mail']);
  assert.match(listed, /Asia\/Tokyo .*\[12345678901234567890\]\nb /);
  assert.ok(!listed.includes('\x1b'));
  assert.match(await cli(['plan', '-f', '-'], { input: await cli(['job', 'list', '--json']) }), /^no change/);
  await cli(['apply', '-f', '-', '--prune', '--label', 'team=shop', '--yes'], { input: '[]' });
  await cli(['apply', '-f', file]);
  assert.match(await cli(['queue', 'schedules', 'mail']), /^there are no schedules/);
});

test('listed schedules can be copied to another queue, with a warning if the list is incomplete', async () => {
  for (const name of ['source', 'copy']) await cli(['queue', 'create', name]);
  for (const key of ['a', 'b'])
    await cli([
      'queue',
      'schedule',
      'source',
      key,
      '--schedule',
      '@at 2090-01-01T00:00:00Z',
      '--payload',
      '[12345678901234567890]',
    ]);
  const first = await cli(['queue', 'schedules', 'source', '--json', '--limit', '1']);
  const all = await cli(['queue', 'schedules', 'source', '--json']);
  const save = ['queue', 'schedule', 'copy', '-f', '-'];

  assert.match((await runInProcess([...save, '--url', node.url], { input: first })).error, /is incomplete/);
  assert.equal(await cli(save, { input: all }), '2 schedules: 1 created, 0 updated, 1 unchanged\n');
  const copied = await cli(['queue', 'schedules', 'copy', '--json']);
  assert.deepEqual(JSON.parse(copied), JSON.parse(all));
  assert.match(copied, /12345678901234567890/);
});
