import { spawn } from 'node:child_process';
import { closeSync, fchmodSync, fchownSync } from 'node:fs';
import { Socket } from 'node:net';
import { resolve } from 'node:path';
import { messageOf } from '../../base/errors.ts';
import { commandAs, jobUsers, type Spawnable, type UserInfo } from '../../base/process/system-job-users.ts';
import type { ChildCommand, Launcher, LaunchListener } from '../hosts/host-protocol.ts';
import { findProgram, findUser, setprivPrefix } from '../hosts/system-environment.ts';
import { openBytes, type Pipe, Pipes } from '../hosts/system-pipes.ts';
import { raiseOomScore } from '../hosts/system-processes.ts';
import { diagnoseScript } from './system-exit-causes.ts';

/** Starts any command with Node's `spawn`, which blocks the thread for about a millisecond. */
export class SpawnLauncher implements Launcher {
  readonly #pipes = new Pipes();

  launch(command: ChildCommand, listener: LaunchListener): void {
    this.#launch(command, listener).catch((error: unknown) => {
      // For example, the argument list is too long.
      listener.failed(`shell: cannot start ${command.words[0]}: ${messageOf(error)}`);
    });
  }

  async #launch(command: ChildCommand, listener: LaunchListener): Promise<void> {
    if (command.user === '' || command.runAs !== undefined) return this.#spawn(command, listener);
    const user = await findUser(command.user);
    if (typeof user === 'string') return listener.failed(`shell: su ${command.user}: ${user}`);
    const environment: ChildCommand['environment'] = { ...user.environment, ...command.environment };
    const full = { ...command, environment };
    if (user.groups.length === 1) return this.#spawn(full, listener, user);
    const prefix = await setprivPrefix(user);
    if (typeof prefix === 'string') return listener.failed(`shell: su ${command.user}: ${prefix}`);
    const isInstalled = findProgram(command.words[0], environment['PATH'] ?? '', command.directory) !== undefined;
    if (!isInstalled) return listener.failed(describe({ code: 'ENOENT', message: '' }, command));
    this.#spawn(full, listener, user, prefix);
  }

  /** `prefix` is a command that changes the user. Without it, `spawn` does so. */
  #spawn(
    command: ChildCommand,
    listener: LaunchListener,
    user: UserInfo | null = null,
    prefix: readonly string[] = [],
  ): void {
    const { program, args, ...place } = invocationOf(command, prefix);
    const pipes = command.isSplit ? [this.#pipes.take(), this.#pipes.take()] : [this.#pipes.take()];
    const input = command.payload === null ? 'ignore' : (openBytes(command.payload) ?? 'pipe');
    const [output = 'pipe', errors = output] = pipes.map((pipe) => pipe?.writeEnd ?? 'pipe');
    let isStarted = false;
    try {
      // Only their owner can reopen them by name.
      if (user !== null) for (const end of [input, output, errors]) giveTo(user, end);
      // Changing the owner would require CAP_CHOWN. They have no name, so only their holders can reach them.
      if (command.runAs !== undefined)
        for (const end of [input, output, errors]) if (typeof end === 'number') fchmodSync(end, 0o666);
      const child = spawn(program, args, {
        ...place,
        ...(user === null || prefix.length > 0 ? {} : { uid: user.uid, gid: user.gid }),
        detached: true,
        stdio: [input, output, errors],
      });
      child.on('error', (error: NodeJS.ErrnoException) => {
        // Without a PID the child never ran. Later errors come from signalling and are handled there.
        if (child.pid === undefined) listener.failed(describe(error, command));
      });
      if (child.pid === undefined) return;
      raiseOomScore(child.pid);
      child.on('exit', (exitCode, signal) => listener.exited(exitCode, signal));
      // A child need not read its input.
      child.stdin?.on('error', () => {}).end(command.payload);
      isStarted = true;
      const own = [child.stdout, child.stderr];
      const made = pipes.map((pipe, index) => (pipe === null ? own[index] : readerOf(pipe)));
      // If no pipe could be created, Node has created one per stream.
      const other = command.isSplit || pipes[0] !== null ? [] : [child.stderr];
      listener.started(
        child.pid,
        [...made, ...other].filter((stream) => stream !== null && stream !== undefined),
      );
    } finally {
      for (const end of new Set([input, output, errors])) if (typeof end === 'number') closeSync(end);
      for (const pipe of pipes) if (pipe !== null && !isStarted) closeSync(pipe.readEnd);
    }
  }
}

function invocationOf(
  { words, directory, environment, runAs }: ChildCommand,
  prefix: readonly string[],
): Spawnable & { readonly cwd?: string } {
  const users = jobUsers();
  if (users !== null) return commandAs(users, runAs ?? users.jobUser, words, resolve(directory), environment);
  const [program = '', ...args] = [...prefix, ...words];
  return { program, args, env: environment, ...(directory === '' ? {} : { cwd: directory }) };
}

function readerOf({ readEnd }: Pipe): Socket {
  return new Socket({ fd: readEnd, readable: true, writable: false });
}

function giveTo({ uid, gid }: UserInfo, end: number | string): void {
  if (typeof end === 'number') fchownSync(end, uid, gid);
}

function describe(error: Pick<NodeJS.ErrnoException, 'code' | 'message'>, command: ChildCommand): string {
  const [program] = command.words;
  const problem = diagnoseScript([program], command.directory);
  if (problem !== undefined) return `shell: not started: ${problem}`;
  if (error.code === 'ENOEXEC')
    return `shell: cannot start ${program}: a script must start with a line such as #!/bin/sh`;
  if (error.code === 'ENOENT' && command.directory !== '') {
    return `shell: cannot start ${program} in ${command.directory}: no such file or directory`;
  }
  if (error.code === 'ENOENT') return `shell: cannot start ${program}: no such file, and not found in PATH`;
  return `shell: cannot start ${program}: ${error.message}`;
}
