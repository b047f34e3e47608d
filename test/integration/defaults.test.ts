import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { connect } from 'nats';
import { Cluster } from '../helpers/cluster.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { type MailServer, startMailServer } from '../helpers/mail-server.ts';
import { startWebReceiver, type WebReceiver } from '../helpers/web-receiver.ts';

const ONCE = { missing: 'next', repeated: 'once' };
const MANUAL = { schedule: '@manually' };

async function call(node: DevNode, method: string, path: string, body?: unknown) {
  const reply = await node.call(method, `/v1${path}`, { body });
  assert.ok(reply.status < 300, reply.text);
  return JSON.parse(reply.text);
}

async function run(node: DevNode, job: string, body = {}) {
  const started = await call(node, 'POST', `/jobs/${job}/run?wait=true`, body);
  return call(node, 'GET', `/runs/${started.run.id}?consistent=true`);
}

async function cli(node: DevNode, ...args: readonly string[]) {
  const { code, out, error } = await node.cli(...args);
  assert.equal(code, 0, error);
  return { out, error };
}

async function fileWith(content: unknown) {
  const file = join(await temporaryDirectory(), 'jobs.json');
  await writeFile(file, JSON.stringify(content));
  return file;
}

describe('a cluster of two executing nodes', () => {
  let cluster: Cluster;
  let node: DevNode;
  let site: WebReceiver;
  let mail: MailServer;
  before(async () => {
    site = await startWebReceiver(({ path }) =>
      path === '/moved' ? [301, '', { location: '/200' }] : [Number(path.slice(1)), ''],
    );
    mail = await startMailServer();
    cluster = await Cluster.create({ expect: 1 });
    const smtp = ['--mail-host', '127.0.0.1', '--mail-port', String(mail.port), '--mail-from', 'jobs@example.org'];
    [node] = await Promise.all([
      cluster.startServer('s1', ['--slots', '4', '--tag', 'role=batch', ...smtp]),
      cluster.startAgent('a1', ['--tag', 'role=batch']),
    ]);
    await cluster.untilMembers(2);
  });
  after(() => Promise.all([cluster.close(), site.close(), mail.close()]));

  const save = (job: object) => call(node, 'POST', '/jobs', job);

  const savers: Record<string, (jobs: readonly Record<string, unknown>[]) => Promise<unknown>> = {
    http: (jobs) => Promise.all(jobs.map(save)),
    async file(jobs) {
      const file = await fileWith(jobs);
      assert.doesNotMatch((await cli(node, 'apply', '-f', file)).error, /warning/);
      for (const { outcome } of await call(node, 'POST', '/plan', jobs)) assert.equal(outcome, 'unchanged');
    },
    async flags(jobs) {
      for (const { executor_config: options = {}, ...fields } of jobs) {
        const flags = Object.entries(fields).map(([name, value]) => `--${name.replace('_', '-')}=${value}`);
        const config = Object.entries(options as object).map((pair) => `--executor-config=${pair.join('=')}`);
        assert.equal((await cli(node, 'job', 'put', ...flags, ...config)).error, '');
      }
    },
    async nats(jobs) {
      const bus = await connect({ servers: `127.0.0.1:${cluster.nats.port}`, token: cluster.nats.token });
      const subject = `carillon.${cluster.name}.api.job.put`;
      await Promise.all(jobs.map((job) => bus.request(subject, JSON.stringify(job), { timeout: 30_000 })));
      await bus.close();
    },
  };

  for (const [index, [way, saveAll]] of Object.entries(savers).entries())
    test(`minimal jobs that are saved by ${way} get each default`, async () => {
      const request = (name: string, path: string) => ({
        ...{ name: `${way}-${name}`, ...MANUAL, executor: 'http' },
        executor_config: { method: 'POST', url: `${site.url}${path}` },
      });
      const owner = `${way}@example.org`;
      const dump = `${way}-dump`;
      // With the same schedule, `apply` would warn about a renamed job.
      const timing = { schedule: `${30 + index} 2 29 2 *`, timezone: 'Europe/Berlin' };
      await saveAll([
        { name: dump, ...timing, command: 'test -z "$BROKEN" | gzip >/dev/null', owner_email: owner },
        request('error', '/500'),
        request('moved', '/moved'),
      ]);

      const [good, bad] = [await run(node, dump), await run(node, dump, { env: { BROKEN: '1' } })];
      assert.deepEqual([good.state, good.executions.length, bad.state], ['succeeded', 1, 'failed']);
      const first = await until('the owner has mail', async () => mail.mails.find(({ to }) => to.includes(owner)));
      assert.match(first.text, /^Subject: .*failed/im);
      assert.deepEqual((await call(node, 'GET', `/jobs/${dump}`)).clock_change, ONCE);
      assert.equal((await run(node, `${way}-error`)).state, 'failed');
      assert.equal((await run(node, `${way}-moved`)).state, 'failed');
    });

  test('a reader that stops early neither fails a pipeline nor skips a command', async () => {
    for (const [command, state, output] of [
      ['yes | head -1', 'succeeded', 'y\n'],
      ['false | head -1', 'failed', 'exit status 1\n'],
      ['yes | head -1; false | cat', 'failed', 'y\nexit status 1\n'],
      ['yes | head -1 && echo next', 'succeeded', 'y\nnext\n'],
      ['set -e; yes | head -1; echo next', 'succeeded', 'y\nnext\n'],
      ['grep x /dev/null | sort || true', 'succeeded', ''],
    ]) {
      await save({ name: 'pipeline', ...MANUAL, command });
      const ended = await run(node, 'pipeline');
      assert.deepEqual([ended.state, ended.executions[0].output ?? ''], [state, output], command);
    }
  });

  test('an implied value does not silently outlive the schedule that it was for', async () => {
    const read = await save({ name: 'edited', schedule: '0 2 29 2 *', command: 'date | cat' });

    assert.match(String((await save({ ...read, schedule: '*/30 * 29 2 *' })).warnings), /clock_change was a default/);
  });

  test("a run's own command and tags follow the same defaults", async () => {
    await save({ name: 'plain', ...MANUAL, command: 'true' });

    assert.equal((await run(node, 'plain', { command: 'false | cat' })).state, 'failed');
    assert.equal((await run(node, 'plain', { tags: { role: 'batch:2' } })).executions.length, 2);
    assert.equal((await call(node, 'POST', '/exec?wait=true', { command: 'false | cat' })).run.state, 'failed');
  });

  test('explicit values win, and survive saving the job as it was read', async () => {
    await save({ name: 'own', ...MANUAL, command: 'false | cat', pipefail: false, tags: { role: 'batch:2' } });
    await save(JSON.parse((await cli(node, 'job', 'get', 'own', '--json')).out));

    const { state, executions } = await run(node, 'own');
    assert.deepEqual([state, executions.length], ['succeeded', 2]);
  });

  test('a job from Dkron keeps its nodes and commands when it is saved again, copied or restored', async () => {
    const job = { name: 'old', ...MANUAL, command: 'false; true', tags: { role: 'batch' } };
    const assertOld = async (name: string) => {
      const { state, executions } = await run(node, name);
      assert.deepEqual([state, executions.length], ['succeeded', 2]);
    };
    await call(node, 'POST', '/restore', [job]);
    await cli(node, 'apply', '-f', await fileWith([{ ...job, retries: 1 }]));
    await assertOld('old');
    await cli(node, 'job', 'copy', 'old', 'copy');
    await assertOld('copy');

    const backup = join(await temporaryDirectory(), 'backup');
    await cli(node, 'backup', backup, '--jobs-only');
    await cli(node, 'job', 'update', 'old', '--reset', 'targets', '--errexit', '--retries', '0');
    const { state, executions } = await run(node, 'old');
    assert.deepEqual([state, executions.length], ['failed', 1]);
    await call(node, 'DELETE', '/jobs/copy');
    await cli(node, 'restore', backup, '--jobs-only', '--replace');
    await assertOld('old');
    await assertOld('copy');
  });

  test('queue schedules inherit unless they opt out, also when they are saved as they were read', async () => {
    await call(node, 'PUT', '/queues/reports', {});
    const put = (schedules: unknown) => call(node, 'PUT', '/queues/reports/schedules', { schedules });
    await put([
      { key: 'a', schedule: '30 2 1 1 *' },
      { key: 'b', schedule: '30 2 1 1 *', inherit: false },
    ]);
    const { items } = await call(node, 'GET', '/queues/reports/schedules');

    assert.deepEqual([items[0].inherit, items[0].clock_change, items[1].inherit], [true, ONCE, false]);
    await put(items);
    assert.deepEqual((await call(node, 'GET', '/queues/reports/schedules')).items, items);
  });

  test('default-targets wins for new jobs, and changes no existing one', async () => {
    const job = { name: 'earlier', ...MANUAL, command: 'true' };
    await save(job);
    await call(node, 'PATCH', '/settings?default_targets=all');
    await save({ ...job, name: 'later' });

    assert.equal((await run(node, 'later')).executions.length, 2);
    assert.equal((await call(node, 'POST', '/plan', [job]))[0].outcome, 'unchanged');
    await cli(node, 'job', 'update', 'earlier', '--reset', 'targets');
    assert.equal((await run(node, 'earlier')).executions.length, 2);
  });
});

test('a server refuses the old set of defaults with the upgrade step, and accepts the flag for the current one', async () => {
  const node = await startDevNode({ args: ['--defaults', '2027'] });
  await node.stop();

  await assert.rejects(startDevNode({ args: ['--defaults', '2026'] }), /set targets: all .*default-targets all/);
});
