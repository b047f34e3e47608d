/**
 * Runs the commands of docs/compose.md in real containers, with umask 077. The cluster starts at the latest release and
 * is upgraded to the last commit. Each test continues with the same cluster.
 */
import assert from 'node:assert/strict';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { until } from '../helpers/dev-node.ts';
import { shellBlocksOf } from '../helpers/markdown.ts';
import { LATEST_RELEASE } from '../helpers/released-build.ts';
import { SERVERS } from './compose-cluster.ts';
import { blockOf, blocksOf, PAGE, RECOVERY_SECTIONS, servicesOf } from './compose-page.ts';
import { type DockerDaemon, prepareDocker, startDockerDaemon } from './docker-daemon.ts';
import { installNatsCli, SecureCluster, untilScraped, WAIT_MS } from './secure-cluster.ts';
import { withSteadyWork } from './steady-work.ts';

/** When this version replaces a container, it stops all that depend on it. */
const COMPOSE_VERSION = '2.29.7';
const ROLL_MS = 1_500_000;
/** Grafana's image is not available offline. This one reads the same files as the same user. */
const GRAFANA = {
  image: 'debian:bookworm-slim',
  user: '472',
  restart: 'no',
  command: ['sh', '-c', 'cat /etc/grafana/provisioning/*/carillon.yml /etc/grafana/dashboards/carillon.json'],
};

const isEnabled = process.env['CARILLON_TEST_DEPLOY'] === '1';
const skipReason = isEnabled ? await prepareDocker() : 'starts containers: run it with `npm run test:deploy`';
if (skipReason !== undefined) test('the commands of docs/compose.md work', { skip: skipReason }, () => {});

