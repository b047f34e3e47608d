/**
 * Tests the shipped Dockerfile and Compose file from scratch, on a private Docker daemon. Run it with `npm run
 * test:deploy`: it takes minutes, and installs Docker if necessary.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { get } from 'node:https';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import {
  aliveMembers,
  buildImages,
  type ComposeCluster,
  createComposeCluster,
  type Item,
  itemsOf,
  leaderOf,
  SERVERS,
  type Server,
  untilReady,
} from './compose-cluster.ts';
import { checkDevContainer } from './dev-container.ts';
import { type DockerDaemon, prepareDocker, startDockerDaemon } from './docker-daemon.ts';
import { checkIsolation } from './isolated-image.ts';

/** The target time to the first run, excluding image builds. */
const FIRST_RUN_MS_MAX = 30_000;
const JOB = { name: 'tick', command: '/bin/true', schedule: '@every 1s', tags: { my_role: 'web:1' }, keep_runs: 1_000 };

const isEnabled = process.env['CARILLON_TEST_DEPLOY'] === '1';
const skipReason = isEnabled ? await prepareDocker() : 'starts containers: run it with `npm run test:deploy`';

// Skip a test rather than the suite, because skipped suites are not counted.
if (skipReason !== undefined) test('docker compose brings up a cluster', { skip: skipReason }, () => {});

