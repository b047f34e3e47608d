/** Token logins on an encrypted cluster of three, through reloads, restarts and a restore. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { carillon, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { API, request, startForLogins } from '../helpers/token-logins.ts';

const NAMES = ['s1', 's2', 's3'];
const TOKENS = 200;

test('API tokens work as NATS logins on every server of an encrypted cluster', async (t) => {
  const fixture = await startForLogins(NAMES, 'required');
  t.after(() => fixture.close());
  const { cluster } = fixture;
  await fixture.putJob({ name: 'order', executor: 'worker', nats_subjects: ['orders.*'] });
  await fixture.putJob({ name: 'echo', command: 'echo hello', tags: { host: 's2' } });
  const login = await fixture.createToken('shop', { role: 'runner', jobs: ['order'] });
  const logInOnEachServer = (options: object) =>
    Promise.all(fixture.servers.map((servers) => fixture.logIn({ ...options, servers })));
  const connections = await logInOnEachServer(login);

  await t.test('no message is lost or duplicated while other tokens are created', async () => {
    // At start-up, a reload can interrupt a server's own login, which NATS logs as an account error. The server retries.
    const logs = [...cluster.servers.values()].map((node) => ({ node, from: node.log().length }));
    let [sent, isCreating] = [0, true];
    const sending = connections.map(async (connection) => {
      while (isCreating) {
        const replies = await Promise.all(Array.from({ length: 20 }, () => request(connection, 'orders.paid')));
        for (const { status, text } of replies) assert.equal(status, 200, text);
        sent += replies.length;
      }
    });

    try {
      for (let first = 0; first < TOKENS; first += 20)
        await Promise.all(
          Array.from({ length: 20 }, (_, index) => fixture.createToken(`t${first + index}`, { role: 'viewer' })),
        );
    } finally {
      isCreating = false;
    }
    await Promise.all(sending);

    assert.equal((await cluster.call('GET', '/v1/queues/order?consistent=true')).body['waiting'], sent);
    for (const { node, from } of logs) assert.doesNotMatch(node.log().slice(from), /nats-server: .*account/i);
  });

  await t.test('job events and a token revocation reach every server', async () => {
    const viewers = await logInOnEachServer(
      await fixture.createToken('watch', { role: 'viewer', nodes: { host: 's2' } }),
    );
    const subscriptions = viewers.map((viewer) => viewer.subscribe('carillon.demo.events.job.succeeded'));
    await Promise.all(viewers.map((viewer) => viewer.flush()));

    await cluster.call('POST', '/v1/jobs/echo/run');
    await until(
      'each subscriber has the event',
      async () => subscriptions.every((subscription) => subscription.getReceived() > 0) || undefined,
    );
    await cluster.call('DELETE', '/v1/tokens/watch');

    await until('all are disconnected', async () => viewers.every((viewer) => viewer.isClosed()) || undefined);
  });

  await t.test('a restarting server never refuses a valid token', async () => {
    const fastReconnect = { reconnect: true, maxReconnectAttempts: -1, reconnectTimeWait: 20, reconnectJitterTLS: 1 };
    const pinnedConnection = await fixture.dial({
      ...login,
      ...fastReconnect,
      servers: fixture.servers.slice(0, 1),
      ignoreClusterUpdates: true,
    });

    await cluster.stop('s1');
    await fixture.start('s1');

    assert.equal(
      (await until('the server responds', () => request(pinnedConnection, 'orders.paid').catch(() => undefined)))
        .status,
      200,
    );
    assert.doesNotMatch(cluster.node('s1').log(), /authentication error/);
  });

  await t.test('a cluster restored with a different cluster key still accepts an existing token', async () => {
    const file = join(await temporaryDirectory(), 'backup.jsonl.gz');
    await carillon(['backup', file], {
      CARILLON_URL: cluster.node('s2').url,
      CARILLON_TOKEN: fixture.admin,
    });
    await fixture.close();
    const restoredCluster = await startForLogins(['s1']);
    t.after(() => restoredCluster.close());

    const environment = {
      CARILLON_URL: restoredCluster.cluster.node('s1').url,
      CARILLON_TOKEN: restoredCluster.admin,
    };
    const { code, error } = await carillon(['restore', file], environment);

    assert.equal(code, 0, error);
    assert.equal((await request(await restoredCluster.logIn(login), `${API}.cluster.whoami`)).body.token, 'shop');
  });
});
