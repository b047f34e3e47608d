/** What a job can and cannot do on a node with `job-user`. The node runs as `daemon`, and its jobs as `nobody`. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { readProcess } from '../../../src/executors/hosts/system-processes.ts';
import { carillon, type DevNode, spawnNode, startNode, until } from '../../helpers/dev-node.ts';
import { freeJoinPort, freePort } from '../../helpers/free-port.ts';
import { asNodeUser, createJobUserFixture, type JobUserFixture, skipWithoutRoot } from '../../helpers/job-user.ts';

const NO_CAPABILITIES = /CapInh:\s+0+\nCapPrm:\s+0+\nCapEff:\s+0+\nCapBnd:\s+\w+\nCapAmb:\s+0+\n/;
const NOBODY = 65_534;
const REFUSED_USERS = ['root', '0', 'daemon', 'bin'];
const REFUSED_GROUPS = ['nobody:daemon', 'games:0'];
/** Options that select each way of starting a command. */
const LAUNCH_MODES = {
  starter: {},
  payload: { payload: btoa('input') },
  su: { su: 'games' },
};

describe('a node with job-user', { skip: skipWithoutRoot }, () => {
  let fixture: JobUserFixture;
  let node: DevNode;
  let args: readonly string[];
  /** The token of an operator who is limited to `dev-*` jobs. */
  let token: string;
  let adminToken: string;

  const start = () =>
    startNode('server', {
      command: asNodeUser(fixture),
      directory: fixture.data,
      workingDirectory: fixture.root,
      args,
      environment: { PATH: fixture.path, AWS_SECRET_ACCESS_KEY: 'node-credential', CARILLON_LOG_LEVEL: 'info' },
    });
  const cli = (args: readonly string[], bearer = token, input?: string) =>
    carillon(args, { CARILLON_URL: node.url, CARILLON_TOKEN: bearer }, input);
  const call = async (method: string, path: string, body?: unknown, bearer = adminToken) => {
    const reply = await node.call(method, path, { body, headers: { Authorization: `Bearer ${bearer}` } });
    assert.ok(reply.status < 300, reply.text);
    return reply;
  };

  async function launch(config: object, fields: object = {}): Promise<string> {
    const name = `dev-${randomUUID()}`;
    // The node must refuse a user even if the job's author may specify any.
    const author = 'su' in config ? adminToken : token;
    await call(
      'POST',
      '/v1/jobs',
      { name, schedule: '@manually', executor: 'shell', executor_config: config, ...fields },
      author,
    );
    await call('POST', `/v1/jobs/${name}/run?wait=false`);
    return name;
  }

  function waitForRun(name: string): Promise<Readonly<Record<string, unknown>>> {
    const finished = async () =>
      (await call('GET', `/v1/jobs/${name}/executions`)).items.find((entry) => entry['outcome']);
    return until(`${name} ends`, finished, 60_000);
  }

  const run = async (config: object, fields: object = {}) => waitForRun(await launch(config, fields));
  const outputOf = async (config: object, fields: object = {}) => String((await run(config, fields))['output']);
  const sh = (command: string, options: object = {}, fields: object = {}) =>
    outputOf({ shell: true, command, ...options }, { errexit: false, ...fields });
  const pidIn = (file: string) =>
    until(`${file} is written`, async () => {
      const path = join(fixture.jobs, file);
      return (existsSync(path) && Number(readFileSync(path, 'utf8'))) || undefined;
    });
  const isRunning = (pid: number) => readProcess(pid)?.isZombie === false;
  const childOfNode = (pattern: string) =>
    Number(execFileSync('pgrep', ['--parent', String(node.pid), '--newest', '--full', pattern]));

  before(async () => {
    fixture = await createJobUserFixture();
    args = [
      ...['--join', `127.0.0.1:${await freeJoinPort()}`, '--bootstrap-expect', '1', '--cluster-key-file', fixture.key],
      ...['--http-addr', `127.0.0.1:${await freePort()}`, '--survive-restarts', '--drain-timeout', '1s'],
      ...['--job-user', 'nobody', '--su-users', 'games', '--job-dir', fixture.jobs, '--inherit-env'],
      ...['--functions-dir', fixture.code, '--executors-dir', fixture.code],
    ];
    node = await start();
    adminToken = (await carillon(['cluster', 'token', fixture.key])).out.trim();
    const created = await cli(
      ['token', 'create', 'dev', '--role', 'operator', '--jobs', 'dev-*', '--secrets', 'word'],
      adminToken,
    );
    assert.equal(created.code, 0, created.error);
    token = created.out.trim();
  });
  after(() => node?.stop('SIGINT'));

  test('a job cannot derive the admin token from the cluster key', async () => {
    const command = `${fixture.carillon.join(' ')} cluster token ${fixture.key}`;

    const outputs = [await sh(command), (await cli(['exec', '--', 'cat', fixture.key], adminToken)).out];

    for (const output of outputs) assert.match(output, /cluster\.key(: Permission denied| cannot be read)/);
  });

  for (const [launch, options] of Object.entries(LAUNCH_MODES)) {
    test(`a job cannot read the keys, the data or the node's memory, or signal the node (${launch})`, async () => {
      await sh('true');
      const host = childOfNode('shell-host');
      const attempts = [
        `cat ${fixture.key}`,
        `ls ${fixture.data}`,
        `ls ${fixture.data}/hosts`,
        ...[node.pid, host].flatMap((pid) => [
          `cat /proc/${pid}/environ`,
          `: </proc/${pid}/mem`,
          `ls /proc/${pid}/fd`,
          `kill -0 ${pid}`,
        ]),
        'kill -0 $PPID',
      ];

      const output = await sh(attempts.map((entry) => `(${entry}) 2>&1 | grep .`).join('\n'), options);

      const lines = output.trim().split('\n');
      assert.equal(
        lines.filter((line) => /Permission denied|not permitted/.test(line)).length,
        attempts.length,
        output,
      );
    });

    test(`a job inherits no capabilities, groups, descriptors or credentials (${launch})`, async () => {
      const user = launch === 'su' ? 'games' : 'nobody';
      const [, , , , , home] = execFileSync('getent', ['passwd', user], { encoding: 'utf8' }).split(':');

      const output = await sh('id >/dev/stdout; echo $HOME; ls /proc/$$/fd; grep Cap /proc/$$/status; env', options);

      assert.ok(output.startsWith(`${execFileSync('id', [user])}${home}\n0\n1\n2\nCap`), output);
      assert.match(output, NO_CAPABILITIES);
      assert.doesNotMatch(output, /node-credential|CARILLON_LOG_LEVEL|^\+/m);
    });

    test(`a job cannot start in the data directory (${launch})`, async () => {
      assert.match(await sh('ls', { ...options, cwd: fixture.data }), /^cannot enter .*: Permission denied/);
    });

    test(`a timeout terminates a job and its daemons (${launch})`, async () => {
      const command = `(setsid sh -c 'echo $$ >${launch}.pid; exec sleep 600' >/dev/null 2>&1 &); sleep 600`;

      const execution = await run({ shell: true, command, timeout: '1s', ...options });

      assert.equal(execution['outcome'], 'timed-out');
      assert.equal(isRunning(await pidIn(`${launch}.pid`)), false);
    });
  }

  test('a job cannot use the su option for a user or group that is not listed', async () => {
    for (const su of REFUSED_USERS) assert.match(await sh('id', { su }), /does not allow that user/);
    for (const su of REFUSED_GROUPS) assert.match(await sh('id', { su }), /not in that group/);
  });

  test('a function and a custom executor cannot read the cluster key', async () => {
    const functionOutput = await outputOf(
      { module: 'probe.mjs', input: { file: fixture.key } },
      { executor: 'function' },
    );
    const executorOutput = await outputOf({}, { executor: 'probe' });

    assert.match(functionOutput, /^65534 EACCES$/m);
    assert.match(functionOutput, /CapPrm:\s+0+\nCapEff:\s+0+\n.*\nCapAmb:\s+0+\n/);
    assert.doesNotMatch(functionOutput, /node-credential/);
    assert.match(executorOutput, /Permission denied/);
  });

  test('a job cannot read the memory of the function host or open its inspector', async () => {
    const callFunction = () =>
      outputOf({ module: 'probe.mjs', input: { file: fixture.key } }, { executor: 'function' });
    await callFunction();
    const host = childOfNode('function-host');

    const output = await sh(`kill -USR1 ${host}; cat /proc/${host}/environ; ls /proc/${host}/fd; : </proc/${host}/mem`);
    await callFunction();

    assert.equal(output.match(/Permission denied/g)?.length, 3, output);
    assert.doesNotMatch(node.log(), /Debugger listening|inspector/);
  });

  test("a job cannot use the node's files through the options of an executor", async () => {
    const http = { method: 'GET', url: node.url.replace('http:', 'https:') };

    for (const option of ['tlsRootCAsFile', 'tlsCertificateKeyFile']) {
      const config = { ...http, tlsCertificateFile: '/etc/passwd', [option]: fixture.key };
      assert.match(await outputOf(config, { executor: 'http' }), /nobody cannot read .*Permission denied/);
    }
    const kubernetes = await outputOf({ image: 'none', kubeconfig: fixture.key }, { executor: 'kubernetes' });
    assert.match(kubernetes, /EACCES|permission denied/i);
  });

  test('an http job can use TLS files that the job user can read', async (t) => {
    const [cert, key] = [join(fixture.jobs, 'web.crt'), join(fixture.jobs, 'web.key')];
    const request = ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=web', '-keyout', key, '-out', cert];
    execFileSync('openssl', [...request, '-addext', 'subjectAltName=IP:127.0.0.1'], { stdio: 'ignore' });
    execFileSync('chown', ['nobody', key]);
    const pair = { cert: readFileSync(cert), key: readFileSync(key) };
    const server = createServer({ ...pair, ca: pair.cert, requestCert: true }, (_, response) => response.end('hello'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close().closeAllConnections());
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const config = { method: 'GET', url, tlsRootCAsFile: cert, tlsCertificateFile: cert, tlsCertificateKeyFile: key };

    const outputs = [await outputOf(config, { executor: 'http' }), await outputOf(config, { executor: 'http' })];

    for (const output of outputs) assert.match(output, /hello/);
  });

  test('an output processor cannot write to the data directory', async () => {
    const logs = join(fixture.jobs, 'logs');

    await sh('echo refused', {}, { processors: { files: { log_dir: join(fixture.data, 'logs') } } });
    await sh('echo kept', {}, { processors: { files: { log_dir: logs } } });

    const file = await until('the output is written', async () =>
      existsSync(logs) ? readdirSync(logs).find((name) => name.endsWith('.log')) : undefined,
    );
    assert.deepEqual([readFileSync(join(logs, file), 'utf8'), statSync(join(logs, file)).uid], ['kept\n', NOBODY]);
    for (const path of [logs, join(logs, file)]) assert.equal(statSync(path).mode & 0o027, 0, path);
    assert.equal(existsSync(join(fixture.data, 'logs')), false);
  });

  test('nats-server has no capabilities', () => {
    assert.match(readFileSync(`/proc/${childOfNode('nats-server')}/status`, 'utf8'), NO_CAPABILITIES);
  });

  test('a script gets its payload and secrets, and reports a result, in files that only its user can read', async () => {
    assert.equal((await cli(['secret', 'set', 'word'], adminToken, 'open sesame')).code, 0);
    const script = `#!/usr/bin/env sh
umask 077; cat /dev/stdin; echo " \${#WORD} $(stat -c '%U %a' "$0")"; echo "$0 $CARILLON_REPORT"
echo result=7 >>"$CARILLON_REPORT"`;

    const execution = await run({ shell: true, command: script, payload: btoa('input'), env: 'WORD=secret:word' });

    const [first, files = ''] = String(execution['output']).split('\n');
    assert.deepEqual([first, execution['result']], ['input 11 nobody 600', 7]);
    assert.deepEqual(files.split(' ').map(existsSync), [false, false]);
  });

  test("a job cannot read the report file of another user's job", async () => {
    for (const [index, [writer, reader]] of [
      [{}, LAUNCH_MODES.su],
      [LAUNCH_MODES.su, {}],
    ].entries()) {
      const file = `report-${index}`;
      const command = `umask 022; echo result=7 >"$CARILLON_REPORT"; echo "$CARILLON_REPORT" >${file}
echo $$ >${file}.pid; while [ -e ${file} ]; do sleep 0.05; done`;
      const name = await launch({ shell: true, command, ...writer });
      await pidIn(`${file}.pid`);

      const output = await sh(
        `cat "$(cat ${file})"; ls "$(dirname "$CARILLON_REPORT")" >/dev/null; rm -f ${file}`,
        reader,
      );

      assert.match(output, /^cat: .*Permission denied\nls: .*Permission denied\n$/);
      assert.equal((await waitForRun(name))['result'], 7);
    }
  });

  test("a job cannot make the node read or delete files with the node's groups", async (t) => {
    const command = `#!/usr/bin/env sh
dirname "$0" >script-directory; echo $$ >script.pid; while [ -e script-directory ]; do sleep 0.05; done`;
    const name = await launch({ shell: true, command });
    await pidIn('script.pid');
    const directory = readFileSync(join(fixture.jobs, 'script-directory'), 'utf8').trim();
    assert.match(directory, /carillon-script-\w+$/);
    t.after(() => rmSync(directory, { recursive: true, force: true }));
    // A volume under `fsGroup`, where the cleanup would find it if the job swapped a directory for a link in time.
    const volume = join(directory, 'volume');
    execFileSync('install', ['--directory', '--owner=daemon', '--group=daemon', '--mode=2770', volume]);
    writeFileSync(join(volume, 'data'), '#!/private-text\n');

    const diagnosis = await sh(join(volume, 'data'));
    rmSync(join(fixture.jobs, 'script-directory'));
    await waitForRun(name);

    assert.equal(existsSync(join(volume, 'data')), true);
    assert.doesNotMatch(diagnosis, /private-text/);
  });

  test('the memory limit and cancellation terminate a job', async () => {
    const memoryHog = await run({
      shell: true,
      command: 'x=$(head -c 60000000 /dev/zero | tr "\\0" x); sleep 600',
      mem_limit: '20MB',
    });
    const name = await launch({ shell: true, command: 'echo $$ >cancelled.pid; exec sleep 600' });
    const pid = await pidIn('cancelled.pid');

    const [running] = (await call('GET', `/v1/jobs/${name}/executions`)).items;
    await cli(['run', 'stop', String(running?.['run'])]);

    assert.match(String(memoryHog['reason']), /memory/);
    assert.equal((await waitForRun(name))['outcome'], 'cancelled');
    assert.equal(isRunning(pid), false);
  });

  test('a job survives a restart of the node with its whole output', async () => {
    const command = 'echo $$ >survivor.pid; until [ -e go ]; do sleep 0.05; done; seq 100000';
    const name = await launch({ shell: true, command }, { keep_output: 1_000_000 });
    await pidIn('survivor.pid');

    await node.stop();
    node = await start();
    writeFileSync(join(fixture.jobs, 'go'), '');

    assert.equal((await waitForRun(name))['outcome'], 'succeeded');
    assert.match((await cli(['job', 'logs', name])).out, /^1\n2\n.*\n100000\n$/s);
  });

  test("the node kills a job's daemons if the shell host dies", async () => {
    const name = await launch({
      shell: true,
      command: `(setsid sh -c 'echo $$ >orphan.pid; exec sleep 600' &); sleep 600`,
    });
    const pid = await pidIn('orphan.pid');

    process.kill(childOfNode('shell-host'), 'SIGKILL');

    assert.equal((await waitForRun(name))['reason'], 'run host died');
    await until('the daemon is gone', async () => (isRunning(pid) ? undefined : true));
  });

  test("a job cannot stall the node after the job's host process dies", async (t) => {
    // The node searches for orphans with `grep`, as the job user, so a job can suspend that search.
    const grep = join(fixture.code, 'grep');
    const script = `#!/bin/sh
cd ${fixture.jobs}; echo $$ >search.pid; while [ -e ${grep} ]; do sleep 0.05; done; exec grep "$@"`;
    writeFileSync(grep, script, { mode: 0o755 });
    t.after(() => rmSync(grep, { force: true }));
    const name = await launch({ shell: true, command: 'echo $$ >stalling.pid; exec sleep 600' });
    await pidIn('stalling.pid');

    process.kill(childOfNode('shell-host'), 'SIGKILL');
    const search = await pidIn('search.pid');
    await call('GET', '/livez');

    assert.equal(isRunning(search), true);
    rmSync(grep);
    assert.equal((await waitForRun(name))['reason'], 'run host died');
  });

  test('a node that cannot isolate its jobs does not start', async () => {
    const exposedKey = join(fixture.root, 'exposed.key');
    writeFileSync(exposedKey, readFileSync(fixture.key));
    chmodSync(exposedKey, 0o644);
    const cases = [
      [asNodeUser(fixture, '+setuid'), [], /without CAP_KILL, CAP_SETGID.*AmbientCapabilities/],
      [asNodeUser(fixture), ['--job-user', 'root'], /root has the user ID 0/],
      [asNodeUser(fixture), ['--job-user', 'no-such-user'], /no user no-such-user/],
      [asNodeUser(fixture), ['--cluster-key-file', exposedKey], /nobody could access .*exposed.key/],
    ] as const;

    for (const [command, extra, message] of cases) {
      const options = { command, directory: fixture.data, workingDirectory: fixture.root, args: [...args, ...extra] };
      const { code, error } = await (await spawnNode('server', { ...options, environment: { PATH: fixture.path } }))
        .ended;
      assert.match(error, message);
      assert.equal(code, 2);
    }
  });
});
