/** Measures one round trip of `distance`, in a network namespace of its own, and sends the figures to its parent. */
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ChildGroup, childEnvironment } from '../child-group.ts';
import { untilClusterReady } from '../cluster.ts';
import { type Figure, failureFigure } from '../figure.ts';
import { pause, type SystemUnderTest, waitFor } from '../harness.ts';
import { Latencies } from '../latencies.ts';
import { carillon } from '../node.ts';
import { CRON_SETTINGS, startCronJob } from '../production/cron-job.ts';
import { Servers } from '../production/servers.ts';
import { Traffic } from '../production/traffic.ts';
import { nowMs } from '../queues/queue.ts';
import { createSites } from './network.ts';

export interface DistanceSettings {
  readonly roundTripMs: number;
  /** The duration of the load without faults. */
  readonly seconds: number;
  readonly rate: number;
  readonly keptResults: number;
  readonly natsServer: string;
}

const WORKLOAD = { payloadBytes: 500, queues: 1, applications: 3, slots: 200, workMs: 100 };
const KILLS = 3;
/** New servers meet at the first one's NATS server, and move to their own during this time. */
const WARM_UP_MS = 8_000;
const RECOVERY_MS = 2_000;
const TIMEOUT_MS = 30_000;

const { roundTripMs, seconds, rate, keptResults, natsServer } = JSON.parse(process.argv[2] ?? '') as DistanceSettings;
const children = await ChildGroup.open();
try {
  await measure(await startServers());
} catch (error) {
  await report(failureFigure('distance', 'aborted', `${error}\n${children.stderrTail()}`));
}
// Exit handlers kill the child processes.
process.exit(0);

async function startServers(): Promise<SystemUnderTest> {
  const sites = createSites(children, roundTripMs);
  const keyFile = join(children.directory, 'key');
  await writeFile(keyFile, randomBytes(32).toString('hex'), { mode: 0o600 });
  const common = [
    '--join',
    sites[0]?.host ?? '',
    '--cluster-key-file',
    keyFile,
    '--insecure-no-auth',
    ...['--encryption', 'off'],
    ...CRON_SETTINGS,
  ];
  const env = { ...childEnvironment(), PATH: `${dirname(natsServer)}:/usr/bin:/bin` };
  const processes = sites.map(({ name, host, enter }) => {
    const own = ['--node-name', name, '--data-dir', join(children.directory, name), '--http-addr', `${host}:8080`];
    children.start(name, [...enter, ...carillon(), 'server', ...own, ...common], { env });
    return children.measured(name, `http://${host}:8080`);
  });
  const urls = processes.map(({ url = '' }) => url);
  await untilClusterReady(urls, sites.length, () => children.exitedChild);
  return { urls, processes, children, close: () => children.close() };
}

async function measure(system: SystemUnderTest): Promise<void> {
  const servers = new Servers(system);
  const traffic = new Traffic({ kind: 'carillon', urls: system.urls }, { ...WORKLOAD, rate });
  await traffic.connect(keptResults);
  const firstTerm = await currentTerm(servers);
  void traffic.produce();
  await pause(WARM_UP_MS);
  const readCron = await startCronJob(servers);
  [traffic.enqueues, traffic.starts] = [new Latencies(), new Latencies()];
  await pause(1_000 * seconds);
  await report({ label: 'enqueue', measures: traffic.enqueues.measures() });
  await report({ label: 'enqueue to start', measures: traffic.starts.measures() });
  await report(await readCron());
  const quietTerm = await currentTerm(servers);
  await report({ label: 'elections without a fault', measures: { count: quietTerm - firstTerm } });
  const failovers = new Latencies();
  while (failovers.count < KILLS) failovers.add(await failOver(servers, traffic));
  const { p50Ms, maxMs } = failovers.measures();
  const note = `${KILLS} kills, ${(await currentTerm(servers)) - quietTerm} elections`;
  await report({ label: 'kill -9 of the leader to the first acknowledged enqueue', measures: { p50Ms, maxMs }, note });
  try {
    await traffic.finish();
  } finally {
    await report(traffic.ledger.verdict());
  }
}

/** Kills and restarts the leader. Returns the time until an enqueue that was called after the kill is acknowledged. */
async function failOver(servers: Servers, traffic: Traffic): Promise<number> {
  const leader = await servers.leader();
  servers.kill(leader);
  const killedMs = nowMs();
  if (!(await waitFor(() => traffic.lastAcceptedCallMs > killedMs, TIMEOUT_MS, 5)))
    throw new Error(`no enqueue was acknowledged within ${TIMEOUT_MS / 1_000} s of the kill`);
  const failoverMs = nowMs() - killedMs;
  await servers.restart(leader);
  await pause(RECOVERY_MS);
  return failoverMs;
}

async function currentTerm(servers: Servers): Promise<number> {
  const { name, url } = await servers.leader();
  const response = await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  const term = /^carillon_raft_term\S* (\d+)/m.exec(await response.text())?.[1];
  if (term === undefined) throw new Error(`${name} does not report its Raft term`);
  return Number(term);
}

function report(figure: Omit<Figure, 'benchmark'>): Promise<unknown> {
  return new Promise((resolve) => process.send?.(figure, resolve));
}
