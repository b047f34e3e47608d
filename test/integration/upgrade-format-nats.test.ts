/** NATS clients that neither retry nor reconnect, during the switch to data format 2. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type NatsConnection, headers as natsHeaders } from 'nats';
import { OPERATIONS } from '../../src/api/operation-table.ts';
import { SERVERS } from '../helpers/cluster.ts';
import { dataFormatOf } from '../helpers/data-format.ts';
import { NEWEST_LEVEL, until } from '../helpers/dev-node.ts';
import { CLUSTER, eventually, MixedCluster, WAIT_MS } from '../helpers/format-upgrade/mixed-cluster.ts';

const INTERVAL_MS = 50;
/** Clients start with `health`, and do not retry it. A consistent read needs a leader. */
const REQUESTS = [
  [OPERATIONS.health.nats, ''],
  ['job.get', '{"name":"order"}'],
  ['job.get', '{"name":"order","consistent":true}'],
] as const;

for (const nats of ['external', 'built-in'] as const) {
  test(`with ${nats} NATS, every request is answered and every message starts one run during the format conversion`, async (t) => {
    const cluster = await MixedCluster.withNats(nats);
    cluster.closeAfter(t);
    await cluster.form();
    const job = { name: 'order', executor: 'worker', targets: 1, nats_subjects: ['orders.*'] };
    await cluster.call('POST', '/v1/jobs', { body: job, status: 201 });
    await cluster.rollingRestart(['s1', 's2']);
    await cluster.stop('s3');
    const connection = await connect({ ...cluster.natsLogin('s1'), reconnect: false });
    t.after(() => connection.close());
    const responses: Promise<string | null>[] = [];

    const sendTimer = setInterval(() => {
      if (!connection.isClosed()) connection.publish('orders.paid', String(responses.length));
      responses.push(send(connection, cluster.token, responses.length).catch(String));
    }, INTERVAL_MS);
    t.after(() => clearInterval(sendTimer));
    await cluster.start('s3');
    for (const server of SERVERS) {
      await eventually(`${server} is in format 2`, () => dataFormatOf(cluster.path(server)) === 2);
      await cluster.call('GET', '/readyz', { server });
    }
    const sent = responses.length;
    await eventually('more messages have been sent', () => responses.length > sent + 40);
    clearInterval(sendTimer);

    assert.deepEqual((await Promise.all(responses)).filter(Boolean), []);
    const countRuns = async (cursor = ''): Promise<number> => {
      const { body } = await cluster.call('GET', `/v1/runs?job=order&consistent=true${cursor}`);
      return (
        (body['items'] as unknown[]).length +
        (body['next'] ? await countRuns(`&cursor=${encodeURIComponent(String(body['next']))}`) : 0)
      );
    };
    await eventually('every message has a run', async () => (await countRuns()) >= responses.length);
    assert.equal(await countRuns(), responses.length);
    if (nats === 'built-in') await logInWithNewToken(cluster);
    await cluster.stop('s1');
  });
}

test('a write with a message ID that is in flight during the format conversion takes effect once, with no error other than a timeout', async (t) => {
  const cluster = await MixedCluster.withNats('external');
  cluster.closeAfter(t);
  await cluster.form();
  await cluster.call('PUT', '/v1/queues/order', { body: {} });
  await cluster.rollingRestart(['s1', 's2']);
  await cluster.stop('s3');
  const connection = await connect({ ...cluster.natsLogin('s1'), reconnect: false });
  t.after(() => connection.close());
  const errors: string[] = [];
  let sent = 0;
  const enqueueUntilConverted = async (): Promise<void> => {
    while (SERVERS.some((server) => dataFormatOf(cluster.path(server)) !== 2)) {
      const headers = natsHeaders();
      headers.set('Authorization', `Bearer ${cluster.token}`);
      headers.set('Nats-Msg-Id', `order-${sent++}`);
      // A busy machine may delay a request until the 4.5 s timeout, after which a client must retry it.
      for (;;) {
        const sentMs = performance.now();
        const subject = `carillon.${CLUSTER}.api.job.run`;
        const response = await connection.request(subject, '{"name":"order","wait":false}', {
          headers,
          timeout: WAIT_MS,
        });
        if (!response.headers?.has('Nats-Service-Error')) break;
        if (performance.now() - sentMs < 4_400) return void errors.push(response.string());
      }
    }
  };

  await Promise.all([cluster.start('s3'), ...Array.from({ length: 4 }, enqueueUntilConverted)]);

  assert.deepEqual(errors, []);
  assert.equal((await cluster.call('GET', '/v1/queues/order?consistent=true')).body['waiting'], sent);
});

/** The `nats-server` is still the one that was started before the format conversion, without accounts. */
async function logInWithNewToken(cluster: MixedCluster): Promise<void> {
  const level = async () => (await cluster.call('GET', '/v1/cluster')).body['feature_level'];
  await eventually('the upgrade is complete', async () => (await level()) === NEWEST_LEVEL);
  const { body } = await cluster.call('POST', '/v1/tokens/shop', { body: { role: 'runner' }, status: 201 });
  const login = { ...cluster.natsLogin('s1'), user: 'shop', pass: String(body['token']), reconnect: false };
  const shop = await until('NATS accepts the token', () => connect(login).catch(() => undefined));
  const response = await shop.request('orders.paid', '', { timeout: WAIT_MS }).finally(() => shop.close());
  assert.match(response.string(), /"job":"order"/);
}

/** Returns the error, if any. A busy machine may hold a request until the limit of 4.5 s, which is not an error. */
async function send(connection: NatsConnection, token: string, index: number): Promise<string | null> {
  const headers = natsHeaders();
  headers.set('Authorization', `Bearer ${token}`);
  const [operation, body] = REQUESTS[index % REQUESTS.length] ?? [];
  const sentMs = performance.now();
  const options = { headers, timeout: WAIT_MS };
  const response = await connection.request(`carillon.${CLUSTER}.api.${operation}`, body, options);
  if (response.headers?.get('Nats-Service-Error-Code') === '503' && performance.now() - sentMs > 4_400) return null;
  return response.headers?.has('Nats-Service-Error') ? `${operation} ${body}: ${response.string()}` : null;
}
