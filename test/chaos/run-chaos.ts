/** One seed: starts a cluster, applies load and faults, waits for recovery, checks the results, and restores the backups. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { History, writeHistory } from '../linearizability/history.ts';
import { streamFor } from '../sim/draw.ts';
import { LANGUAGES } from './applications/application.ts';
import { checkCluster } from './checks/check-cluster.ts';
import { checkLedger } from './checks/check-ledger.ts';
import { checkMisses, countUndisturbed } from './checks/check-misses.ts';
import { checkQueueSchedule } from './checks/check-queue-schedules.ts';
import { expectedFailureOf } from './checks/expected-failures.ts';
import type { FinalState, Finding } from './checks/ledger.ts';
import { ChaosCluster } from './cluster/chaos-cluster.ts';
import { call } from './cluster/http.ts';
import { detectMachine, missingFaults } from './cluster/machine.ts';
import { knownLevelOf, restartWith, untilNewestLevel } from './cluster/upgrade.ts';
import { STALL_MS_MAX } from './cluster/wait.ts';
import { injectAimedFaults } from './faults/aimed.ts';
import { Disturbances } from './faults/disturbances.ts';
import { Faults } from './faults/faults.ts';
import { FAULT_KINDS, planCluster, planFaults } from './faults/plan.ts';
import type { ChaosOptions } from './options.ts';
import type { ChaosReport } from './report.ts';
import { ApprovalLoad } from './workload/approvals.ts';
import { checkArchive } from './workload/archive.ts';
import { type Backup, checkBackup, takeBackup, takeIdleBackup } from './workload/backups.ts';
import type { Coverage } from './workload/coverage.ts';
import { readFinalState, runRemainingWork } from './workload/drain.ts';
import { stopIncidentReports } from './workload/incident-receiver.ts';
import { readOutsideScope } from './workload/isolation.ts';
import { ManualRuns } from './workload/manual-runs.ts';
import { RepairLoad } from './workload/mixed-repairs.ts';
import { QueueSchedules } from './workload/queue-schedules.ts';
import { CLIENTS, RegisterLoad } from './workload/register-load.ts';
import { countBursts, MANUAL_JOB, Schedules } from './workload/schedules.ts';
import { createTeam, createWorld } from './workload/set-up.ts';
import { TeamLoad } from './workload/team-load.ts';
import { TypedLoad } from './workload/typed-work.ts';

export interface RunContext {
  readonly directory: string;
  /** Built checkouts: the one under test, and the one from which seeds may upgrade. */
  readonly build: string;
  readonly release: string | null;
  readonly commit: string;
  readonly log: (message: string) => void;
}

/** Select the workload's random streams. Faults use a separate one. */
const FIRST_CLIENT_STREAM = 110;
const FIRST_TEAM_STREAM = 120;

