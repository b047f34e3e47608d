/** Each way of installing Carillon from npm or git, without development dependencies. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, readdir, readFile, writeFile } from 'node:fs/promises';
import { basename, delimiter, dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';
import { carillon, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { deadLinks } from '../helpers/markdown.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { assertServesManual } from '../manual/site.ts';

const run = promisify(execFile);
const INSTALL_MS_MAX = 300_000;
const QUIET = ['--no-audit', '--no-fund', '--loglevel=error'];
const INSTALL = ['install', '--omit=dev', '--prefer-offline', ...QUIET];
const PATH = [dirname(process.execPath), '/usr/bin', '/bin'].join(delimiter);
/** Copied separately or not at all: dependencies, the repository and runtime files. */
const EXCLUDED_FOLDERS = new Set(['node_modules', '.git', '.build', 'data', 'demo']);
const GENERATED_FOLDERS = new Set(['node_modules', 'dist']);

/** Uses a separate checkout, because packing the project could rebuild it while other tests run. */
const checkout = await temporaryDirectory();
await cp(projectRoot(), checkout, { recursive: true, filter: (path) => !EXCLUDED_FOLDERS.has(basename(path)) });
// Copy instead of linking: npm packs bundled dependencies by their real path.
await cp(join(projectRoot(), 'node_modules'), join(checkout, 'node_modules'), {
  recursive: true,
  verbatimSymlinks: true,
});

describe('Carillon', { concurrency: true }, () => {
  test('Carillon runs a job when installed from a git URL into an empty folder', async () => {
    const git = (...args: string[]) => run('git', ['-c', 'user.name=test', '-c', 'user.email=test@localhost', ...args]);
    const repository = await temporaryDirectory();
    await cp(checkout, repository, { recursive: true, filter: (path) => !GENERATED_FOLDERS.has(basename(path)) });
    await git('-C', repository, 'init', '--quiet');
    await git('-C', repository, 'add', '--all');
    await git('-C', repository, 'commit', '--quiet', '--message', 'All that there is');

    const modules = await installIn(await temporaryDirectory(), `git+file://${repository}`);

    await assertRunsSampleJob(join(modules, '.bin', 'carillon'));
    await assertPinnedVersions(modules);
  });

  test('Carillon runs a job when its package is installed into an empty folder, and ships no dead links', async () => {
    const tarball = await pack();

    const modules = await installIn(await temporaryDirectory(), tarball);

    await assertRunsSampleJob(join(modules, '.bin', 'carillon'));
    await assertPinnedVersions(modules);
    assert.deepEqual(await deadLinks(join(modules, 'carillon')), []);
    await assertClientImports(dirname(modules));
  });

  test('Carillon runs a job when its package is installed globally', async () => {
    const prefix = await temporaryDirectory();

    await run('npm', [...INSTALL, '--global', '--prefix', prefix, await pack()], { timeout: INSTALL_MS_MAX });

    await assertRunsSampleJob(join(prefix, 'bin', 'carillon'));
    await assertPinnedVersions(join(prefix, 'lib', 'node_modules'));
  });

  test('Carillon runs without the packages that only some executors need', async () => {
    const modules = await installIn(await temporaryDirectory(), await pack(), '--omit=optional', '--omit=peer');
    const node = await startDevNode({
      command: [join(modules, '.bin', 'carillon')],
      workingDirectory: await temporaryDirectory(),
      environment: { PATH },
    });
    const config = { url: 'amqp://127.0.0.1', 'queue.name': 'orders' };
    const jobs = [
      { name: 'shell', schedule: '@manually', command: 'echo hello' },
      { name: 'broker', schedule: '@manually', executor: 'rabbitmq', executor_config: config },
    ];
    for (const body of jobs) assert.equal((await node.call('POST', '/v1/jobs', { body })).status, 201);
    const [shell, broker] = [await node.cli('job', 'run', 'shell'), await node.cli('job', 'run', 'broker')];

    assert.match(shell.out, /hello/);
    assert.match(broker.error, /no node that matches has the executor 'rabbitmq', which needs amqplib from npm there/);
    await node.stop();
  });
});

let packed: Promise<string> | undefined;

/** Follows `docs/production.md`. */
function pack(): Promise<string> {
  packed ??= run('npm', ['pack', '--json', ...QUIET], { cwd: checkout, timeout: INSTALL_MS_MAX }).then(async () => {
    const name = (await readdir(checkout)).find((file) => file.endsWith('.tgz'));
    return join(checkout, name ?? 'no tarball');
  });
  return packed;
}

async function installIn(folder: string, packageSpec: string, ...flags: readonly string[]): Promise<string> {
  await writeFile(join(folder, 'package.json'), '{"private": true}\n');
  await run('npm', [...INSTALL, ...flags, packageSpec], { cwd: folder, timeout: INSTALL_MS_MAX });
  return join(folder, 'node_modules');
}

