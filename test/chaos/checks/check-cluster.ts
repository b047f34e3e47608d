/**
 * After all faults have ended, waits for the cluster to become idle and checks its guarantees. A fire is the recorded
 * outcome of a scheduled time.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Fire } from '../../helpers/fires.ts';
import { checkLinearizability } from '../../linearizability/checker.ts';
import type { Operation } from '../../linearizability/history.ts';
import { checkSessions } from '../../linearizability/sessions.ts';
import type { ChaosCluster } from '../cluster/chaos-cluster.ts';
import { call, type HttpReply } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';
import { STALL_MS_MAX, until } from '../cluster/wait.ts';
import type { ManualRuns } from '../workload/manual-runs.ts';
import type { RegisterLoad } from '../workload/register-load.ts';
import { BURST_JOBS, MANUAL_JOB, type ScheduledJob, type Schedules, type Start } from '../workload/schedules.ts';
import { checkEarlyStarts, checkFires, checkStarts, isOnTime } from './check-fires.ts';
import { countUndisturbed, type Disturbance, type ScheduleHistory } from './check-misses.ts';
import { checkStatistics, type StatisticsOfJob } from './check-statistics.ts';
import { mustBeLinearizable } from './guarantees.ts';

export interface CheckResults {
  readonly violations: readonly string[];
  /** Counts of scheduled times by outcome and reason. */
  readonly fires: Readonly<Record<string, number>>;
  readonly histories: readonly ScheduleHistory[];
  /** Counts of manual runs by state. */
  readonly manualRuns: Readonly<Record<string, number>>;
}

export interface CheckOptions {
  readonly cluster: ChaosCluster;
  readonly load: RegisterLoad;
  readonly manualRuns: ManualRuns;
  readonly schedules: Schedules;
  readonly disturbances: readonly Disturbance[];
  readonly wasClockAhead: boolean;
  readonly operations: () => readonly Operation[];
  readonly log: (description: string) => void;
}

/** The last scheduled times before an edit may belong to the new schedule. */
const EDIT_MARGIN_MS = 3_000;
const QUIET_MS = 1_500;

/** A check that throws counts as a violation, and the remaining checks still run. */
export async function checkCluster(options: CheckOptions): Promise<CheckResults> {
  const { cluster, load, manualRuns, schedules, operations, log } = options;
  const violations: string[] = [];
  const runCheck = async (description: string, action: () => Promise<void>): Promise<void> => {
    log(description);
    try {
      await action();
    } catch (error) {
      violations.push(`${description}: ${error instanceof Error ? error.message : String(error)}`);
    }
  };
  const [server] = cluster.servers;
  if (server === undefined) throw new Error('no server');
  let endedAtMs: ReadonlyMap<string, number> = new Map();
  await runCheck('waiting until all nodes are connected and jobs fire on time', async () => {
    await cluster.untilComplete(STALL_MS_MAX);
    const sinceMs = Date.now();
    await until('jobs fire on time', () => haveFiredOnTime(sinceMs, server, schedules));
    // After a timeout, the coverage check reports the gap.
    await until('a scheduled time passes undisturbed', () => hasUndisturbedTime(server, options)).catch(() => {});
    endedAtMs = await schedules.end();
    await until('no run is active', () => hasNoActiveRuns(server, schedules));
  });
  await runCheck('waiting until all servers have the same applied index', async () => {
    await untilQuiet(cluster);
    violations.push(...(await checkConvergence(cluster, schedules)));
  });

  await runCheck('reading every key from every server', async () => {
    await load.readAll(load.keys);
    checkOperations(operations(), violations);
  });

  const outcomes: Record<string, number> = {};
  const histories: ScheduleHistory[] = [];
  let starts: readonly Start[] = [];
  let states: Record<string, number> = {};
  await runCheck('counting scheduled times, starts and runs', async () => {
    starts = await schedules.starts();
    violations.push(...checkStarts(starts), ...checkEarlyStarts(starts, options.wasClockAhead));
    for (const job of schedules.jobs) {
      const fires = await readFires(server, job.name);
      for (const { outcome, reason, count = 1 } of fires) {
        const name = reason ? `${outcome}:${reason}` : outcome;
        outcomes[name] = (outcomes[name] ?? 0) + count;
      }
      const untilMs = (endedAtMs.get(job.name) ?? 0) - EDIT_MARGIN_MS - job.everyMs;
      const jobStarts = starts.filter((start) => start.job === job.name);
      violations.push(...checkFires({ job, fires, starts: jobStarts, untilMs }));
      const statistics = (await read(server, `/v1/jobs/${job.name}/stats`)).json as StatisticsOfJob['statistics'];
      violations.push(...checkStatistics({ job, statistics, fires, starts: jobStarts }));
      histories.push({ ...job, fires, started: new Set(jobStarts.map(({ scheduledAtMs }) => scheduledAtMs)) });
    }
    states = await checkManualRuns(server, manualRuns, starts, violations);
  });
  return { violations, histories, fires: outcomes, manualRuns: states };
}

