/** Runs an upgrade scenario on a released cluster under load, followed by the checks that all scenarios share. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { connect } from '../../../src/client/connect.ts';
import { FORMAT_2_LEVEL, KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { dataFormatOf } from '../data-format.ts';
import { Load } from './load.ts';
import { LongAttempts } from './long-attempts.ts';
import { CLUSTER, eventually, MixedCluster, RELEASED_MAIN, WAIT_MS } from './mixed-cluster.ts';

export interface Scenario {
  readonly title: string;
  /** Default: external. The built-in NATS requires encryption. */
  readonly nats?: 'built-in';
  /** How the released library and CLI connect. Default: HTTP. */
  readonly transport?: 'nats';
  /** The final data format. Default: 2. */
  readonly format?: 1;
  /** Runs before the first server starts. */
  prepare?(cluster: MixedCluster, t: TestContext): Promise<void>;
  /** Must start the long attempts. */
  steps(upgrade: Upgrade): Promise<void>;
}

export interface Upgrade {
  readonly cluster: MixedCluster;
  readonly load: Load;
  readonly attempts: LongAttempts;
}

/** A fully upgraded cluster switches to data format 2 within this time. */
const SWITCH_SECONDS = 5;

const releasedClient: { readonly connect: typeof connect } = await import(
  pathToFileURL(join(dirname(RELEASED_MAIN), 'client/connect.js')).href
);

export async function runScenario(scenario: Scenario, t: TestContext): Promise<void> {
  const cluster = await MixedCluster.withNats(scenario.nats ?? 'external');
  cluster.closeAfter(t);
  await scenario.prepare?.(cluster, t);
  await cluster.form();
  const endpoints = scenario.transport === 'nats' ? [cluster.nats] : [...cluster.servers.values()];
  const url = endpoints.map((endpoint) => endpoint.url).join();
  const client = await releasedClient.connect(url, { cluster: CLUSTER, token: cluster.token });
  const load = new Load(cluster, client);
  const attempts = new LongAttempts(cluster, client);
  try {
    await load.start();

    await scenario.steps({ cluster, load, attempts });

    await untilFormat(cluster, scenario.format ?? 2);
    await load.untilProgress();
    await checkStatesAgree(cluster);
    await attempts.finish();
    t.diagnostic(await load.finish());
    await checkReleasedCli(cluster, url);
  } finally {
    load.stop();
    attempts.release();
    await client.close({ timeout: '5s' });
  }
  await Promise.all([...cluster.servers.keys()].map((name) => cluster.stop(name)));
  for (const { name, log } of cluster.processes)
    assert.equal(
      /^.*(arrived damaged|state of this server is wrong|quarantined).*$/m.exec(log())?.[0],
      undefined,
      name,
    );
}

/** Waits until all running servers serve requests in this format. */
export async function untilFormat(cluster: MixedCluster, format: 1 | 2): Promise<void> {
  for (const server of cluster.servers.keys()) {
    await eventually(`${server} is in format ${format}`, () => dataFormatOf(cluster.path(server)) === format);
    await cluster.call('GET', '/v1/jobs/tick?consistent=true', { server });
    const level = async () => (await cluster.call('GET', '/v1/cluster', { server })).body['feature_level'] as number;
    if (format === 1) assert.equal(await level(), 10, server);
    // The leader raises the feature level above `FORMAT_2_LEVEL` only while all servers are up.
    else assert.ok([FORMAT_2_LEVEL, KNOWN_LEVEL].includes(await level()), server);
  }
}

export async function checkStaysInFormat1({ cluster, load }: Pick<Upgrade, 'cluster' | 'load'>): Promise<void> {
  await load.untilProgress(SWITCH_SECONDS);
  await untilFormat(cluster, 1);
}

/** Waits for each server's next comparison of row hashes, which takes place every ten seconds. */
async function checkStatesAgree(cluster: MixedCluster): Promise<void> {
  const check = async (server: string): Promise<void> => {
    const comparisons = async (outcome: string): Promise<number> => {
      const { text } = await cluster.call('GET', '/metrics', { server });
      return Number(new RegExp(`^carillon_state_comparisons_total{outcome="${outcome}"} (\\d+)`, 'm').exec(text)?.[1]);
    };
    const before = await comparisons('equal');
    await eventually(`${server} has compared its state`, async () => (await comparisons('equal')) > before);
    assert.equal(await comparisons('different'), 0, server);
  };
  await Promise.all([...cluster.servers.keys()].map(check));
}

/** Runs a new job on every node, including the released agent. */
async function checkReleasedCli(cluster: MixedCluster, url: string): Promise<void> {
  const env = { CARILLON_URL: url, CARILLON_CLUSTER: CLUSTER, CARILLON_TOKEN: cluster.token };
  const cli = (...args: readonly string[]) =>
    promisify(execFile)(process.execPath, [RELEASED_MAIN, ...args], { env, timeout: WAIT_MS });
  await cli('job', 'put', '--name', 'everywhere', '--schedule', '@manually', '--command', 'echo hello');
  const { stdout } = await cli('job', 'run', 'everywhere');
  assert.equal(stdout.match(/hello/g)?.length, cluster.servers.size + 1, stdout);
}
