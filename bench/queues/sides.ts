/** The systems ("sides") that the queue benchmarks compare. Only the selected ones are installed. */
import { findBaseline } from '../baseline.ts';
import { startCluster } from '../cluster.ts';
import { findPostgres, findRedis } from '../debian-programs.ts';
import type { Figure } from '../figure.ts';
import { isSelected, type SystemUnderTest } from '../harness.ts';
import { carillon, startNode } from '../node.ts';
import type { Scale } from '../scale.ts';
import { installClients } from './clients.ts';
import { startPostgres, startRedis, startReplicatedRedis } from './databases.ts';
import { findJetStream, startJetStream } from './jetstream.ts';
import type { Endpoint } from './queue.ts';

/** Display names, keyed by their names in `--sides`, in measurement order. */
export const SIDE_NAMES = {
  'baseline-cluster': 'baseline, three servers',
  cluster: 'Carillon, three servers',
  'bullmq-replicated': 'BullMQ, replicated Redis',
  bullmq: 'BullMQ',
  node: 'Carillon, one node',
  'baseline-node': 'baseline, one node',
  jetstream: 'JetStream',
  'pg-boss': 'pg-boss',
} as const;

export type SideKey = keyof typeof SIDE_NAMES;

export const QUEUE_SIDES = Object.keys(SIDE_NAMES) as readonly SideKey[];

export interface Side extends Omit<Endpoint, 'urls'> {
  readonly key: SideKey;
  readonly name: string;
  /** The settings of Carillon's cluster, and of its single node. */
  start(serverSettings?: readonly string[], nodeSettings?: readonly string[]): Promise<SystemUnderTest>;
}

/** `missing` has a figure for each selected side that is unavailable. */
export async function findSides(
  benchmark: string,
  scale: Scale,
  keys: readonly SideKey[],
): Promise<{ readonly sides: readonly Side[]; readonly missing: readonly Figure[] }> {
  const sides: Side[] = [];
  const missing: Figure[] = [];
  for (const key of keys.filter((candidate) => isSelected(scale.sides, candidate))) {
    const [name, found] = [SIDE_NAMES[key], await find(benchmark, key, scale)];
    if (typeof found === 'string')
      missing.push({ benchmark, label: `${name}: not compared`, measures: {}, note: found });
    else sides.push({ key, name, ...found });
  }
  return { sides, missing };
}

/** A string is the reason why the side is unavailable. */
type SideOrReason = Omit<Side, 'key' | 'name'> | string;

async function find(benchmark: string, key: SideKey, scale: Scale): Promise<SideOrReason> {
  if (key === 'bullmq') return thirdPartySide(key, await findRedis(), startRedis, 'Redis');
  if (key === 'bullmq-replicated') return thirdPartySide('bullmq', await findRedis(), startReplicatedRedis, 'Redis');
  if (key === 'pg-boss') return thirdPartySide(key, await findPostgres(), startPostgres, 'PostgreSQL');
  if (key === 'jetstream') {
    // Cron schedules need 2.14, and `sync_interval` needs 2.10.
    const minor = benchmark === 'schedules' ? 14 : 10;
    return thirdPartySide(key, await findJetStream(minor), startJetStream, `nats-server 2.${minor} or later`);
  }
  const build = key.startsWith('baseline') ? findBaseline(scale) : { program: carillon(), library: undefined };
  if (build === undefined) return 'requires --baseline DIR';
  const { program, library } = build;
  const start: Side['start'] = (serverSettings = [], args = []) =>
    key.endsWith('node')
      ? startNode({ program, args })
      : startCluster({ servers: 3, agents: 0, serverSettings, program });
  return { kind: 'carillon', library, start };
}

async function thirdPartySide<Program>(
  kind: Side['kind'],
  program: Program | undefined,
  start: (program: Program) => Promise<SystemUnderTest>,
  required: string,
): Promise<SideOrReason> {
  if (program === undefined) return `requires ${required}`;
  return installClients().then(
    () => ({ kind, start: () => start(program) }),
    () => 'npm could not install the client library',
  );
}
