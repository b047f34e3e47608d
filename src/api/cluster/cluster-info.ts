import type { LiveNode } from '../../jobs/job-check.ts';
import { executorsOf, selectableExecutors } from '../../jobs/placement/node-executors.ts';
import { tagsOfNode } from '../../jobs/placement/placement.ts';
import { EMPTY_META } from '../../scheduler/state/core/state.ts';
import { KNOWN_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { type ClusterSettings, DEFAULT_CLUSTER_SETTINGS } from '../../scheduler/state/model/settings.ts';
import type { DiskReader } from '../state/disk-reader.ts';

export interface ClusterInfo {
  readonly cluster: string;
  readonly defaultZone: string;
  readonly defaultTargets: number | 'all';
  readonly defaults?: number | undefined;
  /** Live nodes with slots; null until first loaded. */
  readonly nodes: readonly LiveNode[] | null;
  /** Executors of all known nodes, including offline ones. */
  readonly executors: readonly string[];
  /** The feature level, which may lag slightly. */
  readonly level: number;
}

/** A cluster with thousands of workers reads its nodes less often. */
const NODES_PER_SKIP = 400;

/** Caches cluster information for request validation and warnings, where slightly stale data is acceptable. */
export class ClusterInfoCache {
  readonly #reader: DiskReader;
  #index = 0;
  #isFormed = false;
  /** How many refreshes keep the nodes that were read last. */
  #skips = 0;
  #info: ClusterInfo;

  constructor(reader: DiskReader, cluster: string) {
    this.#reader = reader;
    const { defaultZone, defaultTargets } = DEFAULT_CLUSTER_SETTINGS;
    this.#info = { cluster, defaultZone, defaultTargets, nodes: null, executors: [], level: EMPTY_META.featureLevel };
  }

  get newest(): ClusterInfo {
    return this.forLevel(KNOWN_LEVEL);
  }

  /** The feature level limits what may be stored, so it is re-read while it is lower than the caller needs. */
  forLevel(neededLevel: number): ClusterInfo {
    if (this.#info.level < neededLevel || !this.#isFormed) this.readSettings();
    return this.#info;
  }

  /** Also updates the cached settings and level. */
  readSettings(
    { cluster, settings, featureLevel: level } = this.#reader.get(keys.meta) ?? EMPTY_META,
  ): ClusterSettings {
    const { defaultZone, defaultTargets, defaults } = settings;
    this.#info = { ...this.#info, defaultZone, defaultTargets, defaults, level };
    this.#isFormed = cluster !== '';
    return settings;
  }

  /** Cheap if nothing has been stored since the last refresh. */
  async refresh(): Promise<void> {
    const meta = this.#reader.get(keys.meta);
    if (meta !== undefined && meta.appliedIndex === this.#index) return;
    this.readSettings(meta);
    if (this.#skips-- > 0) return;
    let rows = 0;
    const nodes: LiveNode[] = [];
    const known = new Set<string>();
    await this.#reader.each('node', (row) => {
      rows += 1;
      for (const executor of selectableExecutors(row)) known.add(executor);
      const { isServer, node, name } = row;
      const disk = row.isDiskFull && { fullDisk: { node, name } };
      if (row.isOpen && row.slots > 0)
        nodes.push({
          isServer,
          tags: tagsOfNode(row),
          executors: executorsOf(row),
          ...(row.types && { types: row.types }),
          ...disk,
        });
    });
    this.#info = { ...this.#info, nodes, executors: [...known] };
    this.#skips = Math.floor(rows / NODES_PER_SKIP);
    this.#index = meta?.appliedIndex ?? 0;
  }
}
