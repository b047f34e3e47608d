/** Reads each thread's CPU and run queue time from the kernel's scheduler statistics, with sub-microsecond resolution. */
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { allProcesses, type MeasuredProcess, machineTime, type ProcessInfo, processTree } from '../processes.ts';
import type { Thread } from './traces.ts';

/** `host` spawns job processes, `jobs` are those processes, and `rest` is the node's remaining threads. */
export type ThreadGroup = 'main' | 'consensus' | 'rest' | 'host' | 'jobs';

export interface Time {
  /** Time running on a CPU. */
  readonly busyMs: number;
  /** Time runnable but waiting for a CPU. */
  readonly queuedMs: number;
}

/** Cumulative times, keyed by `PROCESS WORKER`. The key `machine` has the mean of all cores. */
export type Times = Readonly<Record<string, Time>>;

export function readTimes(processes: readonly MeasuredProcess[], knownThreads: readonly Thread[]): Times {
  const times = new Map<string, Time>([
    ['machine', { busyMs: machineTime().busyMs / availableParallelism(), queuedMs: 0 }],
  ]);
  const add = (name: string, group: ThreadGroup, { busyMs, queuedMs }: Time) => {
    const previous = times.get(`${name} ${group}`) ?? ZERO_TIME;
    times.set(`${name} ${group}`, { busyMs: previous.busyMs + busyMs, queuedMs: previous.queuedMs + queuedMs });
  };
  const all = allProcesses();
  for (const { name, pid } of processes) {
    for (const { tid, time } of threadsOf(pid))
      add(name, knownThreads.find((thread) => thread.pid === pid && thread.tid === tid)?.name ?? 'rest', time);
    for (const child of processTree(pid, all)) {
      if (child.pid === pid) continue;
      const hostTimes = isHost(child) ? threadsOf(child.pid).map(({ time }) => time) : [];
      for (const time of hostTimes) add(name, 'host', time);
      // The CPU time of exited jobs is included in that of the host that reaped them.
      const hostMs = hostTimes.reduce((sum, { busyMs }) => sum + busyMs, 0);
      add(name, 'jobs', { busyMs: child.cpuMs - hostMs, queuedMs: 0 });
    }
  }
  return Object.fromEntries(times);
}

export function timesBetween(before: Times, after: Times): Times {
  return Object.fromEntries(
    Object.entries(after).map(([name, { busyMs, queuedMs }]) => {
      const previous = before[name] ?? ZERO_TIME;
      return [
        name,
        { busyMs: Math.max(0, busyMs - previous.busyMs), queuedMs: Math.max(0, queuedMs - previous.queuedMs) },
      ];
    }),
  );
}

const ZERO_TIME: Time = { busyMs: 0, queuedMs: 0 };

const isHost = ({ command }: ProcessInfo) => command.includes('/shell-host.worker.js');

export function threadsOf(pid: number): readonly { readonly tid: number; readonly time: Time }[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((tid) => {
      const [busyNs, queuedNs] = readFileSync(`/proc/${pid}/task/${tid}/schedstat`, 'utf8').split(' ').map(Number);
      return { tid: Number(tid), time: { busyMs: (busyNs ?? 0) / 1e6, queuedMs: (queuedNs ?? 0) / 1e6 } };
    });
  } catch {
    // The process exited after it was listed.
    return [];
  }
}
