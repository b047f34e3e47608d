import { readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { isOutputPipe } from './system-pipes.ts';

/** A process of this machine, as far as limits need it. */
export interface ProcessFacts {
  readonly pid: number;
  /** Of its program, at most 15 characters. */
  readonly name: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly isZombie: boolean;
  /** It has work for a processor, or waits for a disk. */
  readonly isBusy: boolean;
  readonly residentBytes: number;
}

/** All processes; empty where there is no /proc. */
export function listProcesses(): readonly ProcessFacts[] {
  let names: string[];
  try {
    names = readdirSync('/proc');
  } catch {
    return [];
  }
  const processes: ProcessFacts[] = [];
  for (const name of names) {
    if (!/^[0-9]+$/.test(name)) continue;
    const facts = readProcess(Number(name));
    if (facts !== undefined) processes.push(facts);
  }
  return processes;
}

/**
 * What belongs to the run that `leader` leads: its session, its group, and its descendants, also those that made a
 * session of their own while their parents live. Who forks twice and leaves the session is found by `isStartedBy`.
 */
export function membersOf(leader: number, processes: readonly ProcessFacts[]): readonly ProcessFacts[] {
  const members = new Map<number, ProcessFacts>();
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

/** Whether an execution of this node has started it, directly or not. */
export function isStartedBy(process: ProcessFacts, execution: string, nodePid: string): boolean {
  return executionOf(process, nodePid) === execution;
}

/**
 * The execution that has started it, by what stands in its environment. Another cluster may have a node on the same machine, and
 * give the same ids.
 */
export function executionOf(process: ProcessFacts, nodePid: string): string | undefined {
  const marks = marksOf.get(process) ?? readMarks(process.pid);
  marksOf.set(process, marks);
  return marks.get('CARILLON_NODE_PID') === nodePid ? marks.get('CARILLON_EXECUTION') : undefined;
}

/** Reading a file for each process takes long, and many runs may ask about one list. */
const marksOf = new WeakMap<ProcessFacts, ReadonlyMap<string, string>>();

/**
 * The memory of all together. Pages that several share, as workers after a fork do, count once. The kernel takes long to add those
 * up, so it is asked only if the simple sum is above `enoughBytes`.
 */
export function memoryBytesOf(processes: readonly ProcessFacts[], enoughBytes: number): number {
  const sum = (bytesOf: (process: ProcessFacts) => number) => processes.reduce((total, one) => total + bytesOf(one), 0);
  const residentBytes = sum((one) => one.residentBytes);
  return residentBytes <= enoughBytes ? residentBytes : sum((one) => shareBytes(one.pid) ?? residentBytesOf(one.pid));
}

/** Undefined for a process of another user, before Linux 4.14, and for one that has ended since it was listed. */
function shareBytes(pid: number): number | undefined {
  try {
    const [, kib] = /^Pss:\s+([0-9]+) kB$/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1')) ?? [];
    return kib === undefined ? undefined : Number(kib) * 1_024;
  } catch {
    return undefined;
  }
}

/** As it is now: what ended after it was listed has no memory any more. */
function residentBytesOf(pid: number): number {
  return readProcess(pid)?.residentBytes ?? 0;
}

/** For `oom_score_adj`: half of the memory that there is, added to the process's own when the kernel looks for the largest. */
export const JOB_OOM_SCORE = 500;

/** If memory runs out, the kernel ends this process and its later children before the node. */
export function endBeforeNode(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, String(JOB_OOM_SCORE));
  } catch {
    // The process has ended, had a higher score already, or runs on another system than Linux.
  }
}

/** Whether a process of a run has a pipe open that takes the run's output. */
export function holdsOutput(pid: number): boolean {
  try {
    const directory = `/proc/${pid}/fd`;
    return readdirSync(directory).some((file) => isOutputPipe(readlinkSync(`${directory}/${file}`)));
  } catch {
    // It has ended, or belongs to another user.
    return false;
  }
}

/** Also one of another user, which may not be signalled. */
export function isThere(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** False if there is no such process or group (negative pid) any more. */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    process.kill(pid, name);
    return true;
  } catch {
    // ESRCH: gone already. EPERM: it has changed its user, and is out of our hands.
    return false;
  }
}

export function nameOfSignal(number: number): string | null {
  const found = Object.entries(constants.signals).find(([, value]) => value === number);
  return found?.[0] ?? null;
}

function readMarks(pid: number): ReadonlyMap<string, string> {
  try {
    const rows = readFileSync(`/proc/${pid}/environ`, 'latin1').split('\0');
    const marks = rows.filter((row) => row.startsWith('CARILLON_'));
    return new Map(marks.map((row) => [row.slice(0, row.indexOf('=')), row.slice(row.indexOf('=') + 1)]));
  } catch {
    // It ended, or belongs to another user.
    return new Map();
  }
}

/** Undefined where there is no such process, or no /proc. */
export function readProcess(pid: number): ProcessFacts | undefined {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // The name in brackets may hold blanks and brackets; what follows the last one is numbers.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    return {
      pid,
      name: text.slice(text.indexOf('(') + 1, text.lastIndexOf(')')),
      parent: Number(fields[1]),
      group: Number(fields[2]),
      session: Number(fields[3]),
      // The state is that of the main thread, which may exit before the other threads.
      isZombie: (fields[0] === 'Z' || fields[0] === 'X') && Number(fields[17]) <= 1,
      isBusy: fields[0] === 'R' || fields[0] === 'D',
      residentBytes: Number(fields[21]) * PAGE_BYTES,
    };
  } catch {
    // It ended between the two reads.
    return undefined;
  }
}

/** Key of the page size among the pairs of numbers that the kernel hands to each process (`man 3 getauxval`). */
const AT_PAGESZ = 6n;
const USUAL_BYTES = 4_096;

/** What the kernel calls a page when it counts memory: 4 KiB on most machines, 16 or 64 KiB on some of ARM and POWER. */
export const PAGE_BYTES = pageBytesOf(readPairs());

export function pageBytesOf(pairs: Uint8Array): number {
  const numbers = new BigUint64Array(Uint8Array.from(pairs).buffer);
  const place = numbers.findIndex((key, index) => index % 2 === 0 && key === AT_PAGESZ);
  // Systems of 32 bits have shorter pairs, in which nothing is found, and pages of 4 KiB.
  return place < 0 ? USUAL_BYTES : Number(numbers[place + 1]);
}

function readPairs(): Uint8Array {
  try {
    return readFileSync('/proc/self/auxv');
  } catch {
    // No Linux: memory is not counted in pages there.
    return new Uint8Array();
  }
}
