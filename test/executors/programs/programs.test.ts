/** A program is a custom executor: an external command that a JSON manifest describes. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { silentLog } from '../../../src/base/telemetry.ts';
import type { AttemptSpec } from '../../../src/executors/executor.ts';
import { isProgramInstalled, readPrograms } from '../../../src/executors/programs/system-programs.ts';
import { ShellExecutor } from '../../../src/executors/shell/shell-executor.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { findOnPath } from '../../helpers/debian-package.ts';
import { projectRoot } from '../../helpers/project-root.ts';
import { executorSuite, LARGE_OUTPUT_BYTES } from '../../suites/executor.ts';
import { run, taskOf, textOf } from '../running.ts';
import { isAlive } from '../shell/shell-world.ts';

const directory = mkdtempSync(join(tmpdir(), 'carillon-programs-'));
after(() => rmSync(directory, { recursive: true }));

/** A test program that runs its `script` option, with its start message in `$start`. */
writeFileSync(
  join(directory, 'script.json'),
  JSON.stringify({
    command: ['sh', '-c', 'start=$(cat); eval "$(printf %s "$start" | sed \'s/.*"script":"\\([^"]*\\)".*/\\1/\')"'],
    options: {
      script: { required: true },
      size: { type: 'number', default: 3 },
      on: { type: 'boolean' },
      level: { type: 'number', values: ['10', '30'], default: 10 },
    },
  }),
);

function newPrograms(folder = directory): ShellExecutor {
  return new ShellExecutor({
    environment: process.env,
    inheritEnvironment: false,
    programs: readPrograms(folder, silentLog),
    log: silentLog,
  });
}

function scriptTask(
  script: string,
  config: Readonly<Record<string, Json>> = {},
  overrides: Partial<AttemptSpec> = {},
): AttemptSpec {
  return taskOf({ script, ...config }, { executor: 'script', ...overrides });
}

executorSuite('program', {
  create: () => newPrograms(),
  succeeds: () => scriptTask('echo done'),
  fails: () => scriptTask('exit 3'),
  isInvalid: () => taskOf({}, { executor: 'script' }),
  hangs: () => scriptTask('sleep 300'),
  timesOut: () => scriptTask('sleep 300', { timeout: '100ms' }),
  writesLargeOutput: () => scriptTask(`head -c ${LARGE_OUTPUT_BYTES} /dev/zero`),
});

test("a program receives its run's details and the job's typed options", async () => {
  const programs = newPrograms();
  const task = scriptTask('echo $start >&2', { on: 'yes' }, { scheduledAtMs: 0 });
  const validTask = scriptTask(
    "printf '%s' $start | tr -d { >&2",
    { on: 'true', level: '30', payload: 'x' },
    { scheduledAtMs: 0 },
  );

  const [invalidResult, result] = [await run(programs, task), await run(programs, validTask)];
  await programs.close();

  assert.match(textOf(invalidResult), /executor_config\.on "yes": cannot be read; allowed: true or false/);
  const { run: id, execution } = validTask;
  const runFields = `"job":"job","run":"${id}","execution":"${execution}","attempt":1,"fence":7`;
  assert.ok(textOf(result).includes(`${runFields},"scheduled_at":"1970-01-01T00:00:00Z"`), textOf(result));
  assert.match(textOf(result), /"size":3,"on":true,"level":30.*"payload":"x"/);
});

test('stopping a program also kills its child processes', async () => {
  const programs = newPrograms();
  const file = join(directory, 'ended');
  const task = scriptTask(`trap 'touch ${file}' TERM; sleep 300 & echo $!; wait; wait`);
  const completion = run(programs, task);
  let pid = 0;
  while (pid === 0) {
    const part = await new Promise<string>((resolve) =>
      programs.read({ execution: task.execution, from: 0, bytesMax: 100, waitMs: 1_000 }, (found) =>
        resolve(Buffer.from(found?.bytes ?? []).toString()),
      ),
    );
    pid = Number(part.trim());
  }

  programs.cancel(task.execution, 5_000);
  const result = await completion;
  await programs.close();

  assert.equal(result.outcome, 'cancelled');
  assert.ok(existsSync(file));
  assert.throws(() => process.kill(pid, 0));
});

