// Lets schemathesis ask a node for whatever the OpenAPI document allows, and for what it does not: `npm run test:schema`.
// No answer may be 5xx, and the node may not grow. It needs Python 3.10 or later, PyPI, and the right to make a network namespace:
// in there is the node alone, which executes nothing, so that no made up address or command reaches anything.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { raiseLoopback, runAlone } from './own-network.mjs';

const TOOL = 'schemathesis==4.32.5';
/** The first round fills all caches. What the node keeps beyond these after another one is a leak. */
const GROWTH_MIB_MAX = 64;
const ROUNDS = 2;
/** MiB of each thread. With more room it would put off clearing up. */
const HEAP = '--max-old-space-size=96';
/** Its run waits for a node that takes work. */
const JOB = { name: 'made', schedule: '@every 1s', command: 'true', concurrency: 'forbid', start_within: '1h' };
/** Streams without an end, and the end of the node. */
const LEFT_OUT = ['events', 'logs', 'leave'];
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
    const given = `--seed ${values.seed} --examples ${values.examples}`.split(' ');
    process.exitCode = runAlone([fileURLToPath(import.meta.url), '--inside', folder, ...given]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function inside(folder) {
  raiseLoopback();
  const main = fileURLToPath(new URL('../dist/src/main.js', import.meta.url));
  const flags = ['--http-addr', '127.0.0.1:8080', '--slots', '0', '--data-dir', join(folder, 'data')];
  const node = spawn(process.execPath, [HEAP, main, 'dev', ...flags], { stdio: ['ignore', 'ignore', 'inherit'] });
  // Without the files of the state that are mapped into it.
  const memoryMib = () =>
    Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${node.pid}/status`, 'latin1'))[1]) / 1_024;
  const url = 'http://127.0.0.1:8080/v1';
  const words = [
    ...`run ${url}/openapi.json --checks not_a_server_error --phases coverage,fuzzing --continue-on-failure`.split(' '),
    ...`--seed ${values.seed} --max-examples ${values.examples} --request-timeout 30 --warnings off`.split(' '),
    ...LEFT_OUT.flatMap((name) => ['--exclude-operation-id', name]),
  ];
  writeFileSync(join(folder, 'hooks.py'), HOOKS);
  const env = { ...process.env, SCHEMATHESIS_HOOKS: 'hooks' };
  const grown = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    writeFileSync(join(folder, 'schemathesis.toml'), await makeJob(url));
    const { status } = spawnSync(join(folder, 'venv/bin/st'), words, { cwd: folder, env, stdio: 'inherit' });
    if (status !== 0) process.exit(status ?? 1);
    grown.push(Math.round(memoryMib()));
  }
  console.log(`the node had ${grown.join(', ')} MiB after each round`);
  if (grown.at(-1) - grown[0] > GROWTH_MIB_MAX) process.exitCode = 1;
  node.kill();
}

/** Most requests are about a job and a run that are there. Gives the configuration that says so. */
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

async function until(look) {
  for (let tries = 0; tries < 300; tries += 1) {
    const found = await look().catch(() => undefined);
    if (found !== undefined) return found;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  throw new Error('the node has not run its job within a minute');
}
