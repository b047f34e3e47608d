/** Three servers with the built-in NATS and a job that records what it ran. It acts as their supervisor and operator. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { callWithRetry, type RetryOptions } from '../call-with-retry.ts';
import {
  type DevNode,
  NEWEST_LEVEL,
  type ProcessResult,
  type Reply,
  spawnNode,
  temporaryDirectory,
  until,
} from '../dev-node.ts';
import { freeJoinPort } from '../free-port.ts';
import { findNatsServer } from '../nats-server.ts';

export const SERVERS = ['s1', 's2', 's3'] as const;
export const MARKER = 'QZ8317XW';
const TOKEN = 't'.repeat(32);
const HEADERS = { Authorization: `Bearer ${TOKEN}` };
const RECOVERY_MS = 90_000;
const EXITS_MAX = 3;

/** The incompressible comment keeps the command readable in LevelDB's tables, and out of its cache. */
export function recordingJob(name: string, file: string): Readonly<Record<string, unknown>> {
  const comment = createHash('shake256', { outputLength: 12_000 }).update(name).digest('base64');
  return { name, schedule: '@manually', targets: 1, command: `echo ${MARKER} >>${file}; seq 50000 # ${comment}` };
}

export async function completesBackup({ url }: DevNode, headers: Record<string, string> = {}): Promise<boolean> {
  try {
    const response = await fetch(`${url}/v1/backup?outputs=true`, { headers });
    await response.arrayBuffer();
    return response.ok;
  } catch {
    return false;
  }
}

interface Server {
  readonly process: Awaited<ReturnType<typeof spawnNode>>;
  node?: DevNode;
  exit?: ProcessResult;
}

export class SupervisedCluster {
  readonly #folder: string;
  readonly #addresses: readonly string[];
  readonly #servers = new Map<string, Server>();
  #definitions: readonly unknown[] = [];

  private constructor(folder: string, addresses: readonly string[]) {
    this.#folder = folder;
    this.#addresses = addresses;
  }

