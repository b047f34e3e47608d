/** Brings the work of the original or a restored cluster to its end, and reads the cluster's account of it. */
import type { WholeWorkflowRun } from '../../../src/api/workflows/schemas.ts';
import type { FinalState, JobRecord, Ledger, RunRecord } from '../checks/ledger.ts';
import { until } from '../cluster/wait.ts';
import type { Api } from './api.ts';
import { hasShortRetention, type JobFields } from './jobs.ts';
import type { Team } from './team.ts';
import { fingerprint } from './texts.ts';

type QueueCounts = { readonly name: string } & Readonly<
  Record<'waiting' | 'running' | 'retrying' | 'delayed' | 'failed', number>
>;

const REPAIR_ROUNDS_MAX = 6;
const READERS = 8;

export function jobsOf(teams: readonly Team[]): ReadonlyMap<string, JobFields> {
  return new Map(
    teams.flatMap((team) =>
      Object.entries(team.options.jobs).map(([role, fields]) => [team.job(role), fields] as const),
    ),
  );
}

/** Waits, without helping, until only delayed and failed runs are left. */
export async function untilIdle(admin: Api, teams: readonly Team[]): Promise<readonly QueueCounts[]> {
  const jobs = jobsOf(teams);
  let queues: readonly QueueCounts[] = [];
  let idlePolls = 0;
  await until('the backlogs have drained', async () => {
    const list = async <Entry>(path: string) => (await admin.read<{ items: readonly Entry[] }>(path)).items;
    const active = [...(await list('/v1/backfills?active=true')), ...(await list('/v1/workflows?state=running'))];
    queues = (await list<QueueCounts>('/v1/queues')).filter(({ name }) => jobs.has(name));
    const busy = queues.flatMap(({ name, waiting, running, retrying }) =>
      waiting + running + retrying > 0 ? `${name}: ${waiting} waiting, ${running} running, ${retrying} retrying` : [],
    );
    if (active.length > 0) busy.push(`${active.length} backfills and workflow runs`);
    // The lists are not one snapshot, and a run that ends can start another.
    idlePolls = busy.length === 0 ? idlePolls + 1 : 0;
    return idlePolls === 2 || `(${busy.join('; ')})`;
  });
  return queues;
}

/** Starts all delayed runs and retries all kept failures and shed steps. Whatever an operator cannot bring back this way is lost. */
export async function runRemainingWork(admin: Api, teams: readonly Team[], ledger: Ledger): Promise<void> {
  await retryShedSteps(
    admin,
    teams.map((team) => team.job('root')),
  );
  for (let round = 0; round < REPAIR_ROUNDS_MAX; round += 1) {
    const queues = (await untilIdle(admin, teams)).filter(({ delayed, failed }) => delayed + failed > 0);
    if (queues.length === 0) return;
    const repairs = queues.map(async ({ name: job }) => {
      const sentMs = performance.now();
      const request = `POST /v1/queues/${job}/failures/retry?all=true`;
      await admin.require(`PUT /v1/queues/${job}`, { max_backlog: 100_000 });
      const { outcome, text } = await admin.send(request);
      ledger.writes.push({
        request,
        response: text,
        outcome,
        targets: [{ effect: 'retry', job }],
        sentMs,
        settledMs: performance.now(),
      });
      await admin.require(`POST /v1/queues/${job}/run-now?all=true`);
    });
    await Promise.all(repairs);
  }
}

/** A child that is triggered while disk space is low is recorded as missed in its workflow run, and has no run to keep. */
async function retryShedSteps(admin: Api, roots: readonly string[]): Promise<void> {
  for (const root of roots) {
    const pages = await admin.pages<{ items: readonly WholeWorkflowRun[] }>(
      `GET /v1/workflows?job=${root}&state=failed&steps=true&consistent=true`,
    );
    for (const { id, steps } of pages.flatMap(({ items }) => items))
      if (steps.some(({ reason }) => reason === 'shed')) await admin.require(`POST /v1/workflows/${id}/retry`);
  }
}

export async function readFinalState(admin: Api, teams: readonly Team[], ledger: Ledger): Promise<FinalState> {
  const jobs: Record<string, JobRecord> = {};
  for (const [name, fields] of jobsOf(teams)) {
    const { dropped } = await admin.read<{ dropped: number }>(`/v1/queues/${name}/failures?limit=1`);
    jobs[name] = { retries: fields.retries, hasShortRetention: hasShortRetention(fields), droppedFailures: dropped };
  }
  const runs: Record<string, RunRecord> = {};
  const ids = new Set([...ledger.items, ...ledger.deliveries].flatMap(({ run }) => run ?? [])).values();
  const readRuns = async (): Promise<void> => {
    for (const id of ids) {
      const { status, body } = await admin.send<{ state: string; executions: RunRecord['attempts'] }>(
        `GET /v1/runs/${id}?consistent=true`,
      );
      if (status !== 200) continue;
      const attempts = body.executions.map(({ attempt, outcome, result }) => ({
        attempt,
        outcome,
        result: result && fingerprint(result),
      }));
      runs[id] = { state: body.state, attempts };
    }
  };
  await Promise.all(Array.from({ length: READERS }, readRuns));
  return { runs, jobs };
}
