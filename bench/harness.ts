/**
 * Where the load goes: a node or a cluster, by its URLs. And how the load is made: clients that each have one connection and
 * make one call after another.
 *
 *   question ──► context.open() ──► target (urls, pid) ──► closedLoop(…) ──► figure
 */
import type { ChildGroup } from './child-group.ts';
import type { Figure } from './figure.ts';
import { HttpConnection } from './http-client.ts';
import { Latencies } from './latencies.ts';
import { machineTime, treeCpuMs } from './processes.ts';
import type { Progress } from './progress.ts';

/** How much of everything; tests take little. */
export interface Scale {
  /** Of each timed figure. */
  readonly seconds: number;
  /**
   * Before the first timed figure of a node it gets so many calls, or as many as fit into the seconds: V8 compiles the
   * hot paths over the first thousands, and a node runs for months.
   */
  readonly warmUpCalls: number;
  readonly warmUpSeconds: number;
  /** A timed figure is measured so often and the best is kept, with a note: for machines that do other things too. */
  readonly bestOf: number;
  readonly clientCounts: readonly number[];
  readonly bulkInFlight: number;
  readonly workflowsInFlight: number;
  readonly herdJobs: number;
  readonly herdEverySeconds: number;
  readonly herdSeconds: number;
  readonly putClients: number;
  readonly fileJobs: number;
  readonly listJobs: number;
  /** With ten runs each. */
  readonly pageJobs: number;
  /** Each page is asked for so often, with other words each time. */
  readonly pageRounds: number;
  /** Stored, and not due: the question `jobs` asks the same of each, and `delayed` has as many delayed runs as the last says. */
  readonly jobCounts: readonly number[];
  /** So many more are put together, and fall due together. */
  readonly jobsAtOnce: number;
  /** Within so many seconds they are put. */
  readonly jobsPutSeconds: number;
  /** Waiting runs of one job. `backlog` compares each size with no backlog. */
  readonly backlogs: readonly number[];
  /** The stored runs and the servers of `format-switch`. */
  readonly switchRuns: number;
  readonly switchServers: number;
  /** Keeps the filled clusters of `backlog` and `format-switch` for later measurements. Null: they are temporary. */
  readonly preparedDirectory: string | null;
  /** Fill these clusters, and measure nothing. */
  readonly isFillOnly: boolean;
  readonly idleSettleMs: number;
  readonly commitsInFlight: readonly number[];
  /** How often the leader is killed, and as often halted. */
  readonly kills: number;
  /** How often each side of a comparison is measured, in turns. */
  readonly rounds: number;
  /** Of each timed figure in them. */
  readonly roundSeconds: number;
  /** The systems and loads of a comparison. Null selects all. */
  readonly sides: readonly string[] | null;
  readonly loads: readonly string[] | null;
  /** A built checkout of another version, to compare with. */
  readonly baselineDirectory: string | null;
  /** The results that a queue keeps, where retention is measured. */
  readonly keptResults: number;
  /** Override the duration and the runs per second of `production` and `soak`. */
  readonly loadSeconds: number | null;
  readonly loadRate: number | null;
  readonly workers: number;
  readonly agents: number;
}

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
  switchRuns: 100_000,
  switchServers: 3,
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

export interface MeasuredProcess {
  readonly name: string;
  readonly pid: number;
  /** Of a server's API, which also has its metrics. */
  readonly url?: string;
  /** Where a nats-server tells its counts. */
  readonly monitorUrl?: string;
}

export interface Target {
  /** Clients spread over them. */
  readonly urls: readonly string[];
  /** That serve the load, as far as they are ours to look at: of one node, or of a whole cluster. */
  readonly processes: readonly MeasuredProcess[];
  /** Kills or stops a process by its name, and starts it again with its data; missing where they are not ours. */
  readonly children?: Pick<ChildGroup, 'kill' | 'stop' | 'restart' | 'directory' | 'endedEarly' | 'words'>;
  close(): Promise<void>;
}

export interface BenchContext {
  readonly scale: Scale;
  readonly progress: Progress;
  /** A fresh node, so that no question leaves anything to the next; of a running cluster always the same. */
  open(): Promise<Target>;
  /** A fresh node even where a running cluster is measured; null where there can be none. */
  readonly startNode: ((options?: NodeOptions) => Promise<NodeProcess>) | null;
}

export type Question = (context: BenchContext) => Promise<readonly Figure[]>;

export interface NodeOptions {
  readonly args?: readonly string[];
  /** The command that starts another build. */
  readonly program?: readonly string[];
  /** With data that others have made, and that stays: by default it is new, and goes with the node. */
  readonly directory?: string;
}

