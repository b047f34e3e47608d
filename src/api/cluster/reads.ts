/** Reads the cluster's settings, limits and nodes. */

import { EMPTY_META } from '../../scheduler/state/core/state.ts';
import type { ClusterLevel } from '../../scheduler/state/model/feature-level.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { Progress } from '../../scheduler/storage/state-actor.ts';
import { listNodes } from '../runs/list-executions.ts';
import { singlePage } from '../state/page.ts';
import type { StoredState } from '../state/stored-state.ts';
import type { ClusterInfoCache } from './cluster-info.ts';
import type { ServerLevel } from './level-issues.ts';

export interface KnownServer {
  readonly node: string;
  /** '' if unknown. */
  readonly name: string;
}

export interface WaitingServer extends KnownServer {
  /** The highest feature level that its build supports. */
  readonly knownLevel: number;
}

export interface KnownServers {
  /** Members of the Raft configuration. */
  readonly known: readonly KnownServer[];
  /** Servers with an empty data directory and this cluster's name, waiting to be added. */
  readonly waiting: readonly WaitingServer[];
  readonly level: ClusterLevel;
}

export interface ClusterSources {
  /** Node IDs in this server's current Raft configuration. */
  readonly servers: () => readonly string[];
  /** Discovered servers that belong to no cluster. */
  readonly waitingServers: () => readonly WaitingServer[];
  /** Returns the name that a server has announced. Used until its node record is stored, as in a new cluster. */
  readonly heardName: (node: string) => string | undefined;
  /** Returns a server's `hold-feature-level`. */
  readonly holdOf: (node: string) => number | undefined;
  /** Returns the servers that this one can reach, or undefined if that is unknown. */
  readonly reachable: () => ReadonlySet<string> | undefined;
  /** Returns the state actor's latest report of Raft status: role, leader, term and log indexes. */
  readonly progressNow: () => Progress;
}

export function clusterReads(
  { reader, stored, meta, indexed }: StoredState,
  sources: ClusterSources,
  info: ClusterInfoCache,
) {
  const storedLimits = () => meta()?.limits ?? [];
  return {
    settings: () => stored().then(() => info.readSettings()),
    limits: () => indexed(() => ({ limits: storedLimits() })),
    /** May be slightly stale; for warnings only. */
    storedLimits,
    loggedMs: () => meta()?.loggedMs ?? 0,
    members: () => indexed(async () => singlePage(await listNodes(reader, sources.progressNow().leader))),
    async servers(): Promise<KnownServers> {
      const known = sources.servers().map((node) => ({
        node,
        name: reader.get(keys.node(node))?.name ?? sources.heardName(node) ?? '',
      }));
      return { known, waiting: sources.waitingServers(), level: meta() ?? EMPTY_META };
    },
    serverLevels(): readonly ServerLevel[] {
      const reachable = sources.reachable();
      return sources.servers().map((node) => {
        const row = reader.get(keys.node(node));
        // A session stays open for some seconds after a crash.
        const isPresent = row?.isOpen === true && reachable?.has(node) !== false;
        return {
          name: row?.name ?? sources.heardName(node) ?? node.slice(0, 8),
          offeredLevel: isPresent ? (row.knownLevel ?? 1) : null,
          heldLevel: sources.holdOf(node),
        };
      });
    },
    /** Frequent callers pass the level that they need, which saves a read while the level is held. */
    facts: (neededLevel?: number) => (neededLevel === undefined ? info.newest : info.forLevel(neededLevel)),
  };
}
