/**
 * How far from a queue? Carillon, BullMQ with Redis and pg-boss with PostgreSQL in turns, each with new directories: a
 * program submits runs by the library of the queue, another one works for them. All acknowledge a submission once it is
 * on disk, Carillon's cluster on two of three.
 */
import { startCluster } from './cluster.ts';
import { findPostgres, findRedis } from './debian-programs.ts';
import { type Figure, type Floor, floor, SERVER_MEGABYTES_MAX } from './figure.ts';
import { type BenchContext, type Scale, type Target, watchCosts } from './harness.ts';
import { startNode } from './node.ts';
import { peakResidentBytes } from './processes.ts';
import { installClients } from './queues/clients.ts';
import { startPostgres, startRedis } from './queues/databases.ts';
import { type DelayedSide, measureDelayed } from './queues/delayed.ts';
import { openQueue } from './queues/queue.ts';
import { openWorkedQueue, submitOnly } from './queues/worked-queue.ts';
import { Rounds } from './rounds.ts';

interface Side extends Omit<DelayedSide, 'start'> {
  readonly start: () => Promise<Target>;
}

const CALLERS = 32;
const AHEAD_MAX = 1_000;
const PACE_MS = 5;
const WARM_UP_SECONDS_MAX = 5;
const BACKLOG_RUNS_MAX = 20_000;
/** Trials shorter than the default get a smaller backlog. */
const BACKLOG_RUNS_PER_SECOND = 10_000;

const CLUSTER = 'Carillon, three servers';
const NODE = 'Carillon, one node';
const PACED = `submit to start, ${1_000 / PACE_MS} a second`;
const SHARED = `submit until begun, ${CALLERS} callers`;
const SEPARATE = `submit until begun, ${CALLERS} separate producers`;
const DRAIN = 'drain a prepared backlog';
const MEMORY = 'peak resident memory under load';

export const QUEUE_FLOORS: readonly Floor[] = [
  floor('queues', shareLabel(NODE, SHARED, 'BullMQ'), 'sharePercent', 'at least', 100),
  floor('queues', shareLabel(CLUSTER, SHARED, 'BullMQ'), 'sharePercent', 'at least', 50),
  floor('queues', shareLabel(CLUSTER, SHARED, 'pg-boss'), 'sharePercent', 'at least', 300),
  floor('queues', shareLabel(CLUSTER, PACED, 'BullMQ'), 'sharePercent', 'at most', 500),
  ...[NODE, CLUSTER].map((name) => floor('queues', `${name}: ${MEMORY}`, 'megabytes', 'at most', SERVER_MEGABYTES_MAX)),
];

export async function queues(context: BenchContext): Promise<Figure[]> {
  const question = 'queues';
  const { scale, progress } = context;
  const { others, missing } = await findOthers();
  const shape = { servers: 3, agents: 0, serverSettings: ['--slots', '0'] };
  const sides: readonly Side[] = [
    { name: CLUSTER, kind: 'carillon', start: () => startCluster(shape) },
    { name: NODE, kind: 'carillon', start: () => startNode() },
    ...others,
  ];
  const rounds = new Rounds(question);
  const peakBytes = new Map<string, number>();
  for (let round = 1; round <= scale.rounds; round += 1)
    for (const side of sides) {
      progress.step(`queues: round ${round} of ${scale.rounds}, ${side.name}`);
      const bytes = await measure(side, rounds, scale);
      if (side.kind === 'carillon') peakBytes.set(side.name, Math.max(bytes, peakBytes.get(side.name) ?? 0));
    }
  const memory = [...peakBytes].map(([name, bytes]) => ({
    question,
    label: `${name}: ${MEMORY}`,
    measures: { megabytes: bytes / 1e6 },
    note: 'the largest server in any round',
  }));
  const shares = others.flatMap(({ name: other }) => [NODE, CLUSTER].flatMap((name) => sharesOf(rounds, name, other)));
  return [...rounds.medians(), ...memory, ...shares, ...notCompared(question, missing)];
}