test("a program's run ends with its main process, and `background: end` kills the remaining processes", async () => {
  const programs = newPrograms();

  const leftRunning = await run(programs, scriptTask('sleep 300 & echo $!'));
  const cleanedUp = await run(programs, scriptTask('sleep 300 & echo $!', {}, { endsBackground: true }));
  await programs.close();

  const [livePid, killedPid] = [leftRunning, cleanedUp].map((result) => Number.parseInt(textOf(result), 10));
  assert.equal(leftRunning.reason, `left running: sleep (process ${livePid})`);
  assert.ok(isAlive(livePid ?? 0) && !isAlive(killedPid ?? 0));
  process.kill(livePid ?? 0);
});

test('invalid manifests are skipped, and all their errors are logged', () => {
  const folder = join(directory, 'faulty');
  mkdirSync(folder);
  const manifests = {
    shell: { command: 'true' },
    Upper: { command: 'true' },
    faulty: { comand: 'true', options: { size: { type: 'int', default: 1 }, timeout: {} } },
    elsewhere: { command: 'no-such-program --flag' },
  };
  for (const [name, manifest] of Object.entries(manifests))
    writeFileSync(join(folder, `${name}.json`), JSON.stringify(manifest));
  writeFileSync(join(folder, 'broken.json'), '{');
  writeFileSync(join(folder, 'windows.json'), '\ufeff{"command": "true"}');
  execFileSync('mkfifo', [join(folder, 'pipe.json')]);
  const errors: string[] = [];

  const programs = readPrograms(folder, { ...silentLog, error: (text: string) => errors.push(text) });

  assert.deepEqual([...programs.keys()], ['elsewhere', 'windows']);
  assert.deepEqual(
    [...programs.values()].map((program) => isProgramInstalled(program)),
    [false, true],
  );
  assert.equal(errors.length, 5, errors.join('\n'));
  const faulty = errors.find((error) => error.includes('faulty.json')) ?? '';
  assert.match(faulty, /there is no field comand \(did you mean command\?\)/);
  assert.match(
    faulty,
    /options\.size\.type "int": is not a known type; allowed: string, number, boolean, duration, json/,
  );
  assert.match(faulty, /options\.timeout \{\}: is a built-in option; allowed: another name/);
});

const EXAMPLES = join(projectRoot(), 'examples', 'executors');

test('the Python example backs up a database, and keeps the configured number of copies', async (t) => {
  if ((await findOnPath('python3')) === undefined) return t.skip('there is no python3 on this machine');
  const examples = newPrograms(EXAMPLES);
  const [database, copies] = [join(directory, 'orders.db'), join(directory, 'copies')];
  const createDatabase =
    "import sqlite3,sys; d=sqlite3.connect(sys.argv[1]); d.execute('create table a(b)'); d.commit()";
  execFileSync('python3', ['-c', createDatabase, database]);
  const backup = (hour: number, config = {}) =>
    run(
      examples,
      taskOf(
        { database, directory: copies, keep: '2', ...config },
        { executor: 'sqlite-backup', scheduledAtMs: hour * 3_600_000 },
      ),
    );

  const results = [await backup(1), await backup(2), await backup(3)];
  const failed = await backup(4, { database: join(directory, 'missing.db') });
  await examples.close();

  assert.deepEqual(readdirSync(copies), ['1970-01-01T020000Z.db', '1970-01-01T030000Z.db']);
  assert.match(results[2]?.result ?? textOf(results[2] as never), /^\{"file":".*T030000Z.db","bytes":\d+\}$/);
  assert.equal(textOf(results[2] as never), '100 %\nremoved 1970-01-01T010000Z.db\n');
  assert.deepEqual([failed.outcome, failed.exitCode, failed.reason], ['failed', 1, 'unable to open database file']);
});

test('the shell example archives a directory, and leaves no partial archive on failure', async (t) => {
  if ((await findOnPath('jq')) === undefined) return t.skip('there is no jq on this machine');
  const examples = newPrograms(EXAMPLES);
  const archive = join(directory, 'home.tar.gz');

  const packed = await run(examples, taskOf({ directory: EXAMPLES, archive }, { executor: 'archive' }));
  const failed = await run(
    examples,
    taskOf({ directory: '/missing', archive: `${archive}.2` }, { executor: 'archive' }),
  );
  await examples.close();

  assert.equal(packed.outcome, 'succeeded', textOf(packed));
  assert.match(packed.result ?? '', /^\{"file":".*home.tar.gz","bytes":\d+\}$/);
  assert.match(execFileSync('tar', ['-tzf', archive]).toString(), /archive\.sh/);
  assert.equal(failed.outcome, 'failed');
  assert.deepEqual(
    readdirSync(directory).filter((file) => file.startsWith('home')),
    ['home.tar.gz'],
  );
});
