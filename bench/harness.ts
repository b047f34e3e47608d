/**
 * The benchmark harness: parameters, the system under test (a node or a cluster), and a closed-loop load generator with
 * one connection per client.
 *
 * benchmark ──► context.open() ──► system (urls, pid) ──► closedLoop(…) ──► figure
 */
import type { ChildGroup } from './child-group.ts';
import type { Figure } from './figure.ts';
import { HttpConnection } from './http-client.ts';
import { Latencies } from './latencies.ts';
import { type MeasuredProcess, machineTime, treeCpuMs } from './processes.ts';
import type { Progress } from './progress.ts';
import type { Scale } from './scale.ts';

export const FULL_SCALE: Scale = {
  seconds: 5,
  warmUpCalls: 10_000,
  warmUpSeconds: 15,
  bestOf: 1,
  clientCounts: [1, 8, 32],
  bulkInFlight: 2_000,
  workflowsInFlight: 1_000,
  herdJobs: 1_000,
  herdEverySeconds: 5,
  herdSeconds: 60,
  putClients: 32,
  fileJobs: 20_000,
  listJobs: 10_000,
  pageJobs: 100_000,
  pageRounds: 20,
  jobCounts: [10_000, 150_000, 1_000_000],
  jobsAtOnce: 10_000,
  jobsPutSeconds: 30,
  backlogs: [10_000, 500_000, 5_000_000],
  largePayloads: 20_000,
  archivedSegments: 28_800,
  searchedRuns: 1_000_000,
  dueSchedules: 30_000,
  preparedDirectory: null,
  isFillOnly: false,
  idleSettleMs: 5_000,
  commitsInFlight: [1, 64, 256, 1_024],
  kills: 10,
  rounds: 3,
  roundSeconds: 2,
  sides: null,
  loads: null,
  baselineDirectory: null,
  keptResults: 100_000,
  loadSeconds: null,
  loadRate: null,
  workers: 10_000,
  agents: 1_000,
};

export interface SystemUnderTest {
  /** Clients are distributed over these URLs. */
  readonly urls: readonly string[];
  /** The processes that serve the load. Empty for an external cluster. */
  readonly processes: readonly MeasuredProcess[];
  /** Kills, stops and restarts processes by name. Absent if the benchmark does not control them. */
  readonly children?: Pick<ChildGroup, 'kill' | 'stop' | 'restart' | 'directory' | 'exitedChild' | 'stderrTail'>;
  close(): Promise<void>;
}

export interface BenchContext {
  readonly scale: Scale;
  readonly progress: Progress;
  /** Starts a fresh system, so that benchmarks do not affect each other. With `--url`, returns the existing cluster. */
  open(): Promise<SystemUnderTest>;
  /** Starts a fresh single node. Null when a cluster is being measured. */
  readonly startNode: ((options?: NodeOptions) => Promise<NodeProcess>) | null;
}

export type Benchmark = (context: BenchContext) => Promise<readonly Figure[]>;

export interface NodeOptions {
  readonly args?: readonly string[];
  /** The command that starts another build. */
  readonly program?: readonly string[];
  /** An existing data directory, which is kept. By default the node gets a temporary one. */
  readonly directory?: string;
}

export interface NodeProcess extends SystemUnderTest {
  readonly pid: number;
  /** Time from process start to the first API response that reports a leader. */
  readonly firstResponseMs: number;
  /** When the process was started, `performance.now()`. */
  readonly startedAtMs: number;
}

const WARM_UP_CLIENTS = 32;

export function externalCluster(urls: readonly string[]): SystemUnderTest {
  return { urls, processes: [], close: () => Promise.resolve() };
}

export function isSelected(selection: readonly string[] | null, key: string): boolean {
  return selection?.includes(key) ?? true;
}

/** Closes a system without waiting for a graceful shutdown. */
export function discard(system: SystemUnderTest): Promise<void> {
  for (const { name } of system.processes) system.children?.kill(name);
  return system.close();
}

/** Returns whether the condition became true in time. */
export async function waitFor(
  isMet: () => boolean | Promise<boolean>,
  timeoutMs: number,
  pollMs = 100,
): Promise<boolean> {
  for (const endMs = performance.now() + timeoutMs; !(await isMet()); await pause(pollMs))
    if (performance.now() > endMs) return false;
  return true;
}

/** Opens one connection per client, distributed over the system's URLs. */
export function connectTo(system: SystemUnderTest, clients: number): readonly HttpConnection[] {
  return Array.from({ length: clients }, (_none, client) => {
    return new HttpConnection(system.urls[client % system.urls.length] ?? '');
  });
}

