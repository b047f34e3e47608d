/**
 * Measures failover time with default timers. The leader is killed (`kill -9`) or frozen (SIGSTOP), and a job is then
 * saved over NATS every few milliseconds until a write is acknowledged.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { createInbox, type Msg, type NatsConnection } from 'nats';
import { echoJob } from '../bench-jobs.ts';
import type { Figure } from '../figure.ts';
import type { BenchContext, SystemUnderTest } from '../harness.ts';
import { Latencies } from '../latencies.ts';
import { findLeader, untilCaughtUp } from '../leader.ts';
import { isAcknowledged, PUT_SUBJECT, startServers } from './job-put.ts';

const PROBE_MS = 10;
const WAIT_MS_MAX = 30_000;
/** Lets a new leader settle before the next fault. */
const SETTLE_MS = 1_000;

export async function failover({ scale, progress }: BenchContext): Promise<Figure[]> {
  progress.step('failover: start');
  const { servers, connection } = await startServers();
  try {
    await firstWrite(connection, 'bench-first');
    const figures: Figure[] = [];
    for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
      const fault = signal === 'SIGKILL' ? 'kill -9' : signal;
      const latencies = new Latencies();
      const samplesMs: number[] = [];
      for (let number = 1; number <= scale.kills; number += 1) {
        progress.step(`failover: ${fault} ${number} of ${scale.kills}`);
        await pause(SETTLE_MS);
        const waitMs = await measureFailover(connection, servers, signal, `bench-${signal.toLowerCase()}-${number}`);
        latencies.add(waitMs);
        samplesMs.push(Math.round(waitMs));
      }
      figures.push({
        benchmark: 'failover',
        label: failoverLabel(fault),
        measures: { ...latencies.measures(), count: latencies.count },
        note: `in order, ms: ${samplesMs.join(' ')}`,
      });
    }
    return figures;
  } finally {
    await connection.close();
    await servers.close();
  }
}

export function failoverLabel(fault: string): string {
  return `${fault} of the leader to the first acknowledged write`;
}

async function measureFailover(
  connection: NatsConnection,
  servers: SystemUnderTest,
  signal: 'SIGKILL' | 'SIGSTOP',
  job: string,
): Promise<number> {
  const leader = await findLeader(servers);
  const startedAtMs = performance.now();
  process.kill(leader.pid, signal);
  await firstWrite(connection, job);
  const waitMs = performance.now() - startedAtMs;
  if (signal === 'SIGKILL') await servers.children?.restart(leader.name);
  else process.kill(leader.pid, 'SIGCONT');
  await untilCaughtUp(servers, leader, `${job}-last`);
  return waitMs;
}

/** Keeps saving jobs under new names until one is acknowledged. */
async function firstWrite(connection: NatsConnection, job: string): Promise<void> {
  const inbox = createInbox();
  const startedAtMs = performance.now();
  let probes = 0;
  let timer: NodeJS.Timeout | undefined;
  let onResponse: (response: Msg) => void = () => {};
  const subscription = connection.subscribe(`${inbox}.*`, {
    callback: (error, response) => {
      if (error === null && response.headers?.status !== '503') onResponse(response);
    },
  });
  try {
    await new Promise<void>((resolve, reject) => {
      onResponse = (response) => {
        // Ignore rejections and unknown outcomes; a later probe will succeed.
        if (isAcknowledged(response)) resolve();
      };
      const probe = () => {
        if (performance.now() - startedAtMs > WAIT_MS_MAX) {
          reject(new Error(`no write was acknowledged within ${WAIT_MS_MAX / 1_000} s of the leader's failure`));
          return;
        }
        const body = JSON.stringify(echoJob(`${job}-${probes}`, '@every 24h'));
        connection.publish(PUT_SUBJECT, body, { reply: `${inbox}.${probes}` });
        probes += 1;
      };
      probe();
      timer = setInterval(probe, PROBE_MS);
    });
  } finally {
    clearInterval(timer);
    subscription.unsubscribe();
  }
}
