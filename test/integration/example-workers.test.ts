/** The programs in `examples/workers/`, each as a reader would run it, by HTTP and by NATS. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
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

const python = async (file: string, needs: string) =>
  (await succeeds(['python3', '-c', `import ${needs}`])) ? ['python3', join(folder, file)] : undefined;

const typescript = async () => [process.execPath, join(projectRoot(), 'dist/examples/workers/resize.js')];

for (const [name, job, find] of [
  ['resize.ts', 'resize-ts', typescript],
  ['resize.ts by NATS', 'resize-ts', typescript],
  ['resize.py', 'resize-py', () => python('resize.py', 'json')],
  ['resize_by_nats.py', 'resize-py', () => python('resize_by_nats.py', 'nats')],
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
    const env = { ...process.env, ...own, CARILLON_TOKEN: '', PYTHONDONTWRITEBYTECODE: '1' };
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

/** Its function prints while other threads tell a server what there is. */
const PRINTING = `
import sys, threading
from carillon_worker import Worker
sys.setswitchinterval(1e-6)
heard, ended = [], threading.Event()
def ask(call, _timeout):
    for run in call["runs"]:
        heard.append(run.get("output", ""))
        if run.get("ended"):
            ended.set()
    start = [{"execution": "1", "input": None, "again": False}]
    return {"place": "", "start": start, "stop": [], "done": [], "valid_ms": 15000}
def work(_input, run):
    for number in range(40000):
        run.log(str(number % 10))
worker = Worker("print", work, ask=ask)
threading.Thread(target=worker.serve, daemon=True).start()
assert ended.wait(60)
assert "".join(heard) == "0\\n1\\n2\\n3\\n4\\n5\\n6\\n7\\n8\\n9\\n" * 4000`;

test('each line that a worker in Python prints is told once', async (t) => {
  if ((await python('resize.py', 'json')) === undefined) return t.skip('this machine has no Python');

  await promisify(execFile)('python3', ['-B', '-c', PRINTING], { cwd: folder, timeout: 120_000 });
});
