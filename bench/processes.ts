/** Reads the memory, CPU time and I/O of process trees, and the machine's CPU time, from `/proc`. Linux only. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

export interface MeasuredProcess {
  readonly name: string;
  readonly pid: number;
  /** A server's API and metrics URL. */
  readonly url?: string;
  /** A nats-server's monitoring URL. */
  readonly monitorUrl?: string;
}

export interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  readonly command: string;
  readonly residentBytes: number;
  /** User and system time, including that of reaped children. */
  readonly cpuMs: number;
}

/** Returns all processes by pid. A scan takes several milliseconds, so reuse the result for multiple trees. */
export function allProcesses(): ReadonlyMap<number, ProcessInfo> {
  const all = new Map<number, ProcessInfo>();
  for (const name of readdirSync('/proc')) {
    const info = /^[0-9]+$/.test(name) ? readProcessInfo(Number(name)) : undefined;
    if (info !== undefined) all.set(info.pid, info);
  }
  return all;
}

/** Returns the process, followed by its live descendants. */
export function processTree(root: number, all = allProcesses()): readonly ProcessInfo[] {
  const isInTree = (info: ProcessInfo): boolean => {
    if (info.pid === root) return true;
    const parent = all.get(info.parent);
    return parent !== undefined && isInTree(parent);
  };
  return [...all.values()]
    .filter(isInTree)
    .sort((left, right) => Number(right.pid === root) - Number(left.pid === root));
}

/** Returns the pids of the processes with this working directory. */
export function processesIn(directory: string): readonly number[] {
  return [...allProcesses().keys()].filter((pid) => {
    try {
      return readlinkSync(`/proc/${pid}/cwd`) === directory;
    } catch {
      // The process exited after it was listed.
      return false;
    }
  });
}

/** Resident memory without mapped files, such as Node's binary, which processes share. */
export function anonymousBytes(pid: number): number {
  try {
    return 1_024 * sumOf(`/proc/${pid}/status`, /^RssAnon:\s+(\d+)/gm);
  } catch {
    // The process has exited.
    return 0;
  }
}

/** Includes sockets and pipes. */
export function openFiles(pid: number): number {
  try {
    return readdirSync(`/proc/${pid}/fd`).length;
  } catch {
    // The process has exited.
    return 0;
  }
}

export function residentBytes(pid: number): number {
  return readProcessInfo(pid)?.residentBytes ?? 0;
}

/** Peak resident memory, including mapped files. */
export function peakResidentBytes(pid: number): number {
  return 1_024 * sumOf(`/proc/${pid}/status`, /^VmHWM:\s+(\d+)/gm);
}

export function treeCpuMs(root: number): number {
  return processTree(root).reduce((sum, { cpuMs }) => sum + cpuMs, 0);
}

export interface ResourceUsage {
  readonly cpuMs: number;
  /** Voluntary and involuntary context switches of the live threads. */
  readonly switches: number;
  /** Bytes written to storage, including pending writeback. */
  readonly writtenBytes: number;
  /** Bytes read from storage, excluding page cache hits. */
  readonly readBytes: number;
}

/** Returns cumulative counters for the process and its descendants. */
export function treeUsage(root: number): ResourceUsage {
  const usage = { cpuMs: 0, switches: 0, writtenBytes: 0, readBytes: 0 };
  for (const { pid, cpuMs } of processTree(root)) {
    usage.cpuMs += cpuMs;
    try {
      usage.writtenBytes += sumOf(`/proc/${pid}/io`, /^write_bytes: (\d+)/gm);
      usage.readBytes += sumOf(`/proc/${pid}/io`, /^read_bytes: (\d+)/gm);
      for (const thread of readdirSync(`/proc/${pid}/task`))
        usage.switches += sumOf(`/proc/${pid}/task/${thread}/status`, /ctxt_switches:\t(\d+)/g);
    } catch {
      // The process exited after it was listed.
    }
  }
  return usage;
}

export interface MachineTime {
  readonly busyMs: number;
  readonly totalMs: number;
}

/** Returns the total of all cores since boot. */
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

export function readProcessInfo(pid: number): ProcessInfo | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The command name in parentheses may itself contain parentheses.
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
    // The process exited after it was listed.
    return undefined;
  }
}
