/** The programs in `examples/workers/`, each as a reader would run it, over HTTP and NATS. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { runProgram } from '../clients/programs.ts';
import { Cluster } from '../helpers/cluster.ts';
import { findOnPath } from '../helpers/debian-package.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { pythonPath } from '../helpers/python-path.ts';

const folder = join(projectRoot(), 'examples/workers');
let cluster: Cluster;

before(async () => {
  cluster = await Cluster.start({ servers: 1 });
});
after(() => cluster?.close());

/** Returns undefined if Go is not installed. */
async function buildGoWorker(...files: readonly string[]): Promise<readonly string[] | undefined> {
  if ((await findOnPath('go')) === undefined) return undefined;
  const directory = await temporaryDirectory();
  for (const file of files) await copyFile(join(folder, file), join(directory, file));
  const library = 'carillon.invalid/carillon';
  const replacement = `${library}=${join(projectRoot(), 'clients/go')}`;
  const go = (...args: string[]) => runProgram(['go', ...args], { cwd: directory });
  await go('mod', 'init', 'worker');
  await go('mod', 'edit', '-require', `${library}@v0.0.0`, '-replace', replacement);
  if (files.includes('nats_transport.go')) await go('get', 'github.com/nats-io/nats.go');
  await go('get', `${library}@v0.0.0`);
  await go('build', '-o', 'resize', ...files);
  return [join(directory, 'resize')];
}

const python = async () => ((await findOnPath('python3')) ? ['python3', join(folder, 'resize.py')] : undefined);

const typescript = async () => [process.execPath, join(projectRoot(), 'dist/examples/workers/resize.js')];

for (const [name, job, findCommand] of [
  ['resize.ts', 'resize-ts', typescript],
  ['resize.ts over NATS', 'resize-ts', typescript],
  ['resize.py', 'resize-py', python],
  ['resize.go', 'resize-go', () => buildGoWorker('resize.go')],
  ['resize.go over NATS', 'resize-go', () => buildGoWorker('resize.go', 'nats_transport.go')],
] as const) {
  test(`${name} processes runs, reports failures, and exits on SIGTERM`, async (t) => {
    const command = await findCommand();
    if (command === undefined) return t.skip('its compiler or interpreter is not installed');
    const definition = { name: job, schedule: '@manually', executor: 'worker', retries: 3 };
    await cluster.call('POST', '/v1/jobs', { body: definition, status: 201 });
    const [program = '', ...args] = command;
    const url = name === 'resize.ts over NATS' ? cluster.nats.url : cluster.anyServer.url;
    const connectionEnv = { CARILLON_URL: url, NATS_URL: cluster.nats.url, CARILLON_CLUSTER: cluster.name };
    const env = {
      ...process.env,
      ...connectionEnv,
      CARILLON_TOKEN: '',
      ...(program === 'python3' ? { PYTHONPATH: await pythonPath() } : {}),
    };
    const worker = spawn(program, args, { env, stdio: ['ignore', 'inherit', 'inherit'] });
    t.after(() => worker.kill('SIGKILL'));
    const resize = async (width: number) => {
      const body = { payload: { name: 'cat', width } };
      const { body: response } = await cluster.call('POST', `/v1/jobs/${job}/run`, { body, timeoutMs: 60_000 });
      const { state, executions } = response['run'] as {
        readonly state: string;
        readonly executions: readonly Readonly<Record<string, unknown>>[];
      };
      return [state, ...executions.map(({ reason, result }) => reason || result)];
    };

    const [done, failed] = [await resize(40), await resize(0)];

    assert.deepEqual(done, ['succeeded', { name: 'cat', width: 20 }]);
    assert.deepEqual(failed, ['failed', 'an image has a width']);
    worker.kill('SIGTERM');
    assert.deepEqual(await once(worker, 'close'), [0, null]);
  });
}

test('typed-work.ts lets a run expire, and resumes a retried run from its checkpoint', async () => {
  const program = join(projectRoot(), 'dist/examples/workers/typed-work.js');
  const environment = { CARILLON_URL: cluster.anyServer.url, CARILLON_TOKEN: '' };

  const { out } = await runProgram([process.execPath, program], { cwd: folder, environment });

  assert.deepEqual(out.trimEnd().split('\n'), [
    'the reminder is missed: expired',
    'attempt 1 imports page 1',
    'attempt 1 imports page 2',
    'attempt 2 imports page 3',
    'attempt 2 imports page 4',
    'imported 4 pages',
  ]);
});
