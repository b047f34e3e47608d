/** What someone who controls an agent's machine cannot do. The test uses the credentials of a real agent, `web`. */

import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { AuthorizationError, type NatsConnection } from 'nats';
import { agentSubject } from '../../../src/cluster/agents/agent-subjects.ts';
import {
  type Announcement,
  decodeAnnouncement,
  encodeAnnouncement,
} from '../../../src/cluster/discovery/announcement.ts';
import type { Identity } from '../../../src/cluster/identity.ts';
import { dialNats } from '../../../src/cluster/nats/nats-dial.ts';
import { decodeEnvelope, encodeEnvelope, NULL_ID } from '../../../src/cluster/transport/envelope.ts';
import { encodeFrame } from '../../../src/cluster/transport/json-frame.ts';
import type { Channel } from '../../../src/cluster/transport/transport.ts';
import { outputMessage } from '../../../src/executors/protocol.ts';
import { UNKNOWN_FINISH } from '../../../src/jobs/execution.ts';
import { KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { createSeed, publicKeyOf } from '../../../src/startup/agents/agent-credentials.ts';
import { account } from '../../../src/startup/nats-logins.ts';
import { CLUSTER, credentialsOf, startForAgents } from '../../helpers/agent-identities.ts';
import { type DevNode, temporaryDirectory, until } from '../../helpers/dev-node.ts';

const PREFIX = `carillon.${CLUSTER}`;
const NO_KEY = new Uint8Array(0);

const cluster = await startForAgents(1);
const joinAs = async (name: string) =>
  cluster.startAgent(name, ['--join-token', await cluster.createJoinToken({ tags: { role: name } })]);
const identityOf = async ({ directory }: DevNode): Promise<Identity> =>
  JSON.parse(await readFile(join(directory, 'node.json'), 'utf8'));
const [webNode, dbNode] = await Promise.all([joinAs('web'), joinAs('db')]);
await Promise.all([cluster.untilAlive('web'), cluster.untilAlive('db')]);
await webNode.stop();
const [web, db, server] = await Promise.all([webNode, dbNode, ...cluster.servers.values()].map(identityOf));
assert.ok(web && db && server);
const { seed, authorities } = await credentialsOf(webNode);
const boot = web.boot + 1;

const endpoint = { servers: cluster.peers, tls: { ca: authorities } };
const intruder = await dialNats({ ...endpoint, nkeySeed: () => seed }, 'intruder');
after(() => intruder.close());
const denials: string[] = [];
void (async () => {
  for await (const status of intruder.status()) if (status.type === 'error') denials.push(status.error.message);
})();

let count = 0;
function frame(channel: Channel, body: Uint8Array, from = web?.nodeId ?? ''): Uint8Array {
  const address = channel === 'alive' ? { cluster: NULL_ID } : { cluster: server?.clusterUuid ?? '' };
  count += 1;
  const sender = { from, fromBoot: from === web?.nodeId ? boot : boot + 100, thread: 'main', count } as const;
  return encodeEnvelope({ channel, group: 0, to: NULL_ID, toBoot: 0, body, ...address, ...sender }, NO_KEY);
}
const send = (channel: 'report' | 'exec', message: { type: string } & Record<string, unknown>, from?: string): void =>
  intruder.publish(
    agentSubject(CLUSTER, web.nodeId, `${channel}.${server.nodeId}`),
    frame(channel, encodeFrame(message), from),
  );
const hello = (claims: object = {}) => ({
  ...{ type: 'hello', node: web.nodeId, boot, name: 'web', isServer: false, tags: {}, slots: 4, version: '1' },
  ...{
    knownLevel: KNOWN_LEVEL,
    address: '',
    isDraining: false,
    sentAtMs: 1,
    wallMs: Date.now(),
    executors: ['shell'],
    ...claims,
  },
});
const untilDenied = (subject: string) =>
  until(`${subject} is denied`, async () => denials.find((text) => text.includes(`"${subject}"`)));
const members = async () => (await cluster.call('GET', '/v1/members?consistent=true')).items;

/** Everything that NATS delivers to the intruder, as text. */
let received = '';
function listen(client: NatsConnection, subject: string): void {
  client.subscribe(subject, {
    callback(error, message) {
      if (error === null) received += Buffer.from(message.data).toString('latin1');
    },
  });
}

async function putJob(name: string, role: string, command: string, extra: object = {}): Promise<void> {
  const body = {
    schedule: '@manually',
    tags: { role },
    executor: 'shell',
    executor_config: { shell: 'true', command },
  };
  await cluster.call('PUT', `/v1/jobs/${name}`, { body: { ...body, ...extra }, status: 201 });
}

async function startRun(job: string): Promise<{ id: string; execution: string }> {
  const { run } = (await cluster.call('POST', `/v1/jobs/${job}/run?wait=false`, { status: 202 })).body as {
    run: { id: string };
  };
  return { id: run.id, execution: `${run.id}-0-1` };
}

const untilFinished = (id: string) =>
  until('the run ends', async () => {
    const { body } = await cluster.call('GET', `/v1/runs/${id}`);
    return ['pending', 'running'].includes(String(body['state'])) ? undefined : body;
  });

test("an agent's machine cannot obtain the cluster key, the admin token or the servers' NATS login", async () => {
  const key = await readFile(cluster.keyFile);
  const secrets = [key.toString(), cluster.token, account('node', key).password, account('route', key).password];

  const entries = await readdir(webNode.directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  const stored = (await Promise.all(files.map((file) => readFile(file, 'latin1')))).join() + webNode.log();

  assert.ok(stored.includes(seed));
  assert.deepEqual(
    secrets.filter((secret) => stored.includes(secret)),
    [],
  );
  await assert.rejects(dialNats({ ...endpoint, nkeySeed: createSeed }, 'stranger'), AuthorizationError);
});

test("an agent's machine cannot read the traffic of other nodes, of the API or of applications", async () => {
  const forbiddenSubjects = [
    '>',
    `${PREFIX}.>`,
    `${PREFIX}.exec.*`,
    `${PREFIX}.exec.${db.nodeId}`,
    `${PREFIX}.raft.0.*`,
  ];
  forbiddenSubjects.push(
    `${PREFIX}.report.*`,
    `${PREFIX}.agent.*.>`,
    `${PREFIX}.join.>`,
    `${PREFIX}.api.>`,
    `${PREFIX}.events.>`,
  );
  forbiddenSubjects.push('_INBOX.>', 'orders.>', '$SYS.>');

  for (const subject of forbiddenSubjects) listen(intruder, subject);

  for (const subject of forbiddenSubjects) await untilDenied(subject);
});

test("an agent's machine cannot send the leader's commands, Raft messages, API requests or job triggers", async () => {
  const forbiddenSubjects = [
    `${PREFIX}.exec.${db.nodeId}`,
    `${PREFIX}.leader`,
    `${PREFIX}.alive`,
    `${PREFIX}.raft.0.${server.nodeId}`,
  ];
  forbiddenSubjects.push(
    `${PREFIX}.forward.${server.nodeId}`,
    `${PREFIX}.report.${server.nodeId}`,
    `${PREFIX}.api.job.list`,
  );
  forbiddenSubjects.push(agentSubject(CLUSTER, db.nodeId, 'request'), 'orders.created');

  for (const subject of forbiddenSubjects) intruder.publish(subject, '{}');

  for (const subject of forbiddenSubjects) await untilDenied(subject);
});

test("an agent's machine cannot choose its tags, use another name, or pose as a server or a worker", async () => {
  const claims = {
    name: 'db',
    isServer: true,
    tags: { role: 'db' },
    via: db.nodeId,
    executors: ['shell', 'worker mail'],
  };

  const found = await until('the session opens', async () => {
    send('report', hello({ ...claims, version: 'forged' }));
    return (await members()).find(({ version }) => version === 'forged');
  });

  assert.deepEqual([found['Name'], found['is_server'], found['executors']], ['web', false, ['shell']]);
  assert.equal((found['Tags'] as Record<string, string>)['role'], 'web');
});

test("an agent's machine receives its own work and secrets, and no other", async (context) => {
  for (const name of ['web', 'db']) {
    await cluster.call('PUT', `/v1/secrets/${name}`, { body: { value: `password of ${name}` } });
    await putJob(`on-${name}`, name, `test "$PW" = 'password of ${name}' # command of ${name}`, {
      env: { PW: `secret:${name}` },
    });
  }
  for (const topic of [`exec.${web.nodeId}`, 'leader', 'alive', 'alive.survey']) listen(intruder, `${PREFIX}.${topic}`);
  const heartbeatTimer = setInterval(() => send('report', hello()), 200);
  context.after(() => clearInterval(heartbeatTimer));

  const dbRun = await untilFinished((await startRun('on-db')).id);
  await startRun('on-web');
  await until('the assignment arrives', async () => received.includes('command of web') || undefined);

  assert.equal(dbRun['state'], 'succeeded');
  assert.ok(received.includes(Buffer.from('password of web').toString('base64')));
  assert.ok(!received.includes('command of db'));
  assert.ok(!received.includes(Buffer.from('password of db').toString('base64')));
});

test("an agent's machine cannot report results or output for another node's attempt", async () => {
  const gate = join(await temporaryDirectory(), 'gate');
  await putJob('slow', 'db', `until test -e ${gate}; do sleep 0.05; done; seq 5000; exit 3`);
  const { id, execution } = await startRun('slow');
  await until(
    'the attempt is assigned',
    async () => (await cluster.call('GET', `/v1/runs/${id}`)).body['state'] === 'running' || undefined,
  );
  const finishes = [{ ...UNKNOWN_FINISH, execution, outcome: 'succeeded', finishedAtMs: Date.now() }];

  send('report', { type: 'finish', node: web.nodeId, boot, finishes });
  send('report', { type: 'finish', node: db.nodeId, boot: db.boot, finishes });
  send('report', { type: 'finish', node: db.nodeId, boot: boot + 100, finishes }, db.nodeId);
  send('exec', { ...outputMessage(execution, Buffer.from('forged output')), node: db.nodeId });
  await until(
    'the server has read them',
    async () => received.includes(`"output-stored","execution":"${execution}`) || undefined,
  );
  await writeFile(gate, '');
  const finishedRun = await untilFinished(id);

  assert.equal(finishedRun['state'], 'failed');
  const logs = await cluster.call('GET', `/v1/runs/${id}/logs`);
  assert.match(logs.text, /^1\n2\n3\n/);
  assert.doesNotMatch(logs.text, /forged/);
});

test("an agent's machine cannot make a server run a command, or stop another node", async () => {
  let announced: Announcement | undefined;
  intruder.subscribe(`${PREFIX}.alive`, {
    callback(_error, { data }) {
      const received = decodeEnvelope(data, 'alive', {
        cluster: NULL_ID,
        nodeId: '',
        boot,
        key: NO_KEY,
        hasIdentity: true,
      });
      if (received.type === 'envelope') announced = decodeAnnouncement(received.envelope.body);
    },
  });
  const realAnnouncement = await until('a server announces itself', async () => announced);
  const forged = { ...realAnnouncement, life: 'f'.repeat(32), asks: true, hadJobs: true, clusterUuid: 'e'.repeat(32) };
  const ownSubject = agentSubject(CLUSTER, web.nodeId, 'alive');

  for (const from of [server.nodeId, db.nodeId, web.nodeId])
    intruder.publish(ownSubject, frame('alive', encodeAnnouncement(forged), from));
  send('report', { type: 'leave', node: db.nodeId, boot: db.boot, session: 1 });
  send('exec', { type: 'execute', leader: server.nodeId, items: [{ execution: 'x', executor: 'shell' }] });
  send('exec', { type: 'worker-call', call: {} });
  await until('the server responds', async () => announced?.answers.find(({ life }) => life === forged.life));

  const health = await cluster.call('GET', '/health');
  assert.doesNotMatch(health.text, /is taken|two clusters/);
  assert.equal((await untilFinished((await startRun('on-db')).id))['state'], 'succeeded');
});

test("an agent's machine cannot crash a server or break its API with malformed reports", async () => {
  const malformedValues = [null, -1, 1e300, 'x'.repeat(100_000), [], [null], { toString: 1 }, true];
  // A node that has been silent for a few seconds gets no work.
  const heartbeatTimer = setInterval(() => send('report', hello()), 200);
  const { execution } = await startRun('on-web').finally(() => clearInterval(heartbeatTimer));
  const finish = { ...UNKNOWN_FINISH, execution, outcome: 'failed', finishedAtMs: 1, retryInMs: 1, excuse: '' };
  const messages = [
    hello({ machine: {}, shortage: {}, outlivedMs: 1 }),
    { ...hello(), type: 'heartbeat', held: 0, session: 1 },
  ];

  for (const value of malformedValues) {
    for (const message of messages)
      for (const field of Object.keys(message)) send('report', { ...message, [field]: value });
    for (const field of Object.keys(finish))
      send('report', { type: 'finish', node: web.nodeId, boot, finishes: [{ ...finish, [field]: value }, value] });
    send('exec', { type: 'part', question: value, bytes: new Uint8Array(1), streams: value, progress: value });
    intruder.publish(
      agentSubject(CLUSTER, web.nodeId, 'request'),
      encodeFrame({ type: 'refresh', ...{ keys: [value] } }),
    );
  }
  await intruder.flush();

  assert.equal((await untilFinished((await startRun('on-db')).id))['state'], 'succeeded');
  for (const path of ['members', 'runs', 'jobs/on-web/executions']) await cluster.call('GET', `/v1/${path}`);
  assert.match((await cluster.call('GET', '/v1/identities')).text, /"web"/);
});

test("an agent's machine cannot reconnect, or stay connected, once it is revoked", async () => {
  await cluster.call('POST', '/v1/nodes/web/revoke');

  await until('NATS disconnects it', async () => denials.find((text) => /authorization violation/i.test(text)));
  await assert.rejects(dialNats({ ...endpoint, nkeySeed: () => seed }, 'again'), AuthorizationError);
  assert.doesNotMatch(
    await readFile(join(cluster.node('s1').directory, 'nats.conf'), 'utf8'),
    new RegExp(publicKeyOf(seed)),
  );
});
