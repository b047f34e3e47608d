/** Error groups on real nodes: who records the fingerprint, and what it survives. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KeptFailures } from '../../src/api/failures/schemas.ts';
import { Cluster, SERVERS } from '../helpers/cluster.ts';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';
import { releasedMain } from '../helpers/released-build.ts';

const SECRET = 'swordfish_and_chips';
const QUEUE = { command: 'echo "Error: $TOKEN: $(cat)"; exit 1', env: { TOKEN: 'secret:token' }, retries: 0 };
const PAYLOADS = ['order 1: code "stolen_card"', 'order 2: code "stolen_card"', 'order 1: code "processing_error"'];

async function failures(node: DevNode, count: number, path = 'pay/failures?'): Promise<KeptFailures> {
  return until(`${count} failures are kept`, async () => {
    const { body } = await node.call('GET', `/v1/queues/${path}consistent=true`);
    return body['count'] === count ? (body as unknown as KeptFailures) : undefined;
  });
}

const identities = ({ groups }: KeptFailures) =>
  groups.map(({ id, error, count, messages, has_more_messages: hasMore }) => ({ id, error, count, messages, hasMore }));

test('error groups', async (t) => {
  const [cluster, empty, other] = await Promise.all([Cluster.start({ servers: 3 }), startDevNode(), startDevNode()]);
  t.after(() => Promise.all([cluster.close(), empty.stop(), other.stop()]));
  await cluster.untilNewestLevel();
  await cluster.call('PUT', '/v1/secrets/token', { body: { value: SECRET } });
  await cluster.call('PUT', '/v1/queues/pay', { body: QUEUE });
  const enqueue = (job = 'pay', payloads = PAYLOADS) =>
    cluster.call('POST', `/v1/jobs/${job}/runs`, {
      body: { runs: payloads.map((payload) => ({ payload })) },
      status: 202,
    });

  await t.test('the leader adds the fingerprint that an agent of 0.17 omits, and it has no secret', async () => {
    await cluster.startAgent('old', [], [process.execPath, await releasedMain()]);
    await enqueue();

    const found = await failures(cluster.anyServer, 3);

    assert.deepEqual(
      found.groups.map(({ error, count, messages }) => [/code "(\w+)"/.exec(error)?.[1], count, messages]),
      [
        ['stolen_card', 2, 2],
        ['processing_error', 1, 1],
      ],
    );
    assert.doesNotMatch(JSON.stringify(found), /swordfish/);
  });

  await t.test('a current agent records the same fingerprints', async () => {
    await cluster.stop('old');
    await cluster.startAgent('new');
    await enqueue();

    const found = await failures(cluster.anyServer, 6);

    assert.deepEqual(
      found.groups.map(({ count, messages }) => [count, messages]),
      [
        [4, 2],
        [2, 1],
      ],
    );
    assert.doesNotMatch(JSON.stringify(found), /swordfish/);
    assert.match((await cluster.cli('queue', 'failures', 'pay')).out, /RUNS +MESSAGES .*\n\w+ +4 +2 /);
  });

  const expected = identities(await failures(cluster.anyServer, 6));

  await t.test('a filtered list and the retrying runs count their messages too, up to a bound', async () => {
    await cluster.call('PUT', '/v1/queues/slow', { body: { ...QUEUE, retries: 1, retry: { delay: '1h' } } });
    await enqueue(
      'slow',
      Array.from({ length: 11 }, (_, order) => `order ${order}`),
    );

    const [retrying] = identities(await failures(cluster.anyServer, 11, 'slow/retrying?'));

    assert.deepEqual([retrying?.count, retrying?.messages, retrying?.hasMore], [11, 10, true]);
    assert.deepEqual(identities(await failures(cluster.anyServer, 6, 'pay/failures?since=1&')), expected);
  });

  await t.test('they survive a failover and a restart', async () => {
    const leader = await cluster.leader();

    await cluster.stop(leader, 'SIGKILL');
    assert.deepEqual(identities(await failures(cluster.anyServer, 6)), expected);
    await cluster.startServer(leader);

    for (const name of SERVERS) assert.deepEqual(identities(await failures(cluster.node(name), 6)), expected);
  });

  await t.test('they survive a restore of the cluster, and one of the job with its runs', async () => {
    const backup = cluster.path('backup');
    assert.equal((await cluster.cli('backup', backup)).code, 0);
    await other.call('PUT', '/v1/secrets/token', { body: { value: SECRET } });

    const results = [await empty.cli('restore', backup), await other.cli('restore', backup, '--job', 'pay')];

    for (const { code, error } of results) assert.equal(code, 0, error);
    for (const node of [empty, other]) assert.deepEqual(identities(await failures(node, 6)), expected);
  });
});
