/**
 * `npm run chaos`; see README.md. Each seed runs in a child process with private network and mount namespaces, which leaves
 * its report in a directory. Exits with status 0 only if all guarantees held.
 */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { exitWithUsageError, handleHelpFlag } from '../helpers/arguments.ts';
import { findNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { releasedBuild } from '../helpers/released-build.ts';
import { downloadDependencies } from './applications/application.ts';
import { bundleCheckout } from './cluster/build.ts';
import { detectMachine, INSIDE, namespacePrefix } from './cluster/machine.ts';
import { type ChaosOptions, readOptions, USAGE } from './options.ts';
import { type ChaosReport, replayArguments, replayCommand, summarize, writeReport } from './report.ts';
import { type RunContext, runChaos } from './run-chaos.ts';

const SEEDS = 1_000_000;
/** The environment variable that passes the `RunContext` to the child process. */
const CONTEXT = 'CARILLON_CHAOS_CONTEXT';

// Each node and nats-server adds an exit listener that kills it.
process.setMaxListeners(100);
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130));
exitWithParent();
const options = optionsOf(process.argv.slice(2));
if (process.env[INSIDE] === undefined) await runSeeds();
else await runInside(JSON.parse(process.env[CONTEXT] ?? ''));

async function runSeeds(): Promise<void> {
  // Downloads and builds come first: the namespaces have no network.
  process.env['NATS_SERVER'] = await findNatsServer();
  await downloadDependencies();
  await detectMachine();
  const build = options.build === null ? projectRoot() : await releasedBuild(options.build);
  if (options.build === null) await bundleCheckout();
  const from = options.upgradeFrom ?? (options.build === null ? undefined : 'none');
  const builds = {
    build,
    release: from === 'none' ? null : await releasedBuild(from),
    commit: options.build ?? commitOf(),
  };
  const endMs = performance.now() + (options.seriesMinutes ?? 0) * 60_000;
  let { seed } = options;
  let failures = 0;
  do {
    const startMs = performance.now();
    const directory = await mkdtemp(join(tmpdir(), `carillon-chaos-${seed}-`));
    const report = await runInNamespaces({ ...options, seed }, { ...builds, directory });
    const hasPassed = report?.violations.length === 0;
    const isKept = !hasPassed || options.keepsFiles;
    const summary = report === undefined ? `CRASHED; ${replayCommand({ ...options, seed })}` : summarize(report);
    const line = `seed ${seed}, ${Math.round((performance.now() - startMs) / 1_000)} s: ${summary}${isKept ? `; see ${directory}` : ''}`;
    if (report !== undefined && options.isJson) console.log(JSON.stringify(report));
    else if (report !== undefined && options.seriesMinutes === null) console.log(writeReport(report));
    (options.isJson ? console.error : console.log)(line);
    if (!isKept) await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    if (!hasPassed) failures += 1;
    seed += 1;
  } while (performance.now() < endMs);
  if (options.seriesMinutes !== null) console.error(`${failures} of ${seed - options.seed} seeds failed`);
  process.exitCode = failures === 0 ? 0 : 1;
}

/** Returns undefined if the child process crashed. */
async function runInNamespaces(
  seedOptions: ChaosOptions,
  context: Omit<RunContext, 'log'>,
): Promise<ChaosReport | undefined> {
  const prefix = namespacePrefix();
  const script = [process.execPath, ...process.execArgv, process.argv[1] ?? ''];
  const [program = '', ...args] = [...prefix, ...script, ...replayArguments(seedOptions)];
  const env = { ...process.env, [INSIDE]: prefix.length > 0 ? 'yes' : 'no', [CONTEXT]: JSON.stringify(context) };
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], env });
  child.stderr.on('data', (data: Buffer) => {
    appendFileSync(join(context.directory, 'chaos.log'), data);
    if (options.seriesMinutes === null) process.stderr.write(data);
  });
  const [code] = await once(child, 'close');
  return code === 0 ? JSON.parse(await readFile(join(context.directory, 'report.json'), 'utf8')) : undefined;
}

async function runInside(context: Omit<RunContext, 'log'>): Promise<never> {
  const log = (message: string): void => console.error(`chaos: ${new Date().toISOString().slice(11, 21)} ${message}`);
  const report = await runChaos(options, { ...context, log });
  await writeFile(join(context.directory, 'report.json'), JSON.stringify(report, null, 2));
  await writeFile(join(context.directory, 'report.txt'), `${writeReport(report)}\n`);
  // The exit listeners kill any remaining cluster processes.
  process.exit(0);
}

/** Exits if the parent process dies, so that no orphaned cluster keeps running. */
function exitWithParent(): void {
  const parent = process.ppid;
  const checkParent = (): void => {
    if (process.ppid !== parent) process.exit(1);
  };
  setInterval(checkParent, 1_000).unref();
}

function optionsOf(args: readonly string[]): ChaosOptions {
  handleHelpFlag(USAGE);
  try {
    return readOptions(args, () => Math.floor(Math.random() * SEEDS));
  } catch (error) {
    return exitWithUsageError('chaos', USAGE, error);
  }
}

function commitOf(): string {
  const { stdout } = spawnSync('git', ['describe', '--always', '--dirty'], { cwd: projectRoot(), encoding: 'utf8' });
  return (stdout ?? '').trim() || 'unknown';
}
