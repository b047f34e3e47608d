/** A run host is the child process in which a node runs its shell or function jobs. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { describe } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { silentLog } from '../../../src/base/telemetry.ts';
import type { AttemptSpec } from '../../../src/executors/executor.ts';
import { RunHost } from '../../../src/executors/hosts/system-run-host.ts';
import { newShell, run, taskOf } from '../running.ts';

const RUNNING_URL = new URL('../running.js', import.meta.url).href;
const HOST_URL = new URL('../../../src/executors/', import.meta.url).href;

/** Runs a script with a limit of 100 open files. Its `takeAllFiles` exhausts them, and returns a release function. */
async function runWithFewFiles(script: string): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const prelude = `
    import { closeSync, existsSync, openSync, writeFileSync } from 'node:fs';
    import { setTimeout } from 'node:timers/promises';
    const folder = process.argv[1];
    const made = async (file) => { while (!existsSync(file)) await setTimeout(5); };
    const takeAllFiles = () => {
      const files = [];
      try {
        for (;;) files.push(openSync('/dev/null'));
      } catch {}
      return () => files.forEach((file) => closeSync(file));
    };
  `;
  const folder = mkdtempSync(join(tmpdir(), 'carillon-files-'));
  const command = 'ulimit -n 100; exec "$0" --input-type=module -e "$1" "$2"';
  const scriptOutput = await promisify(execFile)('sh', ['-c', command, process.execPath, prelude + script, folder]);
  rmSync(folder, { recursive: true });
  return scriptOutput;
}

/** Starts one shell job without free file descriptors, and another after they are released. */
const WITHOUT_FILES = `
  import { newShell, run, taskOf } from '${RUNNING_URL}';
  const shell = newShell();
  const giveBack = takeAllFiles();
  const first = await run(shell, taskOf({ command: 'true' }));
  giveBack();
  const second = await run(shell, taskOf({ command: 'true' }));
  await shell.close();
  console.log(first.outcome, first.reason, second.outcome);
`;

/** While one job runs, starts two without free file descriptors, and another after they are released. */
const HOST_WITHOUT_FILES = `
  import { ShellHost } from '${HOST_URL}shell/system-shell-host.js';
  import { SpawnLauncher } from '${HOST_URL}shell/system-spawn-launcher.js';
  const environment = { PATH: process.env.PATH };
  const endings = {};
  const launcher = new SpawnLauncher();
  const send = ({ type, execution, ending }) => { if (type === 'ended') endings[execution] = ending.outcome; };
  const host = new ShellHost({ launcher, send });
  const start = (execution, script) => {
    const words = ['/bin/sh', '-c', script];
    const command = { words, environment, directory: '', user: '', payload: null, timeoutMs: null, memoryBytesMax: null, processesMax: 100, graceMs: 100 };
    host.receive({ type: 'work', work: { execution, outputBytesMax: 1000, kept: null, command } });
  };
  start('beside', 'cd ' + folder + '; echo > began; while [ ! -e go-on ]; do sleep 0.02; done');
  await made(folder + '/began');
  const giveBack = takeAllFiles();
  start('first', 'true');
  while (endings.first === undefined) await setTimeout(5);
  // The failed start has closed its output pipe.
  const giveBackRest = takeAllFiles();
  start('second', 'true');
  while (endings.second === undefined) await setTimeout(5);
  giveBack();
  giveBackRest();
  writeFileSync(folder + '/go-on', '');
  start('third', 'true');
  while (host.runCount > 0) await setTimeout(20);
  console.log(endings.beside, endings.first, endings.second, endings.third);
  process.exit(0);
`;

/** A function runs for a second, and for half of that time its host has no free file descriptors. */
const FUNCTIONS_WITHOUT_FILES = `
  import { fixtures } from '${RUNNING_URL}';
  import { FunctionHost } from '${HOST_URL}functions/piscina-host.js';
  const send = ({ ending }) => {
    console.log(ending.outcome);
    process.exit(0);
  };
  const host = new FunctionHost({ directory: fixtures, threadsMax: 1, callBytesMax: 2e8, residentBytesMax: 2e9, send });
  const names = { execution: 'e', run: 'r', job: 'j', module: 'sample.js', exportName: 'untilAborted' };
  const limits = { graceMs: 200, memoryBytesMax: null, outputBytesMax: 1000, timeoutMs: 1000 };
  host.receive({ type: 'work', work: { ...names, ...limits, attempt: 1, fence: 1, input: JSON.stringify(folder + '/began') } });
  await made(folder + '/began');
  const giveBack = takeAllFiles();
  await setTimeout(500);
  giveBack();
`;

