/** Three servers under a constant, mixed load without faults. Their live heaps and anonymous memory must level off. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { type BenchJob, putJobs } from '../bench-jobs.ts';
import { ChildGroup } from '../child-group.ts';
import { type Cluster, startCluster } from '../cluster.ts';
import { type Figure, failureFigure, type Target, target } from '../figure.ts';
import { type BenchContext, connectTo, discard, pause } from '../harness.ts';
import { anonymousBytes } from '../processes.ts';
import { Servers } from '../production/servers.ts';
import { Traffic } from '../production/traffic.ts';

const BENCHMARK = 'memory';
const HOOK = new URL('./heap-hook.js', import.meta.url).href;
const WORKLOAD = { seconds: 7_200, rate: 100, payloadBytes: 100, queues: 1, applications: 1, slots: 32, workMs: 0 };
const HTTP_JOBS = 100;
/** The other loads follow the enqueue rate. */
const ENQUEUES_PER_HTTP_RUN = 3;
const ENQUEUES_PER_TEMPORARY_JOB = 75;
const SAMPLE_SECONDS = 60;
const SAMPLES_MIN = 8;
/** 45 minutes of two hours. */
const JUDGED_SHARE = 3 / 8;
const CALL_MS_MAX = 60_000;
const THREADS = ['main', 'consensus'] as const;
const SIZES = ['anonymous memory', ...THREADS.map((thread) => `live heap of the ${thread} thread`)];
const SERIES = ['s1', 's2', 's3'].flatMap((server) => SIZES.map((size) => `${server}, ${size}`));

export const MEMORY_TARGETS: readonly Target[] = SERIES.map((label) =>
  target(BENCHMARK, label, 'ratio', 'at most', 1.05),
);

export async function memory({ scale, progress }: BenchContext): Promise<Figure[]> {
  const [seconds, rate] = [scale.loadSeconds ?? WORKLOAD.seconds, scale.loadRate ?? WORKLOAD.rate];
  const count = Math.max(SAMPLES_MIN, Math.ceil(seconds / SAMPLE_SECONDS));
  const firstJudged = count - Math.round(JUDGED_SHARE * count);
  const sockets = await ChildGroup.open();
  const runtimeFlags = ['--expose-gc', '--import', `${HOOK}?${encodeURIComponent(sockets.directory)}`];
  const cluster = await startCluster({ servers: 3, agents: 0, runtimeFlags });
  const servers = new Servers(cluster);
  const traffic = new Traffic({ kind: 'carillon', urls: cluster.urls }, { ...WORKLOAD, rate });
  const stop = new AbortController();
  const figures: Figure[] = [];
  try {
    await traffic.connect(scale.keptResults);
    const describeJobs = await startJobs(cluster, rate, stop.signal);
    void traffic.produce();
    const startedAtMs = performance.now();
    const samples: number[][] = [];
    for (let number = 1; number <= count; number += 1) {
      await pause(Math.max(0, startedAtMs + (1_000 * seconds * number) / count - performance.now()));
      const leader = (await servers.leader()).name;
      const sizes = await sample(servers, sockets.directory, [firstJudged, count].includes(number) ? number : null);
      if (number >= firstJudged) samples.push(sizes);
      progress.step(`memory: sample ${number} of ${count}; ${leader} leads; ${describeJobs()}`);
      for (const [at, label] of SERIES.entries())
        progress.result({ benchmark: BENCHMARK, label, measures: { megabytes: Number(sizes[at]) } });
    }
    for (const [at, label] of SERIES.entries()) {
      const { first, last } = fitLine(samples.map((sizes) => Number(sizes[at])));
      figures.push({ benchmark: BENCHMARK, label, measures: { megabytes: last, ratio: last / first } });
    }
    await traffic.finish();
    const verdict = traffic.ledger.verdict();
    figures.push({ ...verdict, benchmark: BENCHMARK, note: `${verdict.note}; ${describeJobs()}` });
  } catch (error) {
    figures.push(failureFigure(BENCHMARK, 'aborted', error));
  }
  stop.abort();
  await traffic.close();
  await discard(cluster);
  await sockets.close();
  return figures;
}

