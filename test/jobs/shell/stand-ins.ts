/** Runs a job's command in a temporary folder. Its PATH has only stand-ins, shells and text filters. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findProgram } from '../../../src/executors/hosts/system-environment.ts';
import { InterpreterLauncher } from '../../../src/executors/shell/system-interpreter-launcher.ts';
import { configWithFields } from '../../../src/jobs/executor-kinds/shell-fields.ts';
import { fullJob, type Job } from '../../../src/jobs/job.ts';
import { shellDefaults } from '../../../src/jobs/options/shell-defaults.ts';
import { readShellOptions } from '../../../src/jobs/options/shell-options.ts';

export const SHELLS = ['dash', 'bash', 'busybox'] as const;
export type Shell = (typeof SHELLS)[number];
export type Day = 'work' | 'idle' | 'failure';

export const pathOf = (name: string): string => findProgram(name, process.env['PATH'] ?? '', '') ?? '';
export const NEEDS_SHELLS = { skip: SHELLS.some((name) => pathOf(name) === '') && 'needs dash, bash and busybox' };

const REAL = 'bash awk cat cut date diff grep gzip head nice sed sleep sort tail tee tr uniq wc xargs yes';
const SCRIPTS: Readonly<Record<string, string>> = {
  'pg_dump mysqldump tar report journalctl du df ps curl': 'exec cat "$DATA"',
  'find ls': '[ $DAY = idle ] || printf "a\\nb\\n"',
  'mail logger aws psql': 'exec cat >/dev/null',
  'rsync systemctl touch uptime renice mv mount umount': '',
  rm: '[ $# != 0 ]',
  'su runuser ssh': 'shift $(($# - 1)); exec sh -c "$1"',
  'sudo docker flock': 'shift 2; [ "$1" != -c ] || exec sh "$@"; exec "$@"',
};
const PRELUDE = `#!/bin/sh
call="\${0##*/} $*"; echo "\${0##*/} $1" >> "$CALLS"
case "$DAY $call " in "failure $PRODUCER "*) exit 2;; esac
`;

export function shellJob(command: string): Job {
  const executorConfig = { command, shell: 'true' };
  return fullJob({ name: 'a', executor: 'shell', executorConfig, ...shellDefaults(command, 'true') });
}

export class StandIns {
  readonly #root = mkdtempSync(join(tmpdir(), 'carillon-stand-ins-'));
  #shell: Shell = 'dash';
  readonly #launcher = new InterpreterLauncher({
    launch: ({ words, environment: env, directory: cwd }, listener) => {
      // As on a node with this /bin/sh. If that is dash, the launcher's choice of a shell with pipefail stays.
      const rest = words[1] === '-O' ? words.slice(3) : words.slice(1);
      const isDefault = words[0] === '/bin/sh' || words[1] === '-O';
      const keeps = !isDefault || (this.#shell === 'dash' && rest.includes('pipefail'));
      const [program = '', ...args] = keeps ? words : ['sh', ...rest];
      listener.exited(spawnSync(program, args, { env, cwd, stdio: 'ignore', timeout: 20_000 }).status, null);
    },
  });

  constructor() {
    const at = (...names: readonly string[]): string => join(this.#root, ...names);
    for (const folder of ['bin', ...SHELLS]) mkdirSync(at(folder));
    for (const shell of SHELLS) symlinkSync(pathOf(shell), at(shell, 'sh'));
    for (const name of REAL.split(' ')) symlinkSync(pathOf(name), at('bin', name));
    for (const [names, script] of Object.entries(SCRIPTS))
      for (const name of names.split(' ')) writeFileSync(at('bin', name), PRELUDE + script, { mode: 0o755 });
    // Larger than a pipe's buffer, so that an early reader causes SIGPIPE.
    writeFileSync(at('busy'), `DENIED 7 ${'x'.repeat(200)}\n`.repeat(1_000));
    writeFileSync(at('quiet'), 'fine\n');
    // Some builds of BusyBox prefer their own programs to the PATH.
    const found = spawnSync(at('busybox', 'sh'), ['-c', 'command -v find'], { env: { PATH: at('bin') } });
    assert.equal(String(found.stdout).trim(), at('bin', 'find'));
  }

  /** On a day with a failure, `producer` is the start of the call that fails, or the missing file. */
  async run(
    job: Job,
    shell: Shell,
    day: Day,
    producer = '',
  ): Promise<{ status: number | null; calls: readonly string[] }> {
    const directory = mkdtempSync(join(this.#root, 'run-'));
    const [DATA, CALLS] = [join(this.#root, day === 'idle' ? 'quiet' : 'busy'), join(directory, 'calls')];
    mkdirSync(join(directory, 'site'));
    writeFileSync(CALLS, '');
    symlinkSync(join(this.#root, 'quiet'), join(directory, 'known.log'));
    if (day !== 'failure' || producer !== 'app.log') symlinkSync(DATA, join(directory, 'app.log'));
    if (day !== 'idle') writeFileSync(join(directory, 'ready'), '');
    const PATH = `${join(this.#root, shell)}:${join(this.#root, 'bin')}`;
    const environment = { PATH, HOME: directory, DATA, CALLS, DAY: day, PRODUCER: producer };
    const read = readShellOptions(configWithFields(job));
    assert.ok(read.type === 'options');
    this.#shell = shell;
    const status = await new Promise<number | null>((exited, failed) =>
      this.#launcher.launch(
        { ...read.options, environment, directory, graceMs: 0, isSplit: false },
        { started() {}, failed, exited },
      ),
    );
    return { status, calls: readFileSync(CALLS, 'utf8').split('\n').sort() };
  }

  close(): void {
    rmSync(this.#root, { recursive: true });
  }
}
