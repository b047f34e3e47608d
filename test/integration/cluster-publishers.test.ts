/** Messages for jobs in a `--join` cluster, and the permissions of those who publish them. */

import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { type ConnectionOptions, connect, headers as createHeaders } from 'nats';
import { Subjects } from '../../src/cluster/nats/nats-transport.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { noise } from '../api/webhook-job.ts';
import { callWithRetry } from '../helpers/call-with-retry.ts';
import { carillon, spawnNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { findNatsServer } from '../helpers/nats-server.ts';

/** Above those of `cluster-peers.test.ts`; routes listen 2,000 higher. */
const PORT = 7_900 + 3 * (process.pid % 30);
const PEERS = [0, 1, 2].map((index) => `127.0.0.1:${PORT + index}`);
const environment = { PATH: `${dirname(await findNatsServer())}:/usr/bin:/bin` };
const BURST = 1_500;
const WAIT = { timeout: 60_000 };

const subjects = new Subjects('demo');
const INTERNAL_SUBJECTS = [
  ...(['raft', 'bulk', 'exec', 'alive', 'leader', 'forward', 'report'] as const).map((entry) =>
    subjects.of(entry, 'a1'),
  ),
  subjects.discoverySubjectOf({ nodeId: 'a1', name: 'agent', isServer: false }),
  `${subjects.unheard}.a.1`,
  '_INBOX.other.1',
  '$SYS.REQ.SERVER.PING',
];
const EVENT = 'carillon.demo.events.job.failed';
const API = ['carillon.demo.api.job.list', '$SRV.PING'];

test('publishers and clients start jobs with NATS messages in a --join cluster', async (t) => {
  const keyFile = join(await temporaryDirectory(), 'key');
  await carillon(['cluster', 'key', keyFile]);
  const token = (await carillon(['cluster', 'token', keyFile])).out.trim();
  const loginOf = async (name: string): Promise<ConnectionOptions> => {
    const { out } = await carillon(['cluster', 'publisher', keyFile, name]);
    const value = (variable: string) => new RegExp(`^NATS_${variable}=(.+)$`, 'm').exec(out)?.[1] ?? '';
    return { servers: PEERS, user: value('USER'), pass: value('PASSWORD'), inboxPrefix: value('INBOX_PREFIX') };
  };
  const spawned = [];
  for (const name of ['s1', 's2', 's3']) {
    const args = ['--node-name', name, '--cluster', 'demo', '--join', PEERS.join(), '--cluster-key-file', keyFile];
    args.push('--http-addr', '127.0.0.1:0', '--nats-publishers', 'shop,billing', '--encryption', 'off');
    spawned.push(await spawnNode('server', { directory: await temporaryDirectory(), args, environment }));
    await until(`the NATS of ${name} listens`, () =>
      canLogIn({ servers: PEERS[spawned.length - 1] ?? '', user: 'client', pass: token }),
    );
  }
  const servers = await Promise.all(spawned.map(({ up }) => up));
  const headers = { Authorization: `Bearer ${token}` };
  for (const server of servers)
    await until('the feature level has risen', async () => {
      const { body } = await server.call('GET', '/v1/cluster', { headers });
      return body['feature_level'] === KNOWN_LEVEL || undefined;
    });
  const body = { name: 'order', executor: 'worker', targets: 1, nats_subjects: ['orders.*'] };
  await callWithRetry(() => servers, 'POST', '/v1/jobs', { body, headers, status: 201 });
  const [shop, client] = [await loginOf('shop'), { servers: PEERS, user: 'client', pass: token }];
  const publisher = await connect(shop);
  t.after(() => publisher.close());
  await until('a server listens', () => publisher.request('orders.first', '', WAIT).catch(() => undefined));

  await t.test('each message of a burst starts a run, and duplicate messages share one run', async () => {
    const send = async (index: number): Promise<string> => {
      const messageHeaders = createHeaders();
      messageHeaders.set('Nats-Msg-Id', `order ${index}`);
      const response = await publisher.request('orders.paid', `{"order":${index}}`, {
        ...WAIT,
        headers: messageHeaders,
      });
      return response.json<{ run: { id: string } }>().run.id;
    };

    const runs = await Promise.all(Array.from({ length: 2 * BURST }, (_, index) => send(index % BURST)));

    assert.equal(new Set(runs).size, BURST);
    assert.deepEqual(runs.slice(BURST), runs.slice(0, BURST));
  });

  await t.test('a message that nearly fills max_payload starts a run', async () => {
    const response = await publisher.request('orders.paid', noise(1_000_000), WAIT);

    assert.match(response.string(), /"run":\{"id":/);
  });

  await t.test('a dropped message gets an error, and is counted', async () => {
    const response = await publisher.request('orders.paid', Uint8Array.of(0xff, 0, 0x80), WAIT);

    assert.equal(response.headers?.get('Nats-Service-Error-Code'), '400');
    const pages = await Promise.all(servers.map((server) => server.call('GET', '/metrics', { headers })));
    const counts = pages.map(
      ({ text }) => /^carillon_nats_messages_dropped_total\{reason="invalid"\} (\d+)/m.exec(text)?.[1],
    );
    assert.deepEqual(counts.toSorted(), ['0', '0', '1']);
  });

  await t.test('a publisher can only publish on job subjects and read its own responses', async () => {
    const others = [...INTERNAL_SUBJECTS, EVENT, ...API];
    const forbiddenSubscriptions = [
      ...others,
      '>',
      '_INBOX.>',
      '_INBOX.*.*',
      '_INBOX.*.>',
      '_INBOX.billing.>',
      'orders.paid',
    ];

    assert.deepEqual(await permittedSubjects(shop, 'publish', [...others, 'orders.new']), ['orders.new']);
    assert.deepEqual(await permittedSubjects(shop, 'subscribe', [...forbiddenSubscriptions, '_INBOX.shop.a.*']), [
      '_INBOX.shop.a.*',
    ]);
  });

  await t.test(
    'only the listed publishers can log in, and their password is not accepted as an API token',
    async () => {
      const asPublisher = { headers: { Authorization: `Bearer ${shop.pass}` } };

      assert.deepEqual(
        [await canLogIn(await loginOf('billing')), await canLogIn(await loginOf('other'))],
        [true, undefined],
      );
      assert.equal((await servers[0]?.call('GET', '/v1/jobs', asPublisher))?.status, 401);
    },
  );

  await t.test("a client can publish on job subjects, but not on the nodes' internal subjects", async () => {
    const allowedSubjects = [...API, 'orders.new'];

    assert.deepEqual(
      await permittedSubjects(client, 'publish', [...INTERNAL_SUBJECTS, EVENT, ...allowedSubjects]),
      allowedSubjects,
    );
  });

  for (const server of servers) await server.stop('SIGKILL');
});

async function canLogIn(login: ConnectionOptions): Promise<true | undefined> {
  const connection = await connect({ ...login, reconnect: false }).catch(() => undefined);
  await connection?.close();
  return connection && true;
}

async function permittedSubjects(
  login: ConnectionOptions,
  action: 'publish' | 'subscribe',
  candidates: readonly string[],
): Promise<readonly string[]> {
  const connection = await connect({ ...login, reconnect: false });
  const refusals: string[] = [];
  const watching = (async () => {
    for await (const status of connection.status()) if (status.type === 'error') refusals.push(status.error.message);
  })();
  for (const subject of candidates) connection[action](subject);
  // NATS responds in order, so every refusal arrives before the pong.
  await connection.flush();
  await connection.close();
  await watching;
  return candidates.filter((subject) => !refusals.some((refusal) => refusal.includes(`"${subject}"`)));
}
