/**
 * Shell hosts that outlive their node, and how they terminate. Uses real processes. A host is the process that runs the
 * shell jobs of a node; `leave()` detaches the node from it.
 */
import assert from 'node:assert/strict';
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { after } from 'node:test';
import { silentLog } from '../../../src/base/telemetry.ts';
import { ShellExecutor } from '../../../src/executors/shell/shell-executor.ts';
import { run, taskOf, textOf } from '../running.ts';
import { isAlive, shellConfig, waitForExit } from './shell-world.ts';

const directory = mkdtempSync(join(tmpdir(), 'carillon-outliving-'));
after(() => rmSync(directory, { recursive: true, force: true }));

/** Starts a node with a sleeping job, and a fake `systemctl` that reports `state`. */
async function startNode(state: string) {
  const binDirectory = mkdtempSync(join(directory, 'bin-'));
  writeFileSync(join(binDirectory, 'systemctl'), `#!/bin/sh\necho ${state}; touch ${binDirectory}/asked\n`);
  chmodSync(join(binDirectory, 'systemctl'), 0o755);
  const shell = new ShellExecutor({
    environment: { ...process.env, PATH: `${binDirectory}:${process.env['PATH']}` },
    inheritEnvironment: false,
    hostsFolder: join(directory, 'hosts'),
    outlivedMs: 60_000,
    log: silentLog,
  });
  const fifo = join(binDirectory, 'fifo');
  await run(shell, taskOf({ command: `mkfifo ${fifo}` }));
  const task = taskOf(shellConfig(`echo $$ > ${fifo}; exec sleep 300`));
  void run(shell, task);
  const job = Number(textOf(await run(shell, taskOf({ command: `cat ${fifo}` }))));
  const host = shell.pid ?? 0;
  /** Waits until the host has checked whether the machine is shutting down. */
  const waitForShutdownCheck = () =>
    run(shell, taskOf(shellConfig(`until [ -e ${binDirectory}/asked ]; do sleep 0.02; done`)));
  return { shell, execution: task.execution, job, host, waitForShutdownCheck };
}

test('a detached host process terminates its jobs and exits on SIGTERM', async () => {
  const { shell, job, host } = await startNode('running');

  shell.leave();
  assert.ok(isAlive(job));
  // The host may not have noticed yet that its node has left.
  while (isAlive(host)) {
    process.kill(host, 'SIGTERM');
    await new Promise((resolve) => setTimeout(resolve, 20));
  }

  await waitForExit(job);
});

test('during a machine shutdown, a host process that receives SIGTERM exits after its node', async () => {
  const { shell, job, host, waitForShutdownCheck } = await startNode('stopping');

  process.kill(host, 'SIGTERM');
  await waitForShutdownCheck();
  assert.ok(isAlive(job));
  shell.leave();

  await Promise.all([waitForExit(job), waitForExit(host)]);
});

test("SIGTERM to all of a node's processes leaves its jobs running if the machine is not shutting down", async () => {
  const { shell, execution, job, host, waitForShutdownCheck } = await startNode('running');

  process.kill(host, 'SIGTERM');
  await waitForShutdownCheck();
  shell.leave();
  const restartedShell = new ShellExecutor({
    environment: process.env,
    inheritEnvironment: false,
    hostsFolder: join(directory, 'hosts'),
    log: silentLog,
  });
  const resumed = await restartedShell.resume();

  const wasAlive = isAlive(job);
  await restartedShell.close();

  assert.ok(wasAlive && resumed.some((entry) => entry.execution === execution));
  await Promise.all([waitForExit(job), waitForExit(host)]);
});

test('a host process keeps a result across a node restart until the node confirms that the result is stored', async () => {
  const { shell, job, host } = await startNode('running');
  const [unstoredTask, storedTask] = [taskOf(shellConfig('echo slow')), taskOf(shellConfig('echo done'))];
  await run(shell, unstoredTask);
  await run(shell, storedTask);

  // The node is killed before it has stored the result of `unstoredTask`.
  shell.stored([storedTask.execution]);
  await run(shell, taskOf({ command: 'true' }));
  shell.leave();
  const restartedShell = new ShellExecutor({
    environment: process.env,
    inheritEnvironment: false,
    hostsFolder: join(directory, 'hosts'),
    log: silentLog,
  });
  const resumed = await restartedShell.resume();
  const found = resumed.find(({ execution }) => execution === unstoredTask.execution);
  const result = await found?.ending;
  await restartedShell.close();

  assert.equal(result && textOf(result), 'slow\n');
  assert.ok(resumed.every(({ execution }) => execution !== storedTask.execution));
  await Promise.all([waitForExit(job), waitForExit(host)]);
});

/** A node that runs its jobs in its own directory. */
function nodeIn(folder: string, outlivedMs: number): ShellExecutor {
  const common = { environment: process.env, inheritEnvironment: false, log: silentLog };
  return new ShellExecutor({ ...common, hostsFolder: join(folder, 'hosts'), jobDirectory: folder, outlivedMs });
}

test('a job that is terminated because its node did not restart in time gets its full grace period', async () => {
  const folder = mkdtempSync(join(directory, 'node-'));
  const shell = nodeIn(folder, 1);
  const command = `trap 'sleep 1.5; touch cleaned; exit' TERM; touch started; while :; do sleep 0.05; done`;
  void run(shell, taskOf(shellConfig(command), { graceMs: 60_000 }));
  await run(shell, taskOf(shellConfig('until [ -e started ]; do sleep 0.02; done')));
  const host = shell.pid ?? 0;

  shell.leave();

  await waitForExit(host);
  assert.ok(existsSync(join(folder, 'cleaned')));
});

test('a running job can outlive a node restart, unless it would be retried on another node', async (t) => {
  const shell = nodeIn(mkdtempSync(join(directory, 'node-')), 60_000);
  t.after(() => shell.close());
  const [retryableTask, nonRetryableTask] = [
    taskOf(shellConfig('exec sleep 300'), { isTriedAgain: true }),
    taskOf(shellConfig('exec sleep 300')),
  ];

  void run(shell, retryableTask);
  await run(shell, taskOf(shellConfig('sleep 0.3')));
  void run(shell, nonRetryableTask);

  assert.deepEqual(shell.survivors(), []);
  while (!shell.survivors().includes(nonRetryableTask.execution)) await run(shell, taskOf(shellConfig('sleep 0.05')));
  assert.deepEqual(shell.survivors(), [nonRetryableTask.execution]);
});

test('a host process retains more unstored results than its heap could hold', async (context) => {
  const hostsFolder = join(directory, 'large');
  const options = { environment: process.env, inheritEnvironment: false, hostsFolder, log: silentLog };
  const [shell, restartedShell] = [new ShellExecutor({ ...options, outlivedMs: 60_000 }), new ShellExecutor(options)];
  context.after(() => restartedShell.close());
  const [file, result] = [join(directory, 'result'), JSON.stringify('x'.repeat(800_000))];
  writeFileSync(file, `result=${result}`);
  const tasks = Array.from({ length: 200 }, () => taskOf(shellConfig(`cat ${file} >$CARILLON_REPORT`)));

  const reasons = await Promise.all(tasks.map(async (task) => (await run(shell, task)).reason));
  shell.leave();
  const resumed = await Promise.all((await restartedShell.resume()).map(({ ending }) => ending));

  assert.deepEqual([...new Set(reasons)], ['']);
  assert.equal(resumed.filter((ending) => ending.result === result).length, tasks.length);
});
