/** The programs in `examples/workers/`, each as a reader would run it, by HTTP and by NATS. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

const folder = join(projectRoot(), 'examples/workers');
let cluster: Cluster;

before(async () => {
  cluster = await Cluster.start({ servers: 1 });
});
after(() => cluster?.close());

async function succeeds([program = '', ...args]: readonly string[], cwd = folder): Promise<boolean> {
  const child = spawn(program, args, { cwd, stdio: 'ignore' });
  const ended = once(child, 'close').then(([code]) => code === 0);
  return Promise.race([ended, once(child, 'error').then(() => false)]);
}

/** Undefined: this machine lacks what it needs. */
async function built(...files: readonly string[]): Promise<readonly string[] | undefined> {
  const directory = await temporaryDirectory();
  for (const file of files) await copyFile(join(folder, file), join(directory, file));
  const library = 'carillon.invalid/carillon';
  const replacement = `${library}=${join(projectRoot(), 'clients/go')}`;
  const needs = [
    ['go', 'mod', 'init', 'worker'],
    ['go', 'mod', 'edit', '-require', `${library}@v0.0.0`, '-replace', replacement],
    ...(files.includes('nats_transport.go') ? [['go', 'get', 'github.com/nats-io/nats.go']] : []),
  ];
  for (const command of needs) if (!(await succeeds(command, directory))) return undefined;
  // What does not compile is a fault of the example.
  assert.ok(await succeeds(['go', 'build', '-o', 'resize', ...files], directory), `${files.join()} does not compile`);
  return [join(directory, 'resize')];
}

const python = async () =>
  (await succeeds(['python3', '--version'])) ? ['python3', join(folder, 'resize.py')] : undefined;

const typescript = async () => [process.execPath, join(projectRoot(), 'dist/examples/workers/resize.js')];

for (const [name, job, find] of [
  ['resize.ts', 'resize-ts', typescript],
  ['resize.ts by NATS', 'resize-ts', typescript],
  ['resize.py', 'resize-py', python],
  ['resize.go', 'resize-go', () => built('resize.go')],
  ['resize.go by NATS', 'resize-go', () => built('resize.go', 'nats_transport.go')],
] as const) {
  test(`${name} does the work of its job, says why it cannot, and ends when it is told to`, async (t) => {
    const command = await find();
    if (command === undefined) return t.skip('this machine lacks what it needs');
    const declared = { name: job, schedule: '@manually', executor: 'worker', retries: 3 };
    await cluster.call('POST', '/v1/jobs', { body: declared, status: 201 });
    const [program = '', ...args] = command;
    const url = name === 'resize.ts by NATS' ? cluster.nats.url : cluster.anyServer.url;
    const own = { CARILLON_URL: url, NATS_URL: cluster.nats.url, CARILLON_CLUSTER: cluster.name };
    const env = { ...process.env, ...own, CARILLON_TOKEN: '', PYTHONPATH: join(projectRoot(), 'clients/python/src') };
    const worker = spawn(program, args, { env, stdio: ['ignore', 'inherit', 'inherit'] });
    t.after(() => worker.kill('SIGKILL'));
    const resize = async (width: number) => {
      const body = { payload: { name: 'cat', width } };
      const { body: answer } = await cluster.call('POST', `/v1/jobs/${job}/run`, { body, timeoutMs: 60_000 });
      const { state, executions } = answer['run'] as {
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
