/** Finds, measures and signals a run's processes through /proc. The "leader" is the run's first process. */

import { readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import {
  asOwnerOf,
  asUser,
  canActAs,
  jobOwnerOf,
  jobUsers,
  runAs,
  type UserInfo,
} from '../../base/process/system-job-users.ts';
import { isOutputPipe } from './system-pipes.ts';

export interface ProcessInfo {
  readonly pid: number;
  /** Program name, at most 15 characters. */
  readonly name: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly isZombie: boolean;
  /** It has begun to exit. It closes its files before it becomes a zombie. */
  readonly isExiting: boolean;
  /** Runnable or waiting for disk I/O. */
  readonly isBusy: boolean;
  readonly residentBytes: number;
}

/** A kernel flag in /proc/PID/stat. */
const PF_EXITING = 0x4;

/** Returns an empty list on systems without /proc. */
export function listProcesses(): readonly ProcessInfo[] {
  let names: string[];
  try {
    names = readdirSync('/proc');
  } catch {
    return [];
  }
  const processes: ProcessInfo[] = [];
  for (const name of names) {
    if (!/^[0-9]+$/.test(name)) continue;
    const facts = readProcess(Number(name));
    if (facts !== undefined) processes.push(facts);
  }
  return processes;
}

/**
 * Returns the processes of the run led by `leader`: its session, its group, and its descendants, including those in a
 * new session whose parent is alive. Daemons that double-fork out of the session are found by `isStartedBy`.
 */
function membersOf(leader: number, processes: readonly ProcessInfo[]): readonly ProcessInfo[] {
  const members = new Map<number, ProcessInfo>();
  let before = -1;
  while (members.size !== before) {
    before = members.size;
    for (const process of processes) {
      const isMember =
        process.session === leader || process.group === leader || process.pid === leader || members.has(process.parent);
      if (isMember) members.set(process.pid, process);
    }
  }
  return [...members.values()].filter((process) => !process.isZombie);
}

function isStartedBy(process: ProcessInfo, execution: string, nodePid: string): boolean {
  return executionOf(process, nodePid) === execution;
}

/**
 * Returns the attempt that started a process, based on its environment. The node's PID must match too, because a node
 * of another cluster on the same machine may use the same IDs.
 */
export function executionOf(process: ProcessInfo, nodePid: string): string | undefined {
  const variables = variablesOf.get(process) ?? readCarillonVariables(process.pid);
  variablesOf.set(process, variables);
  return variables.get('CARILLON_NODE_PID') === nodePid ? variables.get('CARILLON_EXECUTION') : undefined;
}

/**
 * Call this before `executionOf` or `isStartedBy`. With `job-user`, only a job's own user can read its environment, and
 * switching to that user once for all its processes is much cheaper than for each.
 */
export function withVariables(processes: readonly ProcessInfo[]): readonly ProcessInfo[] {
  if (jobUsers() === null) return processes;
  for (const { owner, owned } of unreadByOwner(processes)) {
    if (!canActAs(owner)) continue;
    asUser(owner, () => {
      for (const one of owned) variablesOf.set(one, readCarillonVariables(one.pid));
    });
  }
  return processes;
}

/** Kills the processes of runs whose host has died. For the node, which cannot switch users. Never rejects. */
export async function killOrphans(
  runs: readonly { readonly execution: string; readonly nodePid: string }[],
): Promise<void> {
  if (runs.length === 0) return;
  const kill = (processes: readonly ProcessInfo[]): void => {
    for (const one of processes)
      if (runs.some(({ execution, nodePid }) => isStartedBy(one, execution, nodePid))) signal(one.pid, 'SIGKILL');
  };
  const users = jobUsers();
  if (users === null) return kill(listProcesses());
  const searches = unreadByOwner(listProcesses()).map(async ({ owner, owned }) => {
    // Root's processes cannot be inspected.
    if (owner.uid === 0) return;
    const files = owned.map(({ pid }) => `/proc/${pid}/environ`);
    const { output } = await runAs(users, owner, ['grep', '-azHsE', '^CARILLON_(NODE_PID|EXECUTION)=', ...files]);
    const byPid = new Map<number, string[]>(owned.map(({ pid }) => [pid, []]));
    for (const row of output.split('\0'))
      byPid.get(Number(row.split('/', 3)[2]))?.push(row.slice(row.indexOf(':') + 1));
    for (const one of owned) variablesOf.set(one, variablesIn(byPid.get(one.pid) ?? []));
    // Another user's process may have been given one of the PIDs meanwhile.
    kill(owned.filter(({ pid }) => jobOwnerOf(`/proc/${pid}`)?.uid === owner.uid));
  });
  await Promise.allSettled(searches);
}

interface OwnedProcesses {
  readonly owner: UserInfo;
  readonly owned: ProcessInfo[];
}

/** Groups the job users' processes whose variables are not cached. Until they are read, all count as having none. */
function unreadByOwner(processes: readonly ProcessInfo[]): readonly OwnedProcesses[] {
  const groups = new Map<string, OwnedProcesses>();
  for (const one of processes) {
    if (variablesOf.has(one)) continue;
    variablesOf.set(one, NO_VARIABLES);
    const owner = jobOwnerOf(`/proc/${one.pid}`);
    if (owner === undefined) continue;
    const key = `${owner.uid}:${owner.gid}`;
    groups.set(key, groups.get(key) ?? { owner, owned: [] });
    groups.get(key)?.owned.push(one);
  }
  return [...groups.values()];
}

const NO_VARIABLES: ReadonlyMap<string, string> = new Map();

/** Cached because reading a file per process is slow, and many runs may query the same list. */
const variablesOf = new WeakMap<ProcessInfo, ReadonlyMap<string, string>>();

/** Returns the processes' total memory. Above `enoughBytes`, uses the costlier PSS, which splits shared pages. */
export function memoryBytesOf(processes: readonly ProcessInfo[], enoughBytes: number): number {
  const sum = (bytesOf: (process: ProcessInfo) => number) => processes.reduce((total, one) => total + bytesOf(one), 0);
  const residentBytes = sum((one) => one.residentBytes);
  return residentBytes <= enoughBytes ? residentBytes : sum((one) => pssBytes(one.pid) ?? residentBytesOf(one.pid));
}

/** Returns the PSS, or undefined for another user's process, one that has exited, or before Linux 4.14. */
function pssBytes(pid: number): number | undefined {
  try {
    const text = asOwnerOf(`/proc/${pid}`, () => readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'));
    const [, kib] = /^Pss:\s+([0-9]+) kB$/m.exec(text) ?? [];
    return kib === undefined ? undefined : Number(kib) * 1_024;
  } catch {
    return undefined;
  }
}

/** Rereads the value: a process that has exited since it was listed uses no memory. */
function residentBytesOf(pid: number): number {
  return readProcess(pid)?.residentBytes ?? 0;
}

/** `oom_score_adj` for jobs: the OOM killer adds half of total memory to their usage. */
export const JOB_OOM_SCORE = 500;

/** Makes the OOM killer choose this process and its future children before the node. */
export function raiseOomScore(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, String(JOB_OOM_SCORE));
  } catch {
    // The process has exited, already had a higher score, or this is not Linux.
  }
}

