/** Chooses the cluster for a NATS client that does not specify one. */
import type { NatsConnection } from 'nats';
import { CodedError } from '../base/errors.ts';
import { redactUrl } from './address-text.ts';
import type { ClientOptions } from './client.ts';

/** Timeout for the first response. The NATS library then waits 300 ms after each one. */
const DISCOVERY_MS = 2_000;
/** The default cluster, that of `carillon dev`. It is also used if NATS does not permit service discovery. */
export const DEFAULT_CLUSTER = 'dev';

/**
 * Returns the only cluster that responds, or `dev` if it is one of several. Rejects with the NATS error if there are no
 * responders, and with `invalid` if there are several clusters and none is `dev`.
 */
export async function findCluster(connection: NatsConnection, { url, names, note }: ClientOptions): Promise<string> {
  const found = new Set<string>();
  // Every Carillon server registers as a NATS micro service under this name and lists its subjects.
  const answers = await connection.requestMany('$SRV.INFO.carillon', '', { strategy: 'stall', maxWait: DISCOVERY_MS });
  try {
    for await (const answer of answers) {
      const [, cluster] = /"carillon\.([^"]+)\.api\./.exec(answer.string()) ?? [];
      if (cluster !== undefined) found.add(cluster);
    }
  } catch (cause) {
    if (cause instanceof Error && cause.name === 'NoRespondersError') throw cause;
  }
  const [first = DEFAULT_CLUSTER, ...others] = [...found].sort();
  if (others.length === 0) return first;
  const all = [first, ...others].join(', ');
  if (found.has(DEFAULT_CLUSTER)) {
    note?.(`using cluster ${DEFAULT_CLUSTER} (found ${all}); set ${names.cluster} to choose another`);
    return DEFAULT_CLUSTER;
  }
  const text = `several clusters answer at ${redactUrl(url)}: set ${names.cluster} to one of ${all}`;
  throw new CodedError('invalid', text);
}