export interface Load {
  readonly system: SystemUnderTest;
  readonly clients: number;
  readonly seconds: number;
  /** Makes one request, and throws on an unexpected response. */
  readonly call: (connection: HttpConnection) => Promise<void>;
}

/**
 * Each client sends requests serially until the time is up. Requests still in flight are awaited and counted. An
 * untimed ramp-up of a tenth of the duration comes first.
 */
export async function closedLoop(
  load: Load,
): Promise<Figure['measures'] & { readonly count: number; readonly perSecond: number }> {
  const { system, clients, seconds } = load;
  const connections = connectTo(system, clients);
  try {
    await callFor(load, connections, { milliseconds: seconds * 100, callsMax: Number.POSITIVE_INFINITY });
    const costs = watchCosts(system);
    const startedAtMs = performance.now();
    const latencies = await callFor(load, connections, {
      milliseconds: seconds * 1_000,
      callsMax: Number.POSITIVE_INFINITY,
    });
    const tookMs = performance.now() - startedAtMs;
    const { count } = latencies;
    return { perSecond: (1_000 * count) / tookMs, ...latencies.measures(), count, ...costs(count) };
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** See `Scale.warmUpCalls`. */
export async function warmUp(context: BenchContext, system: SystemUnderTest, call: Load['call']): Promise<void> {
  const { warmUpCalls, warmUpSeconds } = context.scale;
  const connections = connectTo(system, WARM_UP_CLIENTS);
  try {
    await callFor({ call }, connections, { milliseconds: warmUpSeconds * 1_000, callsMax: warmUpCalls });
  } finally {
    for (const connection of connections) connection.close();
  }
}

async function callFor(
  { call }: Pick<Load, 'call'>,
  connections: readonly HttpConnection[],
  until: { readonly milliseconds: number; readonly callsMax: number },
): Promise<Latencies> {
  const latencies = new Latencies();
  const endMs = performance.now() + until.milliseconds;
  let started = 0;
  const client = async (connection: HttpConnection) => {
    // Make at least one call, because costs are divided by the number of calls.
    for (let startedAtMs = performance.now(); (startedAtMs < endMs || started === 0) && started < until.callsMax;) {
      started += 1;
      await call(connection);
      const nowMs = performance.now();
      latencies.add(nowMs - startedAtMs);
      startedAtMs = nowMs;
    }
  };
  await Promise.all(connections.map(client));
  return latencies;
}

/** Returns a counter for generating unique names. */
export function countFromZero(): () => number {
  let number = 0;
  return () => number++;
}

/** Starts measuring CPU time. The returned function reports the cost per call since then. */
export function watchCosts(
  system: SystemUnderTest,
): (calls: number) => Pick<Figure['measures'], 'nodeCpuUs' | 'clientCpuUs' | 'othersCpuPercent'> {
  const machine = machineTime();
  const client = process.cpuUsage();
  const totalCpuMs = () => system.processes.reduce((sum, { pid }) => sum + treeCpuMs(pid), 0);
  const isLocal = system.processes.length > 0;
  const nodeMs = totalCpuMs();
  return (calls) => {
    const { user, system: kernel } = process.cpuUsage(client);
    const clientMs = (user + kernel) / 1_000;
    const usedMs = totalCpuMs() - nodeMs;
    const now = machineTime();
    const othersMs = Math.max(0, now.busyMs - machine.busyMs - clientMs - usedMs);
    return {
      ...(!isLocal ? {} : { nodeCpuUs: (1_000 * usedMs) / calls }),
      clientCpuUs: (1_000 * clientMs) / calls,
      othersCpuPercent: (100 * othersMs) / Math.max(1, now.totalMs - machine.totalMs),
    };
  };
}

/** Repeats a measurement, and returns the result with the highest throughput. */
export async function bestOf<Result extends { readonly perSecond?: number }>(
  times: number,
  measure: (attempt: number) => Promise<Result>,
): Promise<Result> {
  let best = await measure(0);
  for (let attempt = 1; attempt < times; attempt += 1) {
    const next = await measure(attempt);
    if ((next.perSecond ?? 0) > (best.perSecond ?? 0)) best = next;
  }
  return best;
}

/** Formats a label suffix such as `8 clients`. */
export function clientsText(clients: number): string {
  return clients === 1 ? '1 client' : `${clients} clients`;
}

export function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}