export function holdsOutput(pid: number): boolean {
  try {
    const directory = `/proc/${pid}/fd`;
    return asOwnerOf(directory, () =>
      readdirSync(directory).some((file) => isOutputPipe(readlinkSync(`${directory}/${file}`))),
    );
  } catch {
    // The process has exited or belongs to another user.
    return false;
  }
}

/** Also true for another user's process, which cannot be signalled. */
function processExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Signals a process, or a group if `pid` is negative. Returns false on failure. */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    process.kill(pid, name);
    return true;
  } catch {
    // ESRCH: already gone. EPERM: it has changed its user and is out of reach.
    return false;
  }
}

export function nameOfSignal(number: number): string | null {
  const found = Object.entries(constants.signals).find(([, value]) => value === number);
  return found?.[0] ?? null;
}

function readCarillonVariables(pid: number): ReadonlyMap<string, string> {
  try {
    return variablesIn(readFileSync(`/proc/${pid}/environ`, 'latin1').split('\0'));
  } catch {
    // The process has exited or belongs to another user.
    return NO_VARIABLES;
  }
}

function variablesIn(rows: readonly string[]): ReadonlyMap<string, string> {
  const variables = rows.filter((row) => row.startsWith('CARILLON_'));
  return new Map(variables.map((row) => [row.slice(0, row.indexOf('=')), row.slice(row.indexOf('=') + 1)]));
}

