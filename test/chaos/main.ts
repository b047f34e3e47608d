/**
 * `npm run chaos -- [--seed N] [--minutes 15] [--servers 3|5] [--nats 1|3] [--faults KIND,KIND] [--json] [--keep]`: real
 * processes under load and faults, followed by checks. Exits with status 0 only if all guarantees held.
 *
 *   main ── (re-run in private network and mount namespaces) ── run-chaos
 *                                                                 ├── chaos-cluster   servers, agents, NATS
 *                                                                 ├── plan, faults    fault injection
 *                                                                 ├── *-load, runs    the workload
 *                                                                 └── check-*, report checks and results
 */
import { spawn, spawnSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { exitWithUsageError, handleHelpFlag } from '../helpers/arguments.ts';
import { findNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { detectMachine, INSIDE, namespacePrefix } from './cluster/machine.ts';
import { type ChaosOptions, readOptions, USAGE } from './options.ts';
import { replayCommand, writeReport } from './report.ts';
import { runChaos } from './run-chaos.ts';

const SEEDS = 1_000_000;

// Each node and nats-server adds an exit listener that kills it.
process.setMaxListeners(100);
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130));
exitWithParent();
const options = optionsOf(process.argv.slice(2));
if (process.env[INSIDE] === undefined) await rerunInNamespaces(options);
else process.exitCode = await run(options);

/** Downloads the tools, then re-executes this script with the same seed in private namespaces. */
async function rerunInNamespaces({ seed }: ChaosOptions): Promise<void> {
  const nats = await findNatsServer();
  await detectMachine();
  const prefix = namespacePrefix();
  const args = [...process.argv.slice(1), ...(process.argv.includes('--seed') ? [] : ['--seed', String(seed)])];
  const [program = '', ...rest] = [...prefix, process.execPath, ...process.execArgv, ...args];
  const environment = { ...process.env, NATS_SERVER: nats, [INSIDE]: prefix.length > 0 ? 'yes' : 'no' };
  const child = spawn(program, rest, { stdio: 'inherit', env: environment });
  process.on('exit', () => child.kill('SIGTERM'));
  process.exitCode = await new Promise<number>((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code) => resolve(code ?? 1));
  });
}

async function run(chaosOptions: ChaosOptions): Promise<number> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-chaos-'));
  const log = (message: string): void => {
    process.stderr.write(`chaos: ${message}\n`);
  };
  try {
    const report = await runChaos(chaosOptions, { directory, commit: commitOf(), log });
    console.log(chaosOptions.isJson ? JSON.stringify(report, null, 2) : writeReport(report));
    const hasPassed = report.violations.length === 0;
    if (hasPassed && !chaosOptions.keepsFiles) await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    else log(`logs, data and history are kept in ${directory}`);
    return hasPassed ? 0 : 1;
  } catch (error) {
    log(`the chaos run crashed: ${error instanceof Error ? error.stack : String(error)}`);
    log(`logs and data are kept in ${directory}; replay: ${replayCommand(chaosOptions)}`);
    return 1;
  } finally {
    // The exit listeners kill any remaining cluster processes.
    setImmediate(() => process.exit());
  }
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
