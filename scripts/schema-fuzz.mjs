// `npm run test:schema`: fuzzes a node with schemathesis, using valid and invalid requests from the OpenAPI document.
// Fails on any 5xx response or on memory growth. Requires Python 3.15, PyPI, and permission to create a
// network namespace. The node runs isolated and without slots, so that generated addresses and commands have no effect.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { enableLoopback, runIsolated } from './network-namespace.mjs';

const TOOL = 'schemathesis==4.32.5';
/** The first round fills the caches. Growth beyond this limit in the next round counts as a leak. */
const GROWTH_MIB_MAX = 64;
const ROUNDS = 2;
/** Heap limit per thread, in MiB. A larger heap would postpone garbage collection. */
const HEAP = '--max-old-space-size=96';
/** This job's run stays pending, because no node has slots. */
const JOB = { name: 'made', schedule: '@every 1s', command: 'true', concurrency: 'forbid', start_within: '1h' };
/** Endless streams, and the operation that stops the node. */
const EXCLUDED = ['events', 'logs', 'leave'];
/** One JSON document is a worker stream of one line. */
const HOOKS = 'import schemathesis\nschemathesis.serializer.alias("application/x-ndjson", "application/json")\n';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    examples: { type: 'string', default: '20' },
    inside: { type: 'string' },
  },
});

if (values.inside === undefined) outside();
else await inside(values.inside);

function outside() {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-schema-'));
  try {
    execFileSync('python3', ['-m', 'venv', join(folder, 'venv')], { stdio: 'inherit' });
    execFileSync(join(folder, 'venv/bin/pip'), ['install', '--quiet', '--disable-pip-version-check', TOOL], {
      stdio: 'inherit',
    });
    const forwardedArgs = `--seed ${values.seed} --examples ${values.examples}`.split(' ');
    process.exitCode = runIsolated([fileURLToPath(import.meta.url), '--inside', folder, ...forwardedArgs]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function inside(folder) {
  enableLoopback();
  const main = fileURLToPath(new URL('../dist/src/main.js', import.meta.url));
  const flags = ['--http-addr', '127.0.0.1:8080', '--slots', '0', '--data-dir', join(folder, 'data')];
  const node = spawn(process.execPath, [HEAP, main, 'dev', ...flags], { stdio: ['ignore', 'ignore', 'inherit'] });
  // Excludes memory-mapped state files.
  const memoryMib = () =>
    Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${node.pid}/status`, 'latin1'))[1]) / 1_024;
  const url = 'http://127.0.0.1:8080/v1';
  const args = [
    ...`run ${url}/openapi.json --checks not_a_server_error --phases coverage,fuzzing --continue-on-failure`.split(' '),
    ...`--seed ${values.seed} --max-examples ${values.examples} --request-timeout 30 --warnings off`.split(' '),
    ...EXCLUDED.flatMap((name) => ['--exclude-operation-id', name]),
  ];
  writeFileSync(join(folder, 'hooks.py'), HOOKS);
  const env = { ...process.env, SCHEMATHESIS_HOOKS: 'hooks' };
  const memorySamples = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    writeFileSync(join(folder, 'schemathesis.toml'), await makeJob(url));
    const { status } = spawnSync(join(folder, 'venv/bin/st'), args, { cwd: folder, env, stdio: 'inherit' });
    if (status !== 0) process.exit(status ?? 1);
    memorySamples.push(Math.round(memoryMib()));
  }
  console.log(`node memory after each round: ${memorySamples.join(', ')} MiB`);
  if (memorySamples.at(-1) - memorySamples[0] > GROWTH_MIB_MAX) process.exitCode = 1;
  node.kill();
}

/** Creates a job and a run, and returns a configuration that directs most requests at them. */
async function makeJob(url) {
  const run = await until(async () => {
    await fetch(`${url}/jobs`, { method: 'POST', body: JSON.stringify(JOB) });
    const [newest] = await (await fetch(`${url}/jobs/${JOB.name}/runs`)).json();
    return newest?.id;
  });
  return `[parameters]
"path.job" = "${JOB.name}"
"path.id" = "${run}"

[[operations]]
include-name = "DELETE /v1/jobs/{job}"
parameters = { "path.job" = "another" }
`;
}

async function until(poll) {
  for (let tries = 0; tries < 300; tries += 1) {
    const found = await poll().catch(() => undefined);
    if (found !== undefined) return found;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  throw new Error('the node has not run its job within a minute');
}
