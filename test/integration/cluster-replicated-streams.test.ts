/** Jobs that read replicated streams, on three JetStream servers of the packaged version whose leaders change. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { type ClusterInfo, type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import { connect, type NatsConnection } from 'nats';
import { connect as connectCarillon } from '../../src/client/connect.ts';
import { NatsGroup } from '../chaos/cluster/nats-group.ts';
import { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { bundledNatsServer } from '../helpers/nats-server.ts';

/** Each is the name of a retention policy, and of a stream with its subject and job. */
const STREAMS = ['limits', 'workqueue'] as const;
const WAIT_MS = 90_000;
const POLL_MS = 200;
const BURST = 10;
const BURST_MS = 200;
/** Only the system account can make the meta leader step down. Its users replace the helper's token. */
const ACCOUNTS = `authorization {}
system_account: SYS
accounts {
  APP { jetstream: enabled, users: [{ user: app, password: secret }] }
  SYS { users: [{ user: sys, password: secret }] }
}`;

interface RaftGroup {
  readonly title: string;
  info(): Promise<ClusterInfo | undefined>;
  stepDown(): Promise<unknown>;
}

test('each acknowledged message has exactly one run, while the stream, consumer and meta leaders step down and are killed', async (t) => {
  const { nats, url, client, system } = await startJetStream(t);
  const manager = await jetstreamManager(client, { checkAPI: false, timeout: 2_000 });
  const cluster = await Cluster.start({ servers: 1, serverArgs: ['--jetstream-url', url] });
  const application = await connectCarillon(cluster.anyServer.url);
  t.after(() => application.close().finally(() => cluster.close()));
  const groups = [metaGroup(system)];
  const runs = new Map<string, Set<string>>();
  const record = ({ id }: { readonly id: string }, { run }: { readonly run: string }): void => {
    runs.set(id, (runs.get(id) ?? new Set<string>()).add(run));
  };
  for (const name of STREAMS) {
    await retry(`${name} exists`, () => manager.streams.add({ name, retention: name, num_replicas: 3 }));
    const body = { name, executor: 'worker', nats_stream: name, retries: 3, on_lost: 'retry' };
    await cluster.call('POST', '/v1/jobs', { body, status: 201 });
    groups.push(...(await groupsOf(name, client, manager)));
    application.work(name, record, { slots: 200 });
  }
  const publishers = STREAMS.map((name) => startPublisher(t, name, manager));
  const untilProgress = async (): Promise<void> => {
    for (const { name, acknowledged } of publishers) {
      const count = acknowledged.length;
      await retry(`a new message of ${name} has run`, async () => acknowledged.slice(count).some((id) => runs.has(id)));
    }
  };
  const untilReplicated = () => Promise.all(groups.map(stableLeaderOf));
  await untilProgress();

  for (const group of groups) {
    await untilReplicated();
    const first = await stableLeaderOf(group);
    await retry(`the leader of ${group.title} has stepped down`, async () => {
      await group.stepDown();
      return (await stableLeaderOf(group)) !== first;
    });
    await untilProgress();

    const second = await stableLeaderOf(group);
    const number = Number(second.slice(1)) - 1;
    await nats.kill(number);
    await retry(`${group.title} has a new leader`, async () => ((await group.info())?.leader || second) !== second);
    await untilProgress();
    await nats.start(number);
    t.diagnostic(`${group.title}: ${first} stepped down, ${second} was killed`);
  }
  await untilReplicated();
  await untilProgress();
  await Promise.all(publishers.map(({ stop }) => stop()));

  for (const { name, acknowledged } of publishers) {
    await retry(`${name} is consumed`, async () => {
      const [consumer] = await manager.consumers.list(name).next();
      return consumer?.num_pending === 0 && consumer.num_ack_pending === 0;
    });
    await retry(`the runs of ${name} have ended`, async () => {
      const { body } = await cluster.call('GET', `/v1/queues/${name}?consistent=true`);
      return body['waiting'] === 0 && body['running'] === 0;
    });
    t.diagnostic(`${name}: ${acknowledged.length} acknowledged messages`);
    assert.equal(acknowledged.filter((id) => !runs.has(id)).join(), '', 'messages without a run');
    assert.equal([...runs].flatMap(([id, { size }]) => (size > 1 ? id : [])).join(), '', 'messages with several runs');
    assert.deepEqual((await cluster.call('GET', `/v1/jobs/${name}/ranges`)).body['items'], []);
  }
});

