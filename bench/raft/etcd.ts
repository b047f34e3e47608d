/**
 * Compares the Raft hosts, etcd and `job.put` on real servers in alternating rounds. Each side has three new members on
 * loopback, fsync on, 256-byte values, and one Node.js client with the same number of requests in flight.
 * etcd is called through its HTTP JSON gateway (`/v3/kv/put`) and Carillon through NATS, so both include transport
 * costs.
 */
import { randomBytes } from 'node:crypto';
import { findEtcd, type Program } from '../debian-programs.ts';
import type { Figure } from '../figure.ts';
import { type BenchContext, closedLoop } from '../harness.ts';
import { expectStatus, type HttpConnection } from '../http-client.ts';
import { Rounds } from '../rounds.ts';
import type { Scale } from '../scale.ts';
import { startRaftCluster } from './cluster.ts';
import { startEtcd } from './etcd-members.ts';
import { newPuts, PUTS_IN_FLIGHT, startServers, warmUpPuts } from './job-put.ts';
import { connectClient, natsLoop } from './nats-load.ts';
import { commitLabel, commitLoop, inFlightText, VALUE_BYTES, warmUpCommits } from './raft.ts';

export const IN_FLIGHT = [1, 64, 256] as const;
const WARM_UP_IN_FLIGHT = 256;
const WARM_UP_SECONDS_MAX = 5;

export async function etcd({ scale: requested, progress }: BenchContext): Promise<Figure[]> {
  const benchmark = 'etcd';
  const program = await findEtcd();
  if (program === undefined) {
    const note = 'etcd not found on the PATH or as a Debian package';
    return [{ benchmark, label: 'not compared', measures: {}, note }];
  }
  const scale = {
    ...requested,
    seconds: requested.roundSeconds,
    warmUpSeconds: Math.min(WARM_UP_SECONDS_MAX, requested.warmUpSeconds),
  };
  const rounds = new Rounds(benchmark);
  for (let round = 1; round <= scale.rounds; round += 1) {
    for (const [side, measure] of [
      ['Raft hosts', () => hostsRound(rounds, scale)],
      ['etcd', () => etcdRound(rounds, scale, program)],
      ['job.put', () => putRound(rounds, scale)],
    ] as const) {
      progress.step(`etcd: round ${round} of ${scale.rounds}, ${side}`);
      await measure();
    }
  }
  return [...rounds.medians(), ...comparisons(rounds)];
}

async function hostsRound(rounds: Rounds, scale: Scale): Promise<void> {
  const cluster = await startRaftCluster();
  const connection = await connectClient(cluster.nats);
  try {
    await warmUpCommits(cluster, connection, scale);
    for (const inFlight of IN_FLIGHT) {
      const measures = await commitLoop(cluster, connection, { inFlight, seconds: scale.seconds });
      rounds.add(hostsLabel(inFlight), measures);
    }
  } finally {
    await connection.close();
    await cluster.close();
  }
}

async function putRound(rounds: Rounds, scale: Scale): Promise<void> {
  const { servers, connection } = await startServers();
  try {
    const puts = newPuts();
    await warmUpPuts(connection, puts, scale);
    const load = { ...puts, inFlight: PUTS_IN_FLIGHT, seconds: scale.seconds };
    rounds.add(putLabel(PUTS_IN_FLIGHT), await natsLoop(connection, servers, load));
  } finally {
    await connection.close();
    await servers.close();
  }
}

async function etcdRound(rounds: Rounds, scale: Scale, program: Program): Promise<void> {
  const system = await startEtcd(program);
  try {
    const value = randomBytes(VALUE_BYTES).toString('base64');
    let number = 0;
    const call = async (connection: HttpConnection) => {
      const key = Buffer.from(`bench-${number++}`).toString('base64');
      expectStatus(await connection.call('POST', '/v3/kv/put', `{"key":"${key}","value":"${value}"}`), 200, 'put');
    };
    const load = { system, seconds: scale.seconds, call };
    await closedLoop({ ...load, clients: WARM_UP_IN_FLIGHT, seconds: scale.warmUpSeconds });
    for (const clients of IN_FLIGHT) rounds.add(etcdLabel(clients), await closedLoop({ ...load, clients }));
  } finally {
    await system.close();
  }
}

/** Carillon's throughput as a percentage of etcd's, at the same concurrency. */
function comparisons(rounds: Rounds): Figure[] {
  return [
    ...IN_FLIGHT.map((inFlight) =>
      rounds.share(
        `Raft hosts, ${inFlightText(inFlight)}, as a share of etcd's rate`,
        hostsLabel(inFlight),
        etcdLabel(inFlight),
      ),
    ),
    rounds.share(
      `job.put, ${inFlightText(PUTS_IN_FLIGHT)}, as a share of etcd's rate`,
      putLabel(PUTS_IN_FLIGHT),
      etcdLabel(PUTS_IN_FLIGHT),
    ),
  ];
}

export function putLabel(inFlight: number): string {
  return `job.put over NATS, ${inFlightText(inFlight)}`;
}

export function hostsLabel(inFlight: number): string {
  return `Raft hosts over NATS, ${commitLabel(inFlight)}`;
}

export function etcdLabel(inFlight: number): string {
  return `etcd, HTTP JSON, ${inFlightText(inFlight)}`;
}
