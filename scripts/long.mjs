// `npm run test:long`: runs a tier of the long suites on the packaged Node, and prints one table.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { installConda, installDebian, installPackagedNode } from './prerequisites.mjs';
import { SUITES, TIERS } from './testing/long-suites.mjs';
import { ResultKeys } from './testing/result-keys.mjs';
import { runSuites } from './testing/run-suites.mjs';
import { buildTestBundle } from './testing/test-bundle.mjs';

const USAGE = `usage: npm run test:long -- [--extended] [--rerun] [--only=WORD…] [SUITE…]

Runs the given suites, the extended tier, or by default the release tier. --only keeps the files and seeds whose name contains
the word. Those that have passed on the same product and sources run again only with --rerun.
${Object.entries(TIERS)
  .flatMap(([tier, suites]) => [
    `\nThe ${tier} tier:`,
    ...Object.entries(suites).map(([name, { about }]) => `  ${name.padEnd(14)}${about}`),
  ])
  .join('\n')}`;
/** The environment variables that change what tests do. */
const VARIABLES =
  /^(CARILLON_(?!URL$).*|DIFFERENTIAL_.*|CHROMIUM|FROM|KUBERNETES_PROGRAMS|NODE_OPTIONS|REWRITE|SEEDS|TEST_SEED|TZ)$/;

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const args = process.argv.slice(2);
if (args.includes('--help')) {
  console.log(USAGE);
  process.exit(0);
}
const items = selectedItems();
installDebian(['libatomic1']);
process.env.PATH = `${installPackagedNode()}/bin:${process.env.PATH}:/usr/local/go/bin`;
const keys = new ResultKeys('.', await environment());
const forTestFiles = {
  CARILLON_TEST_MAIN: await buildTestBundle(),
  NODE_COMPILE_CACHE: `${process.cwd()}/.build/compile-cache`,
};
const installations = {};
const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interruption.abort());
interruption.signal.onabort = () => console.log('stopping; repeat the command to resume');
const hasPassed = await runSuites({
  items,
  keysOf: (some) => keys.of(some),
  folder: '.build/long',
  prepare: async ({ suite, isTap }) => {
    installations[suite] ??= install(SUITES[suite]);
    return { PATH: await installations[suite], ...(isTap && forTestFiles) };
  },
  signal: interruption.signal,
  isRerun: args.includes('--rerun'),
});
process.exitCode = interruption.signal.aborted ? 130 : Number(!hasPassed);

function selectedItems() {
  const words = args.flatMap((arg) => /^--only=(.+)/.exec(arg)?.[1] ?? []);
  const names = args.filter((arg) => !/^--(extended|rerun|only=.+)$/.test(arg));
  for (const name of names) if (!Object.hasOwn(SUITES, name)) fail(`unknown suite or option ${name}`);
  const suites = names.length > 0 ? names : Object.keys(args.includes('--extended') ? TIERS.extended : TIERS.release);
  const all = [...new Set(suites)].flatMap((suite) => SUITES[suite].items.map((item) => ({ ...item, suite })));
  for (const word of words) if (!all.some(({ name }) => name.includes(word))) fail(`nothing matches ${word}`);
  return all.filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)));
}

async function environment() {
  const { findNatsServer } = await import('../dist/test/helpers/nats-server.js');
  const versions = ['node', process.execPath, await findNatsServer()].map(
    (program) => spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout,
  );
  const variables = Object.entries(process.env).filter(([name]) => VARIABLES.test(name));
  return [process.arch, versions, variables.sort()];
}

/** Returns the suite's PATH. */
async function install({ debian = [], conda = {} }) {
  installDebian(debian);
  return [process.env.PATH, ...installConda(conda)].join(':');
}

function fail(message) {
  console.error(`test:long: ${message}\n${USAGE}`);
  process.exit(2);
}
