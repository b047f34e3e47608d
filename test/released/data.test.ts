/** This build opens released builds' data directories without loss. README.md says where they come from. */

import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, type NatsConnection } from 'nats';
import { carillon, type DevNode, until } from '../helpers/dev-node.ts';
import { type ApiClient, assertNoGaps, type Fire } from '../helpers/fires.ts';
import { bundledNatsServer, startNatsServer } from '../helpers/nats-server.ts';
import { bySize } from '../helpers/size.ts';
import { type AdminContent, adminMismatches } from './admin-content.ts';
import { assertBacklog, type Backlog, drainBacklog } from './backlog.ts';
import { type Content, differences, readAllFires, readContent } from './content.ts';
import {
  assertAnswers,
  assertFormat2Content,
  assertInterruptedWork,
  assertMatches,
  assertNatsLogins,
  assertResultsAndKeys,
  drainFormat2,
  type Format2Content,
} from './format-2-content.ts';
import { assertProblems, drainLevel13, type Level13Content } from './level-13-content.ts';
import {
  assertLevel14Content,
  assertReceivers,
  assertRestored,
  drainLevel14,
  type Level14Content,
} from './level-14-content.ts';
import { assertStep, drainLevel15, type Level15Content, startInboxes } from './level-15-content.ts';
import {
  assertIncidents,
  assertLevel16Content,
  assertReplayed,
  continueIncidents,
  drainLevel16,
  type Level16Content,
} from './level-16-content.ts';
import { untilMigrated } from './migration.ts';
import { type QueueContent, queueMismatches } from './queue-content.ts';
import { exerciseQueue, type QueueUse } from './queue-use.ts';
import { startReceivers } from './stored-receivers.ts';
import { apiClientOf, type Environment, isReady, READY_MS_MAX, type ReleasedData, unpack } from './unpack.ts';

const HOUR_MS = 3_600_000;
/** A recording omits the kinds of data that its cluster did not have. */
const EMPTY_CONTENT = {
  calendars: [],
  secrets: [],
  tokens: [],
  token_texts: {},
  join_tokens: [],
  identities: [],
  timers: {},
  batches: [],
  batch_results: {},
};

for (const build of ['a339be8', 'b34cc85', '0bc3d6cc', '9c52d5a6']) {
  test(`a single node opens all data stored by ${build}, and keeps working`, async () => {
    const released = await unpack(`data-${build}-single`);
    const nats = released.needsNats ? await startNatsServer() : undefined;
    nats?.unref();
    const [node] = await released.start(nats?.url);
    assert.ok(node);

    await assertAllDataPresent(released, apiClientOf(node));
    await assertKeepsWorking(released, apiClientOf(node));

    assert.equal((await node.stop()).code, 0);
    await nats?.stop();
  });
}

for (const build of ['a339be8', 'b34cc85']) {
  test(`each server of a cluster opens all data stored by ${build}, and the cluster keeps working`, async () => {
    const released = await unpack(`data-${build}-cluster`);
    const nats = await startNatsServer();
    nats.unref();
    const nodes = await released.start(nats.url);
    await Promise.all(nodes.map((node) => until('a node is ready', () => isReady(node), READY_MS_MAX)));
    const [first, ...others] = nodes.slice(0, 3);
    assert.ok(first);

    for (const server of [first, ...others]) await assertAllDataPresent(released, apiClientOf(server));
    await assertKeepsWorking(released, apiClientOf(first));

    for (const node of nodes.toReversed()) assert.equal((await node.stop()).code, 0);
    await nats.stop();
  });
}

test('a server and its agent open the queues and workflow runs stored by release 5c8facfa, and deliver the backlog', async () => {
  const released = await unpack('data-5c8facfa-single');
  const content = released.content as Content & AdminContent & Backlog;
  const nodes = await released.start();
  const server = nodes[0] as DevNode;
  await until('the server is ready', () => isReady(server), READY_MS_MAX);
  const api = apiClientOf(server);

  // The delayed runs of `soon` have fallen due since, so its list of runs has grown.
  assert.deepEqual(differences(content, await readContent(api), ['soon']), []);
  assert.deepEqual(await adminMismatches(content, api), []);
  await assertBacklog(content, api);
  await drainBacklog(content, api);

  for (const node of nodes.toReversed()) assert.equal((await node.stop()).code, 0);
});

