import assert from 'node:assert/strict';
import { test } from 'node:test';
import { historyOf } from '../../../src/cli/commands/rehearse/read-cluster.ts';
import type { Finding } from '../../../src/cli/rehearse/findings.ts';
import { rehearse } from '../../../src/cli/rehearse/rehearsal.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { attemptViewsOf } from '../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { FireRow, NameRow } from '../../../src/scheduler/state/model/rows.ts';
import { retainedRuns } from '../../../src/scheduler/state/model/run-history.ts';
import { bySize } from '../../helpers/size.ts';
import { stateOf } from '../runtime/node-status.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

const MINUTE_MS = 60_000;
/**
 * Both periods leave time for the job `long` to succeed once before noon, and for the job `far` to be missed once after
 * it.
 */
const WORKDAY = { from: '08:00', until: '17:00', long: '50 8,11 * * *', far: '35 */2 * * *' };
const MIDDAY = { from: '10:48', until: '13:38', long: '50 10,11 * * *', far: '35 * * * *' };
const DAY = bySize({ quick: MIDDAY, all: MIDDAY, long: WORKDAY });
const MORNING_MS = Date.parse(`2026-01-05T${DAY.from}Z`);
const NOON_MS = Date.UTC(2026, 0, 5, 12);
const EVENING_MS = Date.parse(`2026-01-05T${DAY.until}Z`);

interface DayJob extends Pick<Job, 'name' | 'schedule' | 'tags'> {
  readonly takesMs: number;
  readonly concurrency?: 'forbid';
}

/** Three nodes have two slots each, and six of these fill them all for a part of each hour. */
const WEB: readonly DayJob[] = [1, 2, 3, 4, 5, 6].map((minute) => {
  return { name: `web-${minute}`, schedule: `${minute} * * * *`, tags: { my_role: 'web' }, takesMs: 25 * MINUTE_MS };
});
const JOBS: readonly DayJob[] = [
  ...WEB,
  { name: 'far', schedule: DAY.far, tags: { zone: 'far' }, takesMs: 1_000 },
  { name: 'long', schedule: DAY.long, tags: { zone: 'far' }, takesMs: 30 * MINUTE_MS },
  { name: 'often', schedule: '40,45 * * * *', tags: null, takesMs: 7 * MINUTE_MS, concurrency: 'forbid' },
];

/** Sorted lines of `job kind time`. */
type Findings = readonly string[];

test('a rehearsal (schedule dry run) predicts the late, skipped, missed and lost runs of a simulated day on which a node fails at noon', async () => {
  const world = await healthyWorld(1, { voters: 1, agents: 2, slotsMax: 2 }, { startMs: MORNING_MS });
  const failingNode = world.nodes.find(({ config }) => config.tags['zone'] === 'far') as SimNode;
  world.behaviourOf = (task) => {
    const takesMs = JOBS.find(({ name }) => name === task.job)?.takesMs ?? 0;
    return { runMs: takesMs, outcome: 'succeeded', outputBytes: 0 };
  };
  const workload = new Workload(world);
  const jobs = JOBS.map(({ takesMs: _, ...job }) => ({ ...PLAIN_JOB, startWithinMs: null, targets: 1, ...job }));
  for (const job of jobs)
    workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }));
  await world.runFor(1_000);
  const fromMs = world.clock.now();

  await world.runFor(NOON_MS - fromMs);
  failingNode.isKeptDown = true;
  failingNode.crash(() => 0, 'prefix');
  await world.runFor(EVENING_MS - NOON_MS);
  const state = stateOf(world.steadyLeader);
  const nodes = world.nodes.flatMap(({ id }) => state.get(keys.node(id)) ?? []);
  const prediction = rehearse({
    fromMs,
    untilMs: EVENING_MS,
    zones: createIntlZones(),
    settings: state.meta.settings,
    jobs: jobs.map((job) => ({ job, createdMs: fromMs, paused: null })),
    nodes: nodes.map((node) => ({
      ...node,
      isDrained: false,
      ...(node.node === failingNode.id ? { goneMs: NOON_MS } : {}),
    })),
    limits: [],
    calendars: [],
    tookMs: historyOf(durationsOf(state)).tookMs,
    runsMax: 10_000,
  });

  const actualFindings = findingsOf(state);
  assert.deepEqual(kindsOf(actualFindings), new Set(['late', 'skipped', 'missed', 'cut-off']));
  assert.deepEqual(prediction.findings.flatMap(linesOf).sort(), actualFindings);
});

function kindsOf(findings: Findings): ReadonlySet<string | undefined> {
  return new Set(findings.map((line) => line.split(' ')[1]));
}

function linesOf({ job, kind, timesMs }: Finding): Findings {
  return timesMs.map((atMs) => lineOf(job, kind, atMs));
}

function lineOf(job: string, kind: string, atMs: number): string {
  return `${job} ${kind} ${new Date(atMs).toISOString()}`;
}

function runsOf(state: State, name: string) {
  const { uid } = state.get(keys.name(name)) as NameRow;
  const runs = [...retainedRuns(state, uid, statusRow(state, uid))].flatMap(({ run }) => run ?? []);
  return runs.map((run) => ({ run, attempts: attemptViewsOf(state, run) }));
}

/** Run durations, in the format of the run list. */
function durationsOf(state: State) {
  return JOBS.flatMap(({ name }) =>
    runsOf(state, name).flatMap(({ run, attempts: [first] }) => {
      if (run.phase !== 'succeeded' || first?.startedMs == null || first.finishedMs === null) return [];
      const scheduledAt = new Date(run.scheduledAtMs ?? 0).toISOString();
      return [{ job: name, scheduled_at: scheduledAt, took_ms: first.finishedMs - first.startedMs }];
    }),
  );
}

/** The actual findings, read from the cluster's rows. */
function findingsOf(state: State): Findings {
  const lines: string[] = [];
  for (const { name } of JOBS) {
    for (const { run, attempts } of runsOf(state, name)) {
      const atMs = run.scheduledAtMs ?? 0;
      const [first] = attempts;
      if (first !== undefined && first.assignedMs - atMs >= 1_000) lines.push(lineOf(name, 'late', atMs));
      if (first?.state === 'lost') lines.push(lineOf(name, 'cut-off', atMs));
    }
    const { uid } = state.get(keys.name(name)) as NameRow;
    for (let fireKey = statusRow(state, uid).fireHead; fireKey !== null;) {
      const fire = state.get(keys.fire(uid, fireKey)) as FireRow;
      fireKey = fire.older;
      // The run is still waiting.
      if (fire.outcome === 'open') lines.push(lineOf(name, 'late', fire.firstMs));
      if (fire.outcome !== 'missed' && fire.outcome !== 'skipped') continue;
      // For these jobs, the times within a range are evenly spaced.
      const stepMs = (fire.lastMs - fire.firstMs) / Math.max(1, fire.count - 1);
      for (let number = 0; number < fire.count; number += 1)
        lines.push(lineOf(name, fire.outcome, fire.firstMs + number * stepMs));
    }
  }
  return lines.sort();
}
