/** This build opens the data of 0.17.0 without loss, also after a kill under load, and its jobs run as they did. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { DevNode } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { drain } from './backlog.ts';
import { type Content, differences, readContent, readPages } from './content.ts';
import { assertMatches, assertResponse } from './format-2-content.ts';
import { assertResults, assertTicks, type KilledLoad, startServers } from './killed-load.ts';
import { untilMigrated } from './migration.ts';
import { printedBy, runAttempts } from './shell-outputs.ts';
import { apiClientOf, type ReleasedData, unpack } from './unpack.ts';

type ByName<Value> = Readonly<Record<string, Value>>;

interface Level17Content extends Content {
  readonly answers: ByName<unknown>;
  readonly previews: ByName<readonly unknown[]>;
  readonly secrets: readonly unknown[];
  readonly calendars: readonly unknown[];
  readonly use_level_17: {
    /** The output of each attempt of one run, by job. */
    readonly outputs: ByName<readonly string[]>;
    /** A failed run of the queue `media`, and what it had saved. */
    readonly failed: string;
    readonly checkpoint: unknown;
    readonly load?: Load;
  };
}

/** What the release had acknowledged when it was killed. */
interface Load extends KilledLoad {
  /** The payloads of the waiting runs of `load`, by run ID. */
  readonly accepted: ByName<number>;
}

const TEXT = `costs $$5, \${secret:database}`;
/** Each of the three producers may have had a request in flight. */
const UNACKNOWLEDGED_MAX = 3;

for (const [set, title, text] of [
  ['single', 'a stopped server with the 2026 defaults', 'costs $$5, a-secret-of-this-set'],
  ['killed', 'a server with the 2027 defaults that was killed under load', TEXT],
  ['cluster', 'three servers with the 2026 defaults that were killed under load', 'costs $$5, a-secret-of-this-set'],
] as const)
  test(`the data of ${title} opens whole, and its jobs run as before`, async (t) => {
    const released = await unpack(`data-997759ef7-${set}`);
    const sent = (released.content as Level17Content).use_level_17;
    const servers = await start(t, released);
    const api = apiClientOf(servers[0] as DevNode);

    for (const server of servers) await assertStored(released, apiClientOf(server));
    await assertSameCommands(sent.outputs, api);
    await finishTypedRuns(sent, api, text);
    if (sent.load !== undefined) await assertLoad(sent.load, api);

    for (const server of servers) assert.equal((await server.stop()).code, 0);
  });

for (const source of ['backups', 'backup.jsonl.gz'])
  test(`a new server restores the jobs of 0.17.0 from "${source}", and they run as before`, async (t) => {
    const released = await unpack('data-997759ef7-single');
    const content = released.content as Level17Content;
    await rm(join(released.folder, '997759ef7/single'), { recursive: true });
    const [server] = (await start(t, released)) as [DevNode];
    const api = apiClientOf(server);

    const { code, error } = await server.cli('restore', join(released.folder, '997759ef7', source));

    assert.equal(code, 0, error);
    await untilMigrated([server]);
    await api.call('POST', '/v1/resume?all=true');
    await assertSameTimes(content, api);
    await assertSameCommands(content.use_level_17.outputs, api);
    assert.equal((await server.stop()).code, 0);
  });

async function start(t: TestContext, released: ReleasedData): Promise<readonly DevNode[]> {
  const nats = await startNatsServer();
  t.after(() => nats.stop());
  return startServers(released, nats.url);
}

async function assertStored({ content: recorded, moving }: ReleasedData, api: ApiClient): Promise<void> {
  const content = recorded as Level17Content;
  assert.deepEqual(differences(content, await readContent(api), moving), []);
  for (const [path, answer] of Object.entries(content.answers)) await assertResponse(api, path, answer);
  await assertResponse(api, '/v1/secrets', content.secrets);
  await assertResponse(api, '/v1/calendars', content.calendars);
  await assertSameTimes(content, api);
}

async function assertSameTimes({ previews }: Level17Content, api: ApiClient): Promise<void> {
  for (const [path, times] of Object.entries(previews)) await assertResponse(api, path, { times });
}

async function assertSameCommands(outputs: ByName<readonly string[]>, api: ApiClient): Promise<void> {
  const printed: Record<string, readonly string[]> = {};
  for (const job of Object.keys(outputs))
    printed[job] = (await runAttempts(api, job)).map(({ output }) => printedBy(output));
  assert.deepEqual(printed, Object.fromEntries(Object.entries(outputs).map(([job, all]) => [job, all.map(printedBy)])));
}

/** A payload that was accepted keeps its meaning, which was `text`. */
async function finishTypedRuns(sent: Level17Content['use_level_17'], api: ApiClient, text: string): Promise<void> {
  const tasks = await drain(api, 'media', 4, 1);
  assert.deepEqual(
    tasks.map(({ type, input }) => [type, input]),
    [
      ['resize', { width: 128 }],
      ['encode', 'film'],
      [undefined, 'untyped'],
      ['mail', { text }],
    ],
  );
  await api.call('POST', '/v1/queues/media/failures/retry?all=true');
  assertMatches(await drain(api, 'media', 1, 1), [{ type: 'import', checkpoint: sent.checkpoint }], sent.failed);
}

async function assertLoad(load: Load, api: ApiClient): Promise<void> {
  await assertResults(load, api);

  const waiting = await readPages(api, '/v1/runs?job=load&limit=1000');
  const tasks = await drain(api, 'load', waiting.length, 100);
  const acknowledged = tasks.filter(({ run }) => run in load.accepted);
  assert.deepEqual(acknowledged.map(({ run, input }) => [run, input]).sort(), Object.entries(load.accepted).sort());
  assert.ok(tasks.length - acknowledged.length <= UNACKNOWLEDGED_MAX);

  await assertTicks(load, api);
}
