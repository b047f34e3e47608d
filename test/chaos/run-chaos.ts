/** One chaos run: starts a cluster, applies load and faults, waits for recovery, and checks the results. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { History, writeHistory } from '../linearizability/history.ts';
import { streamFor } from '../sim/draw.ts';
import { checkCluster } from './checks/check-cluster.ts';
import { ChaosCluster } from './cluster/chaos-cluster.ts';
import { call } from './cluster/http.ts';
import { detectMachine, missingFaults } from './cluster/machine.ts';
import { Faults } from './faults/faults.ts';
import { FAULT_KINDS, planFaults } from './faults/plan.ts';
import type { ChaosOptions } from './options.ts';
import type { ChaosReport } from './report.ts';
import { ManualRuns } from './workload/manual-runs.ts';
import { CLIENTS, RegisterLoad } from './workload/register-load.ts';
import { MANUAL_JOB, Schedules } from './workload/schedules.ts';

export interface RunContext {
  readonly directory: string;
  readonly commit: string;
  readonly log: (message: string) => void;
}

/** Selects the workload's random streams. Faults use a separate one. */
const FIRST_CLIENT_STREAM = 110;

export async function runChaos(options: ChaosOptions, { directory, commit, log }: RunContext): Promise<ChaosReport> {
  const machine = await detectMachine();
  const missing = missingFaults(machine, options.natsServers);
  const requestedFaults = options.faults ?? FAULT_KINDS;
  const loadMs = options.minutes * 60_000;
  // Filter after planning, so that a seed gives the same plan on machines that lack some faults.
  const plan = planFaults({ seed: options.seed, loadMs, kinds: requestedFaults }).filter(
    ({ kind }) => !missing.has(kind),
  );
  const violations: string[] = [];
  let loadStartMs = performance.now();
  const elapsedMs = (): number => performance.now() - loadStartMs;
  const reportViolation = (text: string): void => {
    violations.push(`at ${(elapsedMs() / 1_000).toFixed(1)} s: ${text}`);
    log(`VIOLATION ${text}`);
  };

  log(`forming ${options.servers} servers`);
  const cluster = await ChaosCluster.start({
    machine,
    servers: options.servers,
    natsServers: options.natsServers,
    directory,
    onUnexpectedExit: (node, { code, signal }) =>
      reportViolation(`${node} exited unexpectedly with ${signal ?? `exit code ${code}`}`),
  });
  const { servers } = cluster;
  const schedules = new Schedules(directory, servers);
  await schedules.put();
  const termBefore = await highestTerm(cluster);

  log(`load for ${options.minutes} minutes, ${plan.length} faults`);
  loadStartMs = performance.now();
  const history = new History(elapsedMs);
  const shouldStop = (): boolean => elapsedMs() >= loadMs;
  const randomOf = (client: number) => streamFor(options.seed, FIRST_CLIENT_STREAM + client);
  const load = new RegisterLoad({ servers, history, randomOf, shouldStop });
  const manualRuns = new ManualRuns({
    servers,
    job: MANUAL_JOB,
    random: randomOf(CLIENTS + 1),
    shouldStop,
    onViolation: reportViolation,
  });
  const faults = new Faults({ cluster, strace: machine.strace, directory, elapsedMs, onViolation: reportViolation });
  await Promise.all([
    load.run(),
    manualRuns.run(),
    ...plan.map(async (fault) => {
      await pause(fault.atMs);
      log(`${(elapsedMs() / 1_000).toFixed(1)} s: ${fault.kind}`);
      await faults.inject(fault);
    }),
  ]);

  const operations = () => history.operations();
  const results = await checkCluster({ cluster, load, manualRuns, schedules, operations, log });
  const terms = (await highestTerm(cluster)) - termBefore;
  await writeFile(join(directory, 'history.jsonl'), writeHistory(operations()));
  await cluster.close();
  return {
    options,
    commit,
    loadMs,
    faults: faults.records,
    leftOut: Object.fromEntries([...missing].filter(([kind]) => requestedFaults.includes(kind))),
    registers: load.counts,
    handRuns: {
      acknowledged: manualRuns.acknowledged.size,
      unknown: manualRuns.unknown,
      states: results.manualRuns,
    },
    fires: { count: results.fires, outcomes: results.outcomes, starts: results.starts },
    terms,
    checkerWork: results.checkerWork,
    violations: [...violations, ...results.violations],
  };
}

async function highestTerm(cluster: ChaosCluster): Promise<number> {
  const terms = await Promise.all(
    cluster.servers.map(async (server) => {
      const reply = await call(server, 'GET', '/health', { timeoutMs: 2_000 });
      return Number((reply?.json as { readonly term?: number } | undefined)?.term ?? 0);
    }),
  );
  return Math.max(...terms);
}
