/** Replicated cluster settings: taken from flags when the cluster is formed, and changed by `carillon cluster set`. */
export interface ClusterSettings {
  /** Time zone of jobs that specify none. Default `UTC`. */
  readonly defaultZone: string;
  /** Number of matching nodes for a job without `targets` or tag counts. `all` counts only with `isAllExplicit`. */
  readonly defaultTargets: 'all' | number;
  /** How long the outcomes of scheduled times are kept. Default 400 days. */
  readonly keepFiresMs: number;
  /** Default cap on a job's waiting runs, and the cap on the cluster's lanes (`backlog-caps.ts`). Default 100,000. */
  readonly pendingRunsMax: number;
  /** Audit log retention in ms. Default 90 days. */
  readonly keepAuditMs?: number;
  /** Below feature level 18: the set of defaults for new jobs. Default 2026. */
  readonly defaults?: number;
  /** An operator set `defaultTargets` to `all`. */
  readonly isAllExplicit?: true;
}

/** Whether `default-targets` was set, which replaces the default of one node. */
export function hasDefaultTargets(settings: Pick<ClusterSettings, 'defaultTargets' | 'isAllExplicit'>): boolean {
  return settings.defaultTargets !== 'all' || settings.isAllExplicit === true;
}

export interface FormedCluster {
  readonly settings: ClusterSettings;
  readonly featureLevel: number;
}

/** Returns null before `genesis`. */
export function formedCluster(meta: (FormedCluster & { readonly cluster: string }) | undefined): FormedCluster | null {
  return meta?.cluster ? { settings: meta.settings, featureLevel: meta.featureLevel } : null;
}

export const DEFAULT_KEEP_AUDIT_MS = 90 * 24 * 3_600_000;

export const DEFAULT_CLUSTER_SETTINGS: ClusterSettings = {
  defaultZone: 'UTC',
  defaultTargets: 'all',
  keepFiresMs: 400 * 24 * 3_600_000,
  pendingRunsMax: 100_000,
};
