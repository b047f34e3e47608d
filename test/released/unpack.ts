/** Unpacks a release's data set, and starts this build's nodes on it. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { describeReason } from '../../src/jobs/runs/describe-outcome.ts';
import { callWithRetry } from '../helpers/call-with-retry.ts';
import { type DevNode, startNode, temporaryDirectory } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { freeJoinPort } from '../helpers/free-port.ts';
import { migrateCluster } from '../helpers/migrate-cluster.ts';
import { findNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import type { Content } from './content.ts';
import { untilMigrated } from './migration.ts';

export type Environment = Readonly<Record<string, string>>;

export const READY_MS_MAX = 60_000;
/** A sentence for people, which a later version may word differently. */
const REWORDED = 'it was due after the backup that the cluster was restored from, or its run was waiting then';

export interface ReleasedData {
  readonly folder: string;
  readonly content: Content;
  /** Jobs that are enabled and fall due later. */
  readonly moving: readonly string[];
  readonly needsNats: boolean;
  /** The address of the built-in NATS, if the set uses it. */
  readonly natsAddress: string;
  /** Migrates an old cluster, starts the nodes with the recorded commands on free ports, and waits for the current defaults. */
  start(natsUrl?: string, environment?: Environment, flags?: readonly string[]): Promise<readonly DevNode[]>;
}

export async function unpack(name: string, script: 'start' | 'restore' = 'start'): Promise<ReleasedData> {
  const source = join(projectRoot(), 'test', 'released', name);
  const text = gunzipSync(await readFile(`${source}.json.gz`))
    .toString()
    .replaceAll(REWORDED, describeReason('restored'));
  const manifest = JSON.parse(text) as Omit<ReleasedData, 'start'> & Record<typeof script, string[]>;
  const folder = await temporaryDirectory();
  await promisify(execFile)('tar', ['xzf', `${source}.tgz`, '-C', folder]);
  const natsAddress = `127.0.0.1:${await freeJoinPort()}`;
  const commands = manifest[script]
    .filter((line) => line.startsWith('node '))
    .map((line) => line.replace(/--nats-peers \S+/, `--nats-peers ${natsAddress}`));
  return {
    ...manifest,
    folder,
    natsAddress,
    needsNats: manifest.start.some((line) => line.startsWith('nats-server ')),
    async start(natsUrl = '', environment = {}, flags = []) {
      const hasData = commands.some((line) => existsSync(directoryOf(line, folder)));
      const servers = commands.filter((line) => line.includes(' server ')).map((line) => directoryOf(line, folder));
      if (hasData && servers.length > 1) await migrateCluster(servers);
      const startAll = (lines: readonly string[]) =>
        Promise.all(lines.map((line) => startAsListed(line, folder, natsUrl, environment, flags)));
      const agents = commands.filter((line) => line.includes(' agent '));
      // An agent joins a migrated cluster when it starts.
      const nodes = [
        ...(await startAll(commands.filter((line) => !agents.includes(line)))),
        ...(await startAll(agents)),
      ];
      if (hasData) await untilMigrated(nodes);
      return nodes;
    },
  };
}

function directoryOf(line: string, folder: string): string {
  return join(folder, /--data-dir (\S+)/.exec(line)?.[1] ?? '');
}

/** Runs a line such as `node dist/src/main.js dev --http-addr 127.0.0.1:22040 --data-dir single`. */
async function startAsListed(
  line: string,
  folder: string,
  natsUrl: string,
  environment: Environment,
  flags: readonly string[],
): Promise<DevNode> {
  const [kind, ...args] = line
    .replace(/ &( +#.*)?$/, '')
    .replace(/nats:\S+/, natsUrl)
    .replace(/(--http-addr 127\.0\.0\.1):\d+/, '$1:0')
    .split(' ')
    .slice(2);
  assert.ok(kind === 'dev' || kind === 'server' || kind === 'agent', line);
  const index = args.indexOf('--data-dir');
  const [, directory = ''] = args.splice(index, 2);
  const path = args.includes('--nats-peers') ? { PATH: `${dirname(await findNatsServer())}:/usr/bin:/bin` } : {};
  return startNode(kind, {
    directory: join(folder, directory),
    args: [...args, ...flags],
    environment: { ...path, ...environment },
    workingDirectory: folder,
  });
}

/** Retries requests, because a busy machine may cause a leader election. */
export function apiClientOf(node: DevNode): ApiClient {
  return { call: (method, path, options) => callWithRetry(() => [node], method, path, options) };
}

export async function isReady(node: DevNode): Promise<true | undefined> {
  return (await node.call('GET', '/readyz')).status === 200 ? true : undefined;
}
