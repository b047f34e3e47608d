import { link, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { threadId } from 'node:worker_threads';
import { CodedError } from '../base/errors.ts';
import { sha256Hex } from '../base/hash.ts';
import { codeOf } from './open-error.ts';

/**
 * A PID lock file. A stale one, left by `kill -9` or a reboot, is taken over. Its purpose is a clear error message:
 * where the liveness check fails, as between containers that share a directory, LevelDB's kernel lock still protects
 * each store.
 */
export interface SystemLock {
  release(): Promise<void>;
}

/** Throws `directory-unusable` if a live process holds the lock. File system errors are passed on. */
export async function takeLock(path: string, directory: string): Promise<SystemLock> {
  const { isEnded: _, ...own } = await describe(process.pid);
  const text = `${JSON.stringify(own)}\n`;
  drafts += 1;
  const draft = `${path}.${process.pid}-${threadId}-${drafts}`;
  await writeFile(draft, text);
  try {
    const holder = await acquire(path, draft, own);
    if (holder !== undefined) throw inUse(directory, holder.pid);
    return { release: () => release(path, text) };
  } finally {
    await rm(draft, { force: true });
  }
}

const ATTEMPTS_MAX = 10;
/** Keeps temporary file names unique when this thread takes several locks at once. */
let drafts = 0;

interface Holder {
  readonly pid: number;
  /** The process's start time in kernel ticks. With the boot ID, it detects PID reuse. */
  readonly startedTicks: string;
  readonly machineBoot: string;
}

/**
 * Links `draft` to `path`, or returns the live process that holds the lock. Replacing a stale lock requires a second
 * lock (the claim), named after the stale content. So only one of several contenders replaces it, and a latecomer sees
 * that the content has changed.
 */
async function acquire(path: string, draft: string, own: Holder): Promise<Holder | undefined> {
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    if (await linked(draft, path)) return undefined;
    const content = await read(path);
    if (content === undefined) continue;
    const holder = parse(content);
    if (holder !== undefined && (await isAlive(holder, own))) return holder;
    const claim = `${path}.${sha256Hex(content).slice(0, 16)}`;
    const claimer = await acquire(claim, draft, own);
    if (claimer !== undefined) return claimer;
    if ((await read(path)) === content) {
      // Atomically replaces the stale lock and releases the claim.
      await rename(claim, path);
      return undefined;
    }
    await rm(claim, { force: true });
  }
  throw new CodedError('directory-unusable', `${path} is contended by several processes; start them one at a time`);
}

async function describe(pid: number): Promise<Holder & { readonly isEnded: boolean }> {
  const [stat, machineBoot] = await Promise.all([read(`/proc/${pid}/stat`), read('/proc/sys/kernel/random/boot_id')]);
  // Field 2, the command, may contain spaces and parentheses, so count to field 22 from its end.
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ') ?? [];
  return {
    pid,
    startedTicks: fields[19] ?? '',
    machineBoot: machineBoot?.trim() ?? '',
    // A zombie has already closed its files.
    isEnded: fields[0] === 'Z' || fields[0] === 'X',
  };
}

/** Only Linux provides start times. Elsewhere, any process with the PID counts as the holder. */
async function isAlive(holder: Holder, own: Holder): Promise<boolean> {
  if (holder.machineBoot !== own.machineBoot) return false;
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    if (codeOf(error) === 'ESRCH') return false;
  }
  const now = await describe(holder.pid);
  if (now.isEnded) return false;
  return now.startedTicks === '' || now.startedTicks === holder.startedTicks;
}

async function release(path: string, text: string): Promise<void> {
  if ((await read(path)) === text) await rm(path, { force: true });
}

async function linked(source: string, target: string): Promise<boolean> {
  try {
    await link(source, target);
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    throw error;
  }
}

async function read(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    const code = codeOf(error);
    if (code === 'ENOENT' || code === 'ESRCH') return undefined;
    throw error;
  }
}

/** A lock file is complete before it is linked, so one that does not parse is not ours and counts as stale. */
function parse(text: string): Holder | undefined {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== 'object' || value === null) return undefined;
    const { pid, startedTicks, machineBoot } = value as Partial<Record<keyof Holder, unknown>>;
    if (!Number.isSafeInteger(pid) || Number(pid) < 1) return undefined;
    return { pid: Number(pid), startedTicks: String(startedTicks ?? ''), machineBoot: String(machineBoot ?? '') };
  } catch {
    return undefined;
  }
}

function inUse(directory: string, pid: number): CodedError {
  const who = pid === process.pid ? `this process (pid ${pid})` : `another process (pid ${pid})`;
  return new CodedError('directory-unusable', `${directory} is in use by ${who}; stop it or choose another directory`);
}
