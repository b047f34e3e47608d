/** Runs the capacity page's recipe on two clusters that share a nats-server, and have equal node and queue names. */
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect as connectNats } from 'nats';
import { type Connection, connect, createClient, type Queue } from '../../src/client/connect.ts';
import { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';

interface Recipe {
  readonly clients: readonly Connection[];
  readonly queues: readonly [Queue, Queue];
  partitionOf(key: string): 0 | 1;
  enqueue(customer: string, payload: unknown): Promise<string>;
  work(handler: (payload: unknown) => unknown): void;
}

interface Partition {
  readonly cluster: Cluster;
  readonly token: string;
  readonly client: Connection;
}

const PAGE = await readFile(join(projectRoot(), 'docs/reference/capacity.md'), 'utf8');
const SERVERS = ['s1', 's2', 's3'];
/** A key of each partition. */
const KEYS = ['customer-1', 'customer-3'] as const;
const LIMIT = { timeout: 60_000 };

const nats = await startNatsServer({ config: `jetstream { store_dir: "${await temporaryDirectory()}" }` });
nats.unref();
const partitions = await Promise.all([startPartition('p0'), startPartition('p1')]);
const [p0, p1] = partitions;
after(() => Promise.all(partitions.flatMap(({ client, cluster }) => [client.close(), cluster.close()])));

for (const transport of ['HTTP', 'NATS'] as const) {
  test(`over ${transport}, a key's runs execute once, in order, in its own cluster`, LIMIT, async (context) => {
    const recipe = loadRecipe(context, transport);
    const handled: unknown[] = [];
    recipe.work((payload) => handled.push(payload));
    assert.deepEqual(KEYS.map(recipe.partitionOf), [0, 1]);

    for (const own of [0, 1] as const) {
      const payloads = [1, 2, 3].map((number) => `${KEYS[own]} ${number}`);
      const ids = await Promise.all(payloads.map((payload) => recipe.enqueue(KEYS[own], payload)));
      for (const id of ids) {
        await recipe.queues[own].result(id);
        await assert.rejects(recipe.queues[own === 0 ? 1 : 0].result(id), { code: 'not-found' });
      }
      assert.deepEqual(handled.splice(0), payloads);
    }
  });
}

test('deduplication and idempotency keys apply per cluster', LIMIT, async () => {
  for (const { client } of partitions) {
    const queue = await client.queue('unique');
    await queue.enqueue(1, { key: 'same', requestId: 'same', delay: '1h' });
    await queue.enqueue(2, { key: 'same', delay: '1h' });
    assert.equal((await queue.counts()).delayed, 1);
  }
});

test("a cluster refuses another cluster's token, and requests without one", LIMIT, async (context) => {
  for (const url of [nats.url, p0.cluster.anyServer.url]) {
    for (const token of [p1.token, undefined]) {
      const client = createClient(url, { cluster: 'p0', token });
      context.after(() => client.close());
      await assert.rejects(client.getQueue('mail').enqueue(1), { code: 'unauthorized' });
    }
  }
});

test('a mistyped or missing cluster name is refused with advice', LIMIT, async () => {
  await assert.rejects(connect(nats.url, { cluster: 'po', token: p0.token }), {
    code: 'no-leader',
    message: /cluster po: is one running\? Check the name in the cluster option/,
  });
  // Discovery waits only briefly for a second cluster, which a busy machine can miss.
  const error = await until('both clusters are discovered', () =>
    connect(nats.url, { token: p0.token }).then(
      (client) => client.close().then(() => undefined),
      (cause: unknown) => cause,
    ),
  );
  assert.match(String(error), /several clusters answer .* one of p0, p1/);
});

test('each cluster reads a whole stream, unless a filter selects its partition', LIMIT, async (context) => {
  const publisher = await connectNats({ port: nats.port, token: nats.token });
  context.after(() => publisher.close());
  const manager = await jetstreamManager(publisher, { timeout: 30_000 });
  await manager.streams.add({ name: 'ORDERS', subjects: ['orders.>'] });
  for (const name of ['p0', 'p1']) await manager.jetstream().publish(`orders.${name}.paid`, JSON.stringify({ name }));
  const handled: string[] = [];

  for (const { client, cluster } of partitions) {
    for (const [job, subject] of Object.entries({ all: 'orders.>', own: `orders.${cluster.name}.>` })) {
      const queue = await client.queue<{ name: string }>(job, { nats_stream: 'ORDERS', nats_subjects: [subject] });
      const worker = queue.work(({ name }) => handled.push(`${job} ${cluster.name}: ${name}`));
      context.after(() => worker.close());
    }
  }

  await until('the messages have run', async () => handled.length >= 6 || undefined);
  assert.deepEqual(handled.sort(), [
    'all p0: p0',
    'all p0: p1',
    'all p1: p0',
    'all p1: p1',
    'own p0: p0',
    'own p1: p1',
  ]);
});

test('an application starts while one cluster is down, and uses it once it is back', LIMIT, async (context) => {
  const accepted = await p1.client.getQueue('mail').enqueue('before', { concurrency_key: KEYS[1] });
  await Promise.all(SERVERS.map((name) => p1.cluster.stop(name, 'SIGKILL')));
  const recipe = loadRecipe(context, 'NATS');
  const handled: unknown[] = [];
  recipe.work((payload) => handled.push(payload));
  const unnamed = createClient(nats.url, { token: p1.token });
  context.after(() => unnamed.close());

  await assert.rejects(recipe.queues[1].enqueue('refused', { signal: AbortSignal.timeout(300) }), { code: 'deadline' });
  await assert.rejects(unnamed.getQueue('mail').enqueue('misrouted'), { code: 'unauthorized' });
  await recipe.queues[0].result(await recipe.enqueue(KEYS[0], 'during'));
  assert.deepEqual(handled, ['during']);

  await Promise.all(SERVERS.map((name) => p1.cluster.startServer(name)));
  await recipe.queues[1].result(accepted);
  await recipe.queues[1].result(await recipe.enqueue(KEYS[1], 'after'));
  assert.deepEqual(handled, ['during', 'before', 'after']);
});

async function startPartition(name: string): Promise<Partition> {
  const token = randomUUID();
  const folder = await temporaryDirectory();
  await writeFile(join(folder, 'token'), token, { mode: 0o600 });
  await writeFile(join(folder, 'server.json'), codeBlock('json').replace('p0', name));
  const cluster = await Cluster.create({ nats, name, headers: { Authorization: `Bearer ${token}` } });
  const flags = ['--config', join(folder, 'server.json'), '--api-token-file', join(folder, 'token')];
  await Promise.all(SERVERS.map((server) => cluster.startServer(server, flags)));
  await cluster.untilNewestLevel();
  const client = createClient(httpAddresses(cluster), { token });
  await client.queue('mail');
  return { cluster, token, client };
}

function loadRecipe(context: TestContext, transport: 'HTTP' | 'NATS'): Recipe {
  const urlOf = ({ cluster }: Partition): string => (transport === 'NATS' ? nats.url : httpAddresses(cluster));
  const env = { P0_URL: urlOf(p0), P0_TOKEN: p0.token, P1_URL: urlOf(p1), P1_TOKEN: p1.token };
  const source = `${codeBlock('js').replace(/^import .*$/gm, '')} return { clients, queues, partitionOf, enqueue, work };`;
  const recipe: Recipe = new Function('createHash', 'createClient', 'process', source)(createHash, createClient, {
    env,
  });
  context.after(() => Promise.all(recipe.clients.map((client) => client.close())));
  return recipe;
}

function httpAddresses(cluster: Cluster): string {
  return [...cluster.servers.values()].map(({ url }) => url).join();
}

function codeBlock(language: string): string {
  const [, code] = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'ms').exec(PAGE) ?? [];
  assert.ok(code, `the page has no ${language} block`);
  return code;
}