function checkOperations(operations: readonly Operation[], violations: string[]): void {
  const verdict = checkLinearizability(operations.filter(mustBeLinearizable));
  if (verdict.type === 'violation') violations.push(`not linearizable: ${verdict.key}: ${verdict.explanation}`);
  if (verdict.type === 'unknown') violations.push(`linearizability of ${verdict.key} is unknown: search limit reached`);
  violations.push(...checkSessions(operations));
}

async function haveFiredOnTime(sinceMs: number, server: NodeProcess, schedules: Schedules): Promise<boolean> {
  for (const job of schedules.jobs) {
    // The latest burst suffices, which saves waiting for the next one.
    const fromMs = BURST_JOBS.includes(job.name) ? sinceMs - job.everyMs : sinceMs;
    if (!isOnTime(job, await readFires(server, job.name), fromMs, Date.now())) return false;
  }
  return true;
}

/** Without one, the rule for misses would have had nothing to check. Recent times may yet turn out to be disturbed. */
async function hasUndisturbedTime(server: NodeProcess, { schedules, disturbances }: CheckOptions): Promise<boolean> {
  const [job] = schedules.jobs as [ScheduledJob];
  const unknown = { kind: 'stall', fromMs: Date.now() - 10_000, toMs: Number.POSITIVE_INFINITY } as const;
  const history = { ...job, fires: await readFires(server, job.name), started: new Set<number>() };
  return countUndisturbed(history, [...disturbances, unknown]) > 0;
}

async function hasNoActiveRuns(server: NodeProcess, schedules: Schedules): Promise<boolean> {
  const busy = await read(server, '/v1/busy?consistent=true');
  if ((busy.json as readonly unknown[]).length > 0) return false;
  // A run that a node rejected is waiting for another node, and does not appear in /v1/busy.
  const manual = await read(server, `/v1/jobs/${MANUAL_JOB}/runs`);
  if (!(manual.json as readonly { readonly state: string }[]).every(({ state }) => FINISHED.has(state))) return false;
  for (const { name } of schedules.jobs) {
    if ((await readFires(server, name)).some(({ outcome }) => outcome === 'open')) return false;
  }
  return true;
}

/** Waits until all servers have the same applied index, and it has stopped changing. */
async function untilQuiet(cluster: ChaosCluster): Promise<void> {
  let previousIndexes = '';
  let sinceMs = performance.now();
  await until('all servers have the same applied index', async () => {
    const indexes = await Promise.all(cluster.servers.map((server) => appliedIndex(server)));
    const currentIndexes = indexes.join(' ');
    if (currentIndexes !== previousIndexes || new Set(indexes).size > 1 || indexes.includes(Number.NaN))
      sinceMs = performance.now();
    previousIndexes = currentIndexes;
    return performance.now() - sinceMs >= QUIET_MS;
  });
}

