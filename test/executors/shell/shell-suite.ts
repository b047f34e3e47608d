import assert from 'node:assert/strict';
import { existsSync, lstatSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'node:test';
import type { OutputPart } from '../../../src/executors/executor.ts';
import type { LauncherName } from '../../../src/executors/shell/shell-executor.ts';
import { newShell, run, taskOf, textOf } from '../running.ts';
import { ShellWorld, shellConfig, waitForExit } from './shell-world.ts';

/** The shell executor's conformance suite for every launcher. Uses real processes. */
export function testShell(launcher: LauncherName): void {
  const world = new ShellWorld(launcher);
  const { shell, directory } = world;

  const exitCases: readonly {
    readonly command: string;
    readonly outcome: string;
    readonly reason: string;
    readonly exitCode: number | null;
    readonly signal: string | null;
    readonly output: string;
  }[] = [
    { command: 'echo hello', outcome: 'succeeded', reason: '', exitCode: 0, signal: null, output: 'hello\n' },
    { command: 'true', outcome: 'succeeded', reason: '', exitCode: 0, signal: null, output: '' },
    { command: 'exit 3', outcome: 'failed', reason: 'exit status 3', exitCode: 3, signal: null, output: '' },
    { command: 'exit 255', outcome: 'failed', reason: 'exit status 255', exitCode: 255, signal: null, output: '' },
    {
      command: 'echo no >&2; exit 1',
      outcome: 'failed',
      reason: 'exit status 1',
      exitCode: 1,
      signal: null,
      output: 'no\n',
    },
    {
      command: 'kill -9 $$',
      outcome: 'failed',
      reason: 'signal SIGKILL',
      exitCode: null,
      signal: 'SIGKILL',
      output: '',
    },
    {
      command: 'kill -TERM $$',
      outcome: 'failed',
      reason: 'signal SIGTERM',
      exitCode: null,
      signal: 'SIGTERM',
      output: '',
    },
  ];
  for (const { command, output, ...expected } of exitCases) {
    test(`sh -c '${command}' has the outcome: ${expected.outcome} ${expected.reason}`, async () => {
      const attemptResult = await run(shell, taskOf(shellConfig(command)));

      const { outcome, reason, exitCode, signal } = attemptResult;
      assert.deepEqual({ outcome, reason, exitCode, signal }, expected);
      assert.equal(textOf(attemptResult), output);
      assert.equal(attemptResult.outputBytes, output.length);
    });
  }

  test('without the `shell` option, the command is split into arguments and nothing is expanded', async () => {
    const attemptResult = await run(shell, taskOf({ command: `printf '%s|' "a b" $HOME c\\ d *` }));

    assert.equal(textOf(attemptResult), 'a b|$HOME|c d|*|');
  });

  test('the error for a missing program gives its name and directory', async () => {
    const attemptResult = await run(shell, taskOf({ command: 'no-such-program --flag' }));
    const withCwd = await run(shell, taskOf({ command: './no-such-program', cwd: directory }));

    assert.equal(attemptResult.outcome, 'failed');
    assert.equal(attemptResult.reason, 'not started');
    assert.match(textOf(attemptResult), /cannot start no-such-program: no such file, and not found in PATH/);
    assert.match(textOf(withCwd), /cannot start \.\/no-such-program in \/.+: no such file/);
  });

  const scripts: readonly { readonly text: string; readonly mode?: number; readonly error: RegExp }[] = [
    { text: '#!/bin/sh\r\necho hi\r\n', error: /script has Windows line endings \(CRLF\): convert it to LF$/m },
    { text: '#!/no/such/sh\necho hi\n', error: /script needs \/no\/such\/sh, which does not exist$/m },
    { text: '#!/bin/sh\necho hi\n', mode: 0o644, error: /script is not executable: run chmod \+x on it$/m },
  ];
  for (const [number, { text, mode = 0o755, error }] of scripts.entries()) {
    test(`a script that cannot start fails with the cause: ${JSON.stringify(text)}, ${mode.toString(8)}`, async () => {
      const file = join(directory, `${number}.script`);
      writeFileSync(file, text, { mode });

      const withoutShell = await run(shell, taskOf({ command: `${file} 1` }));
      const inShell = await run(shell, taskOf(shellConfig(`./${number}.script 1`, { cwd: directory })));

      for (const attemptResult of [withoutShell, inShell]) {
        assert.equal(attemptResult.outcome, 'failed');
        assert.match(textOf(attemptResult), error);
      }
    });
  }

  test("a child process's environment has only the run's variables, the job's env and a few standard variables", async () => {
    const task = taskOf(
      { command: 'env', env: 'GREETING=hello world,EMPTY=' },
      { job: 'nightly', attempt: 2, fence: 99, scheduledAtMs: Date.UTC(2026, 0, 2, 3, 4, 5) },
    );

    const attemptResult = await run(shell, task);

    const assignments = textOf(attemptResult).trim().split('\n');
    const environment = new Map(
      assignments.map((assignment) => [
        assignment.slice(0, assignment.indexOf('=')),
        assignment.slice(assignment.indexOf('=') + 1),
      ]),
    );
    assert.equal(environment.get('GREETING'), 'hello world');
    assert.equal(environment.get('EMPTY'), '');
    assert.equal(environment.get('ENV_JOB_NAME'), 'nightly');
    assert.equal(environment.get('CARILLON_JOB'), 'nightly');
    assert.equal(environment.get('CARILLON_RUN'), task.run);
    assert.equal(environment.get('CARILLON_EXECUTION'), task.execution);
    assert.equal(environment.get('CARILLON_ATTEMPT'), '2');
    assert.equal(environment.get('CARILLON_FENCE'), '99');
    assert.equal(environment.get('CARILLON_SCHEDULED_AT'), '2026-01-02T03:04:05.000Z');
    const allowed =
      /^(PATH|HOME|LANG|TZ|GREETING|EMPTY|ENV_JOB_NAME|CARILLON_(JOB|RUN|EXECUTION|ATTEMPT|FENCE|NODE_PID|REPORT|SCHEDULED_AT))$/;
    // With coverage enabled, as in `test:mutants`, Node passes this variable to each child.
    if (process.env['NODE_V8_COVERAGE'] !== undefined) environment.delete('NODE_V8_COVERAGE');
    assert.deepEqual(
      [...environment.keys()].filter((name) => !allowed.test(name)),
      [],
    );
  });

  test('pipefail works with each way to ask for sh', async () => {
    for (const shebang of ['/usr/bin/env sh', '/usr/bin/env -S sh -u', '/bin/dash', '/bin/sh -']) {
      const ended = await run(shell, taskOf(shellConfig(`#!${shebang}\n(exit 7) | cat`, { pipefail: 'true' })));

      assert.equal(ended.exitCode, 7, shebang);
    }
  });

  test('pipefail with allow_sigpipe accepts status 141 only from the producer of an early reader', async () => {
    const note =
      '\ncarillon: status 141 is SIGPIPE: if a program stopped reading its pipe early on purpose, set pipefail to false\n';
    for (const [command, exitCode, output] of [
      ['(exit 141) && ls | head -1', 141, note],
      ['set -e\n(exit 141)\nls | head -1', 141, note],
      ['(sh -c "exit 141" && ls | head -1)', 141, note],
      ['(exit 141) || exit $?; ls | head -1', 141, note],
      ['exit $(echo 141 | head -1)', 141, note],
      ["bash -o pipefail -c '(exit 141) && ls | head -1'", 141, note],
      ["bash -o pipefail -c 'true && yes | head -1'", 0, 'y\n'],
      ['true && (exit 3) | head -1', 3, ''],
      ['set -e; first=$(yes | head -1); echo $first', 0, 'y\n'],
      ['trap "echo end" EXIT; true && yes | head -1 # first', 0, 'y\nend\n'],
      ['#!/bin/sh -e\ntrue\nyes | head -1\n', 0, 'y\n'],
    ] as const) {
      const ended = await run(shell, taskOf(shellConfig(command, { pipefail: 'true', allow_sigpipe: 'true' })));

      assert.deepEqual([ended.exitCode, textOf(ended)], [exitCode, output], command);
    }
  });

  test('allow_sigpipe changes neither the state that a pipeline sees nor the arguments of a wrapper', async () => {
    const wrapper = join(directory, 'ssh');
    writeFileSync(wrapper, '#!/bin/sh\necho "$*"\n', { mode: 0o755 });
    for (const [command, exitCode, output] of [
      ['(exit 3); (exit $?) | head -1', 3, ''],
      ["cd . && exec bash -o pipefail -c 'yes | head -1'", 0, 'y\n'],
      ['report() { echo $?; }; (exit 3) || report | head -1', 0, '3\n'],
      ['#!/bin/bash\n(exit 3) | cat; echo $PIPESTATUS | head -1', 0, '3\n'],
      ['#!/bin/bash\n: a && echo $_ | head -1', 0, 'a\n'],
      ['#!/bin/bash\nset -E; trap "echo alert" ERR\n(exit 3) | head -1', 3, 'alert\n'],
      ["trap 'echo $first' EXIT; first=$(yes | head -1)", 0, 'y\n'],
      [`${wrapper} host 'cd a && ls | head -1'`, 0, 'host cd a && ls | head -1\n'],
      ["bash -o pipefail -c -- 'yes | head -1'", 0, 'y\n'],
      ["shell=bash; $shell -o pipefail -c 'yes | head -1'", 0, 'y\n'],
    ] as const) {
      const ended = await run(shell, taskOf(shellConfig(command, { pipefail: 'true', allow_sigpipe: 'true' })));

      assert.deepEqual([ended.exitCode, textOf(ended)], [exitCode, output], command);
    }
  });

  test("allow_sigpipe keeps an earlier command's status 141 before a search that may find nothing", async () => {
    const command = '(exit 141) && ls | { grep x || [ $? = 1 ]; } | head -1';

    const ended = await run(shell, taskOf(shellConfig(command, { pipefail: 'true', allow_sigpipe: 'true' })));

    assert.equal(ended.exitCode, 141);
  });

  test('pipefail keeps an interpreter named sh outside the system directories', async () => {
    const interpreter = join(directory, 'sh');
    writeFileSync(interpreter, '#!/bin/sh\necho own\n', { mode: 0o755 });

    const ended = await run(shell, taskOf(shellConfig(`#!${interpreter}\ntrue | cat`, { pipefail: 'true' })));

    assert.equal(textOf(ended), 'own\n');
  });

  test('with pipefail any failing command fails the pipeline, and echo behaves as in /bin/sh', async () => {
    const command = `echo 'a\\tb'; false | cat`;

    const [withPipefail, withoutPipefail] = await Promise.all([
      run(shell, taskOf(shellConfig(command, { pipefail: 'true' }))),
      run(shell, taskOf(shellConfig(command))),
    ]);

    assert.deepEqual(
      [withPipefail.outcome, withPipefail.reason, withoutPipefail.outcome],
      ['failed', 'exit status 1', 'succeeded'],
    );
    assert.equal(textOf(withPipefail), textOf(withoutPipefail));
  });

  test('a script runs with its shebang interpreter, and its temporary file is removed', async () => {
    const script = `#!/usr/bin/env node\r\nconsole.log(process.argv[1], await_ => 1, process.env.HOSTS);`;
    const env = '{"HOSTS":"a,b"}';

    const attemptResult = await run(shell, taskOf({ command: script, env }, { job: 'nightly' }));
    const bash = await run(shell, taskOf(shellConfig('#!/bin/bash -e\n[[ a == a ]] && basename $0\nfalse\necho no')));

    const [file = '', ...rest] = textOf(attemptResult).split(' ');
    assert.match(file, /\/carillon-script-[^/]+\/nightly$/);
    assert.equal(rest.join(' '), '[Function (anonymous)] a,b\n');
    assert.equal(existsSync(dirname(file)), false);
    assert.deepEqual([textOf(bash), bash.exitCode], ['job\n', 1]);
  });

  test('a missing shebang shell falls back to /bin/sh, and any other missing interpreter fails', async () => {
    const shellScript = await run(shell, taskOf(shellConfig('#!/no/such/bash\necho hi')));
    const pythonScript = await run(shell, taskOf(shellConfig('#!/no/such/python\nprint(1)')));

    assert.deepEqual([textOf(shellScript), shellScript.outcome], ['hi\n', 'succeeded']);
    assert.deepEqual([pythonScript.outcome, pythonScript.reason], ['failed', 'not started']);
    assert.match(textOf(pythonScript), /\/no\/such\/python: no such file/);
  });

  test('a run waits for a subprocess that is still reading from a pipe, and reports which process it is waiting for', async () => {
    const task = taskOf(shellConfig(`bash -c 'echo $$ > >(exec sleep 300)'`));
    const completion = run(shell, task);
    const request = { execution: task.execution, from: 0, bytesMax: 100, waitMs: 50 };
    let part: OutputPart | null = null;
    while (part?.waitsFor === undefined) part = await new Promise((resolve) => shell.read(request, resolve));

    shell.cancel(task.execution, 10_000);
    const attemptResult = await completion;

    assert.equal(part.waitsFor.name, 'sleep');
    assert.equal(attemptResult.outcome, 'cancelled');
    assert.match(textOf(attemptResult), new RegExp(`held open by sleep \\(process ${part.waitsFor.pid}\\)\n$`));
  });

  // OPTIND is special in dash, and UID in bash.
  for (const assignment of ['PATH=/nowhere', 'OPTIND=first', 'UID=7']) {
    test(`a child process receives the environment variable ${assignment}, although shells treat that variable specially`, async () => {
      const attemptResult = await run(shell, taskOf({ command: '/usr/bin/env', env: assignment }));

      assert.ok(textOf(attemptResult).split('\n').includes(assignment), textOf(attemptResult));
    });
  }

  test('a job runs in its cwd, and reads its payload from stdin', async () => {
    const payload = Buffer.from('line one\nline two\n').toString('base64');

    const attemptResult = await run(shell, taskOf(shellConfig('pwd; cat', { cwd: directory, payload })));

    assert.equal(textOf(attemptResult), `${directory}\nline one\nline two\n`);
  });

  test('a job that does not read its payload still succeeds', async () => {
    const payload = Buffer.alloc(1_000_000).toString('base64');

    const attemptResult = await run(shell, taskOf({ command: 'true', payload }));

    assert.equal(attemptResult.outcome, 'succeeded');
  });

  test('a timeout kills the whole process group, including grandchildren', async () => {
    const command = `sh -c 'sleep 300 & echo $!; wait' & sleep 300 & echo $!; wait`;

    const attemptResult = await world.runUntilTimeout(command, (early) => /\d+\n\d+\n/.test(textOf(early)));

    assert.equal(attemptResult.outcome, 'timed-out');
    assert.equal(attemptResult.signal, 'SIGTERM');
    const pids = textOf(attemptResult).trim().split('\n').map(Number);
    assert.equal(pids.length, 2);
    await Promise.all(pids.map(waitForExit));
  });

  test('64 concurrent jobs each get their own output', async () => {
    const pendingResults = Array.from({ length: 64 }, (_, index) => run(shell, taskOf({ command: `echo ${index}` })));

    const results = await Promise.all(pendingResults);

    assert.deepEqual(
      results.map((attemptResult) => textOf(attemptResult)),
      results.map((_, index) => `${index}\n`),
    );
  });

  test('when the host process dies, its attempts fail, its child processes are killed, and a new host process starts', async () => {
    const executor = newShell({ launcher });
    const marker = join(directory, 'pid');
    await run(executor, taskOf({ command: `mkfifo ${marker}` }));
    // Runs in its own session, so signals to the main process group do not reach it.
    const interruptedRun = run(
      executor,
      taskOf(shellConfig(`setsid -w sh -c 'echo $$ > ${marker}; exec sleep 300'; true`)),
    );
    const pid = Number(textOf(await run(executor, taskOf({ command: `cat ${marker}` }))));

    process.kill(executor.pid ?? 0, 'SIGKILL');
    const attemptResult = await interruptedRun;
    const next = await run(executor, taskOf({ command: 'echo again' }));
    await executor.close();

    assert.equal(attemptResult.reason, 'run host died');
    await waitForExit(pid);
    assert.equal(textOf(next), 'again\n');
  });

  test('closing the executor terminates running jobs', async () => {
    const executor = newShell({ launcher });
    const running = run(executor, taskOf({ command: 'sleep 300' }));
    await run(executor, taskOf({ command: 'true' }));

    await executor.close();

    assert.match((await running).reason, /run host closed|^$/);
  });

  test('a job reports its result, error and retry delay in $CARILLON_REPORT, which is then deleted', async () => {
    const report = (text: string, code = 0) => `printf '%s\\n' '${text}' >>"$CARILLON_REPORT"; exit ${code}`;
    const summarizeRun = async (command: string) => {
      const { outcome, reason, result, retryInMs } = await world.run(command);
      return [outcome, reason, result, retryInMs];
    };

    assert.deepEqual(await summarizeRun(report('result={"rows":\n 3}')), ['succeeded', '', '{"rows":3}', undefined]);
    assert.deepEqual(await summarizeRun(report('result=3 rows')), ['succeeded', '', '"3 rows"', undefined]);
    assert.deepEqual(await summarizeRun(report('error=no customer\nretry=no', 3)), [
      'failed',
      'no customer',
      null,
      null,
    ]);
    assert.deepEqual(await summarizeRun(report('retry=5m', 75)), ['failed', 'exit status 75', null, 300_000]);
    assert.deepEqual(await summarizeRun(report('error=of no account')), ['succeeded', '', null, undefined]);
    const { output } = await world.run('echo "result=1" >"$CARILLON_REPORT"; echo "$CARILLON_REPORT"');
    assert.equal(existsSync(Buffer.from(output).toString().trim()), false);
  });

  test('an unrecognised line in $CARILLON_REPORT is noted in the output, with the valid prefixes', async () => {
    const outputOf = async (...lines: readonly string[]) => {
      const quoted = lines.map((line) => `'${line}'`).join(' ');
      const { output, result } = await world.run(`printf '%s\\n' ${quoted} >>"$CARILLON_REPORT"`);
      return [Buffer.from(output).toString(), result];
    };
    const note = (line: string) =>
      `carillon: ignored a line in the report: ${line}: it must start with one of progress=, result=, error=, retry=\n`;

    assert.deepEqual(await outputOf('reslut=3'), [note('reslut=3'), null]);
    assert.deepEqual(await outputOf('result=3', 'Progress=40'), [note('Progress=40'), '"3\\nProgress=40"']);
    assert.deepEqual(await outputOf('progress=40', 'half of it'), [note('half of it'), null]);
    assert.deepEqual(await outputOf('result=a=1', 'b=2', '', 'progress=40'), ['', '"a=1\\nb=2"']);
  });

  test('$CARILLON_REPORT files are in a directory that other users cannot list, which is recreated if it was removed', async () => {
    await world.run('case $CARILLON_REPORT in */carillon-reports-*) rmdir "$(dirname "$CARILLON_REPORT")"; esac');

    const { result } = await world.run('stat -c result=%a "$(dirname "$CARILLON_REPORT")" >"$CARILLON_REPORT"');

    assert.equal(result, process.getuid?.() === 0 ? '1733' : '700');
  });

  test('a $CARILLON_REPORT file that is a link to another file is ignored', async () => {
    const secret = join(directory, 'secret');
    writeFileSync(secret, 'result="hidden"');

    const symlinked = await world.run(`ln -s ${secret} "$CARILLON_REPORT"`);
    const hardLinked = await world.run(`ln ${secret} "$CARILLON_REPORT" || exit 0`);

    assert.deepEqual([symlinked.outcome, symlinked.result, hardLinked.result], ['succeeded', null, null]);
  });

  test('a $CARILLON_REPORT file that is a symlink to itself is removed without failing the run', async () => {
    const { outcome, reason, output } = await world.run(
      'ln -s "$CARILLON_REPORT" "$CARILLON_REPORT"; echo "$CARILLON_REPORT"',
    );

    assert.deepEqual([outcome, reason], ['succeeded', '']);
    const path = Buffer.from(output).toString().trim();
    assert.equal(lstatSync(path, { throwIfNoEntry: false }), undefined);
  });

  test('only an unsuccessful shell job keeps the progress that it reported last', async () => {
    const report = `echo 'progress=60 rows' >>"$CARILLON_REPORT"`;

    const [failed, succeeded] = [await world.run(`${report}; exit 3`), await world.run(report)];

    assert.deepEqual([failed.progress, succeeded.progress], [{ percent: 60, text: 'rows' }, undefined]);
  });

  test("a running shell job's progress can be read", async () => {
    const { task, ended } = await world.start(
      (fifo) => `echo 'progress=40 table orders' >>"$CARILLON_REPORT"; echo >${fifo}; exec sleep 600`,
    );
    const request = { execution: task.execution, from: 0, bytesMax: 100, waitMs: 60_000 };

    const part = await new Promise<OutputPart | null>((resolve) => shell.read(request, resolve));

    assert.deepEqual(part?.progress, { percent: 40, text: 'table orders' });
    shell.cancel(task.execution, 1_000);
    await ended;
  });
}