/** Starts a node with the sample job, and queries it over HTTP and NATS. */
async function assertRunsSampleJob(program: string): Promise<void> {
  // `after` would not work: Node treats tests that await the same promise (`packed`) as one, and runs all their hooks
  // when the first ends.
  const nats = await startNatsServer();
  try {
    await assertFires(program, nats.url);
    await assertHasManual(program);
  } finally {
    await nats.stop();
  }
}

async function assertHasManual(program: string): Promise<void> {
  const node = await startDevNode({
    command: [program],
    workingDirectory: await temporaryDirectory(),
    environment: { PATH },
  });
  await assertServesManual((path) => fetch(node.url + path)).finally(() => node.stop());
}

async function assertFires(program: string, natsUrl: string): Promise<void> {
  const node = await startDevNode({
    command: [program],
    workingDirectory: await temporaryDirectory(),
    environment: { PATH },
    args: ['--sample', '--nats-url', natsUrl],
  });

  const output = await until('the sample job has fired', async () => {
    const args = ['job', 'executions', 'hello', '--output', '--url', node.url];
    const { stdout } = await run(program, args, { env: { PATH } });
    return /succeeded[\s\S]*hello from hello, due at /.test(stdout) ? stdout : undefined;
  });
  let lastOutput = '';
  const overNats = await until('the node responds over NATS', async () => {
    const result = await carillon(['job', 'list', '--json', '--cluster', 'dev', '--url', natsUrl]);
    lastOutput = result.error;
    return result.code === 0 ? result : undefined;
  }).catch((error: unknown) => {
    throw new Error(`${error}; CLI output: ${lastOutput}; node log: ${node.log()}`);
  });
  const result = await node.stop();

  assert.match(output, /hello from hello/);
  assert.match(overNats.out, /"name":"hello"/);
  assert.equal(result.code, 0, result.error);
}

/** `overrides` apply only in this project, so the package must ship exactly one copy of each pinned version. */
async function assertPinnedVersions(modules: string): Promise<void> {
  const { overrides, devDependencies } = JSON.parse(await readFile(join(projectRoot(), 'package.json'), 'utf8')) as {
    readonly overrides: Readonly<Record<string, string>>;
    readonly devDependencies: object;
  };
  const files = (await readdir(modules, { recursive: true })).filter((file) => basename(file) === 'package.json');
  for (const [name, version] of Object.entries(overrides)) {
    const copies = files.filter((file) => dirname(file).endsWith(join('node_modules', name)) || dirname(file) === name);
    const versions = copies.map(async (file) => JSON.parse(await readFile(join(modules, file), 'utf8')).version);
    assert.deepEqual(await Promise.all(versions), [version], `${name}: ${copies.join(', ')}`);
  }
  for (const name of Object.keys(devDependencies)) assert.ok(!existsSync(join(modules, name)), name);
}

/** Checks that programs in the folder can import the client, and that its types are self-contained. */
async function assertClientImports(folder: string): Promise<void> {
  await writeFile(join(folder, 'program.mts'), PROGRAM);
  const packages = join(projectRoot(), 'node_modules');
  const flags = ['--strict', '--target', 'es2023', '--module', 'nodenext', '--types', 'node'];
  const types = ['--typeRoots', join(packages, '@types')];
  const compiler = join(packages, 'typescript/bin/tsc');
  const compiled = run(process.execPath, [compiler, ...flags, ...types, 'program.mts'], { cwd: folder });
  await compiled.catch((error: { readonly stdout: string }) => assert.fail(error.stdout));
  const { stdout } = await run(process.execPath, ['program.mjs'], { cwd: folder });
  assert.equal(stdout, 'invalid\n');
}

const PROGRAM = `
import { CodedError, connect, type Connection, type Job } from 'carillon';

export async function failures(carillon: Connection): Promise<string[]> {
  const job: Job = await carillon.put({ name: 'a', schedule: '@daily', command: 'date', targets: 1 });
  const { state, executions } = await carillon.run(job.name, { env: { LEVEL: 'full' } });
  const reasons = state === 'failed' ? executions.map(({ reason }) => reason) : [];
  for await (const run of carillon.each('run-list', { query: { state: 'failed', metadata: { team: 'db' } } })) reasons.push(run.reason);
  // @ts-expect-error No state has this name.
  if (state === 'done') reasons.pop();
  // @ts-expect-error The list has no such filter.
  carillon.each('run-list', { query: { colour: 'red' } });
  return reasons;
}

await connect('nowhere').catch((error: unknown) => console.log(error instanceof CodedError ? error.code : error));
`;
