/** Real processes migrate the directories of released builds. `released/data.test.ts` checks the content of every set. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { cp, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { TinyDisk } from '../chaos/cluster/tiny-disk.ts';
import {
  carillon,
  type DevNode,
  type ProcessResult,
  spawnNode,
  startDevNode,
  startNode,
  temporaryDirectory,
  until,
} from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { differences, readContent } from '../released/content.ts';
import { type Level15Content, startInboxes } from '../released/level-15-content.ts';
import { untilMigrated } from '../released/migration.ts';
import { apiClientOf, isReady, READY_MS_MAX, type ReleasedData, unpack } from '../released/unpack.ts';

const AS_ROOT = { skip: process.getuid?.() === 0 ? false : 'only root may mount a small file system' };

const migrate = (directory: string, ...args: readonly string[]): Promise<ProcessResult> =>
  carillon(['migrate', '--data-dir', directory, ...args]);

test('a cluster refuses to start, and resumes with its members after the steps that the commands print', async (t) => {
  const released = await unpack('data-a339be8-cluster');
  const { directoryOf, options } = await clusterOf(t, released);
  const identity = await readFile(join(directoryOf('s2'), 'node.json'));

  const refused = await (await spawnNode('server', options('s2'))).ended;
  assert.equal(refused.code, 6, refused.error);
  assert.match(refused.error, /upgrade all servers to version 0\.17.*carillon migrate.*term \d+, index 247/);
  assert.deepEqual(await readFile(join(directoryOf('s2'), 'node.json')), identity);
  const position = /its position is ([\w:]+)/.exec(refused.error)?.[1] ?? '';
  const migrated = await migrate(directoryOf('s1'), position);
  assert.equal(migrated.code, 0, migrated.error);
  const token = /--follow (\S+)/.exec(migrated.out)?.[1] ?? '';
  assert.match((await migrate(directoryOf('s2'), '--follow', token)).out, /s2 of cluster demo now follows/);
  const majority = await Promise.all(['s1', 's2'].map((name) => startNode('server', options(name))));
  await Promise.all(majority.map((node) => until('a server is ready', () => isReady(node), READY_MS_MAX)));
  assert.equal((await majority[1]?.call('PUT', '/v1/limits/after?units=3'))?.status, 200);

  assert.equal((await (await spawnNode('server', options('s3'))).ended).code, 6);
  assert.match((await migrate(directoryOf('s1'))).error, /is in use by another process/);
  assert.equal((await migrate(directoryOf('s3'), '--follow', token)).code, 0);
  const late = await startNode('server', options('s3'));
  await untilMigrated(majority);
  await until('the last server is ready', () => isReady(late), READY_MS_MAX);
  assert.match((await late.call('GET', '/v1/limits?consistent=true')).text, /"after"/);
  for (const node of [late, ...majority]) assert.equal((await node.stop()).code, 0);

  const [again, agent, other] = await Promise.all(['s1', 'a1', 'functions'].map((name) => migrate(directoryOf(name))));
  assert.match(again?.out ?? '', new RegExp(`^nothing to migrate: .* is current\n.*--follow ${token}\n`));
  assert.match(agent?.out ?? '', /^nothing to migrate: .* belongs to an agent/);
  assert.deepEqual([again?.code, agent?.code, other?.code], [0, 0, 125]);
  assert.match(other?.error ?? '', /not a data directory/);
});

test('cluster recover migrates the only surviving directory of an old cluster, and its agents follow', async (t) => {
  const released = await unpack('data-a339be8-cluster');
  const { directoryOf, options } = await clusterOf(t, released);

  const { code, out, error } = await carillon(['cluster', 'recover', '--data-dir', directoryOf('s3')]);

  assert.equal(code, 0, error);
  assert.match(out, new RegExp(`with ${released.content.jobs.length} jobs as of .*\n1\\. start s3`));
  const server = await startNode('server', options('s3'));
  const agent = await startNode('agent', options('a1'));
  await until('the agent is ready', () => isReady(agent), READY_MS_MAX);
  assert.equal((await server.call('GET', '/v1/jobs')).items.length, released.content.jobs.length);
  for (const node of [agent, server]) assert.equal((await node.stop()).code, 0);
});

test('a single server is not migrated with a hold below level 17, or under another name', async () => {
  const { directory } = await singleServer();
  const files = await readdir(directory);

  for (const [args, code] of [
    [['--hold-feature-level', '16'], 2],
    [['--node-name', 'other'], 4],
  ] as const) {
    const ended = await (await spawnNode('dev', { directory, args: ['--http-addr', '127.0.0.1:0', ...args] })).ended;

    assert.equal(ended.code, code, ended.error);
    assert.deepEqual((await readdir(directory)).filter(isStateFile), files.filter(isStateFile));
  }
});

test('a migration that gets SIGKILL while it copies, and again after its commit, loses nothing', async () => {
  const { released, directory } = await singleServer();
  const stages = [
    () => existsSync(join(directory, 'migration-format-1')),
    () =>
      readFileSync(join(directory, 'node.json'), 'utf8').includes('"commit"') ||
      existsSync(join(directory, 'data-level')),
  ];

  for (const hasReached of stages) {
    const node = await spawnNode('dev', { directory, args: ['--http-addr', '127.0.0.1:0'] });
    for (const endMs = performance.now() + READY_MS_MAX; !hasReached(); await pause(1))
      assert.ok(performance.now() < endMs, node.log());
    node.kill();
    assert.match((await node.ended).error, /migrating the data in .* \(feature level 1\) to level 17/);
  }

  await assertWhole(released, await startDevNode({ directory }));
});

test('a server on a full disk keeps its old data, and migrates once there is space', AS_ROOT, async (t) => {
  const { released, directory: original } = await singleServer();
  const disk = await TinyDisk.mount(await temporaryDirectory(), '256m');
  // Lazily, because a failed test leaves its node running.
  t.after(() => execFileSync('umount', ['--lazy', disk.directory]));
  const directory = join(disk.directory, 'data');
  await cp(original, directory, { recursive: true });
  // The first opening of the old state may rewrite its files.
  assert.equal((await migrate(directory, '--position')).code, 0);

  await disk.leaveFree(0.05);
  const { code, error } = await migrate(directory);
  assert.equal(code, 125);
  assert.match(error, /The data is unchanged: free disk space/);
  await disk.leaveFree(250);
  assert.match((await migrate(directory)).out, /^migrated server .*; start it as usual/);

  await assertWhole(released, await startDevNode({ directory }));
});

test('continuous backup continues in the old archive, with a new base', async (t) => {
  const released = await unpack('data-a4a1ec50-single');
  const archive = join(released.folder, 'a4a1ec50/backups');
  const bases = async () => (await readdir(archive, { recursive: true })).filter((path) => path.includes('/base/'));
  const [oldBases, timelines] = [await bases(), await readdir(join(archive, 'archive'))];
  const nats = await startNatsServer();
  t.after(() => nats.stop());
  const { environment } = await startInboxes(t, (released.content as Level15Content).use_level_15);
  const flags = ['--backup-dir', archive, '--backup-continuous'];
  const server = (await released.start(nats.url, environment, flags))[0] as DevNode;

  await until('there is a new base', async () => (await bases()).some((path) => !oldBases.includes(path)) || undefined);
  assert.equal((await server.cli('job', 'add', 'after', '--schedule', '@manually', '--command', 'true')).code, 0);
  const { items: jobs } = await server.call('GET', '/v1/jobs?consistent=true');
  assert.equal((await server.stop()).code, 0);

  assert.deepEqual(await readdir(join(archive, 'archive')), timelines);
  const { code, out, error } = await carillon(['backup', 'show', archive, '--verify', '--json']);
  assert.equal(code, 0, error);
  assert.equal(JSON.parse(out).counts.jobs, jobs.length, out);
});

async function clusterOf(t: TestContext, { folder }: ReleasedData) {
  const nats = await startNatsServer();
  t.after(() => nats.stop());
  const directoryOf = (name: string): string => join(folder, 'demo', name);
  const shared = ['--cluster', 'demo', '--http-addr', '127.0.0.1:0', '--nats-url', nats.url];
  const options = (name: string) => ({ directory: directoryOf(name), args: ['--node-name', name, ...shared] });
  return { directoryOf, options };
}

async function singleServer(): Promise<{ readonly released: ReleasedData; readonly directory: string }> {
  const released = await unpack('data-a339be8-single');
  return { released, directory: join(released.folder, 'single') };
}

function isStateFile(name: string): boolean {
  return /^(state|migration|data-level|format-2)/.test(name);
}

async function assertWhole({ content, moving }: ReleasedData, node: DevNode): Promise<void> {
  await untilMigrated([node]);
  assert.deepEqual(differences(content, await readContent(apiClientOf(node)), moving), []);
  assert.equal((await readdir(node.directory)).filter((name) => /^(state(?!-name)|migration)/.test(name)).length, 1);
  assert.equal((await node.stop()).code, 0);
}
