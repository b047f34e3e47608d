/** The loads of the release comparison. Each does a fixed amount of work on a fresh node, in step with the other build. */
import { getPriority, setPriority } from 'node:os';
import { pathToFileURL } from 'node:url';
import type * as library from '../../src/client/connect.ts';
import type { Baseline } from '../baseline.ts';
import { type BenchJob, cronJob, echoJob, noopJob, putJobs } from '../bench-jobs.ts';
import { DueTooEarly } from '../due-time.ts';
import { connectTo, type NodeProcess, pause, waitFor } from '../harness.ts';
import { callJson, type HttpConnection } from '../http-client.ts';
import { INDEXED_LIST, ZONE_VERSION_MS } from '../jobs/restart.ts';
import { median } from '../median.ts';
import { orderItems } from '../payloads/order.ts';
import { processTree, treeCpuMs } from '../processes.ts';
import { type Payload, payloadOf } from '../queues/queue.ts';
import { expectSuccess } from '../run-and-wait.ts';
import { type Bursts, deleteJobs, measureBursts } from '../same-second.ts';
import { dailyAt } from '../schedules/schedulers.ts';
import { threadsOf } from '../study/thread-time.ts';
import type { Barrier } from './in-step.ts';
import { pinToHalf } from './pin.ts';

export interface Trial {
  readonly node: NodeProcess;
  readonly build: Baseline;
  readonly count: number;
  /** Waits for the other build. Both must call it equally often. */
  readonly barrier: Barrier;
  /** 0 for one build and 1 for the other. */
  readonly position: number;
  /** See `repeatIfVoid`. */
  readonly slack: number;
}

export interface Load {
  readonly count: number;
  readonly unit: string;
  readonly flags?: readonly string[];
  /** Runs once, on the release. Every trial then starts from a copy of that node's data. */
  readonly fill?: (node: NodeProcess, count: number) => Promise<void>;
  readonly isLateness?: true;
  /** It takes minutes, so it runs only if `--loads` lists it. */
  readonly isOptional?: true;
  /** Returns the total CPU time or lateness in ms. */
  readonly run: (trial: Trial) => Promise<number>;
}

export const LOADS: Readonly<Record<string, Load>> = {
  'start-up': { count: 20_000, unit: 'stored job', fill: storeJobs, run: startUp },
  save: { count: 3_000, unit: 'job', run: save },
  'save-shell': { count: 10_000, unit: 'job', isOptional: true, run: (trial) => saveEach(trial, cronJob) },
  'job-burst': { count: 2_000, unit: 'job', flags: ['--slots', '10000'], run: jobBurst },
  'schedule-burst': { count: 4_000, unit: 'schedule', run: scheduleBurst },
  'same-second': { count: 1, unit: 'burst', isLateness: true, run: sameSecond },
  'shell-run': { count: 600, unit: 'run', run: shellRuns },
  'queued-run': { count: 4_000, unit: 'run', run: (trial) => queuedRuns(trial, {}) },
  'typed-run': { count: 4_000, unit: 'run', run: (trial) => queuedRuns(trial, {}, true) },
  'typed-backlog': { count: 20_000, unit: 'run', isOptional: true, run: typedBacklog },
  'queued-10kB': { count: 1_000, unit: 'run', run: (trial) => queuedRuns(trial, { items: orderItems(10_000) }) },
  idle: { count: 10, unit: 'second', run: idle },
  'idle-shell': {
    count: 10,
    unit: 'second',
    isOptional: true,
    fill: (node) => saveList(node, 10_000, cronJob),
    run: idle,
  },
  'idle-jobs': {
    count: 100,
    unit: 'second',
    isOptional: true,
    fill: (node) => storeJobs(node, 10_000),
    run: idleWithReceiver,
  },
};

/** A burst can take more than a second on one core, and a run that still waits for a slot at the job's next time is missed. */
const SAME_SECOND: Bursts = { executor: 'http', jobs: 100, seconds: [0, 3, 6, 9, 12] };
const OWN_PRIORITY = getPriority();
const CLIENTS = 32;
/** As many as a large Celery application has, and with names like theirs. */
const TYPES = Array.from({ length: 105 }, (_, number) => `shop.orders.tasks.update_item_${number}`);
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;
const BURST_SLOTS = 256;
const ITEMS_PER_CALL = 500;
const STEPS = 4;
const WAIT_MS_MAX = 60_000;
const QUIET_WINDOW_MS = 200;
const QUIET_CPU_MS_MAX = 10;
/** V8 shrinks its heaps about eight seconds after start-up. */
const IDLE_SETTLE_MS = 11_000;
const MARGIN_MS = 200;
const HALF_DAY_MS = 43_200_000;

async function storeJobs(node: NodeProcess, count: number): Promise<void> {
  await pause(ZONE_VERSION_MS);
  const { schedule } = dailyAt(Date.now() + HALF_DAY_MS, 'UTC');
  await saveList(node, count, (number) => echoJob(`job-${number}`, schedule));
}

