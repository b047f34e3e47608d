/** Takes a backlog of large payloads through a backup, a snapshot, failure and retry. See `../METHODS.md`. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Connection, connect } from '../../src/client/connect.ts';
import { countMissed, EVERY_SECOND_JOB, withConnection } from '../backlog/backlog.ts';
import { noopJob, putJob } from '../bench-jobs.ts';
import { type Cluster, startCluster } from '../cluster.ts';
import { type Figure, type Target, target } from '../figure.ts';
import { type BenchContext, pause, waitFor } from '../harness.ts';
import { findLeader } from '../leader.ts';
import { MAIN } from '../node.ts';
import { anonymousBytes, type MeasuredProcess } from '../processes.ts';

const BENCHMARK = 'payload-backlog';
const QUEUE = 'documents';
const PAYLOAD_LENGTH = 70_000;
const PRODUCERS = 16;
const SLOTS = 32;
const SAMPLE_MS = 50;
/** Until then, a server could rebuild its state from its own log. */
const LOG_KEPT_MS = 35_000;
const STEP_MS_MAX = 1_800_000;
const MEGABYTES_MAX = 500;
const MISSED = 'missed times of a job due every second';
const STEPS = ['enqueue', 'catch-up', 'backup', 'snapshot', 'fail', 'retry', 'succeed'] as const;

export const PAYLOAD_BACKLOG_TARGETS: readonly Target[] = [
  ...STEPS.map((step) => target(BENCHMARK, step, 'megabytes', 'at most', MEGABYTES_MAX)),
  target(BENCHMARK, MISSED, 'count', 'at most', 0),
];

interface Document {
  readonly number: number;
  readonly text: string;
}

export async function payloadBacklog({ scale, progress }: BenchContext): Promise<Figure[]> {
  const { largePayloads: count } = scale;
  const system = await startCluster({ servers: 3, agents: 0 });
  try {
    const { url = '', name } = await findLeader(system);
    const servers = system.processes.filter((server) => server.url !== undefined);
    const follower = servers.find((server) => server.name !== name) as MeasuredProcess;
    const carillon = await connect(url, { note: () => {} });
    await carillon.put({ name: QUEUE, schedule: '@manually', executor: 'worker', retries: 0, max_backlog: count });
    await withConnection(url, (connection) => putJob(connection, noopJob(EVERY_SECOND_JOB, '* * * * * *')));
    const tickingSinceMs = Date.now();
    const actions: Record<(typeof STEPS)[number], () => Promise<unknown>> = {
      enqueue: () => system.children.stop(follower.name).then(() => enqueue(carillon, count)),
      'catch-up': () => catchUp(system, follower),
      snapshot: () => replaceState(system, follower),
      backup: () => downloadBackup(url, count),
      fail: () => handleAll(carillon, count, 'fail'),
      retry: () => promisify(execFile)(process.execPath, [MAIN, 'queue', 'retry', QUEUE, '--all', '--url', url]),
      succeed: () => handleAll(carillon, count, 'succeed'),
    };
    const figures: Figure[] = [];
    for (const step of STEPS) {
      if (step === 'snapshot') await pause(LOG_KEPT_MS);
      progress.step(`${BENCHMARK}: ${step}`);
      figures.push({ benchmark: BENCHMARK, label: step, ...(await measure(servers, actions[step])) });
    }
    const missed = await withConnection(url, (connection) => countMissed(connection, tickingSinceMs));
    await carillon.close();
    return [...figures, { benchmark: BENCHMARK, ...missed }];
  } finally {
    await system.close();
  }
}

/** Reports the duration, and the highest anonymous memory of any server. */
async function measure(
  servers: readonly MeasuredProcess[],
  action: () => Promise<unknown>,
): Promise<Pick<Figure, 'measures' | 'note'>> {
  const peaks = servers.map(() => 0);
  const sample = (): void => {
    for (const [index, { pid }] of servers.entries())
      peaks[index] = Math.max(peaks[index] ?? 0, anonymousBytes(pid) / 1e6);
  };
  const [timer, startMs] = [setInterval(sample, SAMPLE_MS), performance.now()];
  await action().finally(() => clearInterval(timer));
  sample();
  return {
    measures: { maxMs: performance.now() - startMs, megabytes: Math.max(...peaks) },
    note: servers.map(({ name }, index) => `${name}: ${Math.round(peaks[index] ?? 0)} MB`).join(', '),
  };
}

/** Pseudo-random, so that it does not compress, and the handler can compute it again. */
function textOf(number: number): string {
  return createHash('shake128', { outputLength: 0.75 * PAYLOAD_LENGTH })
    .update(String(number))
    .digest('base64');
}

async function enqueue(carillon: Connection, count: number): Promise<void> {
  let next = 0;
  const produce = async (): Promise<void> => {
    for (let number = next++; number < count; number = next++)
      await carillon.start(QUEUE, { payload: { number, text: textOf(number) } });
  };
  await Promise.all(Array.from({ length: PRODUCERS }, produce));
}

async function catchUp({ children }: Cluster, { name, url }: MeasuredProcess): Promise<void> {
  await children.restart(name);
  const hasCaughtUp = async (): Promise<boolean> => {
    const response = await fetch(`${url}/v1/jobs/${QUEUE}?consistent=true`).catch(() => undefined);
    await response?.arrayBuffer();
    return response?.ok === true;
  };
  if (!(await waitFor(hasCaughtUp, STEP_MS_MAX, 500))) throw new Error(`${name} has not caught up`);
}

/** A server that has lost its state needs a snapshot. */
async function replaceState(system: Cluster, server: MeasuredProcess): Promise<void> {
  const directory = join(system.children.directory, server.name);
  const states = async () => (await readdir(directory)).filter((file) => /^state(-\d|$)/.test(file));
  await system.children.stop(server.name);
  for (const state of await states()) await rm(join(directory, state), { recursive: true });
  await catchUp(system, server);
  if ((await states()).every((state) => state === 'state')) throw new Error(`${server.name} has received no snapshot`);
}

async function downloadBackup(url: string, count: number): Promise<void> {
  const response = await fetch(`${url}/v1/backup`);
  let bytes = 0;
  for await (const chunk of response.body ?? []) bytes += chunk.length;
  if (!response.ok || bytes < 0.75 * PAYLOAD_LENGTH * count)
    throw new Error(`the backup has status ${response.status} and only ${bytes} bytes`);
}

/** Resolves once every run has ended. Throws unless each payload has arrived unchanged, with the intended outcome. */
async function handleAll(carillon: Connection, count: number, outcome: 'fail' | 'succeed'): Promise<void> {
  const intact = new Set<number>();
  const handle = (payload: unknown): void => {
    const { number, text } = payload as Document;
    if (text === textOf(number)) intact.add(number);
    if (outcome === 'fail') throw new Error('the converter is down');
  };
  const worker = carillon.work(QUEUE, handle, { slots: SLOTS, logErrors: false });
  const counts = () => carillon.call('queue', { name: QUEUE, query: { consistent: true } });
  const isDrained = async (): Promise<boolean> => {
    const { waiting, running } = await counts();
    return waiting + running === 0;
  };
  await waitFor(isDrained, STEP_MS_MAX, 500).finally(() => worker.close());
  const { failed } = await counts();
  if (intact.size !== count || failed !== (outcome === 'fail' ? count : 0))
    throw new Error(`${intact.size} of ${count} payloads have arrived intact, and ${failed} failures are kept`);
}