/** Compares the same systems by the cost of very many delayed runs. */
export async function delayed(context: BenchContext): Promise<Figure[]> {
  const { others, missing } = await findOthers();
  const figures: Figure[] = [];
  for (const side of [{ name: NODE, kind: 'carillon', start: null } as const, ...others])
    figures.push(...(await measureDelayed(context, side)));
  return [...figures, ...notCompared('delayed', missing)];
}

function sharesOf(rounds: Rounds, name: string, other: string): Figure[] {
  return [SHARED, SEPARATE, DRAIN, PACED].map((row) =>
    rounds.share(
      shareLabel(name, row, other),
      `${name}: ${row}`,
      `${other}: ${row}`,
      row === PACED ? 'p50Ms' : 'perSecond',
    ),
  );
}

function shareLabel(name: string, row: string, other: string): string {
  return `${name}: ${row}: ${row === PACED ? 'p50Ms' : 'per second'} as a share of ${other}'s`;
}

function notCompared(question: string, reasons: readonly string[]): Figure[] {
  return reasons.map((note) => ({ question, label: 'not compared', measures: {}, note }));
}

async function findOthers() {
  const others: (DelayedSide & Side)[] = [];
  try {
    await installClients();
  } catch {
    return { others, missing: ['npm cannot install BullMQ and pg-boss here'] };
  }
  const [redis, postgres] = [await findRedis(), await findPostgres()];
  if (redis !== undefined) others.push({ name: 'BullMQ', kind: 'bullmq', start: () => startRedis(redis) });
  if (postgres !== undefined) others.push({ name: 'pg-boss', kind: 'pg-boss', start: () => startPostgres(postgres) });
  const missing = [...(redis === undefined ? ['Redis'] : []), ...(postgres === undefined ? ['PostgreSQL'] : [])];
  return { others, missing: missing.map((name) => `there is no ${name}: neither here nor as a package of Debian`) };
}

/** Returns the peak resident memory of the largest process, before any backlog has built up. */
async function measure({ name, kind, start }: Side, rounds: Rounds, scale: Scale): Promise<number> {
  const seconds = scale.roundSeconds;
  const target = await start();
  try {
    const worked = await openWorkedQueue(kind, target.urls, CALLERS);
    try {
      const all = { ...target, processes: [...target.processes, worked.process] };
      const load = (areSeparate: boolean, loadSeconds = seconds) =>
        worked.submitFor({ areSeparate, aheadMax: AHEAD_MAX, seconds: loadSeconds });
      // A warm-up that was asked for takes its time.
      const warmUpSecondsMax = Number.isFinite(scale.warmUpCalls) ? WARM_UP_SECONDS_MAX : Number.POSITIVE_INFINITY;
      for (const areSeparate of [true, false])
        await load(areSeparate, Math.min(warmUpSecondsMax, scale.warmUpSeconds) / 2);
      const add = async (label: string, run: () => Promise<{ readonly count: number; measures(): object }>) => {
        const costs = watchCosts(all);
        const beganMs = performance.now();
        const latencies = await run();
        const perSecond = (1_000 * latencies.count) / (performance.now() - beganMs);
        rounds.add(`${name}: ${label}`, { perSecond, ...latencies.measures(), ...costs(latencies.count) });
      };
      await add(PACED, () => worked.submitEach({ seconds, everyMs: PACE_MS }));
      await add(SHARED, () => load(false));
      await add(SEPARATE, () => load(true));
      const peakBytes = Math.max(...target.processes.map(({ pid }) => peakResidentBytes(pid)));
      const count = Math.min(BACKLOG_RUNS_MAX, Math.ceil(seconds * BACKLOG_RUNS_PER_SECOND));
      const drain = await worked.prepareBacklog(count);
      await add(DRAIN, () => drain().then(() => ({ count, measures: () => ({ count }) })));
      const idle = await openQueue(kind, target.urls, 'idle');
      await add(`submit, ${CALLERS} callers`, () => submitOnly(idle, seconds, CALLERS));
      await idle.close();
      return peakBytes;
    } finally {
      await worked.close();
    }
  } finally {
    await target.close();
  }
}
