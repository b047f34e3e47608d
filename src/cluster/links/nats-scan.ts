/** Short connections to individual NATS servers, to identify them and the nodes that they reach. */
import { setTimeout as pause } from 'node:timers/promises';
import type { NatsConnection as Client } from 'nats';
import { decodeDiscoveryMessage, type LocalParticipant } from '../discovery/discovery.ts';
import { describeDialError, dialNats } from '../nats/nats-dial.ts';
import type { NatsEndpoint } from '../nats/nats-endpoint.ts';
import type { Subjects } from '../nats/nats-transport.ts';
import type { Scan } from './rendezvous.ts';

export interface ScanOptions {
  readonly endpoint: NatsEndpoint;
  readonly speaker: LocalParticipant;
  readonly subjects: Subjects;
  readonly signal: AbortSignal;
}

/** Covers an announcement of every server, and two beacons of the leader. */
const LISTEN_MS = 2_500;
const VISIT_MS = 10_000;

/** Listens at all addresses at once. Unreachable addresses are omitted. */
export async function scanNats(addresses: readonly string[], options: ScanOptions): Promise<Scan[]> {
  const { speaker, subjects, signal } = options;
  const listen = (address: string): Promise<Scan> =>
    visit(address, options, async (client) => {
      const found = { address, hasLeader: false, servers: new Set<string>() };
      client.subscribe(subjects.of('leader', speaker.nodeId), {
        callback: (error) => {
          found.hasLeader ||= error === null;
        },
      });
      client.subscribe(subjects.discoverySubjectOf({ ...speaker, isServer: true }), {
        callback: (error, message) => {
          const heard = error === null ? decodeDiscoveryMessage(speaker, message.data) : undefined;
          if (heard?.type === 'word') found.servers.add(heard.word.from);
        },
      });
      await pause(LISTEN_MS, undefined, { signal });
      return found;
    });
  const results = await Promise.allSettled(addresses.map(listen));
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
}

/** Returns the name of the NATS server at the address. */
export function identifyNats(address: string, options: ScanOptions): Promise<string> {
  return visit(address, options, (client) => Promise.resolve(client.info?.server_name ?? ''));
}

/** Gives up after `VISIT_MS`, so that one stuck connection cannot end all later checks. */
function visit<Value>(address: string, options: ScanOptions, use: (client: Client) => Promise<Value>): Promise<Value> {
  const late = pause(VISIT_MS, undefined, { ref: false }).then(() => Promise.reject(new Error('it does not answer')));
  return Promise.race([connectAndUse(address, options, use), late]);
}

async function connectAndUse<Value>(
  address: string,
  { endpoint, speaker, signal }: ScanOptions,
  use: (client: Client) => Promise<Value>,
): Promise<Value> {
  let failure: unknown;
  const onFailed = (_server: string, error: unknown): void => {
    failure = error;
  };
  const client = await dialNats(
    { ...endpoint, only: address },
    `${speaker.name}/probe`,
    signal,
    undefined,
    onFailed,
  ).catch((error: unknown) => {
    throw new Error(describeDialError(failure ?? error, endpoint), { cause: error });
  });
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}
