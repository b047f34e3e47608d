// Runs the items of long suites: test files, seeds and other commands. Each result is saved at once, so that a run can be resumed.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runInLanes, WIDTH } from './lanes.mjs';
import { durationOf, suiteTable } from './suite-table.mjs';
import { failureExcerpt, readTap } from './tap.mjs';

const SUPERVISOR = fileURLToPath(new URL('supervise.mjs', import.meta.url));
const MINUTES_MAX = 45;
/** Linux may share the CPUs between sessions first, so the item's session needs the low priority too. */
const LOWER_PRIORITY = '{ renice -n 19 $$; echo 19 >/proc/self/autogroup; } &>/dev/null; ';

/**
 * Runs the items that have not passed with their current key, until `signal` aborts. Returns whether all have passed.
 * `prepare` installs what an item needs, and returns additional environment variables.
 */
export async function runSuites({ items, keysOf, folder, prepare, signal, isRerun = false, print = console.log }) {
  const tasks = keysOf(items).map((key, index) => {
    const item = items[index];
    const path = `${folder}/${item.suite}/${item.name.replace(/[^\w-]+/g, '.')}`;
    if (isRerun) rmSync(`${path}.json`, { force: true });
    const saved = readResult(`${path}.json`);
    const isReused = saved?.key === key && saved.outcome === 'passed';
    return { ...item, key, path, result: isReused ? { ...saved, outcome: 'reused' } : undefined };
  });
  const due = tasks.filter(({ result }) => result === undefined);
  print(`running ${due.length} of ${tasks.length} items, with output in ${folder}/`);

  const finish = (task, startedMs, problem) => {
    const { suite, name, key, path } = task;
    task.result = { key, outcome: problem === undefined ? 'passed' : 'failed', startedMs, endedMs: Date.now() };
    writeFileSync(`${path}.tmp`, JSON.stringify(task.result));
    renameSync(`${path}.tmp`, `${path}.json`);
    const progress = `[${due.filter(({ result }) => result !== undefined).length}/${due.length}]`;
    const title = `${suite}: ${name}  ${durationOf([task.result])}`;
    print(problem === undefined ? `${progress} ok   ${title}` : `${progress} FAIL ${title}, ${problem}`);
  };
  for (const task of due) {
    mkdirSync(dirname(task.path), { recursive: true });
    try {
      task.preparedEnv = await prepare?.(task);
    } catch (error) {
      finish(task, Date.now(), `cannot install its prerequisites: ${error.message}`);
    }
  }

  // The offset makes it unlikely that two test runs on one machine use the same ports.
  let portBlock = process.pid;
  const run = async (task, { isBackground = false } = {}) => {
    if (signal?.aborted || task.result !== undefined) return;
    const startedMs = Date.now();
    const ports = task.isTap ? { CARILLON_TEST_GROUP: String(portBlock++) } : {};
    const problem = await runTask(task, { ports, isBackground, signal });
    if (signal?.aborted) return;
    finish(
      task,
      startedMs,
      problem ?? (keysOf([task])[0] === task.key ? undefined : 'its files changed during the run'),
    );
  };
  const inLane = (name) => (task) => WIDTH > 1 && task.lane === name;
  const parallel = due.filter(({ lane }) => lane !== 'alone');
  await runInLanes(parallel, { width: WIDTH, run, mostlyWaits: inLane('waiting'), onlyComputes: inLane('computing') });
  for (const task of due) if (task.lane === 'alone') await run(task);

  print(`\n${suiteTable(tasks)}`);
  for (const { path, result } of tasks) if (result?.outcome === 'failed') print(`failed: ${path}.log`);
  return due.every(({ result }) => result?.outcome === 'passed');
}

/** Returns why the task failed, or undefined. */
async function runTask(task, { ports, isBackground, signal }) {
  const { command, env, preparedEnv, path, isTap, minutesMax = MINUTES_MAX } = task;
  // An item of a killed run may still be writing to the old log.
  rmSync(`${path}.log`, { force: true });
  const log = openSync(`${path}.log`, 'a');
  const child = spawn(process.execPath, [SUPERVISOR, `${isBackground ? LOWER_PRIORITY : ''}${command}`], {
    // With CI set, a skipped test also fails a command that calls `scripts/test.mjs`.
    env: { ...process.env, CI: 'true', ...preparedEnv, ...ports, ...env },
    stdio: ['pipe', log, log],
    detached: true,
    timeout: minutesMax * 60_000,
  });
  closeSync(log);
  const stop = () => child.stdin.destroy();
  signal?.addEventListener('abort', stop);
  const [code, signalName] = await once(child, 'exit');
  signal?.removeEventListener('abort', stop);

  const output = readFileSync(`${path}.log`, 'utf8');
  const { passed, failed, skips } = readTap(output);
  if (child.killed) return `not finished after ${minutesMax} minutes`;
  if (code !== 0 || (isTap && failed > 0)) {
    const excerpt = isTap ? failureExcerpt(output) : output.trimEnd().split('\n').slice(-30).join('\n');
    return `${signalName ?? `exit code ${code}`}\n${excerpt}`;
  }
  if (isTap && skips.length > 0) return `skipped: ${skips[0].title} (${skips[0].reason})`;
  return (isTap ? passed === 0 : output === '') ? 'no tests ran' : undefined;
}

/** A missing or damaged result only means that the item runs again. */
function readResult(file) {
  try {
    return JSON.parse(readFileSync(file, 'utf8'));
  } catch {
    return undefined;
  }
}