export interface NodeProcess extends Target {
  readonly pid: number;
  /** From the start of the process to the first answer on `/livez`. */
  readonly firstAnswerMs: number;
  /** When the process was started, `performance.now()`. */
  readonly startedAtMs: number;
}

const WARM_UP_CLIENTS = 32;

export function runningCluster(urls: readonly string[]): Target {
  return { urls, processes: [], close: () => Promise.resolve() };
}

export function isSelected(selection: readonly string[] | null, key: string): boolean {
  return selection?.includes(key) ?? true;
}

/** Closes a target without waiting for a graceful shutdown. */
export function discard(target: Target): Promise<void> {
  for (const { name } of target.processes) target.children?.kill(name);
  return target.close();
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

/** One connection for each client, spread over the target's URLs. */
export function connectTo(target: Target, clients: number): readonly HttpConnection[] {
  return Array.from({ length: clients }, (_none, client) => {
    return new HttpConnection(target.urls[client % target.urls.length] ?? '');
  });
}

export interface Load {
  readonly target: Target;
  readonly clients: number;
  readonly seconds: number;
  /** One call; throws when the answer is not what it should be. */
  readonly call: (connection: HttpConnection) => Promise<void>;
}

/**
 * Each client makes one call after another until the time is over; what runs then is waited for and counted. Before the
 * time begins there is a settling of a tenth of it that is not counted.
 */
export async function closedLoop(
  load: Load,
): Promise<Figure['measures'] & { readonly count: number; readonly perSecond: number }> {
  const { target, clients, seconds } = load;
  const connections = connectTo(target, clients);
  try {
    await callFor(load, connections, { milliseconds: seconds * 100, callsMax: Number.POSITIVE_INFINITY });
    const costs = watchCosts(target);
    const beganMs = performance.now();
    const latencies = await callFor(load, connections, {
      milliseconds: seconds * 1_000,
      callsMax: Number.POSITIVE_INFINITY,
    });
    const tookMs = performance.now() - beganMs;
    const { count } = latencies;
    return { perSecond: (1_000 * count) / tookMs, ...latencies.measures(), count, ...costs(count) };
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** See `Scale.warmUpCalls`. */
export async function warmUp(context: BenchContext, target: Target, call: Load['call']): Promise<void> {
  const { warmUpCalls, warmUpSeconds } = context.scale;
  const connections = connectTo(target, WARM_UP_CLIENTS);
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
  let begun = 0;
  const client = async (connection: HttpConnection) => {
    // One call at least: costs are told for each.
    for (let beganMs = performance.now(); (beganMs < endMs || begun === 0) && begun < until.callsMax; ) {
      begun += 1;
      await call(connection);
      const nowMs = performance.now();
      latencies.add(nowMs - beganMs);
      beganMs = nowMs;
    }
  };
  await Promise.all(connections.map(client));
  return latencies;
}

/** Numbers for what must not be repeated. */
export function countFromZero(): () => number {
  let number = 0;
  return () => number++;
}

/** Call the result to learn what was spent since, for each of so many calls. */
export function watchCosts(
  target: Target,
): (calls: number) => Pick<Figure['measures'], 'nodeCpuUs' | 'clientCpuUs' | 'othersCpuPercent'> {
  const machine = machineTime();
  const client = process.cpuUsage();
  const spentMs = () => target.processes.reduce((sum, { pid }) => sum + treeCpuMs(pid), 0);
  const isOurs = target.processes.length > 0;
  const nodeMs = spentMs();
  return (calls) => {
    const { user, system } = process.cpuUsage(client);
    const clientMs = (user + system) / 1_000;
    const usedMs = spentMs() - nodeMs;
    const now = machineTime();
    const othersMs = Math.max(0, now.busyMs - machine.busyMs - clientMs - usedMs);
    return {
      ...(!isOurs ? {} : { nodeCpuUs: (1_000 * usedMs) / calls }),
      clientCpuUs: (1_000 * clientMs) / calls,
      othersCpuPercent: (100 * othersMs) / Math.max(1, now.totalMs - machine.totalMs),
    };
  };
}

/** Measures `scale.bestOf` times and keeps what is best by throughput. */
export async function bestOf<Measured extends { readonly perSecond?: number }>(
  times: number,
  measure: (attempt: number) => Promise<Measured>,
): Promise<Measured> {
  let best = await measure(0);
  for (let attempt = 1; attempt < times; attempt += 1) {
    const next = await measure(attempt);
    if ((next.perSecond ?? 0) > (best.perSecond ?? 0)) best = next;
  }
  return best;
}

/** The rest of a label: `8 clients`. */
export function clientsText(clients: number): string {
  return clients === 1 ? '1 client' : `${clients} clients`;
}

export function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}
