/** A helper is a long-lived `/bin/sh` that starts jobs' processes, which is cheaper than Node's `spawn`. */

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { ChildCommand, LaunchListener } from '../hosts/host-protocol.ts';
import type { Pipe } from '../hosts/system-pipes.ts';
import { JOB_OOM_SCORE, nameOfSignal, signal } from '../hosts/system-processes.ts';

export interface HelperOptions {
  /** Carries commands to the helper. */
  readonly input: Pipe;
  /** Carries the output of its children. */
  readonly output: Pipe;
  readonly environment: Readonly<Record<string, string>>;
  readonly idle: () => void;
  /** Called when the helper accepts no more commands. */
  readonly gone: () => void;
}

interface Current {
  readonly listener: LaunchListener;
  readonly readEnd: number;
  pid: number;
  socket: Socket | null;
  hasExited: boolean;
  /** The shell printed a message, which means that a signal killed the child. */
  wasSignalled: boolean;
}

/** Runs one child at a time. It is discarded if an escaped process keeps its output pipe from reaching EOF. */
export class Helper {
  readonly #options: HelperOptions;
  readonly #process: ChildProcess;
  #isClosed = false;
  #current: Current | null = null;
  #rest = '';

  constructor(options: HelperOptions) {
    this.#options = options;
    const { input, output, environment } = options;
    writeSync(input.writeEnd, HELPER_SCRIPT);
    this.#process = spawn('/bin/sh', ['-s'], {
      env: environment,
      detached: true,
      stdio: [input.readEnd, 'ignore', 'ignore', 'pipe', output.readEnd],
    });
    // Close our copies, so that the helper exits with this process and the output ends when the child closes it.
    closeSync(input.readEnd);
    closeSync(output.writeEnd);
    this.#process.on('error', () => this.#onGone());
    this.#process.on('exit', () => this.#onGone());
    // When descriptors run out, `stdio` is undefined despite its type, and `error` follows.
    const pipes: ChildProcess['stdio'] | undefined = this.#process.stdio;
    const reports = pipes?.[3] as Socket | null | undefined;
    reports?.setEncoding('utf8');
    reports?.on('error', () => {});
    reports?.on('data', (text: string) => this.#onReports(text));
  }

  /** Returns false if the command could not be sent, in which case nothing has started. */
  run(line: string, listener: LaunchListener): boolean {
    if (this.#process.pid === undefined) return false;
    const { input, output } = this.#options;
    let readEnd: number | null = null;
    try {
      readEnd = openSync(`/proc/self/fd/${output.readEnd}`, constants.O_RDONLY | constants.O_NONBLOCK);
      writeSync(input.writeEnd, scriptOf(line));
    } catch {
      // Too many open files, or the shell has just died.
      if (readEnd !== null) closeSync(readEnd);
      this.close();
      return false;
    }
    this.#current = { listener, readEnd, pid: 0, socket: null, hasExited: false, wasSignalled: false };
    return true;
  }

  /** The helper exits once its current child does. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    closeSync(this.#options.input.writeEnd);
    closeSync(this.#options.output.readEnd);
    this.#options.gone();
  }

  #onReports(text: string): void {
    const lines = (this.#rest + text).split('\n');
    this.#rest = lines.pop() ?? '';
    for (const line of lines) if (this.#current !== null) this.#onReport(line, this.#current);
  }

  #onReport(line: string, current: Current): void {
    if (/^p [0-9]+$/.test(line)) return this.#onStarted(current, Number(line.slice(2)));
    if (/^s [0-9]+$/.test(line)) return this.#onExited(current, Number(line.slice(2)));
    current.wasSignalled = true;
  }

  #onStarted(current: Current, pid: number): void {
    current.pid = pid;
    // The pipe has a writer only now; reading earlier would hit EOF.
    const socket = new Socket({ fd: current.readEnd, readable: true, writable: false });
    current.socket = socket;
    socket.on('close', () => {
      // Closed without EOF: some process still holds the pipe and could write into the next child's output.
      if (!socket.readableEnded) this.close();
      this.#becomeIdle(current);
    });
    current.listener.started(pid, [socket]);
  }

  #onExited(current: Current, status: number): void {
    current.hasExited = true;
    if (current.socket === null) {
      this.#failCurrent(current, 'shell: the shell could not start a process');
      return this.#options.idle();
    }
    // The shell prints nothing for INT and PIPE, so they appear as 130 and 141, as in a terminal.
    const signalName = current.wasSignalled ? nameOfSignal(status - 128) : null;
    current.listener.exited(signalName === null ? status : null, signalName);
    this.#becomeIdle(current);
  }

  #failCurrent({ readEnd, listener }: Current, text: string): void {
    this.#current = null;
    closeSync(readEnd);
    listener.failed(text);
  }

  #becomeIdle(current: Current): void {
    if (this.#current !== current || !current.hasExited || current.socket?.destroyed !== true) return;
    this.#current = null;
    if (!this.#isClosed) this.#options.idle();
  }

  #onGone(): void {
    this.close();
    const current = this.#current;
    if (current === null || current.hasExited) return;
    if (current.socket === null) return this.#failCurrent(current, 'shell: the shell that starts processes has died');
    // The child's exit status can no longer be collected, so kill it and report that.
    signal(-current.pid, 'SIGKILL');
    current.hasExited = true;
    current.listener.exited(null, 'SIGKILL');
  }
}

/**
 * A helper's startup script. On descriptor 3 the helper reports `p <pid>` when a child starts and `s <status>` when it
 * exits. Any other line there is the shell's own message about a fatal signal, which distinguishes `exit 137` from
 * KILL. Descriptor 4 is the read end of the output pipe. Children inherit the OOM score.
 */
const HELPER_SCRIPT = `echo ${JOB_OOM_SCORE} >/proc/self/oom_score_adj; exec 2>&3; unset PWD OLDPWD\n`;

/** Wraps a command in a subshell, which becomes the child. Must be one line: the shell runs each as it arrives. */
function scriptOf(line: string): string {
  // Run in the foreground, because background children ignore SIGINT. The child therefore has to find its own PID.
  const child = `set -- /proc/self/task/*;echo "p \${1##*/}">&3;exec 3>&- 4<&-;${line}`;
  return `(${child}) </dev/null >/proc/self/fd/4 2>&1;echo "s $?">&3\n`;
}

/** Returns shell code that switches from the helper's environment to the command's, then execs the command. */
export function lineOf(
  { words, environment, directory }: Pick<ChildCommand, 'words' | 'environment' | 'directory'>,
  helperEnvironment: Readonly<Record<string, string>>,
  setsid: string,
): string {
  const parts: string[] = [];
  for (const name of Object.keys(helperEnvironment)) if (!(name in environment)) parts.push(`unset ${name};`);
  for (const [name, value] of Object.entries(environment)) {
    if (helperEnvironment[name] !== value) parts.push(`export ${name}=${quote(value)};`);
  }
  if (directory !== '') parts.push(`cd ${quote(directory)}||exit 126;`);
  parts.push(`exec ${[setsid, ...words].map(quote).join(' ')}`);
  return parts.join('');
}

/** Variables that some shells set themselves. Exporting them fails or passes a different value. */
const SHELL_VARIABLES =
  /^(BASH.*|DIRSTACK|EPOCH.*|E?UID|FUNCNAME|GROUPS|HISTCMD|LINENO|OPTIND|PPID|S?RANDOM|SECONDS|SHELLOPTS)$/;

/** Whether a variable reaches a child unchanged through a shell. */
export function canExport(name: string): boolean {
  return /^[A-Za-z_][A-Za-z0-9_]*$/.test(name) && !SHELL_VARIABLES.test(name);
}

function quote(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}