export async function runChaos(options: ChaosOptions, context: RunContext): Promise<ChaosReport> {
  const { directory, build, commit, log } = context;
  const { seed, rollsBack } = options;
  const machine = await detectMachine();
  const missing = missingFaults(machine, options.natsServers);
  const kinds = options.faults ?? FAULT_KINDS;
  const loadMs = options.minutes * 60_000;
  // Filter after planning, so that a seed gives the same plan on machines that lack some faults.
  const plan = planFaults({ seed, loadMs, kinds }).filter(({ kind }) => !missing.has(kind));
  const { upgradeAtMs, backupAtMs, ...limits } = planCluster(seed, loadMs);
  const release = upgradeAtMs === null && !rollsBack ? null : context.release;
  const rollbackBuild = rollsBack ? release : null;
  const violations: string[] = [];
  let loadStartMs = performance.now();
  const elapsedMs = (): number => performance.now() - loadStartMs;
  const onViolation = (text: string): void => {
    violations.push(`cluster: at ${(elapsedMs() / 1_000).toFixed(1)} s: ${text}`);
    log(`VIOLATION ${text}`);
  };

  log(`forming ${options.servers} servers`);
  const cluster = await ChaosCluster.start({
    ...limits,
    machine,
    build: release ?? build,
    heldLevel: rollbackBuild === null ? null : await knownLevelOf(rollbackBuild),
    servers: options.servers,
    natsServers: options.natsServers,
    directory,
    onUnexpectedExit: (node, { code, signal }) =>
      onViolation(`${node} exited unexpectedly with ${signal ?? `exit code ${code}`}`),
  });
  const { servers } = cluster;
  const level = await knownLevelOf(rollbackBuild ?? build);
  const world = await createWorld(cluster, { build, directory, hasOldNodes: release !== null, rollbackBuild, level });
  const { admin, ledger, coverage } = world;
  const urls = [...cluster.clientRelays.keys()];
  const teams = await Promise.all(
    LANGUAGES.map((name, number) =>
      createTeam(world, name, urls, streamFor(seed, FIRST_TEAM_STREAM + number), seed + number),
    ),
  );
  const applications = teams.map((team) => team.options.application);
  const approvals = new ApprovalLoad(world);
  await approvals.put();
  const repairs = new RepairLoad(world, streamFor(seed, FIRST_CLIENT_STREAM + CLIENTS + 2));
  await repairs.put();
  const typed = await TypedLoad.start(world, urls);
  const disturbances = new Disturbances();
  void disturbances.watch(servers, cluster.agents);
  const schedules = new Schedules(directory, servers);
  await schedules.put();
  const queueSchedules = new QueueSchedules(world);
  await queueSchedules.put();

  log(`load for ${options.minutes} minutes, ${plan.length} faults`);
  loadStartMs = performance.now();
  const history = new History(elapsedMs);
  const operations = () => history.operations();
  const shouldStop = (): boolean => elapsedMs() >= loadMs && !world.hasOldNodes;
  const randomOf = (client: number) => streamFor(seed, FIRST_CLIENT_STREAM + client);
  const load = new RegisterLoad({ servers, history, randomOf, shouldStop });
  const manualRuns = new ManualRuns({
    servers,
    job: MANUAL_JOB,
    random: randomOf(CLIENTS + 1),
    shouldStop,
    onViolation,
  });
  const teamLoad = new TeamLoad(world, teams, seed);
  const faults = new Faults({ cluster, applications, strace: machine.strace, directory, elapsedMs, onViolation });
  const backups: Backup[] = [];
  const findings: Finding[] = [];
  let state: FinalState | undefined;
  const backUp = async (name: string): Promise<void> => void backups.push(await takeBackup(world, name));
  const at = async (atMs: number | null, description: string, action: () => Promise<void>): Promise<void> => {
    if (atMs === null) return;
    await pause(atMs);
    log(description);
    await action();
  };

  try {
    await Promise.all([
      load.run(),
      manualRuns.run(),
      approvals.run(shouldStop),
      repairs.run(shouldStop),
      typed.run(shouldStop),
      teamLoad.run(shouldStop),
      ...plan.map((fault) =>
        at(fault.atMs, fault.kind, () => disturbances.during(fault.kind, () => faults.inject(fault))),
      ),
      at(backupAtMs, 'backup', () => backUp('backup-under-faults')),
      at(release === null ? null : (upgradeAtMs ?? 0), 'rolling upgrade', async () => {
        await disturbances.during('restarts', () => restartWith(cluster.nodes, build));
        await untilNewestLevel(admin, rollbackBuild ?? build);
        world.hasOldNodes = false;
        coverage.add('checked', 'upgrades');
      }),
    ]);
    log('waiting until work resumes');
    await cluster.untilComplete(STALL_MS_MAX);
    findings.push(...(await teamLoad.checkResumption()));
    for (const name of await injectAimedFaults({ cluster, teams, disturbances }, log)) coverage.add('aimed', name);
    const faultsEndMs = Date.now();
    log(`taking the remaining steps: ${teamLoad.uncoveredSteps().join(' ') || 'none'}`);
    await Promise.all([teamLoad.complete(), ...[approvals, repairs, typed].map((one) => one?.run(() => true))]);
    log('reading outside the scopes');
    await Promise.all(teams.map((team, index) => readOutsideScope(team, teams.at(index - 1) ?? team)));
    await queueSchedules.end(faultsEndMs);
    log('backing up full queues');
    await teamLoad.withFullBacklogs(() => backUp('backup-of-full-queues'));
    if (rollbackBuild !== null) {
      log('rolling back under load');
      world.hasOldNodes = true;
      let isOver = false;
      const rollback = disturbances
        .during('restarts', () => restartWith(cluster.nodes.toReversed(), rollbackBuild))
        .finally(() => {
          isOver = true;
        });
      await Promise.all([rollback, teamLoad.run(() => isOver), typed.run(() => isOver)]);
      await cluster.untilComplete(STALL_MS_MAX);
      findings.push(...(await teamLoad.checkResumption()));
      coverage.add('checked', 'rollbacks');
    }
    await stopIncidentReports(world);
    const wasClockWrong = plan.some(({ kind }) => kind.startsWith('clock-'));
    findings.push(...(await typed.check(wasClockWrong)));
    const results = await checkCluster({
      cluster,
      load,
      manualRuns,
      schedules,
      disturbances: disturbances.records,
      wasClockAhead: plan.some(({ kind }) => kind === 'clock-ahead'),
      operations,
      log,
    });
    disturbances.stop();
    coverage.add('checked', 'bursts', countBursts(await schedules.starts()));
    violations.push(...results.violations.map((text) => `cluster: ${text}`));
    const queueHistories = await queueSchedules.histories(faultsEndMs);
    findings.push(...queueHistories.flatMap(checkQueueSchedule));
    for (const history of [...results.histories, ...queueHistories]) {
      findings.push(...checkMisses(history, disturbances.records));
      coverage.add('checked', 'undisturbed-times', countUndisturbed(history, disturbances.records));
    }
    log('backing up the idle cluster');
    // It is restored first, before the other restores add stream messages.
    backups.unshift(await takeIdleBackup(world));
    log('running the delayed and failed work');
    world.witness.endFailures();
    await runRemainingWork(admin, teams, ledger);
    state = await readFinalState(admin, teams, ledger);
    findings.push(...checkLedger(ledger, state), ...(await approvals.check()), ...(await repairs.check()));
    for (const application of applications) application.kill();
    for await (const finding of checkArchive(world, backups)) findings.push(finding);
    await cluster.close();
    const hasFailed = (): boolean =>
      violations.length > 0 || findings.some((one) => expectedFailureOf(one) === undefined);
    for (const backup of backups) {
      // The checks of a restore rely on a correct history.
      if (hasFailed()) break;
      log(`restoring ${backup.name}`);
      findings.push(...(await checkBackup(world, teams, state, backup, cluster.jetStream.url)));
    }
    await cluster.jetStream.stop();
    coverage.addLedger(ledger, state);
    coverage.addAll('registers', { ...load.counts });
    coverage.addAll('manual', results.manualRuns);
    coverage.addAll('fires', results.fires);
    coverage.add('checked', 'faults', faults.records.filter(({ target }) => target !== null).length);
    if (!hasFailed()) violations.push(...coverageViolations(teamLoad, coverage));
  } catch (error) {
    const health = await Promise.all(servers.map(async (server) => (await call(server, 'GET', '/health'))?.text));
    violations.push(`aborted: ${error instanceof Error ? error.stack : error}\nhealth: ${health.join(' ')}`);
  }

  await writeFile(join(directory, 'history.jsonl'), writeHistory(operations()));
  await typed.save();
  const settings = {
    ...limits,
    teams: teams.map(({ options: { jobs, application } }) => ({ ...application.options, jobs })),
  };
  const times = { originMs: performance.timeOrigin, loadStartMs };
  await writeFile(
    join(directory, 'ledger.json'),
    JSON.stringify(
      {
        ...times,
        settings,
        backups: backups.map(({ view: _view, ...rest }) => rest),
        disturbances: disturbances.records,
        ...ledger,
        state,
      },
      null,
      1,
    ),
  );
  const expectedFailures: Record<string, number> = {};
  for (const finding of findings) {
    const behaviour = expectedFailureOf(finding);
    if (behaviour === undefined) violations.push(`${finding.rule}: ${finding.text}`);
    else expectedFailures[behaviour] = (expectedFailures[behaviour] ?? 0) + 1;
  }
  const leftOut = Object.fromEntries([...missing].filter(([kind]) => kinds.includes(kind)));
  return {
    options,
    commit,
    loadMs,
    faults: faults.records,
    leftOut,
    coverage: coverage.counts,
    exercisedRules: Object.entries(coverage.gaps()).flatMap(([rule, gaps]) => (gaps.length === 0 ? rule : [])),
    expectedFailures,
    violations,
  };
}

function* coverageViolations(teamLoad: TeamLoad, coverage: Coverage): Iterable<string> {
  for (const name of teamLoad.uncoveredSteps()) yield `coverage: the step ${name} is not covered`;
  for (const [rule, gaps] of Object.entries(coverage.gaps()))
    if (gaps.length > 0) yield `coverage: the rule ${rule} was not exercised: no ${gaps.join(', ')}`;
}