/** Returns undefined if there is no such process, or no /proc. */
export function readProcess(pid: number): ProcessInfo | undefined {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // The name may contain spaces and parentheses, so split after the last `)`.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    // The state and the flags are those of the main thread, which may exit before the other threads.
    const isLastThread = Number(fields[17]) <= 1;
    return {
      pid,
      name: text.slice(text.indexOf('(') + 1, text.lastIndexOf(')')),
      parent: Number(fields[1]),
      group: Number(fields[2]),
      session: Number(fields[3]),
      isZombie: (fields[0] === 'Z' || fields[0] === 'X') && isLastThread,
      isExiting: (Number(fields[6]) & PF_EXITING) !== 0 && isLastThread,
      isBusy: fields[0] === 'R' || fields[0] === 'D',
      residentBytes: Number(fields[21]) * PAGE_BYTES,
    };
  } catch {
    // The process has exited.
    return undefined;
  }
}

/** Key of the page size in the auxiliary vector (`man 3 getauxval`). */
const AT_PAGESZ = 6n;
const DEFAULT_PAGE_BYTES = 4_096;

/** The kernel's page size: 4 KiB on most machines, 16 or 64 KiB on some ARM and POWER systems. */
export const PAGE_BYTES = pageBytesOf(readAuxv());

export function pageBytesOf(auxv: Uint8Array): number {
  const numbers = new BigUint64Array(Uint8Array.from(auxv).buffer);
  const position = numbers.findIndex((key, index) => index % 2 === 0 && key === AT_PAGESZ);
  // 32-bit systems have shorter entries, so the lookup fails; they use 4 KiB pages.
  return position < 0 ? DEFAULT_PAGE_BYTES : Number(numbers[position + 1]);
}

function readAuxv(): Uint8Array {
  try {
    return readFileSync('/proc/self/auxv');
  } catch {
    // Not Linux, so the page size is not needed.
    return new Uint8Array();
  }
}

export class RunProcesses {
  readonly #execution: string;
  readonly #nodePid: string;
  leader: number | null = null;
  hasLeaderEnded = false;

  constructor(execution: string, nodePid: string) {
    this.#execution = execution;
    this.#nodePid = nodePid;
  }

  /** Asks the kernel, which knows of an exit before the launcher reports it. */
  get isLeaderRunning(): boolean {
    if (this.leader === null || this.hasLeaderEnded) return false;
    const facts = readProcess(this.leader);
    return facts === undefined ? processExists(this.leader) : !facts.isZombie;
  }

  /** Excludes processes that have left the session and lost their parent. */
  membersIn(processes: readonly ProcessInfo[]): readonly ProcessInfo[] {
    return this.leader === null || this.#isPidReused ? [] : membersOf(this.leader, processes);
  }

  allIn(processes: readonly ProcessInfo[]): readonly ProcessInfo[] {
    const started = withVariables(processes).filter((one) => isStartedBy(one, this.#execution, this.#nodePid));
    return [...new Set([...this.membersIn(processes), ...started])];
  }

  /** Whether any process is left in the leader's group. Daemons have their own groups. */
  get hasGroup(): boolean {
    return this.leader !== null && !this.#isPidReused && processExists(-this.leader);
  }

  /** Signals the group, and those of `others` that have left it. */
  signal(name: NodeJS.Signals, others: readonly ProcessInfo[] = []): void {
    if (this.leader !== null && !this.#isPidReused) signal(-this.leader, name);
    for (const { pid, group } of others) if (group !== this.leader) signal(pid, name);
  }

  /** The kernel may reuse the leader's PID once its group and session are empty. */
  get #isPidReused(): boolean {
    return this.hasLeaderEnded && this.leader !== null && processExists(this.leader);
  }
}
