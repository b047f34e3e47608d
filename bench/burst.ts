/** Measures one burst of due jobs on three servers and an agent, which has a slot for every job or only a few. */
import { findBaseline } from './baseline.ts';
import { noopJob } from './bench-jobs.ts';
import { startCluster } from './cluster.ts';
import type { Figure } from './figure.ts';
import { putFile } from './file.ts';
import {
  type BenchContext,
  discard,
  isSelected,
  pause,
  type SystemUnderTest,
  waitFor,
  warmUp,
  watchCosts,
} from './harness.ts';
import { Latencies } from './latencies.ts';
import { findLeader } from './leader.ts';
import { carillon } from './node.ts';
import { treeCpuMs } from './processes.ts';
import { type Measures, Rounds } from './rounds.ts';
import { expectSuccess } from './run-and-wait.ts';

export const BURST_LOADS: readonly string[] = ['free-slots', '16-slots'];

const WARM_UP_JOB = 'warm-up';
const BURST_MS_MAX = 120_000;
const POLL_MS = 400;

interface RunPage {
  readonly items: readonly { readonly started_at: string }[];
  readonly next: string | null;
}

export async function burst(context: BenchContext): Promise<Figure[]> {
  const { scale, progress } = context;
  const baseline = findBaseline(scale);
  const builds = Object.entries({ 'this build': carillon(), ...(baseline && { baseline: baseline.program }) });
  const rounds = new Rounds('burst');
  const shares: Figure[] = [];
  for (const load of BURST_LOADS.filter((name) => isSelected(scale.loads, name))) {
    for (let round = 1; round <= scale.rounds; round += 1)
      for (const [build, program] of builds) {
        progress.step(`burst: ${load}, ${build}, round ${round}`);
        const { started, recorded } = await measure(context, program, load === '16-slots' ? 16 : scale.jobsAtOnce);
        rounds.add(`${load}, ${build}: started`, started);
        rounds.add(`${load}, ${build}: recorded`, recorded);
      }
    if (baseline === undefined) continue;
    const share = (title: string, stage: string, of: keyof Measures): Figure =>
      rounds.share(
        `${load}: ${title}, share of the baseline`,
        `${load}, this build: ${stage}`,
        `${load}, baseline: ${stage}`,
        of,
      );
    shares.push(
      share('time until the last start', 'started', 'maxMs'),
      share('time until the last result', 'recorded', 'maxMs'),
      share('CPU time', 'recorded', 'nodeCpuUs'),
    );
  }
  return [...rounds.medians(), ...shares];
}

async function measure(
  context: BenchContext,
  program: readonly string[],
  slots: number,
): Promise<Record<'started' | 'recorded', Measures>> {
  const { jobsAtOnce: count, jobsPutSeconds, loadSeconds } = context.scale;
  const system = await startCluster({ servers: 3, agents: 1, program, agentSettings: ['--slots', String(slots)] });
  try {
    await putFile(system, [noopJob(WARM_UP_JOB)]);
    await warmUp(context, system, (connection) => expectSuccess(connection, WARM_UP_JOB));
    const dueMs = 1_000 * Math.ceil(Date.now() / 1_000 + (loadSeconds ?? jobsPutSeconds));
    const schedule = `@at ${new Date(dueMs).toISOString()}`;
    await putFile(
      system,
      Array.from({ length: count }, (_none, number) => noopJob(`burst-${number}`, schedule)),
    );
    // A request for the leader's metrics would make it read all changed jobs.
    const leader = await findLeader(system);
    const url = system.urls.find((other) => other !== leader.url) ?? '';
    const expected = (await succeededRuns(url)) + count;
    if (Date.now() > dueMs) throw new Error('the jobs fell due before all were saved: raise --seconds');
    await pause(dueMs - Date.now());
    const costs = watchCosts(system);
    // Any read makes a server write its state early, so none is sent while the cluster is busy.
    const isOver = async (): Promise<boolean> => (await isIdle(system)) && (await succeededRuns(url)) >= expected;
    if (!(await waitFor(isOver, BURST_MS_MAX, 0)))
      throw new Error(`not all runs succeeded within ${BURST_MS_MAX / 1_000} s`);
    await Promise.all(
      system.urls.map(async (server) => (await fetch(`${server}/v1/jobs/${WARM_UP_JOB}/executions`)).text()),
    );
    const maxMs = Date.now() - dueMs;
    const recorded = { perSecond: (1_000 * count) / maxMs, maxMs, count, ...costs(count) };
    const lateness = await readLateness(url, dueMs);
    const started = { ...lateness.measures(), count: lateness.count };
    return { started: { ...started, perSecond: (1_000 * count) / (started.maxMs ?? maxMs) }, recorded };
  } finally {
    await discard(system);
  }
}

async function isIdle({ processes }: SystemUnderTest): Promise<boolean> {
  const cpuMs = (): number => processes.reduce((sum, { pid }) => sum + treeCpuMs(pid), 0);
  const beforeMs = cpuMs();
  await pause(POLL_MS);
  return cpuMs() - beforeMs < POLL_MS / 4;
}

async function succeededRuns(url: string): Promise<number> {
  const metrics = await (await fetch(`${url}/metrics`)).text();
  return Number(/^carillon_server_runs_total\S*outcome="succeeded"\S* ([0-9]+)$/m.exec(metrics)?.[1]);
}

async function readLateness(url: string, dueMs: number): Promise<Latencies> {
  const lateness = new Latencies();
  for (let cursor: string | null = ''; cursor !== null;) {
    const response = await fetch(`${url}/v1/runs?limit=1000${cursor && `&cursor=${encodeURIComponent(cursor)}`}`);
    const { items, next } = (await response.json()) as RunPage;
    // The runs of the warm-up started earlier.
    for (const run of items) if (Date.parse(run.started_at) >= dueMs) lateness.add(Date.parse(run.started_at) - dueMs);
    cursor = next;
  }
  return lateness;
}
