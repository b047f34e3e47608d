import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { messageOf } from '../../base/errors.ts';
import { asUser, canActAs } from '../../base/process/system-job-users.ts';
import { isShell } from '../../jobs/options/shell-syntax.ts';
import type { ChildCommand, Launcher, LaunchListener } from '../hosts/host-protocol.ts';
import { findProgram } from '../hosts/system-environment.ts';

/** Picks a command's interpreter (`/bin/sh`, a shell with `pipefail`, or its shebang's) and has `next` start it. */
export class InterpreterLauncher implements Launcher {
  readonly #next: Launcher;
  #pipefailShell: readonly string[] | undefined;

  constructor(next: Launcher) {
    this.#next = next;
  }

  launch(command: ChildCommand, listener: LaunchListener): void {
    const { allowsSigpipe, interpreter, words } = command;
    const isForShell = words[0] === '/bin/sh' && (interpreter === null || isShell(interpreter));
    if (!allowsSigpipe || !isForShell || !MAY_STOP_READING.test(words[2] ?? '')) this.#launch(command, listener);
    else this.#launchAllowingSigpipe(command, listener).catch((error) => listener.failed(`shell: ${messageOf(error)}`));
  }

  async #launchAllowingSigpipe(command: ChildCommand, listener: LaunchListener): Promise<void> {
    const { allowingSigpipe } = await import('../../jobs/shell/allow-sigpipe.ts');
    const { words } = command;
    this.#launch({ ...command, words: wordsOf(words.with(2, allowingSigpipe(words[2] ?? ''))) }, listener);
  }

  #launch(command: ChildCommand, listener: LaunchListener): void {
    const { interpreter, isPipefail, words } = command;
    const [program, , line = ''] = words;
    const isScript = interpreter !== null && (!isShell(interpreter) || isInstalled(interpreter, command));
    // If the requested shell is not installed, fall back to `/bin/sh`, which can run most scripts.
    const reader = isScript ? interpreter : [program];
    const needsPipefail = isPipefail && (isScript ? isShell(interpreter) : program === '/bin/sh');
    const shell = needsPipefail ? this.#withPipefail(reader) : reader;
    if (shell === undefined) return listener.failed(NO_PIPEFAIL);
    if (isScript) this.#launchScript(command, shell, line, listener);
    else if (needsPipefail) this.#next.launch({ ...command, words: wordsOf([...shell, '-c', line]) }, listener);
    else this.#next.launch(command, listener);
  }

  #launchScript(command: ChildCommand, reader: readonly string[], text: string, listener: LaunchListener): void {
    let file: string;
    try {
      file = asUser(command.runAs, () => writeScript(text, command));
    } catch (error) {
      return listener.failed(`shell: cannot write the script of the command: ${messageOf(error)}`);
    }
    const remove = (): void => {
      try {
        asUser(command.runAs, () => rmSync(dirname(file), { recursive: true, force: true }));
      } catch {
        // The job has changed the directory's permissions.
      }
    };
    this.#next.launch(
      { ...command, words: wordsOf([...reader, file]) },
      {
        started: (pid, outputs) => listener.started(pid, outputs),
        failed(message) {
          remove();
          listener.failed(message);
        },
        exited(exitCode, signal) {
          remove();
          listener.exited(exitCode, signal);
        },
      },
    );
  }

  /** Returns undefined if no installed shell supports `pipefail`. */
  #withPipefail(reader: readonly string[]): readonly string[] | undefined {
    // In `#!/bin/sh -`, the hyphen would end the options.
    const words = reader.filter((word) => word !== '-' && word !== '--');
    const flags = PLAIN_SHELL.exec(words.join(' '))?.[1];
    if (flags === undefined) return [...words, ...PIPEFAIL];
    const rest = flags.match(/\S+/g) ?? [];
    this.#pipefailShell ??= SHELLS.find(supportsPipefail);
    return this.#pipefailShell && [...this.#pipefailShell, ...rest, ...PIPEFAIL];
  }
}

/** Other commands have no early reader, and need not load the parser. */
const MAY_STOP_READING = /(?:\b(?:head|read|rg|sed|yes)|awk|grep)\b/;
/** Matches the system's `sh` and `dash`, also after `env`, and captures their flags. */
const PLAIN_SHELL = /^(?:\S*\/env (?:-S\s*)?)?(?:(?:\/usr)?\/bin\/)?(?:da)?sh(\s.*|)$/;
const PIPEFAIL = ['-o', 'pipefail'];
/**
 * The first shell that supports `pipefail` is used; Debian's `/bin/sh` does not. `xpg_echo` makes bash's `echo` match
 * other shells.
 */
const SHELLS: readonly (readonly string[])[] = [
  ['/bin/sh'],
  ['bash', '-O', 'xpg_echo'],
  ['busybox', 'sh'],
  ['ksh'],
  ['zsh', '--emulate', 'sh'],
];
const NO_PIPEFAIL =
  'shell: pipefail: no shell on this node supports it (tried sh, bash, busybox, ksh and zsh): install bash, or turn off pipefail for the job';
const PROBE_MS = 5_000;

function supportsPipefail([program = '', ...rest]: readonly string[]): boolean {
  const probe = [...rest, ...PIPEFAIL, '-c', '! false | true'];
  return spawnSync(program, probe, { stdio: 'ignore', timeout: PROBE_MS }).status === 0;
}

/** For `env`, also checks the program that it runs. */
function isInstalled(interpreter: readonly string[], { environment, directory }: ChildCommand): boolean {
  const [program = '', argument = ''] = interpreter;
  const programs = program.endsWith('/env')
    ? [program, argument.replace(/^-S\s*/, '').split(/\s/, 1)[0] ?? '']
    : [program];
  return programs.every((name) => findProgram(name, environment['PATH'] ?? '', directory) !== undefined);
}

/** Writes the script to its own directory, named after the job so that `$0` and process listings show that name. */
function writeScript(text: string, { user, runAs, environment }: ChildCommand): string {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-script-'));
  const file = join(directory, environment['CARILLON_JOB'] || 'script');
  writeFileSync(file, text, { mode: 0o600 });
  if (user !== '' && !canActAs(runAs)) {
    // The job's user must be able to read it.
    chmodSync(directory, 0o711);
    chmodSync(file, 0o644);
  }
  return file;
}

function wordsOf(words: readonly string[]): ChildCommand['words'] {
  const [program = '', ...rest] = words;
  return [program, ...rest];
}
