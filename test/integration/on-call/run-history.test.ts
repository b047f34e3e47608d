import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { QueuePeriod } from '../../../src/api/queues/schemas.ts';
import { Cluster } from '../../helpers/cluster.ts';
import { carillon, type DevNode, startDevNode, until } from '../../helpers/dev-node.ts';
import { enqueueEmails, failImports } from '../../helpers/run-history.ts';

let node: DevNode;

before(async () => {
  node = await startDevNode();
  await failImports(node);
});

after(() => node?.stop());

test("the CLI shows a queue's history for a past period", async () => {
  const { out, error } = await node.cli('queue', 'history', 'imports', '--since', 'last night');

  assert.match(out, /^imports from \S+T18:00:00/, error);
  assert.match(out, /^whole period +\d +0 +[1-3] +3 +3 +3 +\S+ \/ \S+ +\S+ \/ \S+$/m);
});

test('the CLI finds a run without a key by the customer ID in its payload', async () => {
  const run = await enqueueEmails(node);

  const { out, error } = await node.cli('run', 'search', '"customer": 7');

  assert.match(out, new RegExp(`^${run}  emails  waiting .*\n  payload: {"customer":7,.*\n$`));
  assert.match(error, /^1 match in 103 runs$/m);
});

test('the CLI searches the output of many runs for an error text', async () => {
  const first = await node.cli('run', 'search', 'connection', 'refused', '--since', '1h', '--limit', '2');
  const cursor = /--cursor (\S+)/.exec(first.error)?.[1] ?? assert.fail(first.error);
  const rest = await node.cli('run', 'search', 'connection refused', '--cursor', cursor, '--json');

  assert.equal(first.out.match(/output of attempt 1: db-2: Connection refused\n/g)?.length, 2);
  const { items, next } = JSON.parse(rest.out);
  assert.deepEqual([items.length, next, first.out.includes(items[0].run.id)], [1, null, false]);
});

test('every server returns the queue history and statistics, and searches all output, even a former leader that was down during the runs', async (t) => {
  const cluster = await Cluster.start({ agents: { a1: 'role=import' } });
  t.after(() => cluster.close());
  const leader = await cluster.leader();
  await cluster.stop(leader);
  await cluster.leader();
  await failImports(cluster.anyServer);

  await cluster.startServer(leader);

  for (const server of cluster.servers.values()) {
    const { summary } = await until('the server has caught up', async () => {
      const { status, body } = await server.call('GET', '/v1/queues/imports/history?consistent=true');
      return status === 200 ? (body as QueuePeriod) : undefined;
    });
    const { error } = await server.cli('run', 'search', 'db-2');
    assert.deepEqual([summary?.enqueued, summary?.failed_attempts], [3, 3]);
    assert.match(error, /^3 matches in 3 runs$/m);
    assert.match((await server.cli('job', 'stats', 'imports')).out, /^whole period\* +3 +0 +3 /m);
  }
  const overNats = ['--url', cluster.nats.url, '--cluster', cluster.name];
  assert.match((await carillon(['job', 'stats', '--sort', 'runs', ...overNats])).out, /^imports +3 +3 +0 +0%/m);
  assert.match((await carillon(['job', 'stats', 'imports', ...overNats])).out, /^whole period\* +3 /m);
});