/** While one function runs, submits another whose thread cannot start for lack of file descriptors. */
const THREAD_WITHOUT_FILES = `
  import { fixtures } from '${RUNNING_URL}';
  import { FunctionHost } from '${HOST_URL}functions/piscina-host.js';
  const send = ({ execution, ending }) => {
    console.log(execution, ending.outcome);
    process.exit(0);
  };
  const host = new FunctionHost({ directory: fixtures, threadsMax: 4, callBytesMax: 2e8, residentBytesMax: 2e9, send });
  const start = (execution, exportName, timeoutMs, input) => {
    const names = { execution, run: 'r', job: 'j', module: 'sample.js', exportName };
    const limits = { graceMs: 200, memoryBytesMax: null, outputBytesMax: 1000, timeoutMs };
    host.receive({ type: 'work', work: { ...names, ...limits, attempt: 1, fence: 1, input } });
  };
  start('first', 'untilAborted', 20_000, JSON.stringify(folder + '/began'));
  await made(folder + '/began');
  const giveBack = takeAllFiles();
  start('second', 'noop', null, '');
  await setTimeout(500);
  giveBack();
`;

// Concurrent, because each test mostly waits for its own process.
describe('file descriptor exhaustion', { concurrency: true }, () => {
  test('a node that has no file descriptors to start a host process fails the job, and recovers later', async () => {
    const scriptOutput = await runWithFewFiles(WITHOUT_FILES);

    assert.equal(scriptOutput.stdout, 'failed run host died succeeded\n', scriptOutput.stderr);
  });

  test('a shell host process without free file descriptors fails new jobs, while running jobs continue', async () => {
    const scriptOutput = await runWithFewFiles(HOST_WITHOUT_FILES);

    assert.equal(scriptOutput.stdout, 'succeeded failed failed succeeded\n', scriptOutput.stderr);
  });

  test('running functions continue when file descriptors are exhausted', async () => {
    const scriptOutput = await runWithFewFiles(FUNCTIONS_WITHOUT_FILES);

    assert.equal(scriptOutput.stdout, 'timed-out\n', scriptOutput.stderr);
  });

  test('a function for which no thread can be started fails, and says why', async () => {
    const neverReleasing = THREAD_WITHOUT_FILES.replace('await setTimeout(500);', 'await new Promise(() => {});')
      .replace('20_000', '600_000')
      .replace('threadsMax: 4', 'threadsMax: 4, threadlessMs: 1_000')
      .replace('ending.outcome', 'ending.reason');

    const scriptOutput = await runWithFewFiles(neverReleasing);

    assert.equal(scriptOutput.stdout, 'second no thread\n', scriptOutput.stderr);
  });

  test('a function whose thread died during startup gets a new thread without waiting for other calls', async () => {
    const scriptOutput = await runWithFewFiles(THREAD_WITHOUT_FILES);

    assert.equal(scriptOutput.stdout, 'second succeeded\n', scriptOutput.stderr);
  });
});

test('a node whose program files were replaced logs a warning when it starts a host process for jobs', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-program-'));
  const file = join(folder, 'host.js');
  const warnings: string[] = [];
  const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
  writeFileSync(file, '');
  const entry = pathToFileURL(file);
  const environment = {};
  const workOf = (task: AttemptSpec): AttemptSpec => task;
  const limits = { residentBytesMax: null };
  const host = new RunHost({ name: 'host', entry, args: [], execArgv: [], environment, ...limits, workOf, log });

  writeFileSync(file, 'process.exit(1)');
  const result = await run(host, taskOf({}));
  rmSync(folder, { recursive: true });

  assert.equal(result.reason, 'run host died');
  assert.match(warnings[0] ?? '', /program files of this node were replaced/);
});

test('if Ctrl-C kills a host process during startup, its tasks move to a new host process', async () => {
  const shell = newShell();

  const running = run(shell, taskOf({ command: 'echo done' }));
  await new Promise((resolve) => setImmediate(resolve));
  process.kill(shell.pid as number, 'SIGINT');
  const result = await running;

  await shell.close();
  assert.deepEqual([result.outcome, Buffer.from(result.output).toString()], ['succeeded', 'done\n']);
});
