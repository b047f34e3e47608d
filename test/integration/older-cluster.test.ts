/** The library and the CLI never let a cluster below level 17 ignore an option. */
// biome-ignore-all lint/suspicious/noThenProperty: the API's field
import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Connection, createClient } from '../../src/client/connect.ts';
import { carillon, type DevNodeOptions, startNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { freeJoinPort, freePort } from '../helpers/free-port.ts';
import { findNatsServer } from '../helpers/nats-server.ts';

const CAUSE = /feature level 17: hold-feature-level is set on s1/;
const REFUSAL = { code: 'conflict', reason: 'upgrade-pending' };

/** A server with the built-in NATS, and a client for each transport with a `runner` token for the queue `mail` only. */
async function setup(t: TestContext, first: DevNodeOptions) {
  const [directory, key] = [await temporaryDirectory(), join(await temporaryDirectory(), 'key')];
  await carillon(['cluster', 'key', key]);
  const admin = (await carillon(['cluster', 'token', key])).out.trim();
  const [http, nats] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freeJoinPort()}`];
  const own = `--cluster demo --node-name s1 --bootstrap-expect 1 --http-addr ${http} --join ${nats}`.split(' ');
  const environment = { PATH: `${dirname(await findNatsServer())}:/usr/bin:/bin` };
  const start = async ({ args = [], ...options }: DevNodeOptions) => {
    const all = [...own, '--cluster-key-file', key, '--encryption', 'off', ...args];
    const started = await startNode('server', { ...options, directory, environment, args: all });
    await until('the server is ready', async () => (await fetch(`http://${http}/readyz`)).ok || undefined, 60_000);
    return started;
  };
  let node = await start(first);
  const cli = (line: string) => carillon(line.split(' '), { CARILLON_URL: node.url, CARILLON_TOKEN: admin });
  await cli('queue create mail');
  const token = (await cli('token create app --role runner --jobs mail')).out.trim();
  const clients = [node.url, `nats://${nats}`].map((url) => createClient(url, { token, cluster: 'demo' }));
  t.after(() => Promise.all(clients.map((client) => client.close({ timeout: 0 }))).finally(() => node.stop()));
  const upgrade = async (): Promise<void> => {
    await node.stop();
    node = await start({});
  };
  return { cli, clients, upgrade };
}

function newCalls(client: Connection): readonly (readonly [option: RegExp, call: () => Promise<unknown>])[] {
  const mail = client.getQueue('mail');
  return [
    [/type/, () => mail.enqueue(1, { type: 'a' })],
    [/retry/, () => mail.enqueue(1, { retry: { delay: 5 }, requestId: 'once' })],
    [/start_within/, () => mail.run(1, { start_within: '1m' })],
    [/type/, () => mail.enqueueMany([{ payload: 1 }, { payload: 2, type: 'a' }])],
    [/then\.type/, () => mail.enqueueMany([{ payload: 1 }], { then: { job: 'mail', type: 'a' } })],
    [/then\.retries/, () => mail.enqueueMany([{ payload: 1 }], { then: { job: 'mail', retries: 0 } })],
    [/then\.only_if/, () => client.startMany('mail', [{}], { then: { job: 'mail', only_if: 'succeeded' } })],
    [/type/, () => client.call('run', { name: 'mail', type: 'a' })],
    [/type/, () => mail.schedule('daily', { schedule: '@daily', type: 'a' })],
    [/retry\.jitter/, () => client.queue('mail', { retry: { jitter: 0.5 } })],
    [/type/, () => client.runs({ job: 'mail', type: 'a' }).cancel()],
    [/type/, () => client.runs({ job: 'mail', type: 'a' }).find().next()],
    [/by type/, () => client.runs({ job: 'mail' }).count({ by: 'type' })],
  ];
}

const NEW_COMMANDS = [
  'queue enqueue mail --type a',
  'queue enqueue mail --start-within 1m',
  'queue schedule mail daily --schedule @daily --type a',
  'queue create mail --retry jitter=0.5',
  'run cancel --job mail --type a',
];

test('with a held level, new options are refused and change nothing, and a typed worker waits for the upgrade', async (t) => {
  const { cli, clients, upgrade } = await setup(t, { args: ['--hold-feature-level', '16'] });
  const errors: Error[] = [];
  const handled: unknown[] = [];
  const [first] = clients as [Connection];
  await first.getQueue('mail').enqueue('untyped');

  for (const client of clients) {
    for (const [option, call] of newCalls(client)) {
      await assert.rejects(call(), { ...REFUSAL, message: option });
      await assert.rejects(call(), { message: CAUSE });
    }
    const onError = (error: Error): void => void errors.push(error);
    const worker = client.work('mail', (payload) => handled.push(payload), { types: ['a'], onError });
    await assert.rejects(worker.setSlots(2), REFUSAL);
  }
  for (const line of NEW_COMMANDS) assert.match((await cli(line)).error, CAUSE, line);
  await until('both workers have reported the cause', async () => errors.length >= 2 || undefined);

  for (const { message } of errors) assert.match(message, CAUSE);
  assert.deepEqual(
    (await first.call('run-list', { job: 'mail' })).items.map(({ state }) => state),
    ['pending'],
  );

  await upgrade();
  const enqueue = () => first.start('mail', { payload: 'typed', type: 'a' }).catch(() => undefined);
  await first.wait(await until('the cluster has the level', enqueue, 60_000), 60_000);

  assert.deepEqual(handled, ['typed']);
});
