/** Three servers with the built-in NATS and a job that records what it ran. It acts as their supervisor and operator. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import type { RetryOptions } from '../call-with-retry.ts';
import { Cluster, SERVERS, type SpawnedNode } from '../cluster.ts';
import { type DevNode, type ProcessResult, type Reply, until } from '../dev-node.ts';

export const MARKER = 'QZ8317XW';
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

export class SupervisedCluster extends Cluster {
  /** The servers whose latest process has exited. */
  readonly exits = new Map<string, ProcessResult>();
  #definitions: readonly unknown[] = [];

  static override async start(): Promise<SupervisedCluster> {
    const options = { join: SERVERS, token: 't'.repeat(32), serverArgs: [] };
    const cluster = new SupervisedCluster(await Cluster.prepare(options));
    await writeFile(cluster.path('ran'), '');
    await Promise.all(
      SERVERS.map(async (name) => cluster.servers.set(name, await (await cluster.#supervise(name)).up)),
    );
    await cluster.untilNewestLevel();
    for (const name of SERVERS) {
      const body = { ...recordingJob(name, cluster.path('ran')), tags: { on: name }, keep_output: 1_000_000 };
      await cluster.callOn('s1', 'POST', '/v1/jobs', { body, status: 201 });
    }
    cluster.#definitions = await cluster.#definitionsOn('s1');
    return cluster;
  }

  /** Fails if the server has exited, which also ends the retries of a request to it. */
  override node(name: string): DevNode {
    const exit = this.exits.get(name);
    assert(exit === undefined, `${name} has exited with ${exit?.code}: ${exit?.error}`);
    return super.node(name);
  }

  callOn(server: string, method: string, path: string, options: RetryOptions = {}): Promise<Reply> {
    return this.call(method, path, { ...options, server });
  }

  /**
   * Starts a stopped server, and makes it lead and run a job. Restarts it after exit code 7, as a supervisor does, and replaces
   * it if its last message says so. Returns the logs of its processes.
   */
  async recover(name: string): Promise<readonly string[]> {
    const logs: string[] = [];
    for (let isReplaced = false; logs.length <= EXITS_MAX;) {
      const server = await this.#supervise(name);
      try {
        if (isReplaced)
          await this.callOn(name === 's1' ? 's2' : 's1', 'POST', `/v1/cluster/servers/${name}/replace`, {
            timeoutMs: RECOVERY_MS,
          });
        this.servers.set(name, await server.up);
        await this.#untilHealed(name);
        await this.leadAndRun(name);
        return [...logs, server.log()];
      } catch (error) {
        const exit = this.exits.get(name);
        if (exit === undefined) throw new Error(`${error}\n${server.log()}`, { cause: error });
        logs.push(exit.error);
        isReplaced = exit.code !== 7;
        if (!isReplaced) continue;
        assert.match(exit.error.trim().split('\n').at(-1) ?? '', /carillon cluster replace/, exit.error);
        await rm(await this.directoryOf(name), { recursive: true });
      }
    }
    assert.fail(`${name} keeps exiting:\n${logs.join('\n')}`);
  }

  /** Only the leader's copy of a job decides what runs. */
  async leadAndRun(name: string): Promise<void> {
    await until(`${name} leads`, async () => {
      if (await this.probe(this.node(name), '/v1/isleader')) return true;
      await this.callOn(name, 'POST', `/v1/cluster/transfer?to=${name}`);
      return undefined;
    });
    const before = await this.countRuns();
    await this.callOn(name, 'POST', `/v1/jobs/${name}/run`);
    await until('the job has run', async () => (await this.countRuns()) > before || undefined);
    assert.deepEqual(await this.#definitionsOn(name), this.#definitions);
    await this.backUp(name);
  }

  /** Reads the output store, and every row of the state. Rejects if the server exits. */
  async backUp(name: string): Promise<void> {
    await until(`${name} completes a backup`, async () => {
      await this.callOn(name, 'GET', '/livez');
      return (await completesBackup(this.node(name), this.headers)) || undefined;
    });
  }

  /** Also asserts that no altered command has run. */
  async countRuns(): Promise<number> {
    const lines = (await readFile(this.path('ran'), 'utf8')).split('\n').slice(0, -1);
    assert.deepEqual(
      lines.filter((line) => line !== MARKER),
      [],
    );
    return lines.length;
  }

  async #untilHealed(name: string): Promise<void> {
    const isHealed = async (): Promise<true | undefined> =>
      !(await this.callOn(name, 'GET', '/readyz?verbose')).text.includes('is damaged') || undefined;
    await until(`${name} is healed`, isHealed, RECOVERY_MS);
  }

  async #definitionsOn(name: string): Promise<readonly unknown[]> {
    const { items } = await this.callOn(name, 'GET', '/v1/jobs?consistent=true');
    return items.map((job) => ['name', 'schedule', 'tags', 'executor', 'executor_config'].map((field) => job[field]));
  }

  async #supervise(name: string): Promise<SpawnedNode> {
    this.exits.delete(name);
    const server = await this.spawn('server', name, ['--tag', `on=${name}`]);
    void server.ended.then((exit) => {
      this.exits.set(name, exit);
      this.servers.delete(name);
    });
    return server;
  }
}
