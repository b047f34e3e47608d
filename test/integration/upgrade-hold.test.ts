/** `hold-feature-level` on real servers, following "Upgrade" and "Roll back" in docs/production.md. */
import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { knownLevelOf } from '../chaos/cluster/upgrade.ts';
import { Cluster } from '../helpers/cluster.ts';
import {
  carillon,
  type DevNode,
  MAIN_COMMAND,
  startDevNode,
  startNode,
  temporaryDirectory,
  until,
} from '../helpers/dev-node.ts';
import { freeJoinPort } from '../helpers/free-port.ts';
import { findNatsServer } from '../helpers/nats-server.ts';
import { releasedBuild, releasedMain } from '../helpers/released-build.ts';

const RELEASE = await releasedBuild(process.env['CARILLON_UPGRADE_FROM']);
const OLD = [process.execPath, await releasedMain(RELEASE)] as const;
const OLD_LEVEL = await knownLevelOf(RELEASE);
const hold = (level: number) => ({ CARILLON_HOLD_FEATURE_LEVEL: String(level) });
const HOLD = hold(OLD_LEVEL);
const TOO_OLD = /with 5:.*this build of carillon is too old/s;

async function cli(node: DevNode, ...args: string[]): Promise<string> {
  const { code, out, error } = await node.cli(...args);
  assert.equal(code, 0, error);
  return out;
}

async function levelOf(node: DevNode): Promise<unknown> {
  return (await node.call('GET', '/v1/cluster')).body['feature_level'];
}

function untilLevel(node: DevNode, level: number): Promise<true> {
  return until(`feature level ${level}`, async () => (await levelOf(node)) === level || undefined);
}

/** A run needs the server's session, whose opening is also what raises the level. */
async function runJob(node: DevNode, name: string): Promise<void> {
  const body = { name, schedule: '@every 1s', executor: 'shell', executor_config: { command: `echo from-${name}` } };
  await until(
    `${name} is saved`,
    async () => (await node.call('POST', '/v1/jobs', { body })).status < 300 || undefined,
  );
  await until(`${name} has run`, async () => (await hasRun(node, name)) || undefined);
  assert.equal((await node.call('POST', `/v1/jobs/${name}/toggle`)).status, 200);
}

async function hasRun(node: DevNode, name: string): Promise<boolean> {
  const { items } = await node.call('GET', `/v1/jobs/${name}/executions`);
  return items.some(({ output }) => String(output).includes(`from-${name}`));
}

/** A server with the built-in NATS and encryption, so that its directory has all kinds of local files. */
async function singleServer() {
  const directory = await temporaryDirectory();
  const key = join(await temporaryDirectory(), 'cluster.key');
  await carillon(['cluster', 'key', key]);
  const address = `127.0.0.1:${await freeJoinPort()}`;
  const args = [
    '--node-name',
    's1',
    '--bootstrap-expect',
    '1',
    '--cluster-key-file',
    key,
    '--http-addr',
    '127.0.0.1:0',
  ];
  args.push('--join', address, '--encryption', 'required');
  const token = (await carillon(['cluster', 'token', key])).out.trim();
  const headers = { Authorization: `Bearer ${token}` };
  const PATH = `${dirname(await findNatsServer())}:/usr/bin:/bin`;
  return async (command: readonly [string, ...string[]], environment = {}): Promise<DevNode> => {
    const node = await startNode('server', { directory, args, command, environment: { PATH, ...environment } });
    return {
      ...node,
      call: (method, path, options) => node.call(method, path, { ...options, headers }),
      cli: (...words) => carillon(words, { CARILLON_URL: node.url, CARILLON_TOKEN: token }),
    };
  };
}

test('a held single server rolls back with its data and backups, until the hold is removed', async () => {
  const start = await singleServer();
  const backup = join(await temporaryDirectory(), 'held.jsonl.gz');
  let node = await start(OLD);
  await runJob(node, 'before');
  assert.match(await cli(node, 'cluster', 'status'), new RegExp(`feature level ${OLD_LEVEL}`));
  await node.stop();

  node = await start(MAIN_COMMAND, HOLD);
  await runJob(node, 'during');
  assert.match(
    await cli(node, 'cluster', 'status'),
    new RegExp(`feature level ${OLD_LEVEL}\n.*hold-feature-level is set on s1`),
  );
  assert.match((await node.cli('doctor')).out, /WARNING +versions/);
  await cli(node, 'backup', backup);
  await node.stop();
  node = await start(OLD, HOLD);
  await runJob(node, 'after');
  const restored = await startDevNode({ command: OLD });
  await cli(restored, 'restore', backup);

  for (const server of [node, restored]) {
    assert.deepEqual([await hasRun(server, 'before'), await hasRun(server, 'during')], [true, true]);
    await server.stop();
  }
  node = await start(MAIN_COMMAND);
  await untilLevel(node, KNOWN_LEVEL);
  await node.stop();
  // A supervisor tries again, when the record of the clean shutdown is gone.
  for (const _ of [1, 2]) await assert.rejects(start(OLD, HOLD), TOO_OLD);
  node = await start(MAIN_COMMAND, HOLD);
  await runJob(node, 'late');
  assert.match((await node.call('GET', '/v1/doctor')).text, /hold-feature-level on s1 is below/);
  await node.stop();
});

test('cluster recover respects the hold of the last start, or of its own environment', async () => {
  const start = await singleServer();
  let node = await start(MAIN_COMMAND, HOLD);
  const recover = (environment = {}) => carillon(['cluster', 'recover', '--data-dir', node.directory], environment);
  await runJob(node, 'before');
  await node.stop('SIGKILL');

  assert.match((await recover(hold(120))).error, /must be 17 /);
  assert.equal((await recover()).code, 0);
  node = await start(OLD);
  await runJob(node, 'after');
  await node.stop();
  assert.equal((await recover(hold(KNOWN_LEVEL))).code, 0);

  await assert.rejects(start(OLD), TOO_OLD);
});

test('a refusal identifies the old, the held and the absent server, and one hold is enough', async (context) => {
  const cluster = await Cluster.start({ command: OLD });
  context.after(() => cluster.close());
  cluster.command = undefined;
  const restart = async (name: string, ...args: string[]) => {
    await cluster.stop(name);
    return cluster.startServer(name, args);
  };
  const s1 = await restart('s1');
  const body = { backup: 'newer', step: 'begin', level: KNOWN_LEVEL };
  const untilRefused = (why: string) =>
    until(why, async () => {
      const { status, text } = await s1.call('POST', '/v1/cluster/restore', { body });
      assert.notEqual(status, 200);
      return new RegExp(`feature level ${KNOWN_LEVEL}: ${why} \\([^;]*$`).test(text) || undefined;
    });

  await untilRefused('an older version runs on s2, s3');
  await restart('s2', '--hold-feature-level', String(OLD_LEVEL));
  await restart('s3');
  await untilRefused('hold-feature-level is set on s2');
  await cluster.stop('s3');
  await restart('s2');
  await untilRefused('there is no contact with s3');
  await cluster.startServer('s3');

  await untilLevel(s1, KNOWN_LEVEL);
});