async function startUp(trial: Trial): Promise<number> {
  const { node, count } = trial;
  const response = await fetch(`${node.urls[0]}${INDEXED_LIST}`);
  await response.arrayBuffer();
  const listed = Number(response.headers.get('X-Total-Count'));
  if (listed !== count) throw new Error(`${listed} of ${count} jobs are listed`);
  return settledCpuMs(trial);
}

function save(trial: Trial): Promise<number> {
  return saveEach(trial, (number) => echoJob(`job-${number}`, '@every 24h'));
}

function saveEach(trial: Trial, job: (number: number) => BenchJob): Promise<number> {
  let saved = 0;
  return withConnections(trial.node, CLIENTS, (connections) =>
    warmCpuMs(trial, (count) => putJobs(connections, count, () => job(saved++))),
  );
}

async function jobBurst(trial: Trial): Promise<number> {
  const { node, count } = trial;
  // Start the function host.
  await saveList(node, 1, () => noopJob('first'));
  await withConnections(node, 1, (connections) => share(connections, 1, (one) => expectSuccess(one, 'first')));
  await untilDue(trial, ({ schedule }) => saveList(node, count, (number) => noopJob(`job-${number}`, schedule)));
  return cpuMsOf(trial, () =>
    until('all jobs have succeeded', async () => {
      // A scrape costs CPU time too, so wait for the burst to end.
      await pause(MARGIN_MS);
      await settledCpuMs(trial);
      const metrics = await (await fetch(`${node.urls[0]}/metrics`)).text();
      const succeeded = Number(/^carillon_runs_total{.*outcome="succe.*} (\d+)/m.exec(metrics)?.[1]);
      return isTrueForBoth(trial, succeeded === count + 1);
    }),
  );
}

function scheduleBurst(trial: Trial): Promise<number> {
  return withQueue(trial, async (queue) => {
    const handled = new Set<number>();
    queue.work(({ customer }) => void handled.add(customer), { slots: BURST_SLOTS });
    await untilDue(trial, async (timing) => {
      for (const part of partsOf(trial.count))
        await queue.scheduleMany(part.map((number) => ({ key: `c-${number}`, payload: payloadOf(number), ...timing })));
    });
    return cpuMsOf(trial, () => until('all schedules have run', () => handled.size === trial.count));
  });
}

async function sameSecond({ node, count, barrier, position, slack }: Trial): Promise<number> {
  // On shared cores, the slower build would delay the faster one, which would hide half of their difference.
  pinToHalf(node.pid, position);
  const bursts = { ...SAME_SECOND, untilStart: () => barrier(Date.now()) };
  // A node may raise its priority. Two of them would then starve this process, which records the start times.
  setPriority(Math.min(OWN_PRIORITY, getPriority(node.pid)));
  let totalMs = 0;
  try {
    for (let series = 0; series < count; series += 1) {
      totalMs += median((await measureBursts(node, bursts, slack)).map(({ last }) => last));
      await barrier();
      await deleteJobs(node, SAME_SECOND);
    }
  } finally {
    setPriority(OWN_PRIORITY);
  }
  return totalMs;
}

async function shellRuns(trial: Trial): Promise<number> {
  await saveList(trial.node, 1, () => echoJob('echo'));
  return withConnections(trial.node, CLIENTS, (connections) =>
    warmCpuMs(trial, (count) => share(connections, count, (connection) => expectSuccess(connection, 'echo'))),
  );
}

function queuedRuns(trial: Trial, content: Pick<Payload, 'items'>, isTyped = false): Promise<number> {
  return withQueue(trial, (queue) => {
    const handled = new Set<number>();
    let enqueued = 0;
    queue.work(({ customer }) => void handled.add(customer), workOptions(isTyped));
    return warmCpuMs(trial, async (count) => {
      await share(Array.from({ length: CLIENTS }), count, () => {
        const number = enqueued++;
        return queue.enqueue({ ...payloadOf(number), ...content }, isTyped ? { type: typeOf(number) } : {});
      });
      await until('all runs are handled', () => handled.size === enqueued);
    });
  });
}

/** Runs of all types wait at once, so the scheduler has to merge their lanes. */
function typedBacklog(trial: Trial): Promise<number> {
  return withQueue(trial, (queue) =>
    warmCpuMs(trial, async (count) => {
      const handled = new Set<number>();
      for (const part of partsOf(count))
        await queue.enqueueMany(part.map((number) => ({ payload: payloadOf(number), type: typeOf(number) })));
      const worker = queue.work(({ customer }) => void handled.add(customer), workOptions(true));
      await until('all runs are handled', () => handled.size === count);
      await worker.close();
    }),
  );
}

function workOptions(isTyped: boolean): { readonly slots: number; readonly types?: readonly string[] } {
  return { slots: CLIENTS, ...(isTyped && { types: TYPES }) };
}

/** Interleaves the types, with frequencies that fall as in Zipf's law. */
function typeOf(number: number): string {
  return TYPES[Math.floor((TYPES.length + 1) ** ((number * GOLDEN_RATIO) % 1)) - 1] as string;
}

/** Reads the scheduler's statistics, because an idle node uses only a few clock ticks. */
async function idle({ node, count, barrier }: Trial): Promise<number> {
  const busyMs = (): number =>
    processTree(node.pid)
      .flatMap(({ pid }) => threadsOf(pid))
      .reduce((sum, { time }) => sum + time.busyMs, 0);
  await pause(IDLE_SETTLE_MS);
  await barrier();
  const beforeMs = busyMs();
  await pause(1_000 * count);
  return busyMs() - beforeMs;
}

/** Nothing is sent, so the receiver's URL can be the node's own. */
async function idleWithReceiver(trial: Trial): Promise<number> {
  const [url] = trial.node.urls;
  const request = { headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ type: 'slack', url }) };
  const response = await fetch(`${url}/v1/receivers/ops`, { method: 'PUT', ...request });
  if (!response.ok) throw new Error(await response.text());
  await settledCpuMs(trial);
  return idle(trial);
}