test('a server and its agent open the data that release b9ba543a stored in format 2, and finish its work', async () => {
  const released = await unpack('data-b9ba543a-single');
  const content = released.content as Format2Data;
  const nodes = await released.start();
  const server = nodes[0] as DevNode;
  await until('the server is ready', () => isReady(server), READY_MS_MAX);
  const api = apiClientOf(server);

  await assertFormat2Data(content, released.moving, api);
  await assertFormat2Content(content, api);
  await assertNatsLogins(content, released.natsAddress);
  await drainFormat2(content, api);
  if (bySize({ quick: false, all: false, long: true })) await assertInterruptedWork(content, api);

  for (const node of nodes.toReversed()) assert.equal((await node.stop()).code, 0);
});

test('a restored server opens the data and streams that release 887c6b13 stored, and finishes its work', async (t) => {
  const released = await unpack('data-887c6b13-single');
  const content = { ...EMPTY_CONTENT, ...released.content } as unknown as Format2Data & Level13Content;
  const { server, publisher } = await startWithStreams(t, released, '887c6b13');
  const api = apiClientOf(server);

  await assertFormat2Data(content, released.moving, api);
  await assertProblems(content, api);
  await drainLevel13(content.use_level_13, api, publisher);

  assert.equal((await server.stop()).code, 0);
});

test('a server opens the data, receivers and streams that release b4f45f00 stored, and finishes its work', async (t) => {
  const released = await unpack('data-b4f45f00-single');
  const content = { ...EMPTY_CONTENT, ...released.content } as unknown as Format2Data &
    Pick<Level13Content, 'problems'> &
    Level14Content;
  const receivers = await startReceivers(t, content.use_level_14.receivers);
  const { server, publisher } = await startWithStreams(t, released, 'b4f45f00', receivers.environment);
  const api = apiClientOf(server);

  await assertLevel14Content(content, api);
  await assertFormat2Data(content, released.moving, api);
  await assertProblems(content, api);
  await drainLevel14(content, api, receivers, publisher);

  assert.equal((await server.stop()).code, 0);
});

test('a new server restores the backup of release b4f45f00', async (t) => {
  const released = await unpack('data-b4f45f00-single', 'restore');
  const content = released.content as Level14Content;
  const { environment } = await startReceivers(t, content.use_level_14.receivers);
  const { server } = await startWithStreams(t, released, 'b4f45f00', environment);

  const { code, error } = await server.cli('restore', join(released.folder, 'b4f45f00/backup.jsonl.gz'));

  assert.equal(code, 0, error);
  await untilMigrated([server]);
  await assertRestored(content, apiClientOf(server));
  assert.equal((await server.stop()).code, 0);
});

test('a server opens the data and incidents that release a4a1ec50 stored, and finishes its work', async (t) => {
  const released = await unpack('data-a4a1ec50-single');
  const content = { ...EMPTY_CONTENT, ...released.content } as unknown as Format2Data &
    Pick<Level13Content, 'problems'> &
    Pick<Level14Content, 'receivers'> &
    Level15Content;
  const inboxes = await startInboxes(t, content.use_level_15);
  const { server } = await startWithStreams(t, released, 'a4a1ec50', inboxes.environment);
  const api = apiClientOf(server);

  assertReceivers((await api.call('GET', '/v1/messages')).body, content.receivers);
  await assertFormat2Data(content, released.moving, api);
  await assertProblems(content, api);
  await drainLevel15(content, api, inboxes);

  assert.equal((await server.stop()).code, 0);
});

for (const name of ['a restore to the end', 'a restore to a point in time'])
  test(`the archive of release a4a1ec50 allows ${name}`, async (t) => {
    const released = await unpack('data-a4a1ec50-single');
    const content = released.content as Level15Content;
    await rm(join(released.folder, 'a4a1ec50/single'), { recursive: true });
    const { server } = await startWithStreams(
      t,
      released,
      'a4a1ec50',
      (await startInboxes(t, content.use_level_15)).environment,
    );
    const steps = content.replays[name] ?? [];
    const flags = /backups (.*) --url/.exec(steps[1]?.run ?? '')?.[1] ?? assert.fail('no recorded restore');

    const { code, error } = await server.cli('restore', join(released.folder, 'a4a1ec50/backups'), ...flags.split(' '));

    assert.equal(code, 0, error);
    for (const step of steps) await assertStep(step, apiClientOf(server));
    assert.equal((await server.stop()).code, 0);
  });

