/** Runs the programs in `examples/` as a reader would, through a proxy that drops responses. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { basename, dirname, join } from 'node:path';
import { test } from 'node:test';
import { findOnPath } from '../helpers/debian-package.ts';
import { type ProcessResult, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { startLossyProxy } from '../helpers/lossy-proxy.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { pythonPath } from '../helpers/python-path.ts';

const node = await startDevNode();

for (const { job, program, needs, enqueue = `/v1/queues/${job}/runs` } of [
  { job: 'example-ts', program: [process.execPath, 'dist/examples/run-job.js'], needs: [] },
  { job: 'example-py', program: ['python3', 'examples/run_job.py'], needs: ['python3'] },
  { job: 'example-go', program: ['examples/run-job.go'], needs: ['go'] },
  {
    job: 'example-sh',
    program: ['bash', 'examples/run-job.sh'],
    needs: ['bash', 'curl', 'jq'],
    enqueue: '/v1/jobs/example-sh/run',
  },
]) {
  test(`${program.at(-1)} runs its job once, prints the output and exits with the job's status`, async (t) => {
    for (const name of needs) if ((await findOnPath(name)) === undefined) return t.skip(`${name} is not installed`);
    const proxy = await startLossyProxy(node.url);
    t.after(() => proxy.close());

    const command = needs.includes('go') ? [await buildGo(program)] : program;
    const failed = await run([...command, 'echo "hello $((6 * 7))"; exit 3'], proxy.url);
    const succeeded = await run([...command, 'echo done'], node.url);

    const { items: runs } = await node.call('GET', `/v1/jobs/${job}/runs`);
    assert.deepEqual([failed.code, failed.out], [3, 'hello 42\n'], failed.error);
    assert.deepEqual([succeeded.code, succeeded.out], [0, 'done\n'], succeeded.error);
    assert.ok(proxy.lost.includes(`POST ${enqueue}`), proxy.lost.join());
    assert.equal(runs.length, 2);
  });
}

/** `go run` would turn every non-zero exit code into 1. */
async function buildGo([source = '']: readonly string[]): Promise<string> {
  const binary = join(await temporaryDirectory(), 'run-job');
  const { code, error } = await run(['go', 'build', '-C', dirname(source), '-o', binary, basename(source)], node.url);
  assert.equal(code, 0, error);
  return binary;
}

async function run([program = '', ...args]: readonly string[], url: string): Promise<Omit<ProcessResult, 'signal'>> {
  const library = program === 'python3' ? { PYTHONPATH: await pythonPath() } : {};
  const env = { ...process.env, ...library, CARILLON_URL: url, CARILLON_TOKEN: '' };
  const child = spawn(program, args, { cwd: projectRoot(), env, stdio: ['ignore', 'pipe', 'pipe'] });
  let [out, error] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    out += text;
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    error += text;
  });
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve({ code, out, error }));
  });
}
