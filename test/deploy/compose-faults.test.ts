/**
 * Injects faults into a Compose cluster while jobs run every second. Each scheduled time must have exactly one outcome,
 * and all containers must recover automatically. A complete run writes `bench/study/containers.json`.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { MACHINE, sourceCommit } from '../../bench/study/results.ts';
import { until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { LATEST_RELEASE } from '../helpers/released-build.ts';
import {
  aliveMembers,
  buildImages,
  type ComposeCluster,
  copyDeploy,
  createComposeCluster,
  itemsOf,
  leaderOf,
  SERVERS,
  untilReady,
} from './compose-cluster.ts';
import { type FaultRow, type Load, startLoad, untilAllOnline } from './compose-load.ts';
import { type DockerDaemon, prepareDocker, startDockerDaemon } from './docker-daemon.ts';
import { prepareEarlierImage } from './earlier-image.ts';

/** The release to upgrade from. */
const PREVIOUS_RELEASE = process.env['CARILLON_UPGRADE_FROM'] ?? LATEST_RELEASE;
/** The long suites choose an untracked file. */
const MEASUREMENTS = process.env['CARILLON_MEASUREMENTS'] ?? 'bench/study/containers.json';
const UP = ['up', '--no-build', '--detach'] as const;
const START_MS_MAX = 240_000;
const OUTAGE_MS = 10_000;
const SERVICES = ['agent', ...SERVERS, 'balancer'] as const;

const isEnabled = process.env['CARILLON_TEST_DEPLOY'] === '1';
const skipReason = isEnabled ? await prepareDocker() : 'starts containers: run it with `npm run test:deploy`';

// Skip a test rather than the suite, because skipped suites are not counted.
if (skipReason !== undefined) test('a cluster in containers survives faults', { skip: skipReason }, () => {});

