/** The `job` and cluster status commands. `job executions` is an alias of `job attempts`. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { CodedError } from '../../../../src/base/errors.ts';
import { attemptView, jobView, NOW_MS, runView } from '../../../api/fake-backend.ts';
import { node } from '../../../api/node-view.ts';
import { freePort } from '../../../helpers/free-port.ts';
import { carillon, serve } from '../../cli.ts';

test('`job delete` lists the nodes where the job is still running', async () => {
  const { cli, backend } = await serve();
  for (const name of ['a', 'b']) backend.stored.set(name, jobView(name));
  const runningFields = { state: 'started', finishedMs: null } as const;
  backend.busyItems = ['beta', 'alpha', 'beta'].map((nodeName, index) =>
    attemptView(`x-${index}-1`, { ...runningFields, nodeName }),
  );

  const running = await cli(['job', 'delete', 'a']);
  const idle = await cli(['job', 'delete', 'b']);

  assert.equal(running.out, 'job a is deleted\n');
  assert.equal(running.error, 'warning: running attempts continue until they finish, on beta, alpha\n');
  assert.deepEqual([idle.out, idle.error], ['job b is deleted\n', '']);
});

test('`job delete` succeeds even if the running attempts cannot be listed', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.executions.active = () => Promise.reject(new CodedError('too-large', 'more runs than NATS carries'));

  const { code, out } = await cli(['job', 'delete', 'a']);

  assert.deepEqual([code, out], [0, 'job a is deleted\n']);
});

test('`job get` prints the job, and `job toggle`, `disable`, `enable` and `delete` print its new state', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));

  const shown = await cli(['job', 'get', 'a']);
  const toggled = await cli(['job', 'toggle', 'a']);
  const disabled = await cli(['job', 'disable', 'a']);
  const enabled = await cli(['job', 'enable', 'a']);
  const deleted = await cli(['job', 'delete', 'a']);

  assert.match(shown.out, /^schedule +@every 2m$/m);
  assert.deepEqual([toggled.code, toggled.out], [0, 'job a is disabled\n']);
  assert.deepEqual([disabled.code, disabled.out], [0, 'job a is disabled\n']);
  assert.deepEqual([enabled.code, enabled.out], [0, 'job a is enabled\n']);
  assert.deepEqual([deleted.code, deleted.out], [0, 'job a is deleted\n']);
});

test('job commands accept several names, and continue after an unknown one', async () => {
  const { cli, backend } = await serve();
  for (const name of ['a', 'b']) backend.stored.set(name, jobView(name));

  const disabled = await cli(['job', 'disable', 'a', 'c', 'b']);
  const deleted = await cli(['job', 'delete', 'a', 'b']);

  assert.deepEqual([disabled.code, disabled.out], [125, 'job a is disabled\njob b is disabled\n']);
  assert.match(disabled.error, /^carillon: there is no job 'c'/);
  assert.deepEqual([deleted.code, deleted.out], [0, 'job a is deleted\njob b is deleted\n']);
});

test('an invalid flag in a command for several jobs is reported once, and no job is changed', async () => {
  const { cli, backend } = await serve();

  const { code, error } = await cli(['job', 'pause', 'a', 'b', '--all']);

  assert.deepEqual([code, error.trim().split('\n').length, backend.submissions.length], [125, 1, 0]);
});

for (const [label, scope, flags] of [
  [['team', 'db'], 'jobs with team=db', '--label team=db'],
  [null, 'all jobs', '--all'],
] as const) {
  test(`resuming a single job while ${scope} are paused prints the command that ends the wider pause`, async () => {
    const { cli, backend } = await serve();
    const paused = { reason: 'it moves', sinceMs: 0, untilMs: null, label };
    backend.submit = async () => ({ type: 'job', job: { ...jobView('a'), paused }, isNew: false });

    const { code, out } = await cli(['job', 'resume', 'a']);

    assert.equal(code, 0);
    assert.equal(out, `job a: ${scope} are paused: it moves; to resume them: carillon job resume ${flags}\n`);
  });
}

test('`job attempts` prints a table, and the output on request', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const assignedAttempt = attemptView('0-2a-s2-0-1', {
    state: 'assigned',
    startedMs: null,
    finishedMs: null,
    exitCode: null,
    outputTail: '',
  });
  const views = [assignedAttempt, attemptView('0-2a-s1-0-1', { exitCode: 0 })];
  backend.finished.set('x', { run: runView('x'), executions: views, job: null });

  const table = await cli(['job', 'executions', 'a']);
  const outputs = await cli(['job', 'executions', 'a', '--output']);
  const singleResult = await cli(['job', 'executions', 'a', '0-2a-s1-0-1']);
  const limited = await cli(['job', 'executions', 'a', '--limit', '1']);

  assert.match(table.out, /^0-2a-s2-0-1 {2}alpha {2}1 {8}running {4}- /m);
  assert.match(table.out, /^0-2a-s1-0-1 {2}alpha {2}1 {8}succeeded {2}0 .* 1.4s$/m);
  assert.doesNotMatch(table.out, /hello/);
  assert.match(outputs.out, /\n0-2a-s1-0-1\nhello\n/);
  assert.equal(outputs.error, '0-2a-s2-0-1: still running; its output is shown when it finishes\n');
  assert.match(singleResult.out, /hello\n$/);
  assert.match(limited.error, /1 of 2 attempts/);
});

test('`job attempts` mentions pending runs, which have no attempts yet', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const idle = await cli(['job', 'executions', 'a']);
  const run = runView('x', { state: 'pending', finishedMs: null });
  backend.finished.set('x', { run, executions: [], job: null });

  const { out } = await cli(['job', 'executions', 'a']);

  assert.equal(idle.out, 'no executions\n');
  assert.equal(out, 'no executions\n1 run waits for a node with a free slot\n');
});

test('`job attempts` reports a full disk as the reason for waiting', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const lack = { matching: 1, full: 1, drained: 0, diskFull: 1 };
  backend.finished.set('x', { run: runView('x', { state: 'pending', lack }), executions: [], job: null });

  const { out } = await cli(['job', 'executions', 'a']);

  assert.match(out, /1 run waits for a node with free disk space: 1 node matched, 1 with a full disk/);
});

test('`job attempts` requests no more runs than fit in a NATS response', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  for (let number = 0; number < 1_200; number += 1) {
    const run = runView(`x${number}`, { state: 'pending', finishedMs: null });
    backend.finished.set(run.id, { run, executions: [], job: null });
  }

  const { out } = await cli(['job', 'executions', 'a']);

  assert.equal(out, 'no executions\n1000 runs or more wait for a node with a free slot\n');
});

test('`job fires` prints a table of schedule outcomes, for both single times and time ranges', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const base = { firstMs: NOW_MS, lastMs: NOW_MS, count: 1, run: null, latenessMs: null, merged: 0, index: 7 };
  backend.fireItems = [
    { ...base, outcome: 'ran', reason: '', run: '0-2a-s5', latenessMs: 4 },
    { ...base, lastMs: NOW_MS + 60_000, count: 61, outcome: 'missed', reason: 'no-target' },
  ];

  const { out, error } = await cli(['job', 'fires', 'a', '--from', '2026-11-25T00:00:00Z', '--limit', '2']);

  assert.match(out, /ran +- +4ms +0-2a-s5$/m);
  assert.match(out, /\(2026-11-25T21:01:00\+09:00\) +61 +missed +no-target +- +-$/m);
  assert.equal(error, 'there are more; --to and --limit show them\n');
});

test("`cluster members`, `cluster leader` and `health` print the cluster's status", async () => {
  const { cli, backend } = await serve();

  const members = await cli(['cluster', 'members']);
  const leader = await cli(['cluster', 'leader']);
  const healthy = await cli(['health']);
  backend.isHealthy = false;
  const unhealthy = await cli(['health']);

  assert.match(members.out, /^alpha {2}leader {2}alive {3}1\/16 {3}my_role=web {2}10\.0\.0\.1:8080 {2}0\.1\.0$/m);
  assert.match(members.out, /^beta {3}agent {3}failed /m);
  assert.equal(leader.out, 'alpha 10.0.0.1:8080\n');
  assert.deepEqual([healthy.code, healthy.out], [0, 'healthy\n']);
  assert.deepEqual([unhealthy.code, unhealthy.out], [1, 'unhealthy\n  leader failed: no leader for 6 s\n']);
});

test('`node list` says which executors each node has, and which nodes are drained', async () => {
  const { cli, backend } = await serve();
  backend.nodeItems = [node('n1', 'alpha'), node('n2', 'beta', { isDrained: true })];

  const { out } = await cli(['node', 'list']);

  assert.match(
    out,
    /^NAME +STATUS +EXECUTORS +TAGS\nalpha +alive +shell http function nats +\S+\nbeta +alive, drained +shell /,
  );
});

test('`cluster members` warns that the status may be stale when there is no leader', async () => {
  const { cli, backend } = await serve();
  const before = await cli(['cluster', 'members']);
  backend.nodeItems = backend.nodeItems.map((item) => ({ ...item, isLeader: false }));

  const { code, out } = await cli(['cluster', 'members']);

  assert.doesNotMatch(before.out, /there is no leader/);
  assert.match(out, /^alpha {2}server {2}alive .*\nthere is no leader: the status may be out of date\n$/ms);
  assert.equal(code, 0);
});

test('the server URL may end with a slash, or with /v1 as in Dkron client configurations', async () => {
  const { cli, url } = await serve();

  for (const suffix of ['/', '/v1', '/v1/']) {
    const { code, error } = await cli(['job', 'list', '--url', `${url}${suffix}`]);
    assert.deepEqual([code, error], [0, ''], suffix);
  }
});

test('the CLI reports an error if the URL points to a server that is not Carillon', async () => {
  const otherServer = createServer((_request, response) => response.writeHead(404).end('<h1>Not found</h1>'));
  after(() => otherServer.close());
  await new Promise<void>((resolve) => otherServer.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(otherServer.address() as AddressInfo).port}`;

  for (const command of [['job', 'list'], ['job', 'run', 'a'], ['health']]) {
    const { code, error } = await carillon([...command, '--url', url]);

    assert.equal(code, 125);
    assert.match(error, /^carillon: http:\S+ responded with 404 and does not look like a Carillon server\. Set --url /);
  }
});

test('https:// to a plain HTTP node suggests http://, without warning that the run may have started', async () => {
  const { cli, url } = await serve();

  const { code, error } = await cli(['job', 'run', 'a', '--url', url.replace('http:', 'https:')]);

  assert.equal(code, 125);
  assert.match(error, /^carillon: cannot reach https:.*: it does not answer in TLS; try http:\/\/ in place of .*\n$/);
});

for (const [url, expected] of [
  [
    'http://127.0.0.1:PORT',
    /^carillon: cannot reach http:\/\/127\.0\.0\.1:[0-9]+: nothing listens there \(ECONNREFUSED\); .*CARILLON_URL\n$/,
  ],
  ['nats://secret@127.0.0.1:PORT', /^carillon: cannot reach nats:\/\/127\.0\.0\.1:[0-9]+: .*CARILLON_URL\n$/],
  ['nats://', /^carillon: 'nats:\/\/' is not a NATS URL/],
  ['ftp://x', /^carillon: 'ftp:\/\/x' is not a server address: use http:\/\/host:8080 or nats:\/\/host:4222\n$/],
  ['localhost', /'localhost' is not a server address: use http:\/\/localhost:8080 or nats:\/\/localhost:4222\n$/],
] as const) {
  test(`the unusable address ${url} gives a one-line error and exit status 125`, async () => {
    const address = url.replace('PORT', String(await freePort()));

    const { code, error } = await carillon(['job', 'list', '--url', address]);

    assert.equal(code, 125);
    assert.match(error, expected);
  });
}

test('the help text shows examples and exit codes', async () => {
  const run = await carillon(['job', 'run', '--help']);
  const put = await carillon(['job', 'put', '--help']);

  assert.deepEqual([run.code, put.code], [0, 0]);
  assert.match(run.out, /124 timed out/);
  assert.match(put.out, /carillon job put backup\.yaml/);
});

test('the help of `job put` is plain text within 80 columns', async () => {
  const { out } = await carillon(['job', 'put', '--help']);

  const [options = ''] = out.split('\nExamples:');
  assert.doesNotMatch(options, /\]\(|`/);
  assert.match(
    options.replace(/\s+/g, ' '),
    /how many units of each concurrency limit a run holds .*, such as db-prod=1\. .* \(repeatable; <name>- removes an entry\)/,
  );
  assert.deepEqual(
    options.split('\n').filter((line) => line.length > 80),
    [],
  );
});

test('an HTTP redirect is reported as an error, stating that nothing was changed', async () => {
  const proxy = createServer((_request, response) => {
    response.writeHead(301, { Location: 'https://jobs.example/v1/jobs/a' }).end();
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  after(() => proxy.close());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;

  const { code, error } = await carillon(['job', 'delete', 'a', '--url', url]);

  assert.notEqual(code, 0);
  assert.match(
    error,
    /responded with 301, a redirect to https:\/\/jobs\.example\/v1\/jobs\/a, and did nothing; set --url/,
  );
});

test('`job get` and `job list --json` print all job fields, including those with default values', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));

  const singleResult = JSON.parse((await cli(['job', 'get', 'a', '--json'])).out) as object;
  const [listed] = JSON.parse((await cli(['job', 'list', '--json'])).out) as object[];

  for (const job of [singleResult, listed])
    assert.deepEqual({ ...job, grace: '10s', keep_output: 256_000, catch_up: 'newest', paused: null }, job);
});
