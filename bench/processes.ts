/** What the kernel says of processes: memory and time of a whole tree, and how busy the machine is. Linux only. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

export interface ProcessFacts {
  readonly pid: number;
  readonly parent: number;
  readonly command: string;
  readonly residentBytes: number;
  /** User and system time of the process and of its children that have ended and were waited for. */
  readonly cpuMs: number;
}

/** By their ids. Who looks at several trees reads them once: each time costs some milliseconds. */
export function allProcesses(): ReadonlyMap<number, ProcessFacts> {
  const all = new Map<number, ProcessFacts>();
  for (const name of readdirSync('/proc')) {
    const facts = /^[0-9]+$/.test(name) ? readFacts(Number(name)) : undefined;
    if (facts !== undefined) all.set(facts.pid, facts);
  }
  return all;
}

/** The process and all that descend from it, itself first; without those that are gone. */
export function processTree(root: number, all = allProcesses()): readonly ProcessFacts[] {
  const isInside = (facts: ProcessFacts): boolean => {
    if (facts.pid === root) return true;
    const parent = all.get(facts.parent);
    return parent !== undefined && isInside(parent);
  };
  return [...all.values()]
    .filter(isInside)
    .sort((left, right) => Number(right.pid === root) - Number(left.pid === root));
}

/** Those that work in the directory. */
export function processesIn(directory: string): readonly number[] {
  return [...allProcesses().keys()].filter((pid) => {
    try {
      return readlinkSync(`/proc/${pid}/cwd`) === directory;
    } catch {
      // It has ended since the list was made.
      return false;
    }
  });
}

/** Resident memory without mapped files, such as Node's binary, which processes share. */
export function anonymousBytes(pid: number): number {
  try {
    return 1_024 * sumOf(`/proc/${pid}/status`, /^RssAnon:\s+(\d+)/gm);
  } catch {
    // It has ended.
    return 0;
  }
}

export function residentBytes(pid: number): number {
  return readFacts(pid)?.residentBytes ?? 0;
}

/** The most resident memory that the process has had, including mapped files. */
export function peakResidentBytes(pid: number): number {
  return 1_024 * sumOf(`/proc/${pid}/status`, /^VmHWM:\s+(\d+)/gm);
}

export function treeCpuMs(root: number): number {
  return processTree(root).reduce((sum, { cpuMs }) => sum + cpuMs, 0);
}

export interface Work {
  readonly cpuMs: number;
  /** How often a thread gave up its processor, or lost it; those of threads that have ended are forgotten. */
  readonly switches: number;
  /** That went to a disk, or will. */
  readonly writtenBytes: number;
  /** That came from a disk, and not from memory. */
  readonly readBytes: number;
}

/** Of the process and all that descend from it, since they began. */
export function treeWork(root: number): Work {
  const work = { cpuMs: 0, switches: 0, writtenBytes: 0, readBytes: 0 };
  for (const { pid, cpuMs } of processTree(root)) {
    work.cpuMs += cpuMs;
    try {
      work.writtenBytes += sumOf(`/proc/${pid}/io`, /^write_bytes: (\d+)/gm);
      work.readBytes += sumOf(`/proc/${pid}/io`, /^read_bytes: (\d+)/gm);
      for (const thread of readdirSync(`/proc/${pid}/task`))
        work.switches += sumOf(`/proc/${pid}/task/${thread}/status`, /ctxt_switches:\t(\d+)/g);
    } catch {
      // It has ended since the list was made.
    }
  }
  return work;
}

export interface MachineTime {
  readonly busyMs: number;
  readonly totalMs: number;
}

/** Of all cores together, since boot. */
export function machineTime(): MachineTime {
  const [line = ''] = readFileSync('/proc/stat', 'utf8').split('\n', 1);
  const fields = line.trim().split(/ +/).slice(1, 9).map(Number);
  const totalMs = fields.reduce((sum, ticks) => sum + ticks, 0) * TICK_MS;
  const idleMs = ((fields[3] ?? 0) + (fields[4] ?? 0)) * TICK_MS;
  return { busyMs: totalMs - idleMs, totalMs };
}

/** USER_HZ is 100 on every Linux that Node runs on. */
const TICK_MS = 10;
const PAGE_BYTES = 4_096;

function sumOf(path: string, pattern: RegExp): number {
  return [...readFileSync(path, 'utf8').matchAll(pattern)].reduce((sum, [, value]) => sum + Number(value), 0);
}

function readFacts(pid: number): ProcessFacts | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The name in parentheses may hold anything, parentheses too.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const ticks = [11, 12, 13, 14].reduce((sum, field) => sum + Number(fields[field]), 0);
    return {
      pid,
      parent: Number(fields[1]),
      command: readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim(),
      residentBytes: Number(fields[21]) * PAGE_BYTES,
      cpuMs: ticks * TICK_MS,
    };
  } catch {
    // It ended between the listing and the look.
    return undefined;
  }
}