describe('docker compose', { skip: skipReason !== undefined }, () => {
  let daemon: DockerDaemon;
  let cluster: ComposeCluster;
  before(async () => {
    daemon = await startDockerDaemon();
    await buildImages(daemon);
    cluster = await createComposeCluster(daemon);
  });
  after(async () => {
    try {
      await cluster?.remove();
    } finally {
      await daemon?.stop();
    }
  });

  test('the image prints its version', async () => {
    const run = ['run', '--rm', '--network', 'none'];
    const version = await daemon.run('docker', [...run, 'carillon:local', '--version']);

    assert.match(version, /^\d+\.\d+\.\d+\n$/);
  });

  test('the image is smaller than 250 MB, and runs with a read-only file system', async (t) => {
    const bytes = Number(await daemon.run('docker', ['image', 'inspect', '--format', '{{.Size}}', 'carillon:local']));
    const run = ['run', '--rm', '--network', 'none', '--read-only', '--tmpfs', '/tmp', '--tmpfs', '/data:uid=1000'];
    const key = await daemon.run('docker', [...run, 'carillon:local', 'cluster', 'key']);

    t.diagnostic(`${(bytes / 1e6).toFixed(0)} MB`);
    assert.ok(bytes < 250e6, `${bytes} bytes`);
    assert.match(key, /^[0-9a-f]{64}\n/);
  });

  test('the image contains Node for jobs, but neither npm nor compilers', async () => {
    const shell = ['run', '--rm', '--network', 'none', '--entrypoint', 'sh', 'carillon:local', '-c'];
    const found = await daemon.run('docker', [...shell, 'node --version; command -v npm cc gcc make || echo none']);

    assert.match(found, /^v\d+\.\d+\.\d+\nnone\n$/);
  });

  for (const runtime of ['Docker', 'Compose', 'Kubernetes'] as const)
    test(`jobs cannot read the cluster key when the container is started the way ${runtime} starts it`, () =>
      checkIsolation(daemon, runtime));

  test('a development node in one container serves an application outside it, and keeps its data', () =>
    checkDevContainer(daemon));

  test('the cluster finishes its first run within 30 s of a fresh start', async (t) => {
    const startedMs = performance.now();
    await cluster.compose('up', '--no-build', '--detach');
    await untilReady(cluster, FIRST_RUN_MS_MAX);
    const readyMs = performance.now() - startedMs;
    const { status, text } = await cluster.call('s1', '/v1/jobs', { body: JOB });
    assert.equal(status, 201, text);

    await untilRun(cluster, 's1', 1);

    const runMs = performance.now() - startedMs;
    t.diagnostic(`ready after ${seconds(readyMs)}, first run finished after ${seconds(runMs)}`);
    assert.ok(runMs < FIRST_RUN_MS_MAX, `it took ${seconds(runMs)}`);
  });

  test('the cluster requires the token for everything except probes', async () => {
    for (const token of [null, 'a-token-that-nobody-made']) {
      const { status, headers } = await cluster.call('s2', '/v1/jobs', { token });
      assert.equal(status, 401);
      assert.equal(headers.get('www-authenticate')?.split(' ')[0], 'Bearer');
    }
    for (const probe of ['/livez', '/readyz']) {
      assert.equal((await cluster.call('s2', probe, { token: null })).status, 200);
    }
  });

  test('the cluster responds through the load balancer while a server is down', async () => {
    await cluster.compose('stop', 's1');
    const responses = await Promise.all(Array.from({ length: 10 }, () => cluster.call('balancer', '/v1/jobs')));
    await cluster.compose('start', 's1');
    await untilReady(cluster, FIRST_RUN_MS_MAX);

    assert.deepEqual([...new Set(responses.map(({ status }) => status))], [200]);
  });

  test('the cluster runs each scheduled time on one agent, and never on a server', async () => {
    const executions = await untilRun(cluster, 's3', 3);

    const [container] = await cluster.containers('agent');
    assert.ok(container !== undefined);
    const agents = await agentNames(cluster);
    assert.ok(agents.includes(container.slice(0, 12)), `${agents.join(', ')} are not named after their containers`);
    for (const { node_name: node } of executions) assert.ok(agents.includes(String(node)), `ran on ${node}`);
    const runs = executions.map(({ id }) => String(id).replace(/-\d+-\d+$/, ''));
    assert.equal(new Set(runs).size, runs.length);
  });

  test('Docker reports the containers as healthy', async () => {
    const ids = [...(await cluster.containers('s1')), ...(await cluster.containers('agent'))];
    await until(
      'all containers are healthy',
      async () => {
        const states = await daemon.run('docker', ['inspect', '--format', '{{.State.Health.Status}}', ...ids]);
        return /^(healthy\n)+$/.test(states) || undefined;
      },
      60_000,
    );
  });

  test('the agents can be scaled up to five and back to two', async () => {
    await cluster.compose('up', '--no-build', '--detach', '--scale', 'agent=5');
    await untilAgents(cluster, 5);

    await cluster.compose('up', '--no-build', '--detach', '--scale', 'agent=2');
    await untilAgents(cluster, 2);
  });

  test('no run is lost when agents are scaled down', async () => {
    const executions = await attemptViewsOf(cluster, 's1');

    assert.deepEqual(
      executions.filter(({ outcome }) => outcome === 'lost'),
      [],
    );
  });

  for (const victim of ['a follower', 'the leader'] as const) {
    test(`Docker restarts ${victim} whose process was killed`, async (t) => {
      const leader = await leaderOf(cluster);
      const server = victim === 'the leader' ? leader : (SERVERS.find((name) => name !== leader) as Server);
      const other = SERVERS.find((name) => name !== server) as Server;
      const [id = ''] = await cluster.containers(server);
      const before = (await attemptViewsOf(cluster, other)).filter(isSuccess).length;
      const killedMs = performance.now();

      process.kill(await nodePid(daemon, id), 'SIGKILL');

      await until('the container has restarted', async () => {
        const restarts = await daemon.run('docker', ['inspect', '--format', '{{.RestartCount}}', id]);
        return Number(restarts) > 0 || undefined;
      });
      await untilReady(cluster, 30_000);
      t.diagnostic(`${server} was ready again after ${seconds(performance.now() - killedMs)}`);
      await untilRun(cluster, other, before + 2);
      assert.equal((await aliveMembers(cluster)).filter(({ is_server: isServer }) => isServer === true).length, 3);
    });
  }

  test('the cluster keeps jobs and runs when all containers are recreated', async () => {
    const before = await attemptViewsOf(cluster, 's1');
    const scale = ['--scale', 'agent=2'];
    await cluster.compose('up', '--no-build', '--detach', '--force-recreate', ...scale);
    await untilReady(cluster, 60_000);

    await untilRun(cluster, 's1', before.filter(isSuccess).length + 2);

    const ids = new Set((await attemptViewsOf(cluster, 's1')).map(({ id }) => id));
    assert.deepEqual(
      before.filter(({ id }) => !ids.has(id)),
      [],
    );
    await untilAgents(cluster, 2);
  });

  // Omit Grafana, which Debian does not package.
  test('Prometheus scrapes all nodes with the API token', async () => {
    await cluster.compose('--profile', 'metrics', 'up', '--no-build', '--detach', 'prometheus');

    await untilScraped('http');
  });

  test("the cluster serves HTTPS with the Compose overlay file and a certificate created by that file's instructions", async () => {
    const file = await readFile(join(projectRoot(), 'deploy', 'compose.tls.yaml'), 'utf8');
    const [command = ''] = /^openssl req[\s\S]*?^chmod .*$/m.exec(file.replaceAll(/^# +/gm, '')) ?? [];
    await promisify(execFile)('sh', ['-ec', command], { cwd: join(cluster.directory, '..') });
    const overlay = ['--file', join(cluster.directory, 'compose.tls.yaml'), '--profile', 'metrics'];
    await cluster.compose(...overlay, 'up', '--no-build', '--detach', ...SERVICES, 'prometheus');

    const ca = await readFile(join(cluster.directory, 'secrets', 'tls.crt'));
    for (const port of [8080, 8081])
      await until('the server responds over HTTPS', () => isReadyByHttps(port, ca), 60_000);
    await untilScraped('https');
  });
});

const SERVICES = [...SERVERS, 'agent', 'balancer'] as const;

function isReadyByHttps(port: number, ca: Buffer): Promise<true | undefined> {
  return new Promise((resolve) => {
    const outgoing = get({ host: '127.0.0.1', port, path: '/readyz', ca, agent: false, timeout: 5_000 }, (response) => {
      response.resume();
      resolve(response.statusCode === 200 || undefined);
    });
    outgoing.on('timeout', () => outgoing.destroy());
    outgoing.on('error', () => resolve(undefined));
  });
}

/** Waits until Prometheus scrapes three servers and two agents. */
function untilScraped(scheme: 'http' | 'https') {
  return until(
    'five targets are up',
    async () => {
      const response = await fetch('http://127.0.0.1:9090/api/v1/targets').catch(() => undefined);
      if (response?.status !== 200) return undefined;
      const { data } = (await response.json()) as { data: { activeTargets: { health: string; scrapeUrl: string }[] } };
      const up = data.activeTargets.filter(
        ({ health, scrapeUrl }) => health === 'up' && scrapeUrl.startsWith(`${scheme}:`),
      );
      return up.length === 5 || undefined;
    },
    120_000,
  );
}

/** Waits for `count` successful attempts. */
function untilRun(cluster: ComposeCluster, server: Server, count: number) {
  return until(
    `${count} runs have succeeded`,
    async () => {
      const executions = await attemptViewsOf(cluster, server).catch(() => []);
      const successes = executions.filter(isSuccess);
      return successes.length >= count ? successes : undefined;
    },
    60_000,
  );
}

function isSuccess({ success }: Item): boolean {
  return success === true;
}

async function attemptViewsOf(cluster: ComposeCluster, server: Server) {
  return itemsOf(await cluster.call(server, `/v1/jobs/${JOB.name}/executions?_start=0&_end=1000`));
}

async function agentNames(cluster: ComposeCluster): Promise<readonly string[]> {
  const agents = (await aliveMembers(cluster)).filter(({ is_server: isServer }) => isServer !== true);
  return agents.map(({ Name: name }) => String(name));
}

async function untilAgents(cluster: ComposeCluster, count: number): Promise<void> {
  const isReached = async () => (await agentNames(cluster).catch(() => [])).length === count || undefined;
  await until(`${count} agents are members`, isReached, 60_000);
}

/** Returns the host PID of the node process, not that of the container's init. */
async function nodePid(daemon: DockerDaemon, container: string): Promise<number> {
  const lines = (await daemon.run('docker', ['top', container, '-o', 'pid,args'])).split('\n');
  const line = lines.find((text) => /^\s*\d+\s+\S*node (--\S+ )*\S*main\.js /.test(text));
  const pid = Number(/\d+/.exec(line ?? '')?.[0]);
  assert.ok(pid > 1, `no node in:\n${lines.join('\n')}`);
  return pid;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
