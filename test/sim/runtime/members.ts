/** The possible members of a simulated cluster. Names and IDs are the same in every seed. */
import type { NodeConfig } from '../../../src/node/platform.ts';
import type { Plan } from '../plan.ts';

export interface Member {
  readonly id: string;
  readonly name: string;
  readonly isServer: boolean;
  /** Selects the node's random stream. */
  readonly position: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly slots: number;
}

export const VOTERS_MAX = 7;
export const FLEET_MAX = 12;
/** Disks have unlimited space unless a fault limits it. */
export const MIN_FREE_BYTES = 1_000;
export const CLUSTER_UUID = 'c'.repeat(32);

/** The first `voters` servers are the initial voters. */
export function membersOf({
  voters,
  spares,
  agents,
  fleet,
}: Pick<Plan, 'voters' | 'spares' | 'agents' | 'fleet'>): readonly Member[] {
  return [...SERVERS.slice(0, voters + spares), ...AGENTS.slice(0, agents), ...FLEET.slice(0, fleet)];
}

/** A node with a new, empty disk keeps its name but gets a new ID. */
export function idWithDisk(id: string, disk: number): string {
  return disk.toString(16).padStart(DISK_DIGITS, '0') + id.slice(DISK_DIGITS);
}

/** Cached, because it is called for every frame. */
export function nameOf(id: string): string {
  let name = KNOWN_NAMES.get(id);
  if (name === undefined) {
    name = NAMES.get(idWithDisk(id, 0)) ?? id;
    KNOWN_NAMES.set(id, name);
  }
  return name;
}

export function configOf({ name, isServer, tags, slots }: Member, plan: Plan, clusterUuid: string): NodeConfig {
  return {
    nodeName: name,
    cluster: 'sim',
    isServer,
    tags,
    slots: Math.min(slots, plan.slotsMax) * plan.slotFactor,
    formation: { clusterUuid, voters: SERVERS.slice(0, plan.voters).map(({ id }) => id) },
    minFreeBytes: MIN_FREE_BYTES,
    version: '0.0.0',
    address: '',
  };
}

function member(position: number, name: string, tags: Member['tags'], slots: number): Member {
  const id = (position + 1).toString(16).padStart(32, '0');
  return { id, name, isServer: position < VOTERS_MAX, position, tags, slots };
}

const SERVERS: readonly Member[] = [
  member(0, 's1', { my_role: 'web' }, 4),
  member(1, 's2', { my_role: 'db' }, 4),
  member(2, 's3', {}, 0),
  member(3, 's4', { my_role: 'web' }, 2),
  member(4, 's5', {}, 0),
  member(5, 's6', { my_role: 'db', zone: 'far' }, 1),
  member(6, 's7', {}, 0),
];

const AGENTS: readonly Member[] = [
  member(VOTERS_MAX, 'a1', { my_role: 'web' }, 6),
  member(VOTERS_MAX + 1, 'a2', { my_role: 'web', zone: 'far' }, 6),
  member(VOTERS_MAX + 2, 'a3', { zone: 'far' }, 2),
];

/** Places the fleet's random streams after all others. */
const FLEET_POSITION = 100;
const FLEET_TAGS: readonly Member['tags'][] = [{ my_role: 'web' }, { my_role: 'db' }, { my_role: 'web', zone: 'far' }];
const FLEET: readonly Member[] = Array.from({ length: FLEET_MAX }, (_, number) =>
  member(FLEET_POSITION + number, `f${number + 1}`, FLEET_TAGS[number % FLEET_TAGS.length] ?? {}, 1 + (number % 4)),
);

const DISK_DIGITS = 4;
/** Names by node ID. Grows with each replaced disk, to a few hundred entries. */
const KNOWN_NAMES = new Map<string, string>();
const NAMES: ReadonlyMap<string, string> = new Map([...SERVERS, ...AGENTS, ...FLEET].map(({ id, name }) => [id, name]));
