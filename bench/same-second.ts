/** Measures the lateness of jobs that are due in the same second. The jobs report their own start, so it works for Dkron too. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { putJob } from './bench-jobs.ts';
import { ChildGroup } from './child-group.ts';
import { QUIET_MS, saveAhead } from './due-time.ts';
import { connectTo, externalCluster, pause, type SystemUnderTest, waitFor } from './harness.ts';
import { expectStatus, type HttpConnection } from './http-client.ts';

export interface Bursts {
  readonly executor: 'http' | 'shell';
  readonly jobs: number;
  /** When each burst is due, in seconds after the first. The schedule repeats every minute. */
  readonly seconds: readonly number[];
  /** Waits until saving may start, and returns that time. Systems that get the same time have simultaneous bursts. */
  readonly untilStart?: () => Promise<number>;
}

export interface Start {
  readonly job: number;
  readonly atMs: number;
}

/** From the scheduled time until the first and the last job of a burst have started. */
export type Lateness = Readonly<Record<'first' | 'last', number>>;

/** A job was missing, repeated or early. */
export class BurstFailure extends Error {}

const CLIENTS = 16;
const SAVE_MS = 1_000;
const SAVE_MS_PER_JOB = 5;
const BURST_MS_MAX = 40_000;
const POLL_MS = 250;
/** After the last start, to catch repeated runs. */
const MARGIN_MS = 500;
const WARM_UP_PASSES = 25;

/**
 * The jobs stay scheduled until `deleteJobs`. `whileIdle` gets the time of the last burst less `QUIET_MS`, and must return
 * by then.
 */
export async function measureBursts(
  system: SystemUnderTest,
  { executor, jobs, seconds, untilStart }: Bursts,
  slack: number,
  whileIdle?: (endMs: number) => Promise<void>,
): Promise<Lateness[]> {
  const sink = await (executor === 'http' ? openHttpSink() : openFileSink());
  try {
    await sink.warmUp?.();
    const firstDueMs = await saveAhead(
      slack * (SAVE_MS + SAVE_MS_PER_JOB * jobs),
      (dueMs) => {
        const schedule = `${[...new Set(seconds.map((second) => (dueMs / 1_000 + second) % 60))]} * * * * *`;
        const common = { schedule, tags: { my_role: 'web:1' }, executor };
        return callEach(system, jobs, (connection, job) =>
          putJob(connection, { name: nameOf(job), ...common, executor_config: sink.configOf(job) }),
        );
      },
      await untilStart?.(),
    );
    const dueTimes = seconds.map((second) => firstDueMs + 1_000 * second);
    const lastDueMs = Math.max(...dueTimes);
    if (whileIdle !== undefined) {
      await whileIdle(lastDueMs - QUIET_MS);
      await sink.warmUp?.();
    }
    await pause(lastDueMs + POLL_MS - Date.now());
    await waitFor(() => sink.starts().length >= jobs * dueTimes.length, BURST_MS_MAX, POLL_MS);
    await pause(MARGIN_MS);
    return latenessOf(sink.starts(), jobs, dueTimes);
  } finally {
    await sink.close();
  }
}

export function deleteJobs(system: SystemUnderTest, { jobs }: Bursts): Promise<void> {
  return callEach(system, jobs, async (connection, job) =>
    expectStatus(await connection.call('DELETE', `/v1/jobs/${nameOf(job)}`), 200, 'deleting a job'),
  );
}

/** A job's n-th start belongs to the n-th burst. */
export function latenessOf(starts: readonly Start[], jobs: number, dueTimes: readonly number[]): Lateness[] {
  const timesByJob = Array.from({ length: jobs }, (): number[] => []);
  for (const { job, atMs } of starts) timesByJob[job]?.push(atMs);
  const missing = timesByJob.filter(({ length }) => length < dueTimes.length).length;
  const repeated = timesByJob.filter(({ length }) => length > dueTimes.length).length;
  if (missing + repeated > 0) throw new BurstFailure(`of ${jobs} jobs, ${missing} missing and ${repeated} repeated`);
  return dueTimes.map((dueMs, burst) => {
    const lateMs = timesByJob.map((times) => (times[burst] as number) - dueMs).sort((left, right) => left - right);
    const [first = 0, last = 0] = [lateMs[0], lateMs.at(-1)];
    if (first < 0) throw new BurstFailure(`a job started ${-first} ms early`);
    return { first, last };
  });
}

/** Receives the jobs' reports. */
interface Sink {
  configOf(job: number): Readonly<Record<string, string>>;
  starts(): readonly Start[];
  warmUp?(): Promise<void>;
  close(): Promise<void>;
}

async function openHttpSink(): Promise<Sink> {
  const starts: Start[] = [];
  const server = createServer(({ url = '/' }, response) => {
    if (url !== '/') starts.push({ job: Number(url.slice(1)), atMs: Date.now() });
    response.end('ok');
  }).listen({ port: 0, host: '127.0.0.1', backlog: 4_096 });
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    configOf: (job) => ({ method: 'GET', url: `${url}/${job}`, expectCode: '200', timeout: '30' }),
    starts: () => starts,
    async warmUp() {
      // Each pass opens new connections, as a burst does.
      for (let pass = 0; pass < WARM_UP_PASSES; pass += 1)
        await callEach(externalCluster([url]), 4 * CLIENTS, (connection) => connection.call('GET', '/'));
    },
    close: async () => server.close().closeAllConnections(),
  };
}

async function openFileSink(): Promise<Sink> {
  const scratch = await ChildGroup.open();
  const file = join(scratch.directory, 'starts');
  writeFileSync(file, '');
  return {
    configOf: (job) => ({ shell: 'true', command: `date +${job},%s%3N >> '${file}'` }),
    starts: () =>
      [...readFileSync(file, 'utf8').matchAll(/(\d+),(\d+)\n/g)].map(([, job, atMs]) => ({
        job: Number(job),
        atMs: Number(atMs),
      })),
    close: () => scratch.close(),
  };
}

async function callEach(
  system: SystemUnderTest,
  count: number,
  call: (connection: HttpConnection, number: number) => Promise<unknown>,
): Promise<void> {
  const connections = connectTo(system, CLIENTS);
  let next = 0;
  const client = async (connection: HttpConnection): Promise<void> => {
    while (next < count) await call(connection, next++);
  };
  try {
    await Promise.all(connections.map(client));
  } finally {
    for (const connection of connections) connection.close();
  }
}

function nameOf(job: number): string {
  return `same-second-${job}`;
}