async function startJetStream(t: TestContext) {
  const [binary, folder] = [await bundledNatsServer(), await temporaryDirectory()];
  const nats = await NatsGroup.start('127.0.0.1', 3, (number) => ({
    binary,
    config: `${ACCOUNTS}\njetstream { store_dir: "${folder}/${number}" }`,
  }));
  const servers = nats.ports.map((port) => `127.0.0.1:${port}`);
  const connections: NatsConnection[] = [];
  t.after(() => Promise.all([...connections, nats].map((part) => part.close())));
  const logIn = async (user: string): Promise<NatsConnection> => {
    const connection = await connect({ servers, user, pass: 'secret', maxReconnectAttempts: -1 });
    connections.push(connection);
    return connection;
  };
  const url = servers.map((server) => `nats://app:secret@${server}`).join();
  return { nats, url, client: await logIn('app'), system: await logIn('sys') };
}

/** Never repeats a message, so one that NATS did not acknowledge may have one run or none. */
function startPublisher(t: TestContext, name: string, manager: JetStreamManager) {
  const acknowledged: string[] = [];
  const publications: Promise<unknown>[] = [];
  const stream = manager.jetstream();
  const publish = async (id: string): Promise<void> => {
    await stream.publish(name, JSON.stringify({ id }));
    acknowledged.push(id);
  };
  const timer = setInterval(() => {
    for (let count = 0; count < BURST; count += 1)
      publications.push(publish(`${name}-${publications.length}`).catch(() => {}));
  }, BURST_MS);
  const stop = (): Promise<unknown> => {
    clearInterval(timer);
    return Promise.all(publications);
  };
  t.after(stop);
  return { name, acknowledged, stop };
}

function metaGroup(system: NatsConnection): RaftGroup {
  return {
    title: 'the meta group',
    async info() {
      const reply = await system.request('$SYS.REQ.SERVER.PING.JSZ', '{"leader_only":true}');
      return reply.json<{ data: { meta_cluster?: ClusterInfo } }>().data.meta_cluster;
    },
    stepDown: () => system.request('$JS.API.META.LEADER.STEPDOWN'),
  };
}

async function groupsOf(stream: string, client: NatsConnection, manager: JetStreamManager): Promise<RaftGroup[]> {
  const { name } = await retry(
    `${stream} has a consumer`,
    async () => (await manager.consumers.list(stream).next())[0],
  );
  return [
    {
      title: `the stream ${stream}`,
      info: async () => (await manager.streams.info(stream)).cluster,
      stepDown: () => client.request(`$JS.API.STREAM.LEADER.STEPDOWN.${stream}`),
    },
    {
      title: `the consumer of ${stream}`,
      info: async () => (await manager.consumers.info(stream, name)).cluster,
      stepDown: () => client.request(`$JS.API.CONSUMER.LEADER.STEPDOWN.${stream}.${name}`),
    },
  ];
}

function stableLeaderOf(group: RaftGroup): Promise<string> {
  return retry(`${group.title} has a leader and two current followers`, async () => {
    const { leader, replicas = [] } = (await group.info()) ?? {};
    return replicas.filter(({ current }) => current).length === 2 && leader;
  });
}

/** Also polls through errors, because JetStream requests fail during an election. */
function retry<Found>(description: string, probe: () => Promise<Found | false | undefined>): Promise<Found> {
  let lastError: unknown = 'none';
  const onError = (error: unknown): undefined => {
    lastError = error;
  };
  const poll = async () => (await probe().catch(onError)) || pause(POLL_MS, undefined);
  return until<Found>(description, poll, WAIT_MS).catch(({ message }: Error) =>
    assert.fail(`${message}; last error: ${lastError}`),
  );
}
