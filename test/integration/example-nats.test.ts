/** The programs in `examples/nats/`, with a scoped token, against an encrypted cluster. */
import assert from 'node:assert/strict';
import { cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { runProgram } from '../clients/programs.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { startForLogins } from '../helpers/token-logins.ts';

const EXAMPLES: Readonly<Record<string, readonly [string, ...string[]]>> = {
  go: ['./run-job'],
  js: [process.execPath, 'run-job.mjs'],
  py: ['venv/bin/python', 'run_job.py'],
};

async function install(): Promise<string> {
  const cwd = await temporaryDirectory();
  await cp(join(projectRoot(), 'examples/nats'), cwd, { recursive: true });
  await mkdir(join(cwd, 'node_modules/@nats-io'), { recursive: true });
  await symlink(join(projectRoot(), 'node_modules/nats'), join(cwd, 'node_modules/@nats-io/transport-node'));
  const go = 'go mod init example && go get github.com/nats-io/nats.go && go build run-job.go';
  const python = 'python3 -m venv venv && venv/bin/pip install nats-py';
  await Promise.all([go, python].map((script) => runProgram(['sh', '-c', script], { cwd })));
  return cwd;
}

test('the plain NATS examples run a job once, although their server dies and they are started again', async (t) => {
  const cwd = await install();
  const fixture = await startForLogins(['s1', 's2', 's3'], 'required');
  t.after(() => fixture.close());
  const command = `cd ${cwd}; name=$(cat); echo $name >> started; until [ -e go-on ]; do sleep 0.2; done; echo hello $name`;
  await fixture.putJob({ name: 'invoice', command, tags: { host: 's3' } });
  await fixture.putJob({ name: 'other', command: 'true' });
  const login = await fixture.createToken('shop', { role: 'runner', jobs: ['invoice'] });
  for (const servers of fixture.servers) await fixture.logIn({ ...login, servers });
  const runAll = (job: string, servers: readonly string[]) => {
    const environment = {
      ...{ NATS_URL: servers.map((server) => `nats://${server}`).join(), NATS_CA: fixture.caFile },
      ...{ NATS_USER: login.user, NATS_PASSWORD: login.pass, CARILLON_CLUSTER: 'demo' },
    };
    const run = async (name: string, example: readonly [string, ...string[]]) =>
      (await runProgram([...example, job, name, `${job}-${name}`], { cwd, environment })).out;
    return Promise.all(Object.entries(EXAMPLES).map(([name, example]) => run(name, example).catch(String)));
  };
  const started = async () => (await readFile(join(cwd, 'started'), 'utf8').catch(() => '')).trim().split('\n').sort();

  const refusals = await runAll('other', fixture.servers);
  for (const refusal of refusals) assert.match(refusal, /token shop may not access/);

  // The clients choose a server at random, so leave them only s1.
  await fixture.cluster.stop('s2');
  const running = runAll('invoice', fixture.servers.slice(0, 2));
  await until('all runs have started', async () => (await started()).length === 3 || undefined);
  await fixture.start('s2');
  await fixture.cluster.stop('s1', 'SIGKILL');
  await writeFile(join(cwd, 'go-on'), '');
  const outputs = await running;

  const names = Object.keys(EXAMPLES);
  assert.deepEqual(
    outputs.map((output) => output.replace(/^\S+ /, '')),
    names.map((name) => `succeeded\nhello ${name}\n`),
  );
  assert.deepEqual(await runAll('invoice', fixture.servers), outputs);
  assert.deepEqual(await started(), names);
});
