/** The root `compose.yaml` in real containers. It tests the last commit, and each test continues with the same cluster. */
import assert from 'node:assert/strict';
import { appendFile, cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { carillon, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { assertNoGaps, describeFires, firstSecondMs, readFires } from '../helpers/fires.ts';
import { assertServesManual } from '../manual/site.ts';
import { type Item, SERVERS } from './compose-cluster.ts';
import { type DockerDaemon, prepareDocker, startDockerDaemon } from './docker-daemon.ts';
import { makeSecrets } from './secrets.ts';
import { installNatsCli, SecureCluster, untilScraped, WAIT_MS } from './secure-cluster.ts';

const HTTPS = 'https://127.0.0.1:8081,https://127.0.0.1:8082,https://127.0.0.1:8083';
const API = 'carillon.carillon.api';
const MANUAL = ['--schedule=@manually', '--targets=1'];
const USES_SECRET = ['--name=uses-secret', ...MANUAL, '--env=WORD=secret:word', '--command=test "$WORD" = swordfish'];

const isEnabled = process.env['CARILLON_TEST_DEPLOY'] === '1';
const skipReason = isEnabled ? await prepareDocker() : 'starts containers: run it with `npm run test:deploy`';
if (skipReason !== undefined) test('docker compose up starts a secure cluster', { skip: skipReason }, () => {});

describe('the recommended Compose cluster', { skip: skipReason !== undefined }, () => {
  let daemon: DockerDaemon;
  let cluster: SecureCluster;
  let shopToken = '';
  before(async () => {
    daemon = await startDockerDaemon();
    await installNatsCli();
    cluster = await SecureCluster.clone(daemon);
    // CRLF line ends are the worst that a Windows checkout can have.
    await cluster.shell(`echo '* text=auto eol=crlf' >.git/info/attributes; git reset --hard`);
  });
  after(async () => {
    try {
      await cluster?.remove();
    } finally {
      await daemon?.stop();
    }
  });

  /** Runs the CLI on the host, outside the containers. */
  async function hostCli(args: readonly string[], input?: string, url = HTTPS): Promise<string> {
    const environment = { CARILLON_URL: url, CARILLON_TOKEN: cluster.token, NODE_EXTRA_CA_CERTS: cluster.caFile };
    const { code, out, error } = await carillon(args, environment, input);
    assert.equal(code, 0, `${args.join(' ')}: ${out}${error}`);
    return out;
  }
  const submit = (name: string) => cluster.nats('shop', shopToken, `${API}.job.run`, { name });
  const secretOf = (service: string, name: string) =>
    cluster.compose('exec', '-T', service, 'cat', `/run/secrets/${service}/${name}`);
  const untilSuccess = (job: string) =>
    until(
      `${job} has succeeded`,
      async () => (await cluster.list(`/v1/jobs/${job}/executions`)).find(({ success }) => success),
      WAIT_MS,
    );

  test('the secure cluster starts with one command in a clean clone, and passes the security checks of `carillon doctor`', async () => {
    await cluster.up();

    assert.equal((await cluster.list('/v1/identities')).length, 2);
    assert.match(await (await cluster.get('/ui/')).text(), /<html/);
    await assertServesManual((path) => cluster.get(path));
    assert.equal((await cluster.get('/v1/jobs', 'not-the-admin-token')).status, 401);
    await cluster.cli('doctor', '--skip=survival,clocks,disks,backups,notifications,tokens');
  });

  test('the servers refuse plain HTTP', async () => {
    const headers = { Authorization: `Bearer ${cluster.token}` };

    const response = await fetch('http://127.0.0.1:8081/v1/jobs', { headers });

    assert.equal(response.ok, false);
    assert.match(await response.text(), /https/i);
  });

  test("the nats CLI with a scoped token can run a job inside the token's scope, but none outside it", async () => {
    shopToken = await cluster.cli('token', 'create', 'shop', '--role=runner', '--jobs=shop-*');
    for (const name of ['shop-hello', 'payroll'])
      await cluster.cli('job', 'put', '--name', name, ...MANUAL, '--command=id -un');
    await until('the login works', () => cluster.nats('shop', shopToken, `${API}.job.list`, {}).catch(() => undefined));

    const [inScope, outOfScope] = [await submit('shop-hello'), await submit('payroll')];

    assert.equal(stateOf(inScope), 'succeeded', JSON.stringify(inScope));
    assert.equal((await untilSuccess('shop-hello'))['output'], 'job\n');
    assert.equal(outOfScope['code'], 'forbidden', JSON.stringify(outOfScope));
    assert.deepEqual(await cluster.list('/v1/jobs/payroll/executions'), []);
  });

  test('An agent container cannot read the cluster key or the admin token', async () => {
    const secrets = [await cluster.show('key'), cluster.token];
    const search = `grep -rlsF -D skip -e "$0" -e "$1" $(ls -d /* | grep -vxE '/(proc|sys|dev|bin|sbin|lib.*)'); :`;
    const filesIn = (id = '') => daemon.run('docker', ['exec', id, 'sh', '-c', search, ...secrets]);
    const agents = await cluster.containers('agent');

    assert.match(await filesIn((await cluster.containers('s1'))[0]), /server\/cluster-key/);
    assert.equal(agents.length, 2);
    for (const id of agents) {
      const settings = await daemon.run('docker', ['inspect', id]);
      assert.equal(await filesIn(id), '');
      assert.ok(![...secrets, 'server-secrets'].some((text) => settings.includes(text)));
    }
    assert.equal((await cluster.get('/metrics', await secretOf('agent', 'agent-metrics-token'))).status, 401);
  });

  test('A job in an agent container cannot read the join token', async () => {
    await hostCli(['job', 'put', '--name=peek', ...MANUAL, '--command=! cat /run/secrets/agent/join-token 2>&1']);

    assert.match(await hostCli(['job', 'run', 'peek']), /Permission denied/);
  });

  test('Prometheus scrapes all nodes with a token that can read only metrics', async () => {
    const token = await secretOf('prometheus', 'metrics-token');

    await untilScraped();
    assert.equal((await cluster.get('/v1/jobs', token)).status, 403);
  });

  test('the secure cluster misses no scheduled run and keeps serving HTTP and NATS clients, whichever server is killed', async (t) => {
    const flags = ['--name=tick', '--schedule=@every 1s', '--targets=1', '--command=true', '--keep-runs=9999'];
    await hostCli(['job', 'put', ...flags]);
    const firstMs = firstSecondMs((await cluster.call('GET', '/v1/jobs/tick')).body);
    const firesUntil = (timeMs: number) =>
      until(
        'all scheduled times so far have an outcome',
        async () => {
          const fires = await readFires(cluster, 'tick').catch(() => []);
          const end = fires.findIndex(({ scheduled_at: at = '' }) => Date.parse(at) > timeMs) + 1;
          return end > 0 && fires.slice(0, end).every(({ outcome }) => outcome !== 'open')
            ? fires.slice(0, end)
            : undefined;
        },
        WAIT_MS,
      );

    for (const server of SERVERS) {
      const leader = (await cluster.list('/v1/members')).find((node) => node['is_leader'])?.['Name'];
      await cluster.compose('kill', server);
      t.diagnostic(`killed ${server}; the leader was ${leader}`);
      await firesUntil(Date.now() + 3_000);
      assert.equal(stateOf(await submit('shop-hello')), 'succeeded');
      await hostCli(['job', 'run', 'shop-hello']);
      await cluster.compose('start', server);
      await cluster.untilAllOnline();
    }

    const lastMs = Date.now();
    const fires = await firesUntil(lastMs);
    t.diagnostic(describeFires(fires));
    assertNoGaps(fires, firstMs, lastMs);
    assert.equal(describeFires(fires), `ran×${fires.length}`);
    await hostCli(['job', 'put', '--name=tick', ...MANUAL, '--command=true']);
  });

  // Grafana's image is not available offline.
  test("the demo's queue and workflow run on the secure cluster", async () => {
    await cluster.compose('--profile', 'demo', 'up', '--detach', 'worker');

    await untilSuccess('demo-mail');
    await untilSuccess('demo-load');
  });

  test('data and secrets survive `docker compose down` and `up`', async () => {
    const secrets = async () => [
      ...[cluster.token, await readFile(cluster.caFile, 'utf8')],
      ...[await secretOf('agent', 'join-token'), await secretOf('prometheus', 'metrics-token')],
    ];
    await hostCli(['secret', 'set', 'word'], 'swordfish');
    await hostCli(['job', 'put', ...USES_SECRET]);
    const secretsBefore = await secrets();

    await cluster.compose('--profile', 'demo', 'down');
    await cluster.up();

    assert.deepEqual(await secrets(), secretsBefore);
    await hostCli(['job', 'run', 'uses-secret']);
  });

  test('`docker compose up` replaces a revoked metrics token, and replaces the join token and agents when the agent tags change', async () => {
    const revoked = await secretOf('prometheus', 'metrics-token');
    await hostCli(['token', 'revoke', 'compose-prometheus']);
    await writeFile(join(cluster.clone, '.env'), 'CARILLON_AGENT_TAG=role=db,zone=a\r\n');

    await cluster.up();

    assert.notEqual(await secretOf('prometheus', 'metrics-token'), revoked);
    assert.deepEqual(
      (await cluster.list('/v1/join-tokens')).map(({ tags }) => tags),
      [{ role: 'db', zone: 'a' }],
    );
    await hostCli(['exec', '--tag', 'role=db', 'true']);
  });

  test('a backup can be restored into a new cluster with the saved cluster key', async () => {
    const folder = await temporaryDirectory();
    const run = (...args: readonly string[]) => cluster.compose('run', '--rm', '--volume', `${folder}:/saved`, ...args);
    await writeFile(join(folder, 'cluster-key'), 'the key of another cluster');
    await assert.rejects(run('secrets', 'import', '/saved'), /already holds another cluster key/);
    await writeFile(join(folder, 'cluster-key'), await cluster.show('key'));
    await run('cli', 'backup', '/saved/carillon.jsonl.gz');
    await cluster.remove();

    await run('secrets', 'import', '/saved');
    await cluster.compose('up', '--detach', '--wait', ...SERVERS);
    await run('cli', 'restore', '/saved/carillon.jsonl.gz');
    await cluster.up();

    await hostCli(['job', 'run', 'uses-secret']);
    assert.equal(stateOf(await submit('shop-hello')), 'succeeded');
  });

  test('the secure cluster takes over the data and secrets of a cluster started from deploy/compose.yaml', async () => {
    await cluster.remove();
    const [deploy, settings] = [join(cluster.clone, 'deploy'), join(cluster.clone, '.env')];
    await rm(settings, { force: true });
    await makeSecrets(join(deploy, 'secrets'));
    await appendFile(join(deploy, '.env'), 'CARILLON_IMAGE=carillon:compose\n');
    await cluster.compose('--file', 'deploy/compose.yaml', 'up', '--detach', '--wait');
    const token = await readFile(join(deploy, 'secrets', 'api-token'), 'utf8');
    cluster.token = token;
    await hostCli(['secret', 'set', 'word'], 'swordfish', 'http://127.0.0.1:8081');
    await hostCli(['job', 'put', ...USES_SECRET, '--tag=my_role=web'], undefined, 'http://127.0.0.1:8081');

    await cluster.compose('--file', 'deploy/compose.yaml', '--profile', 'metrics', 'down');
    await cp(join(deploy, '.env'), settings);
    await cluster.compose('run', '--rm', '--volume', './deploy/secrets:/old:ro', 'secrets', 'import', '/old');
    await cluster.up();

    assert.equal(cluster.token, token);
    await hostCli(['job', 'run', 'uses-secret']);
  });

  test('rotating the cluster key and the admin token keeps job secrets', async () => {
    const [oldKey, oldToken] = [await cluster.show('key'), cluster.token];
    const settings = join(cluster.clone, '.env');

    await cluster.compose('down');
    await cluster.compose('run', '--rm', 'secrets', 'rotate');
    await appendFile(settings, 'CARILLON_OTHER_CLUSTER_KEY_FILE=/run/secrets/server/old-key\n');
    await cluster.compose('up', '--detach');
    await cluster.cli('secret', 'rekey');
    await appendFile(settings, 'CARILLON_OTHER_CLUSTER_KEY_FILE=\n');
    await cluster.up();

    assert.notEqual(await cluster.show('key'), oldKey);
    assert.equal(await cluster.show('old-key'), oldKey);
    assert.equal((await cluster.get('/v1/jobs', oldToken)).status, 401);
    await hostCli(['job', 'run', 'uses-secret']);
    await untilScraped();
  });
});

function stateOf({ run }: Item): unknown {
  return (run as Item | undefined)?.['state'];
}
