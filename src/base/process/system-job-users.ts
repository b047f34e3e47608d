/**
 * The users that jobs run as on a node with `job-user`, and the ways for the node and its hosts to act as one of them.
 * Like the credentials themselves, this is state of the whole process. See decision 0048.
 */
import { execFile } from 'node:child_process';
import { lstatSync, readFileSync } from 'node:fs';

export interface Credentials {
  readonly uid: number;
  readonly gid: number;
  /** Includes `gid`. */
  readonly groups: readonly number[];
}

export interface UserInfo extends Credentials {
  readonly environment: Readonly<Record<'HOME' | 'USER' | 'LOGNAME' | 'SHELL', string>>;
}

export interface JobUsers {
  readonly jobUser: UserInfo;
  /** The other users that `su` may specify. */
  readonly suUsers: readonly UserInfo[];
  /** The path of the compiled `starter.c`, which changes the user and drops all capabilities. */
  readonly starter: string;
}

let current: JobUsers | null = null;

export function setJobUsers(users: JobUsers | null): void {
  current = users;
}

/** Null without `job-user`. */
export function jobUsers(): JobUsers | null {
  return current;
}

/** The starter's arguments that specify a user. */
export function userArguments({ uid, gid, groups }: Credentials): readonly string[] {
  return [String(uid), String(gid), groups.join(',')];
}

export interface Spawnable {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Returns a command that runs `words` as a user, without capabilities. The starter is still privileged when it is
 * loaded, so variables such as `LD_PRELOAD` must not affect it: each gets a prefix, which the starter removes.
 */
export function commandAs(
  { starter }: JobUsers,
  user: Credentials,
  words: readonly string[],
  directory = '/',
  environment: Readonly<Record<string, string>> = { PATH: process.env['PATH'] ?? '/usr/bin:/bin' },
): Spawnable {
  const env = Object.fromEntries(Object.entries(environment).map(([name, value]) => [`+${name}`, value]));
  return { program: starter, args: [...userArguments(user), directory, ...words], env };
}

/** Returns a command for a helper of the node, such as nats-server, that must not inherit the power to switch users. */
export function withoutCapabilities(program: string, args: readonly string[]): Spawnable {
  const env = process.env as Readonly<Record<string, string>>;
  const [uid = 0, gid = 0] = [process.getuid?.(), process.getgid?.()];
  if (current === null || uid === 0) return { program, args, env };
  return commandAs(current, { uid, gid, groups: process.getgroups?.() ?? [] }, [program, ...args], '.', env);
}

const RUN_TIMEOUT_MS = 5_000;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Runs a short command as a user, and returns its output. `failure` is empty if it succeeded. That user's jobs can
 * suspend or trace the command, so the timeout does not wait for its exit.
 */
export function runAs(
  users: JobUsers,
  user: UserInfo,
  words: readonly string[],
  { directory = '/', timeoutMs = RUN_TIMEOUT_MS } = {},
): Promise<{ readonly output: string; readonly failure: string }> {
  const { program, args, env } = commandAs(users, user, words, directory);
  return new Promise((resolve) => {
    const options = { env, killSignal: 'SIGKILL', maxBuffer: OUTPUT_BYTES_MAX } as const;
    const child = execFile(program, args, options, (error, output, errors) => {
      clearTimeout(timer);
      resolve({ output, failure: error === null ? '' : errors.trim() || error.message });
    });
    const timer = setTimeout(() => {
      child.kill('SIGKILL');
      resolve({ output: '', failure: `${words[0]} timed out` });
    }, timeoutMs);
  });
}

/** Returns the job user or `su` user that owns a file, such as `/proc/PID`, with the file's group. */
export function jobOwnerOf(path: string): UserInfo | undefined {
  if (current === null) return undefined;
  try {
    const { uid, gid } = lstatSync(path);
    const user = [current.jobUser, ...current.suUsers].find((one) => one.uid === uid);
    return user && { ...user, gid };
  } catch {
    // The file is gone.
    return undefined;
  }
}

let maySwitch = false;
let switches = 0;

/** Enables `asUser`. Only for the shell host: in the node, other threads use the data directory at all times. */
export function allowSwitching(): void {
  maySwitch = true;
}

/** Root is excluded, because the kernel clears all capabilities when a process switches back from it. */
export function canActAs(user: Credentials | undefined): boolean {
  return maySwitch && user !== undefined && user.uid !== 0;
}

/**
 * Calls a synchronous function with the effective user and groups of a job, or with the process's own if that is not
 * possible. The kernel shows the environment and descriptors of a process only to its own user. Calls must not nest.
 */
export function asUser<Result>(user: Credentials | undefined, action: () => Result): Result {
  if (user === undefined || !canActAs(user)) return action();
  switches += 1;
  const ownGroups = process.getgroups?.() ?? [];
  try {
    // The node's groups may have access to its keys and data, as with `fsGroup` in Kubernetes.
    process.setgroups?.([...user.groups]);
    process.setegid?.(user.gid);
    process.seteuid?.(user.uid);
    return action();
  } finally {
    process.seteuid?.(process.getuid?.() ?? 0);
    process.setegid?.(process.getgid?.() ?? 0);
    process.setgroups?.(ownGroups);
  }
}

export function asOwnerOf<Result>(path: string, action: () => Result): Result {
  return asUser(jobOwnerOf(path), action);
}

const TRIES_MAX = 20;

/** `asUser` affects all threads. This repeats an asynchronous file operation that was denied because it overlapped. */
export async function asSelf<Result>(operation: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    const before = switches;
    try {
      return await operation();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EACCES' || switches === before || tries === TRIES_MAX) throw error;
    }
  }
}

/**
 * Makes this process a user's for good. Unlike a process that was started as that user, it is not "dumpable": the
 * user's other processes cannot trace it or read its memory, environment and descriptors.
 */
export function becomeUser({ uid, gid, groups }: UserInfo): void {
  // Otherwise, any job could open Node's inspector in this process.
  process.on('SIGUSR1', () => {});
  process.setgroups?.([...groups]);
  process.setgid?.(gid);
  // Node cannot drop capabilities, but the kernel clears them in a change from root to another user.
  process.setuid?.(0);
  process.setuid?.(uid);
  if (capabilities('CapPrm') !== 0n) throw new Error('this process has kept capabilities after changing its user');
  try {
    process.chdir(process.cwd());
  } catch {
    // The user may not enter the node's working directory.
    process.chdir('/');
  }
}

/** Returns a capability set of this process as a bit mask; 0 on other systems than Linux. */
export function capabilities(set: 'CapPrm' | 'CapAmb'): bigint {
  if (process.platform !== 'linux') return 0n;
  const [, mask = '0'] = new RegExp(`^${set}:\\s+(\\w+)$`, 'm').exec(readFileSync('/proc/self/status', 'latin1')) ?? [];
  return BigInt(`0x${mask}`);
}
