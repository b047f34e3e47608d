import { statSync } from 'node:fs';
import type { ChildCommand, Launcher, LaunchListener } from '../hosts/host-protocol.ts';
import { findProgram } from '../hosts/system-environment.ts';
import { closePipe, type Pipe, Pipes } from '../hosts/system-pipes.ts';
import { canExport, Helper, lineOf } from './system-sh-helper.ts';

/** When all helpers are busy, commands go to the fallback launcher. */
const HELPERS_MAX = 32;
const SCRIPT_CHARACTERS_MAX = 65_536;

/**
 * Starts children through helpers: small, long-lived shells that fork at a fraction of the cost of `spawn`, without
 * blocking this thread.
 *
 * Handles simple commands on Linux. Commands with a user, payload, split output, unexportable variables, or a missing
 * program or directory go to `fallback`.
 */
export class ShLauncher implements Launcher {
  readonly #fallback: Launcher;
  readonly #baseEnvironment: Readonly<Record<string, string>>;
  /** The full path, because the child's PATH may not include it. */
  readonly #setsid: string;
  readonly #pipes = new Pipes();
  /** A stack: the most recently used helper is reused first. */
  #idle: Helper[] = [];
  readonly #all = new Set<Helper>();

  private constructor(fallback: Launcher, baseEnvironment: Readonly<Record<string, string>>, setsid: string) {
    this.#fallback = fallback;
    this.#baseEnvironment = baseEnvironment;
    this.#setsid = setsid;
  }

  /** Returns `fallback` itself if this machine cannot run helpers. */
  static create(fallback: Launcher, environment: Readonly<Record<string, string>>): Launcher {
    const setsid = process.platform === 'linux' ? findProgram('setsid', environment['PATH'] ?? '') : undefined;
    return setsid === undefined ? fallback : new ShLauncher(fallback, environment, setsid);
  }

  launch(command: ChildCommand, listener: LaunchListener): void {
    const line = this.#lineFor(command);
    const helper = line === null ? null : (this.#idle.pop() ?? this.#newHelper());
    if (line === null || helper?.run(line, listener) !== true) this.#fallback.launch(command, listener);
  }

  /** Stops the helpers. They also stop when this process exits. */
  close(): void {
    for (const helper of this.#all) helper.close();
  }

  #newHelper(): Helper | null {
    if (this.#all.size >= HELPERS_MAX) return null;
    const [input, output] = [this.#pipes.take(), this.#pipes.take()];
    try {
      if (input !== null && output !== null) return this.#startHelper(input, output);
    } catch {
      // For example, out of memory.
    }
    for (const pipe of [input, output]) if (pipe !== null) closePipe(pipe);
    return null;
  }

  #startHelper(input: Pipe, output: Pipe): Helper {
    const helper = new Helper({
      input,
      output,
      environment: this.#baseEnvironment,
      idle: () => this.#idle.push(helper),
      gone: () => {
        this.#all.delete(helper);
        this.#idle = this.#idle.filter((other) => other !== helper);
      },
    });
    this.#all.add(helper);
    return helper;
  }

  /** Returns the command line for a helper, or null if helpers cannot run this command. */
  #lineFor(command: ChildCommand): string | null {
    const { words, environment, directory, user, payload, isSplit } = command;
    if (command.runAs !== undefined) return null;
    if (user !== '' || payload !== null || isSplit || !Object.keys(environment).every(canExport)) return null;
    const isInstalled = findProgram(words[0], environment['PATH'] ?? '', directory) !== undefined;
    if (!isInstalled || !isDirectory(directory)) return null;
    const line = lineOf(command, this.#baseEnvironment, this.#setsid);
    return line.length > SCRIPT_CHARACTERS_MAX ? null : line;
  }
}

function isDirectory(directory: string): boolean {
  return directory === '' || statSync(directory, { throwIfNoEntry: false })?.isDirectory() === true;
}