/** The ends of the least-squares line. Two single samples would mostly show the phase of a flush or compaction. */
export function fitLine(values: readonly number[]): { readonly first: number; readonly last: number } {
  const middle = (values.length - 1) / 2;
  const sum = (term: (value: number, offset: number) => number): number =>
    values.reduce((total, value, at) => total + term(value, at - middle), 0);
  const mean = sum((value) => value) / values.length;
  const slope = sum((value, offset) => value * offset) / sum((_value, offset) => offset ** 2);
  return { first: mean - slope * middle, last: mean + slope * middle };
}

/** Returns megabytes, in the order of `SERIES`. Snapshots are of one follower, because they stall it. */
async function sample(servers: Servers, sockets: string, snapshotNumber: number | null): Promise<number[]> {
  const folder = snapshotNumber === null ? undefined : process.env['CARILLON_BENCH_SNAPSHOTS'];
  const leader = await servers.leader();
  const follower = servers.all.find((server) => server !== leader);
  const sizes: number[] = [];
  for (const { name, pid } of servers.all) {
    sizes.push(anonymousBytes(pid) / 1e6);
    for (const thread of THREADS) {
      const socket = connect(join(sockets, `${pid}-${thread}`));
      socket.setTimeout(3 * CALL_MS_MAX, () => socket.destroy(new Error(`${name} does not respond`)));
      const file = `${name}-${thread}-${snapshotNumber}.heapsnapshot`;
      socket.write(`${folder !== undefined && pid === follower?.pid ? resolve(folder, file) : ''}\n`);
      sizes.push(Number.parseInt(await text(socket), 10) / 1e6);
    }
  }
  return sizes;
}

/** Schedules the HTTP jobs, and keeps creating, running and deleting others. The returned function gives the counts. */
async function startJobs(cluster: Cluster, rate: number, signal: AbortSignal): Promise<() => string> {
  let [requests, created, deleted, lastError] = [0, 0, 0, ''];
  const sink = createServer((_request, response) => response.end(String(requests++)));
  await once(sink.listen({ port: 0, host: '127.0.0.1', signal }), 'listening');
  const job = (name: string, schedule: string): BenchJob => ({
    ...{ name, schedule, tags: { my_role: 'web:1' }, executor: 'http' },
    executor_config: { method: 'GET', url: `http://127.0.0.1:${(sink.address() as AddressInfo).port}` },
  });
  const everySeconds = Math.ceil((HTTP_JOBS * ENQUEUES_PER_HTTP_RUN) / rate);
  const connections = connectTo(cluster, 8);
  await putJobs(connections, HTTP_JOBS, (number) => job(`http-${number}`, `@every ${everySeconds}s`));
  for (const connection of connections) connection.close();
  const cycle = async (): Promise<void> => {
    const [name, url] = [`temporary-${created}`, `${cluster.urls[created++ % cluster.urls.length]}/v1/jobs`];
    try {
      await call('POST', url, job(name, '@manually'));
      await call('POST', `${url}/${name}/run`);
      await call('DELETE', `${url}/${name}`);
      deleted += 1;
    } catch (error) {
      lastError = `; last error: ${error}`;
    }
  };
  const timer = setInterval(cycle, (1_000 * ENQUEUES_PER_TEMPORARY_JOB) / rate);
  signal.addEventListener('abort', () => clearInterval(timer));
  return () => `${requests} HTTP runs; ${deleted} of ${created} temporary jobs ran and were deleted${lastError}`;
}

async function call(method: string, url: string, job?: BenchJob): Promise<void> {
  const content = job && { headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(job) };
  const response = await fetch(url, { method, ...content, signal: AbortSignal.timeout(CALL_MS_MAX) });
  const body = await response.text();
  if (!response.ok) throw new Error(`${method} ${url}: ${body}`);
}
