/** Requests without a token over an external NATS, where Carillon does not know who has logged in. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, headers } from 'nats';
import { Cluster } from '../../helpers/cluster.ts';

const TOKEN = 'admin-token-of-this-test';

test('nobody can use the API over NATS without a token if HTTP requires one', async (t) => {
  const cluster = await Cluster.start({ servers: 1, token: TOKEN });
  const client = await connect({ servers: `127.0.0.1:${cluster.nats.port}`, token: cluster.nats.token });
  t.after(() => client.close().then(() => cluster.close()));
  const errorCode = async (token?: string): Promise<string> => {
    await cluster.untilAllServeNats();
    const options = { timeout: 20_000, headers: headers() };
    if (token !== undefined) options.headers.set('Authorization', `Bearer ${token}`);
    const reply = await client.request(`carillon.${cluster.name}.api.job.list`, '{}', options);
    return reply.headers?.get('Nats-Service-Error-Code') ?? '';
  };

  const byDefault = [await errorCode(), await errorCode(TOKEN)];
  await cluster.restart('s1', ['--nats-role', 'admin']);
  await cluster.leader();

  assert.deepEqual(byDefault, ['401', '']);
  assert.equal(await errorCode(), '');
});
