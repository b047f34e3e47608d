/** Each library is built into its package and installed in an empty project, where its first example must work. */
import assert from 'node:assert/strict';
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { runProgram } from './programs.ts';
import { blocksOf, nodeProject } from './projects.ts';

const ROOT = projectRoot();

test('the TypeScript client installs as one package, and its first example compiles strictly and runs as ESM and as CommonJS', async () => {
  const [example] = await blocksOf('typescript.md', 'ts');
  const [imports = ''] = /^(?:import [^;]+;\n+)+/.exec(example) ?? [];
  const cwd = await nodeProject();
  await writeFile(join(cwd, 'example.mts'), example);
  await writeFile(join(cwd, 'example.cts'), `${imports}(async () => {\n${example.slice(imports.length)}})();\n`);
  const options = ['--strict', '--module', 'node16', '--target', 'es2022'];
  const types = ['--typeRoots', join(ROOT, 'node_modules/@types'), '--types', 'node'];
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');

  await runProgram([process.execPath, tsc, ...options, ...types, 'example.mts', 'example.cts'], { cwd });

  const { packages } = JSON.parse(await readFile(join(cwd, 'package-lock.json'), 'utf8'));
  assert.deepEqual(Object.keys(packages), ['', 'node_modules/@carillon/client']);
  await assertPrints('typescript.md', cwd, [process.execPath, 'example.mjs']);
  // Without the flag, Node would also load an ES module here.
  await assertPrints('typescript.md', cwd, [process.execPath, '--no-experimental-require-module', 'example.cjs']);
});

test('the TypeScript client works with each version of the NATS client that it accepts, and leaves its transport alone', async () => {
  const manifest = JSON.parse(await readFile(join(ROOT, 'clients/typescript/package.json'), 'utf8'));
  const nats = await startNatsServer();
  after(() => nats.stop());
  await startDevNode({ args: ['--nats-url', nats.url] });
  const program = `
    const own = await (await import('@nats-io/transport-node')).connect({ port: ${nats.port}, token: '${nats.token}' });
    const carillon = await (await import('@carillon/client')).connect('${nats.url}');
    await own.reconnect();
    for await (const { type } of own.status()) if (type === 'reconnect') break;
    await own.close();
    const queue = await carillon.queue('double');
    queue.work((number) => 2 * number);
    console.log(await queue.run(21).finally(() => carillon.close()));`;

  for (const version of manifest.peerDependencies['@nats-io/transport-node'].split(' || ')) {
    const cwd = await nodeProject(`@nats-io/transport-node@${version}`);
    const { out } = await runProgram([process.execPath, '--input-type=module', '--eval', program], { cwd });

    assert.equal(out.trim(), '42', version);
  }
});

test('the TypeScript client installs from git as the same files, without the dependencies of the server', async () => {
  const [repository, cwd, packed] = [await temporaryDirectory(), await temporaryDirectory(), await nodeProject()];
  const sources = 'LICENSE package.json package-lock.json tsconfig.json clients/typescript scripts src';
  await runProgram(['sh', '-c', `tar -c --exclude=dist ${sources} | tar -x -C "$0"`, repository], { cwd: ROOT });
  const commit = 'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm library';
  const { out: hash } = await runProgram(['sh', '-c', `${commit} && git rev-parse HEAD`], { cwd: repository });
  const page = await readFile(join(ROOT, 'docs/clients/development.md'), 'utf8');
  const [, documented = ''] = /npm install "(git\+[^"]+)"/.exec(page) ?? assert.fail('the page shows no git URL');
  const url = documented.replace(/https:[^#]+#COMMIT/, `${pathToFileURL(repository).href}#${hash.trim()}`);
  await writeFile(join(cwd, 'package.json'), '{ "private": true }\n');

  await runProgram(['npm', 'install', '--no-audit', '--no-fund', url], { cwd });

  const library = 'node_modules/@carillon/client';
  assert.equal((await runProgram(['diff', '-r', join(cwd, library), join(packed, library)])).out, '');
  const { packages } = JSON.parse(await readFile(join(cwd, 'package-lock.json'), 'utf8'));
  assert.deepEqual(Object.keys(packages), ['', library]);
  // Otherwise `npm ci` would install the repository's root package.
  assert.equal(packages[library].resolved, url);
});