/** Saves twice: the first time shows how far ahead the scheduled time must be. Returns just before that time. */
async function untilDue(
  { barrier, slack }: Trial,
  saveAll: (timing: ReturnType<typeof dailyAt>) => Promise<void>,
): Promise<void> {
  const startMs = await barrier(Date.now());
  await saveAll(dailyAt(startMs + HALF_DAY_MS, 'UTC'));
  const savedMs = await barrier(Date.now());
  const dueMs = 1_000 * Math.ceil((savedMs + 1.25 * slack * (savedMs - startMs) + 2 * MARGIN_MS) / 1_000);
  await saveAll(dailyAt(dueMs, 'UTC'));
  await pause(Math.max(0, dueMs - MARGIN_MS - Date.now()));
  if ((await barrier(Date.now())) >= dueMs - MARGIN_MS / 2)
    throw new DueTooEarly('the burst fell due before the measurement started');
}

/** The work is split into steps, so that neither build gets far ahead. An additional first step is the warm-up. */
async function warmCpuMs(trial: Trial, work: (count: number) => Promise<void>): Promise<number> {
  const step = async (): Promise<void> => {
    await trial.barrier();
    await work(trial.count / STEPS);
  };
  await step();
  // Compilation that the warm-up has triggered must not spill into the measurement.
  await settledCpuMs(trial);
  return cpuMsOf(trial, async () => {
    for (let done = 0; done < STEPS; done += 1) await step();
  });
}

async function cpuMsOf(trial: Trial, work: () => Promise<void>): Promise<number> {
  const beforeMs = treeCpuMs(trial.node.pid);
  await work();
  return (await settledCpuMs(trial)) - beforeMs;
}

/** Returns the total CPU time once both nodes are idle, so that deferred work counts too. */
async function settledCpuMs(trial: Trial): Promise<number> {
  await trial.barrier();
  let cpuMs = treeCpuMs(trial.node.pid);
  await until('both nodes are idle', async () => {
    const beforeMs = cpuMs;
    await pause(QUIET_WINDOW_MS);
    cpuMs = treeCpuMs(trial.node.pid);
    return isTrueForBoth(trial, cpuMs - beforeMs <= QUIET_CPU_MS_MAX);
  });
  return cpuMs;
}

async function isTrueForBoth({ barrier }: Trial, isTrue: boolean): Promise<boolean> {
  return (await barrier(isTrue ? 0 : 1)) === 0;
}

async function until(what: string, isMet: () => boolean | Promise<boolean>): Promise<void> {
  if (!(await waitFor(isMet, WAIT_MS_MAX, 10))) throw new Error(`timed out waiting until ${what}`);
}

/** Makes `count` calls in total, one at a time per caller. */
async function share<Caller>(
  callers: readonly Caller[],
  count: number,
  call: (caller: Caller) => Promise<unknown>,
): Promise<void> {
  let started = 0;
  await Promise.all(
    callers.map(async (caller) => {
      while (started++ < count) await call(caller);
    }),
  );
}

function saveList(node: NodeProcess, count: number, job: (number: number) => BenchJob): Promise<void> {
  const parts = partsOf(count);
  return withConnections(node, 2, (connections) =>
    share(connections, parts.length, (connection) => {
      const body = parts.shift()?.map((number) => ({ ...job(number), timezone: 'UTC' }));
      return callJson(connection, { method: 'PUT', path: '/v1/jobs', body, status: 200 });
    }),
  );
}

function partsOf(count: number): number[][] {
  const numbers = [...new Array(count).keys()];
  return Array.from({ length: Math.ceil(count / ITEMS_PER_CALL) }, () => numbers.splice(0, ITEMS_PER_CALL));
}

async function withConnections<Result>(
  node: NodeProcess,
  clients: number,
  use: (connections: readonly HttpConnection[]) => Promise<Result>,
): Promise<Result> {
  const connections = connectTo(node, clients);
  try {
    return await use(connections);
  } finally {
    for (const connection of connections) connection.close();
  }
}

async function withQueue(
  { node, build }: Trial,
  use: (queue: library.Queue<Payload>) => Promise<number>,
): Promise<number> {
  const { connect } = (await import(pathToFileURL(build.library).href)) as typeof library;
  const carillon = await connect(node.urls, { note: () => {} });
  try {
    return await use(await carillon.queue<Payload>('reports'));
  } finally {
    await carillon.close();
  }
}