test('a server opens the data, incidents and restored runs that release 841d5fd0 stored, and finishes its work', async (t) => {
  const released = await unpack('data-841d5fd0-single');
  const content = { ...EMPTY_CONTENT, ...released.content } as unknown as Format2Data &
    Pick<Level13Content, 'problems'> &
    Pick<Level14Content, 'receivers'> &
    Level16Content;
  const inboxes = await startInboxes(t, content.use_level_16);
  const { server } = await startWithStreams(t, released, '841d5fd0', inboxes.environment);
  const api = apiClientOf(server);

  assertReceivers((await api.call('GET', '/v1/messages')).body, content.receivers);
  await assertFormat2Data(content, released.moving, api);
  await assertProblems(content, api);
  await assertResultsAndKeys(content, api);
  await assertLevel16Content(content, api);
  await drainLevel16(content, api);
  await continueIncidents(content, api, inboxes);

  assert.equal((await server.stop()).code, 0);
});

test('the archive and the backup of release 841d5fd0 pass verification and a restore drill', async () => {
  const { folder, content } = await unpack('data-841d5fd0-single');

  for (const { run = '', prints } of (content as Level16Content).replays['the archive alone'] ?? assert.fail()) {
    const { code, out, error } = await carillon(wordsOf(run, folder));

    assert.equal(code, 0, error);
    if (prints !== undefined) assertMatches(JSON.parse(out), prints, run);
  }
});

for (const name of ['a restore to the end', 'a restore of an ordinary backup'])
  test(`the backups of release 841d5fd0 allow ${name}`, async (t) => {
    const released = await unpack('data-841d5fd0-single');
    await rm(join(released.folder, '841d5fd0/single'), { recursive: true });

    const server = await replayLevel16(t, released, name);

    assert.equal((await server.stop()).code, 0);
  });

test('the purges and the deletion of release 841d5fd0 can be undone, also the purge that followed a restart', async (t) => {
  const released = await unpack('data-841d5fd0-single');
  const archive = join(released.folder, '841d5fd0/backups');
  const flags = ['--backup-dir', archive, '--backup-continuous'];
  const server = await replayLevel16(t, released, 'late incidents, a purge and a deleted job', flags);
  const api = apiClientOf(server);
  // `queue purge` prints this command.
  const { body: purge } = await api.call('GET', '/v1/queues/purged-later/purge');
  const asOf = new Date(Date.parse(String(purge['started_at'])) - 1).toISOString();

  const { code, error } = await server.cli('restore', archive, '--job', 'purged-later', '--as-of', asOf);

  assert.equal(code, 0, error);
  await assertStep({ answers: { '/v1/queues/purged-later?consistent=true': { waiting: 2 } } }, api);
  await assertStep({ post: '/v1/jobs/purged-later/resume', drain: { 'purged-later': ['first', 'second'] } }, api);
  assert.equal((await server.stop()).code, 0);
});

/** Starts a server, and runs the recorded steps. */
async function replayLevel16(
  t: TestContext,
  released: ReleasedData,
  name: string,
  flags: readonly string[] = [],
): Promise<DevNode> {
  const { replays, use_level_16: sent } = released.content as Level16Content;
  const inboxes = await startInboxes(t, sent);
  const { server } = await startWithStreams(t, released, '841d5fd0', inboxes.environment, flags);
  for (const step of replays[name] ?? assert.fail(name)) {
    if (step.run !== undefined) {
      const { code, error } = await server.cli(...wordsOf(step.run, released.folder));
      assert.equal(code, 0, error);
    }
    await assertReplayed(step, apiClientOf(server));
    await assertIncidents(sent, inboxes, step.incidents);
  }
  return server;
}

/** The arguments of a recorded command of 841d5fd0, with absolute paths and without its URL. */
function wordsOf(line: string, folder: string): readonly string[] {
  const words = line
    .replace(/ --url \S+/, '')
    .split(' ')
    .slice(2);
  return words.map((word) => (word.startsWith('841d5fd0/') ? join(folder, word) : word));
}