  static async start(): Promise<SupervisedCluster> {
    const folder = await temporaryDirectory();
    await writeFile(join(folder, 'key'), randomBytes(32).toString('hex'), { mode: 0o600 });
    await writeFile(join(folder, 'token'), TOKEN, { mode: 0o600 });
    await writeFile(join(folder, 'ran'), '');
    const addresses: string[] = [];
    for (const _name of SERVERS) addresses.push(`127.0.0.1:${await freeJoinPort()}`);
    const cluster = new SupervisedCluster(folder, addresses);
    await Promise.all(SERVERS.map(async (name) => (await cluster.#spawn(name)).process.up));
    await until(
      'the level is raised',
      async () => (await cluster.call('s1', 'GET', '/v1/cluster')).body['feature_level'] === NEWEST_LEVEL || undefined,
    );
    for (const name of SERVERS) {
      const body = { ...recordingJob(name, join(folder, 'ran')), tags: { on: name }, keep_output: 1_000_000 };
      await cluster.call('s1', 'POST', '/v1/jobs', { body, status: 201 });
    }
    cluster.#definitions = await cluster.#definitionsOn('s1');
    return cluster;
  }

  directoryOf(name: string): string {
    return join(this.#folder, name);
  }

  server(name: string): Readonly<Server> {
    return this.#servers.get(name) as Server;
  }

  /** Retries until the server returns the expected status. Rejects if it exits. */
  call(name: string, method: string, path: string, options: RetryOptions = {}): Promise<Reply> {
    const nodes = (): readonly DevNode[] => {
      const { node, exit } = this.server(name);
      assert(exit === undefined, `${name} has exited with ${exit?.code}: ${exit?.error}`);
      return node === undefined ? [] : [node];
    };
    return callWithRetry(nodes, method, path, { ...options, headers: HEADERS });
  }

  async stop(name: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const { node, process } = this.server(name);
    if (node === undefined) process.kill(signal);
    await (node?.stop(signal) ?? process.ended);
  }

  /**
   * Starts a stopped server, and makes it lead and run a job. Restarts it after exit code 7, as a supervisor does, and replaces
   * it if its last message says so. Returns the logs of its processes.
   */
  async recover(name: string): Promise<readonly string[]> {
    const logs: string[] = [];
    for (let isReplaced = false; logs.length <= EXITS_MAX; ) {
      const server = await this.#spawn(name);
      try {
        if (isReplaced)
          await this.call(name === 's1' ? 's2' : 's1', 'POST', `/v1/cluster/servers/${name}/replace`, {
            timeoutMs: RECOVERY_MS,
          });
        await this.#untilHealed(name);
        await this.leadAndRun(name);
        return [...logs, server.process.log()];
      } catch (error) {
        if (server.exit === undefined) throw new Error(`${error}\n${server.process.log()}`, { cause: error });
        logs.push(server.exit.error);
        isReplaced = server.exit.code !== 7;
        if (!isReplaced) continue;
        assert.match(server.exit.error.trim().split('\n').at(-1) ?? '', /carillon cluster replace/, server.exit.error);
        await rm(this.directoryOf(name), { recursive: true });
      }
    }
    assert.fail(`${name} keeps exiting:\n${logs.join('\n')}`);
  }

  /** Only the leader's copy of a job decides what runs. */
  async leadAndRun(name: string): Promise<void> {
    await until(`${name} leads`, async () => {
      const { status } =
        (await this.server(name)
          .node?.call('GET', '/v1/isleader', { headers: HEADERS })
          .catch(() => undefined)) ?? {};
      if (status === 200) return true;
      await this.call(name, 'POST', `/v1/cluster/transfer?to=${name}`);
      return undefined;
    });
    const before = await this.countRuns();
    await this.call(name, 'POST', `/v1/jobs/${name}/run`);
    await until('the job has run', async () => (await this.countRuns()) > before || undefined);
    assert.deepEqual(await this.#definitionsOn(name), this.#definitions);
    await this.backUp(name);
  }

  /** Reads the output store, and every row of the state. Rejects if the server exits. */
  async backUp(name: string): Promise<void> {
    await until(`${name} completes a backup`, async () => {
      await this.call(name, 'GET', '/livez');
      return (await completesBackup(this.server(name).node as DevNode, HEADERS)) || undefined;
    });
  }

  /** Also asserts that no altered command has run. */
  async countRuns(): Promise<number> {
    const lines = (await readFile(join(this.#folder, 'ran'), 'utf8')).split('\n').slice(0, -1);
    assert.deepEqual(
      lines.filter((line) => line !== MARKER),
      [],
    );
    return lines.length;
  }

  async close(): Promise<void> {
    await Promise.all(SERVERS.map((name) => this.stop(name, 'SIGKILL')));
  }

  async #untilHealed(name: string): Promise<void> {
    await this.server(name).process.up;
    const isHealed = async (): Promise<true | undefined> =>
      !(await this.call(name, 'GET', '/readyz?verbose')).text.includes('is damaged') || undefined;
    await until(`${name} is healed`, isHealed, RECOVERY_MS);
  }

  async #definitionsOn(name: string): Promise<readonly unknown[]> {
    const { items } = await this.call(name, 'GET', '/v1/jobs?consistent=true');
    return items.map((job) => ['name', 'schedule', 'tags', 'executor', 'executor_config'].map((field) => job[field]));
  }

  async #spawn(name: string): Promise<Server> {
    // A server takes the first free port of the list.
    const addresses = new Set([this.#addresses[Number(name.slice(1)) - 1], ...this.#addresses]);
    const args = [
      '--node-name',
      name,
      '--join',
      [...addresses].join(),
      '--http-addr',
      '127.0.0.1:0',
      '--tag',
      `on=${name}`,
    ];
    args.push('--cluster-key-file', join(this.#folder, 'key'), '--api-token-file', join(this.#folder, 'token'));
    const environment = { PATH: `${dirname(await findNatsServer())}:/usr/bin:/bin` };
    const server: Server = {
      process: await spawnNode('server', { directory: this.directoryOf(name), args, environment }),
    };
    server.process.up.then(
      (node) => Object.assign(server, { node }),
      () => {},
    );
    void server.process.ended.then((exit) => Object.assign(server, { exit }));
    this.#servers.set(name, server);
    return server;
  }
}