async function checkConvergence(cluster: ChaosCluster, schedules: Schedules): Promise<readonly string[]> {
  const violations: string[] = [];
  const paths = [
    '/v1/jobs',
    ...schedules.jobs.map(({ name }) => `/v1/jobs/${name}/runs`),
    `/v1/jobs/${MANUAL_JOB}/runs`,
  ];
  paths.push(...schedules.jobs.map(({ name }) => firesPath(name)));
  for (const path of paths) {
    const bodies = await Promise.all(cluster.servers.map(async (server) => (await read(server, path)).text));
    for (const [number, text] of bodies.entries()) {
      if (text !== bodies[0])
        violations.push(`s1 and s${number + 1} differ: ${path}: ${difference(bodies[0] ?? '', text)}`);
    }
  }
  // Poll, because a busy machine can cause an election at any time.
  await until('there is exactly one leader', async () => {
    const replies = await Promise.all(cluster.servers.map((server) => call(server, 'GET', '/v1/isleader')));
    return replies.filter((reply) => reply?.status === 200).length === 1;
  });
  return violations;
}

async function checkManualRuns(
  server: NodeProcess,
  manualRuns: ManualRuns,
  starts: readonly Start[],
  violations: string[],
): Promise<Record<string, number>> {
  const states: Record<string, number> = {};
  for (const run of manualRuns.acknowledged.values()) {
    const reply = await call(server, 'GET', `/v1/jobs/${MANUAL_JOB}/runs/${run}`, { timeoutMs: STALL_MS_MAX });
    if (reply?.status !== 200) {
      violations.push(`acknowledged run ${run} is missing: ${reply?.status} ${reply?.text}`);
      continue;
    }
    const { state } = reply.json as { readonly state: string };
    states[state] = (states[state] ?? 0) + 1;
    const startCount = starts.filter(({ execution }) => execution.startsWith(`${run}-`)).length;
    if (!FINISHED.has(state)) violations.push(`run ${run} is still ${state} in the idle cluster`);
    if (startCount > 1) violations.push(`run ${run} was started ${startCount} times`);
    if (state === 'succeeded' && startCount !== 1) violations.push(`run ${run} succeeded but was never started`);
  }
  return states;
}

const FINISHED = new Set(['succeeded', 'partially-failed', 'failed', 'cancelled', 'missed']);

async function readFires(server: NodeProcess, job: string): Promise<readonly Fire[]> {
  const fires: Fire[] = [];
  let cursor = '';
  do {
    const page = (await read(server, `${firesPath(job)}&cursor=${cursor}`)).json as {
      readonly items: readonly Fire[];
      readonly next: string | null;
    };
    fires.push(...page.items);
    cursor = page.next ?? '';
  } while (cursor !== '');
  return fires.toReversed();
}

/** Uses an explicit time range, so that the result does not depend on a server's clock. */
function firesPath(job: string): string {
  return `/v1/jobs/${job}/fires?limit=1000&from=0&to=4000000000000`;
}

async function read(server: NodeProcess, path: string): Promise<HttpReply> {
  const endMs = performance.now() + STALL_MS_MAX;
  for (;;) {
    const reply = await call(server, 'GET', path);
    if (reply?.status === 200) return reply;
    if (performance.now() > endMs) throw new Error(`${server.name} returned ${reply?.status ?? 'nothing'} for ${path}`);
    await pause(200);
  }
}

export async function appliedIndex(server: NodeProcess): Promise<number> {
  const reply = await call(server, 'GET', '/health');
  return Number((reply?.json as { readonly applied_index?: number } | undefined)?.applied_index ?? Number.NaN);
}

/** Shows the first difference between two strings, with context. */
function difference(left: string, right: string): string {
  let offset = 0;
  while (offset < left.length && left[offset] === right[offset]) offset += 1;
  const from = Math.max(0, offset - 80);
  return `…${left.slice(from, offset + 80)}… and …${right.slice(from, offset + 80)}…`;
}