test('the Python client installs from git and as a typed wheel with one dependency, and its first example runs', async () => {
  const cwd = await temporaryDirectory();
  const python = join(cwd, 'venv/bin/python');
  const pip = (...args: string[]) => runProgram([python, '-m', 'pip', '--disable-pip-version-check', ...args]);
  await writeFile(join(cwd, 'example.py'), (await blocksOf('python.md', 'python'))[0]);
  await runProgram(['python3', '-m', 'venv', 'venv'], { cwd });
  const repository = join(cwd, 'repository');
  await cp(join(ROOT, 'clients/python'), join(repository, 'clients/python'), { recursive: true });
  const commit = 'git init && git add . && git -c user.name=test -c user.email=test@example.com commit -m library';
  await runProgram(['sh', '-c', commit], { cwd: repository });
  const { makeWheel } = await import(pathToFileURL(join(ROOT, 'scripts/python-wheel.mjs')).href);
  const page = await readFile(join(ROOT, 'docs/clients/development.md'), 'utf8');
  const [fromGit] = /carillon-client @ git\+[^`]+/.exec(page) ?? assert.fail('the page shows no git requirement');

  for (const requirement of [fromGit.replace(/https:[^#]+/, pathToFileURL(repository).href), makeWheel(cwd)]) {
    await pip('install', '--no-compile', requirement);

    const { out } = await pip('show', '--files', 'carillon-client');
    assert.match(out, /^Requires: websockets$.*carillon\/py\.typed/ms);
    await assertPrints('python.md', cwd, [python, '-I', 'example.py']);
    await pip('uninstall', '--yes', 'carillon-client');
  }
});

test('the Go client installs as a module with one dependency, and its first example runs', async () => {
  const [proxy, staged, cwd] = [await temporaryDirectory(), await temporaryDirectory(), await temporaryDirectory()];
  const goMod = await readFile(join(ROOT, 'clients/go/go.mod'), 'utf8');
  const [, module = ''] = /^module (\S+)$/m.exec(goMod) ?? [];
  const version = `v${JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')).version}`;
  // A module proxy in a folder, which has this one module.
  const files = join(proxy, module, '@v');
  await mkdir(files, { recursive: true });
  await cp(join(ROOT, 'clients/go'), join(staged, `${module}@${version}`), { recursive: true });
  await runProgram(['python3', '-c', ZIP, join(files, `${version}.zip`)], { cwd: staged });
  await writeFile(join(files, `${version}.mod`), goMod);
  await writeFile(join(files, `${version}.info`), JSON.stringify({ Version: version }));
  await writeFile(join(cwd, 'main.go'), (await blocksOf('go.md', 'go'))[0]);
  const { out: usualProxy } = await runProgram(['go', 'env', 'GOPROXY']);
  const environment = {
    GOPROXY: `file://${proxy},${usualProxy.trim()}`,
    GOSUMDB: 'off',
    GOMODCACHE: await temporaryDirectory(),
    GOFLAGS: '-modcacherw',
  };
  const go = (...args: string[]) => runProgram(['go', ...args], { cwd, environment });

  await go('mod', 'init', 'example');
  await go('get', `${module}@${version}`);
  await go('build');

  const { out: modules } = await go('list', '-m', '-f', '{{.Path}}', 'all');
  assert.equal(modules, `example\n${module}\ngithub.com/coder/websocket\n`);
  await assertPrints('go.md', cwd, [join(cwd, 'example')]);
});

/** Creates a ZIP archive without directory entries, as Go requires. */
const ZIP = `
import pathlib, sys, zipfile
with zipfile.ZipFile(sys.argv[1], "w") as archive:
    for file in filter(pathlib.Path.is_file, pathlib.Path().rglob("*")):
        archive.write(file)`;

/** Against a new node, the program must print the first `text` block of its page, and exit with status 0. */
async function assertPrints(page: string, cwd: string, command: [string, ...string[]]): Promise<void> {
  const node = await startDevNode();
  const { out } = await runProgram(command, { cwd, environment: { CARILLON_URL: node.url, CARILLON_TOKEN: '' } });
  await node.stop('SIGKILL');
  assert.equal(out, (await blocksOf(page, 'text'))[0]);
}