type Format2Data = Content & AdminContent & Backlog & Format2Content;

async function startWithStreams(
  t: TestContext,
  released: ReleasedData,
  commit: string,
  environment: Environment = {},
  flags: readonly string[] = [],
): Promise<{ server: DevNode; publisher: NatsConnection }> {
  const config = `jetstream { store_dir: "${join(released.folder, commit, 'streams')}" }`;
  const nats = await startNatsServer({ config, binary: await bundledNatsServer() });
  const publisher = await connect({ servers: `127.0.0.1:${nats.port}`, token: nats.token });
  t.after(() => publisher.close().finally(() => nats.stop()));
  const server = (await released.start(nats.url, environment, flags))[0] as DevNode;
  await until('the server is ready', () => isReady(server), READY_MS_MAX);
  return { server, publisher };
}

async function assertFormat2Data(content: Format2Data, moving: readonly string[], api: ApiClient): Promise<void> {
  const current = await readContent(api);
  // Only a sample of the runs of `mail` was recorded. The drain checks all of them.
  const sample = new Set(content.runs['mail']?.map(({ id }) => id));
  const runs = { ...current.runs, mail: current.runs['mail']?.filter(({ id }) => sample.has(id)) ?? [] };
  assert.deepEqual(differences(content, { ...current, runs }, moving), []);
  assert.deepEqual(await adminMismatches(content, api), []);
  await assertBacklog(content, api);
  await assertAnswers(content, api);
}

async function assertAllDataPresent({ content, moving }: ReleasedData, api: ApiClient): Promise<void> {
  const current = await readContent(api, Object.keys(content.given ?? {}));
  assert.deepEqual(differences(content, current, moving), []);
  if ('secrets' in content) assert.deepEqual(await adminMismatches(content as Content & AdminContent, api), []);
  if ('delayed' in content) assert.deepEqual(await queueMismatches(content as Content & QueueContent, api), []);
}

/** Checks that each time due since the shutdown has one outcome, and that jobs can be enabled and run as before. */
async function assertKeepsWorking({ content }: ReleasedData, api: ApiClient): Promise<void> {
  // Some data sets have a global pause.
  assert.equal((await api.call('POST', '/v1/resume?all=true')).status, 200);
  const hourly = content.jobs.find(({ name }) => name === 'catches-up');
  const firstMs = Date.parse(String(hourly?.['next']));
  const lastMs = firstMs + Math.floor((Date.now() - firstMs) / HOUR_MS) * HOUR_MS;
  assertNoGaps(await finishedFires(api, 'catches-up', lastMs), firstMs, lastMs, HOUR_MS);

  const enabled = await api.call('POST', '/v1/jobs/sec1/toggle');
  assert.equal(enabled.status, 200, enabled.text);
  const nextMs = Date.parse(String(enabled.body['next']));
  const oldest = content.fires['sec1']?.at(-1);
  const secondsMs = Date.parse(String(oldest?.scheduled_at ?? oldest?.first));
  assertNoGaps(await finishedFires(api, 'sec1', nextMs), secondsMs, nextMs);

  const { body } = await api.call('POST', '/v1/jobs/by-hand');
  const run = body['run'] as { state: string; executions: readonly { exit_code: number }[] };
  assert.deepEqual([run.state, run.executions.map((execution) => execution.exit_code)], ['failed', [3]]);

  if ('use' in content) await exerciseQueue(content.use as QueueUse, content.lapses ?? {}, api);
}

/** Oldest first, once the time `untilMs` and all before it have their outcome. */
async function finishedFires(api: ApiClient, job: string, untilMs: number): Promise<readonly Fire[]> {
  return until(`${job} has an outcome for ${new Date(untilMs).toISOString()}`, async () => {
    const fires = await readAllFires(api, `/v1/jobs/${job}`);
    const ended = fires.slice(fires.findLastIndex(({ outcome }) => outcome === 'open') + 1).toReversed();
    const { last, scheduled_at: scheduledAt = last } = ended.at(-1) ?? {};
    return Date.parse(String(scheduledAt)) >= untilMs ? ended : undefined;
  });
}