describe('the commands of docs/compose.md', { skip: skipReason !== undefined }, () => {
  let daemon: DockerDaemon;
  let cluster: SecureCluster;
  const blocksRun = new Set<string>();
  before(async () => {
    daemon = await startDockerDaemon();
    await installNatsCli();
    cluster = await SecureCluster.clone(daemon, COMPOSE_VERSION);
    await cluster.checkOut(LATEST_RELEASE, 'under-test');
  });
  after(async () => {
    try {
      await cluster?.remove();
    } finally {
      await daemon?.stop();
    }
  });

  const shell = (script: string) => cluster.shell(`umask 077; PREVIOUS=${LATEST_RELEASE}\n${script}`);
  function runBlock(heading: string, index = 0): Promise<string> {
    blocksRun.add(`${heading} ${index}`);
    return shell(blockOf(heading, index).lines.join('\n'));
  }
  const killRollWhen = (condition: string) =>
    shell(`set -m; deploy/roll.sh >&2 & until ${condition}; do kill -0 $!; sleep 0.2; done; kill -KILL -- -$!`);
  /** Changes when a container is replaced, restarted or stopped. */
  const incarnations = (...services: readonly string[]) =>
    shell(`docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker compose ps -q ${services.join(' ')}) | sort`);
  const aliveNodes = async () => (await cluster.list('/v1/members?consistent=true')).filter((node) => node['is_alive']);
  const featureLevel = async () => Number((await cluster.call('GET', '/v1/cluster')).body['feature_level']);

  async function assertAllRunCheckout(): Promise<void> {
    const { version } = JSON.parse(await readFile(join(cluster.clone, 'package.json'), 'utf8'));
    assert.deepEqual(
      (await aliveNodes()).map((node) => node['version']),
      Array(6).fill(version),
    );
  }

  /** Starts a job that runs until `finish`, which checks that it then succeeds. */
  async function startLongJob(name: string) {
    const command = `--command=until [ -e /tmp/${name} ]; do sleep 1; done`;
    await cluster.cli('job', 'put', '--name', name, '--schedule=@manually', '--targets=1', command);
    await cluster.cli('job', 'run', name, '--no-wait');
    const attempt = async () => (await cluster.list(`/v1/jobs/${name}/executions`))[0];
    const agent = String((await until(`${name} is running`, attempt, WAIT_MS))['node_name']);
    return async function finish(): Promise<void> {
      await shell(`docker exec ${agent} touch /tmp/${name}`);
      await until(`${name} has succeeded`, async () => (await attempt())?.['success'] || undefined, WAIT_MS);
    };
  }

  test('the latest release starts, and runs jobs from the command line and NATS', async () => {
    await shell(`echo '- {name: report, schedule: "@daily", command: date, targets: 1}' >jobs.yaml`);

    const token = await runBlock('Start the cluster');
    await cluster.compose('up', '--detach', '--scale', 'agent=3');
    await cluster.signIn();
    await cluster.cli('job', 'put', '--name=hello', '--schedule=@every 1m', '--command=date', '--targets=1');

    assert.ok(token.endsWith(cluster.token));
    assert.match(await runBlock('Connect from the host'), /"state": ?"succeeded"/);
  });

  test('the upgrade misses and multiplies no scheduled run, refuses no submission, lets a long job finish and keeps the scale', async (t) => {
    const level = await featureLevel();
    await shell(`echo CARILLON_HOLD_FEATURE_LEVEL=${level} >.env; git checkout under-test`);
    const finish = await startLongJob('long');
    const oldAgents = (await cluster.containers('agent')).map((id) => id.slice(0, 12));

    const summary = await withSteadyWork(cluster, async () => {
      let hasEnded = false;
      const finishOnceDrained = async () => {
        const isDrained = async () => {
          // This takes minutes, so poll slowly.
          await pause(1_000);
          const nodes = await aliveNodes().catch(() => []);
          const old = nodes.filter((node) => oldAgents.includes(String(node['Name'])));
          return hasEnded || old.filter((node) => node['is_drained']).length === 3 || undefined;
        };
        await until('the old agents are drained', isDrained, ROLL_MS);
        await finish();
      };
      await Promise.all([
        runBlock('Upgrade').finally(() => {
          hasEnded = true;
        }),
        finishOnceDrained(),
      ]);
    });

    t.diagnostic(summary);
    await assertAllRunCheckout();
    assert.equal(await featureLevel(), level);
  });

  test('the command line adds, runs and applies jobs', async () => {
    await cluster.cli('job', 'delete', 'hello');

    assert.match(await runBlock('Run commands'), /job hello is stored/);
  });

  test('Prometheus can read its configuration', () => untilScraped(6));

  test('after the upgrade, neither the script nor `docker compose up` restarts a node', async () => {
    const nodes = await incarnations(...SERVERS, 'agent');

    await shell('deploy/roll.sh; docker compose up --detach --scale agent=3');

    assert.equal(await incarnations(...SERVERS, 'agent'), nodes);
  });

  test('with the feature level held, the cluster rolls back without an outage', async (t) => {
    t.diagnostic(await withSteadyWork(cluster, async () => void (await runBlock('Roll back'))));

    await assertAllRunCheckout();
  });

  test('a mistyped server setting stops the script at the first server, also when it is repeated', async () => {
    await shell('git checkout under-test; echo CARILLON_HOLD_FEATURE_LEVEL=ture >.env');
    const others = await incarnations('s2', 's3', 'agent');

    for (const _ of [1, 2]) await assert.rejects(shell('deploy/roll.sh'), /ture.*s1 did not become ready/s);

    assert.equal(await incarnations('s2', 's3', 'agent'), others);
    await cluster.cli('job', 'run', 'hello');
  });

  test('the script repairs that server, and keeps the old agents if the new ones cannot start', async () => {
    await shell('rm .env');
    await cluster.override({ agent: { environment: { CARILLON_SLOTS: 'many' } } });
    const agents = await incarnations('agent');

    await assert.rejects(shell('deploy/roll.sh'), /many.*the old agents keep running/s);

    assert.equal(await incarnations('agent'), agents);
    await cluster.untilAllOnline();
    await cluster.cli('job', 'run', 'hello');
  });

  test('a forgotten override file, a `build` without an image name and a broken image replace no node', async () => {
    const nodes = await incarnations(...SERVERS, 'agent');

    await assert.rejects(shell('deploy/roll.sh --file compose.yaml'), /was started with .*compose.override.yaml/);
    await cluster.override({ agent: { build: 'deploy/python-agent' } });
    await assert.rejects(shell('deploy/roll.sh'), /needs its own `image` name/);
    await cluster.override({ agent: { image: 'debian:bookworm-slim' } });
    await assert.rejects(shell('deploy/roll.sh'), /the old agents keep running/);

    assert.equal(await incarnations(...SERVERS, 'agent'), nodes);
  });

  test('the script resumes after it is killed or times out, and the example image has Python', async () => {
    const { agent } = servicesOf('Custom agent image');
    await cluster.override({
      agent: { ...agent, build: { context: agent?.['build'], network: 'host' } },
      grafana: GRAFANA,
    });
    const finish = await startLongJob('longer');

    await killRollWhen('docker ps | grep -q carillon-placeholder-');
    await assert.rejects(shell('ROLL_DRAIN_SECONDS=1 deploy/roll.sh'), /old agents still run jobs/);
    await finish();

    assert.match(await runBlock('Custom agent image'), /Python 3\.\d+/);
    await assertAllRunCheckout();
  });

  test('a single agent and its replacement never share or miss a run, even if the script is killed while both are up', async (t) => {
    await shell('echo CARILLON_AGENTS=1 >.env; docker compose up --detach --no-recreate');
    await cluster.cli('job', 'put', '--name=boot', '--schedule=@reboot', '--targets=all', '--command=true');
    const [old] = await cluster.containers('agent');

    const summary = await withSteadyWork(cluster, async () => {
      await shell('echo CARILLON_AGENT_TAG=size=small >>.env');
      await killRollWhen('[ $(docker compose ps --quiet agent | wc -l) = 2 ]');
      await cluster.untilAllOnline();
      await shell('deploy/roll.sh');
    });

    t.diagnostic(summary);
    assert.match(await shell("docker compose ps --all --format '{{.Name}}' agent"), /^carillon-cluster-agent-\d+\n$/);
    assert.notDeepEqual(await cluster.containers('agent'), [old]);
    assert.equal((await cluster.call('GET', '/v1/jobs/boot')).body['success_count'], 1);
  });

  test('the key rotation replaces the admin token', async () => {
    const oldToken = cluster.token;

    await runBlock('Key rotation');

    await cluster.signIn();
    assert.equal((await cluster.get('/v1/jobs', oldToken)).status, 401);
  });

  test("a backup belongs to the folder's owner, and one that belongs to root can still be restored", async () => {
    await shell('install -d -o 1234 -g 2345 -m 700 ~/backups');

    await runBlock('Backup and restore');
    await runBlock('Take a single backup');
    const { uid, gid, mode } = await stat(join(cluster.home, 'backups', 'carillon.jsonl.gz'));
    await shell('chown root: ~/backups/*');
    await cluster.remove();
    await runBlock('Take a single backup', 1);

    assert.deepEqual([uid, gid, mode & 0o777], [1234, 2345, 0o600]);
    await cluster.signIn();
    await cluster.cli('job', 'run', 'report');
  });

  test('the demo starts, and the user of Grafana can read its configuration', async () => {
    assert.match(await runBlock('Demo'), /[0-9a-f]{64}$/);

    assert.equal(await shell('docker wait $(docker compose ps --all --quiet grafana)'), '0\n');
  });

  test('scheduled backups reach a new named volume', async () => {
    const server = { ...servicesOf('Continuous backup')['s1'], volumes: ['backups:/backups'] };
    const override = JSON.stringify({ services: { s1: server, s2: server, s3: server }, volumes: { backups: {} } });

    await shell(`cat >compose.override.yaml <<'END'\n${override}\nEND\ndocker compose up --detach --wait s1 s2 s3`);

    const isVerified = async () => /backup \S+ is in \/backups/.test(await shell('docker compose logs s1 s2 s3'));
    await until('a backup is verified', async () => (await isVerified()) || undefined, WAIT_MS);
  });

  test('every block of commands has run', () => {
    assert.equal(blocksRun.size + RECOVERY_SECTIONS.flatMap(blocksOf).length, shellBlocksOf(PAGE).length);
  });
});