describe('a cluster in containers', { skip: skipReason !== undefined }, () => {
  const commit = sourceCommit();
  const rows: FaultRow[] = [];
  let daemon: DockerDaemon;
  let cluster: ComposeCluster;
  let load: Load;
  let start = { secondsUntilReady: 0, secondsUntilFirstRun: 0, machineLoad: 0 };
  let injected = 0;
  const injectFault = async (fault: string, inject: () => Promise<unknown>) => {
    injected += 1;
    rows.push(await load.injectFault(fault, inject));
  };
  before(async () => {
    daemon = await startDockerDaemon();
    await buildImages(daemon);
  });
  after(async () => {
    try {
      await cluster?.remove();
    } finally {
      await daemon?.stop();
    }
  });

  test('a Compose cluster starts from scratch', async () => {
    cluster = await createComposeCluster(daemon);
    const [machineLoad = 0] = loadavg();
    const startedMs = performance.now();
    const elapsedSeconds = () => Math.round((performance.now() - startedMs) / 100) / 10;
    await cluster.compose(...UP);
    await untilReady(cluster, START_MS_MAX);
    const secondsUntilReady = elapsedSeconds();
    load = await startLoad(cluster);
    await load.untilRun();
    // Record the machine's load, which affects all measurements.
    start = { secondsUntilReady, secondsUntilFirstRun: elapsedSeconds(), machineLoad };
    await untilAllOnline(cluster);
  });

  for (const service of SERVICES) {
    test(`a Compose cluster survives a crash of ${service}`, () =>
      injectFault(`${service} is killed`, () => killContainer(daemon, cluster, service)));
  }

  test('a Compose cluster survives a server losing its network', () =>
    injectFault(`the leader has no network for ${OUTAGE_MS / 1_000} s`, async () => {
      const leader = await leaderOf(cluster);
      const [id = ''] = await cluster.containers(leader);
      const network = 'carillon_default';
      await daemon.run('docker', ['network', 'disconnect', network, id]);
      await pause(OUTAGE_MS);
      await daemon.run('docker', ['network', 'connect', '--alias', leader, network, id]);
    }));

  test('a Compose cluster survives a restart of all containers', () =>
    injectFault('everything is stopped and started', async () => {
      await cluster.compose('stop');
      await cluster.compose('start');
    }));

  test('a Compose cluster readmits a server that has lost its volume', () =>
    injectFault('s2 loses its volume, and `carillon cluster replace s2` takes it back', async () => {
      await cluster.compose('rm', '--stop', '--force', 's2');
      await daemon.run('docker', ['volume', 'rm', 'carillon_s2-data']);
      await cluster.compose(...UP, '--no-deps', 's2');
      await until(
        's2 is replaced',
        async () => {
          const { status } = await cluster.call('s1', '/v1/cluster/servers/s2/replace', { body: {} });
          return status === 200 || undefined;
        },
        START_MS_MAX,
      );
    }));

  test('nodes limited to a quarter of a CPU and 256 MB survive resource-hungry jobs', async () => {
    const limitsFile = join(cluster.directory, 'small.yaml');
    const limits = { cpus: 0.25, mem_limit: '256m' };
    const services = Object.fromEntries([...SERVERS, 'agent'].map((name) => [name, limits]));
    await writeFile(limitsFile, JSON.stringify({ services }));
    await injectFault('each node gets 0.25 processors and 256 MB', () => cluster.compose('--file', limitsFile, ...UP));
    const agents = await cluster.containers('agent');
    for (const [name, command] of RESOURCE_HOGS) {
      await injectFault(`on such nodes a job takes all the ${name}`, async () => {
        const body = { name, command, targets: 1, tags: { my_role: 'web' }, timeout: '20s', schedule: '@manually' };
        const put = await cluster.call('balancer', '/v1/jobs', { body });
        assert.equal(put.status, 201, put.text);
        const run = await cluster.call('balancer', `/v1/jobs/${name}/run?wait=false`, { body: {} });
        assert.ok(run.status < 300, run.text);
        await until(
          `job ${name} has finished`,
          async () => {
            const [last] = itemsOf(await cluster.call('balancer', `/v1/jobs/${name}/runs`));
            return ['succeeded', 'failed'].includes(String(last?.['state'])) || undefined;
          },
          START_MS_MAX,
        );
      });
    }
    const restarts = await daemon.run('docker', ['inspect', '--format', '{{.RestartCount}}', ...agents]);
    assert.match(restarts, /^(0\n)+$/, 'a job crashed its node');
  });

  test('a Compose cluster supports a rolling upgrade, a rollback before the last server, and the current Compose file', async () => {
    await cluster?.remove();
    const previousImage = await prepareEarlierImage(daemon, PREVIOUS_RELEASE);
    cluster = await createComposeCluster(daemon, previousImage.root);
    const setImage = async (tag: string) => {
      const file = join(cluster.directory, '.env');
      const text = await readFile(file, 'utf8');
      await writeFile(file, text.replace(/^CARILLON_IMAGE=.*$/m, `CARILLON_IMAGE=${tag}`));
    };
    const redeploy = async (tag: string, ...servers: readonly string[]) => {
      await setImage(tag);
      for (const server of servers) {
        await cluster.compose(...UP, '--no-deps', server);
        await untilReady(cluster, START_MS_MAX);
      }
    };
    await setImage(previousImage.tag);
    await cluster.compose(...UP);
    await untilReady(cluster, START_MS_MAX);
    load = await startLoad(cluster);
    await untilAllOnline(cluster);

    await injectFault(`two servers of build ${PREVIOUS_RELEASE} are upgraded`, () =>
      redeploy('carillon:local', 's1', 's2'),
    );
    await injectFault('both go back', () => redeploy(previousImage.tag, 's2', 's1'));
    await injectFault('all servers are upgraded', () => redeploy('carillon:local', ...SERVERS));
    // A new agent has an empty directory, so it needs the current file's `encryption: off`, as the changelog says.
    await copyDeploy(projectRoot(), cluster.directory);
    await injectFault('the current Compose file is applied', () => cluster.compose(...UP, '--remove-orphans'));
    await previousImage.remove();
  });

  test('the fault test results are written to a file if all scenarios have run', async () => {
    assert.equal(rows.length, injected);
    const result = { date: new Date().toISOString(), commit, machine: MACHINE, ...start, faults: rows };
    await writeFile(join(projectRoot(), MEASUREMENTS), `${JSON.stringify(result, null, 2)}\n`);
  });
});

/** Kills a container, and waits until Docker has restarted it and its node has rejoined. */
async function killContainer(daemon: DockerDaemon, cluster: ComposeCluster, service: string): Promise<void> {
  const [id = ''] = await cluster.containers(service);
  const inspect = (format: string) => daemon.run('docker', ['inspect', '--format', format, id]);
  const restarts = async () => Number(await inspect('{{.RestartCount}}'));
  const starts = async () => {
    const members = await aliveMembers(cluster).catch(() => []);
    const member = members.find(({ Name: name }) => name === service || name === id.slice(0, 12));
    return Number(member?.['boot'] ?? 0);
  };
  const before = { restarts: await restarts(), starts: await starts() };
  process.kill(Number(await inspect('{{.State.Pid}}')), 'SIGKILL');
  await until(
    'the container has restarted',
    async () => (await restarts()) > before.restarts || undefined,
    START_MS_MAX,
  );
  if (before.starts === 0) return;
  await until('the node has rejoined', async () => (await starts()) > before.starts || undefined, START_MS_MAX);
}

/** Each job exhausts a resource. Every memory-hungry process stays smaller than the node itself. */
const RESOURCE_HOGS = [
  ['processor', 'while :; do :; done'],
  ['memory', 'for _ in 1 2 3 4; do tail /dev/zero & done; wait'],
] as const;
