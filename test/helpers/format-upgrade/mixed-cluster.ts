/** Three servers and an agent of the last format-1 release. A server restarts with any build, and keeps its addresses. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeConnectionOptions } from 'nats';
import { Cluster, SERVERS, type SpawnedNode } from '../cluster.ts';
import { MAIN, type ProcessResult, until } from '../dev-node.ts';
import { freePort } from '../free-port.ts';
import { projectRoot } from '../project-root.ts';
import { releasedMain } from '../released-build.ts';

/** `switch-off` is the current build with the conversion to data format 2 disabled. */
export type Build = 'released' | 'current' | 'switch-off';

export const RELEASED_MAIN = await releasedMain('5c8facfa');
export const CLUSTER = 'upgrade';
export const WAIT_MS = 60_000;
const POLL_MS = 200;

/** Polls less often than `until`, to leave the CPUs to the cluster. */
export function eventually(description: string, isTrue: () => boolean | Promise<boolean>): Promise<true> {
  return until(description, async () => (await isTrue()) || pause(POLL_MS, undefined), WAIT_MS);
}

function commandOf(build: Build): readonly [string, ...string[]] {
  const format = `CARILLON_TEST_FORMAT_2=${build === 'current' ? '' : '0'}`;
  return ['env', format, process.execPath, build === 'released' ? RELEASED_MAIN : MAIN];
}

export class MixedCluster extends Cluster {
  readonly killed = new Set<string>();
  readonly #httpPorts = new Map<string, number>();
  readonly #builds = new Map<string, Build>();

  static async withNats(nats: 'external' | 'built-in'): Promise<MixedCluster> {
    const options = { name: CLUSTER, expect: 3, token: randomBytes(32).toString('hex'), serverArgs: [] };
    const builtIn = nats === 'built-in' && { join: SERVERS, serverArgs: ['--encryption', 'required'] };
    return new MixedCluster(await Cluster.prepare({ ...options, ...builtIn }));
  }

  /** With the built-in NATS, the agent has an identity instead of the cluster key. */
  async form(): Promise<void> {
    await Promise.all(SERVERS.map((name) => this.start(name, 'released')));
    await eventually(
      'the cluster is at feature level 10, the last of data format 1',
      async () => (await this.status())['feature_level'] === 10,
    );
    const args = ['--tag', 'on=a1'];
    if (this.addresses.size > 0) args.push('--join-token', await this.createJoinToken({ tags: { on: 'a1' } }));
    await this.startAgent('a1', args, commandOf('released'));
    await this.untilAlive('a1');
  }

  override async directoryOf(name: string): Promise<string> {
    return this.path(name);
  }

  /** Returns client options for the external NATS, or else for the built-in NATS of the server `name`. */
  natsLogin(name: string): NodeConnectionOptions {
    const servers = this.addresses.get(name);
    if (servers === undefined) return { servers: new URL(this.nats.url).host, token: this.nats.token };
    return { servers, user: 'client', pass: this.token, tls: { caFile: this.path(name, 'cluster-ca.pem') } };
  }

  /** Starts a server without waiting for it. */
  async launch(name: string, build: Build): Promise<SpawnedNode> {
    const port = this.#httpPorts.get(name) ?? (await freePort());
    this.#httpPorts.set(name, port);
    this.#builds.set(name, build);
    return this.spawn('server', name, ['--http-addr', `127.0.0.1:${port}`, '--tag', `on=${name}`], commandOf(build));
  }

  async start(name: string, build: Build = 'current'): Promise<void> {
    await this.#untilReady(name, await this.launch(name, build));
  }

  /** Adds a server of the current build with an empty directory. */
  async add(name: string): Promise<void> {
    const spawnedNode = await this.launch(name, 'current');
    await eventually(`${name} is waiting`, async () =>
      JSON.stringify((await this.status())['waiting']).includes(`"${name}"`),
    );
    await this.call('POST', `/v1/cluster/servers/${name}`, { timeoutMs: WAIT_MS });
    await this.#untilReady(name, spawnedNode);
    await eventually(`${name} is a voter`, async () => (await this.status())['settled'] === true);
  }

  override async stop(name: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<ProcessResult> {
    const exit = await super.stop(name, signal);
    // The released build crashes if it stops during a LevelDB compaction. The upgrade must survive that too.
    if (exit.signal === 'SIGSEGV' && this.#builds.get(name) === 'released') return exit;
    if (signal === 'SIGTERM') assert.equal(exit.code ?? exit.signal, 0, `the exit code of ${name} after SIGTERM`);
    return exit;
  }

  async kill(name: string): Promise<void> {
    this.killed.add(name);
    const { signal } = await this.stop(name, 'SIGKILL');
    assert.equal(signal, 'SIGKILL', `${name} had already exited`);
  }

  async rollingRestart(names: readonly string[], build: Build = 'current'): Promise<void> {
    for (const name of names) {
      await this.stop(name);
      await this.start(name, build);
    }
  }

  async makeLeader(name: string): Promise<void> {
    if ((await this.leader()) !== name) await this.call('POST', `/v1/cluster/transfer?to=${name}`);
    await eventually(`${name} is the leader`, async () => (await this.leader()) === name);
  }

  async untilLogged(name: string, text: string): Promise<void> {
    await eventually(`${name} logs "${text}"`, () => this.node(name).log().includes(text));
  }

  /** Closes the cluster at the end of the test, and keeps the nodes' logs until the test runs again. */
  closeAfter(t: TestContext): void {
    const folder = join(projectRoot(), '.build/test-output/upgrade-format', t.name.replace(/\W+/g, '-'));
    t.diagnostic(`node logs: ${folder}`);
    t.after(() => this.#saveLogs(folder).finally(() => this.close()));
  }

  async #saveLogs(folder: string): Promise<void> {
    await rm(folder, { recursive: true, force: true });
    await mkdir(folder, { recursive: true });
    for (const [index, { name, log }] of this.processes.entries())
      await writeFile(join(folder, `${name}-${index}.log`), log());
  }

  async #untilReady(name: string, spawnedNode: SpawnedNode): Promise<void> {
    this.servers.set(name, await spawnedNode.up);
    await this.call('GET', '/readyz', { server: name });
    await this.untilAlive(name);
  }
}
