/** Runs the study's workload on one cluster, and collects latencies, run outcomes and resource usage. */

import { type ClusterConfig, nodeNames } from '../cluster-config.ts';
import type { SystemUnderTest } from '../harness.ts';
import { allProcesses, processTree } from '../processes.ts';
import { type Load, type LoadOptions, runLoad } from './load.ts';
import { nodeMebibytes } from './node-memory.ts';
import { type Outcomes, readOutcomes } from './outcomes.ts';
import type { Side, Study } from './part.ts';

export interface WorkloadResult {
  readonly load: Load;
  /** Scheduled and manual runs that had succeeded when the load ended. */
  readonly runs: number;
  /** Every server died, so `runs` has only the manual runs whose results reached a client. */
  readonly isOutage?: true;
  /** By node name, including nats-server. */
  readonly nodes: Readonly<Record<string, NodeUsage>>;
  /** Present only with `readsOutcomes`. */
  readonly outcomes?: Outcomes;
}

export interface NodeUsage {
  /** CPU cores used. */
  readonly cpus: number;
  readonly mebibytesMax: number;
  /** Whether the node died during the load. */
  readonly ended: boolean;
}

const POLL_MS = 1_000;
const RESPONSE_MS_MAX = 60_000;

export async function measureLoad(
  study: Study,
  side: Side,
  config: ClusterConfig,
  {
    readsOutcomes = false,
    allowsOutage = false,
    ...options
  }: LoadOptions & {
    /** Only Carillon records them. */
    readonly readsOutcomes?: boolean;
    /** The death of every server is a result instead of a failed measurement. */
    readonly allowsOutage?: boolean;
  },
): Promise<WorkloadResult> {
  const system = await study.start(side, config);
  try {
    const usage = watchUsage(system);
    const load = await runLoad(system.urls, options, study.progress);
    const nodes = usage();
    if (allowsOutage && nodeNames(config).servers.every((name) => nodes[name]?.ended)) {
      return { load, nodes, runs: load.calls.run.count, isOutage: true };
    }
    const runs = await countRuns(side, system);
    return { load, nodes, runs, ...(readsOutcomes ? { outcomes: await readOutcomes(system) } : {}) };
  } finally {
    await system.close();
  }
}

/** The returned function reports the resource usage since this call. */
function watchUsage({ processes }: SystemUnderTest): () => WorkloadResult['nodes'] {
  const startedAtMs = performance.now();
  const usages = new Map(
    processes.map(({ name, pid }) => [name, { pid, firstMs: 0, lastMs: 0, mebibytes: 0, ended: false }]),
  );
  const sample = (isFirst: boolean) => {
    const all = allProcesses();
    for (const usage of usages.values()) {
      const tree = processTree(usage.pid, all);
      usage.ended ||= tree.length === 0;
      if (usage.ended) continue;
      usage.lastMs = tree.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
      if (isFirst) usage.firstMs = usage.lastMs;
      usage.mebibytes = Math.max(usage.mebibytes, nodeMebibytes(usage.pid, all));
    }
  };
  sample(true);
  const timer = setInterval(sample, POLL_MS, false);
  return () => {
    clearInterval(timer);
    sample(false);
    const tookMs = performance.now() - startedAtMs;
    return Object.fromEntries(
      [...usages].map(([name, { firstMs, lastMs, mebibytes, ended }]) => [
        name,
        { cpus: (lastMs - firstMs) / tookMs, mebibytesMax: mebibytes, ended },
      ]),
    );
  };
}

/** Uses the first server that responds, because some may have crashed under the load. */
async function countRuns(side: Side, { urls }: SystemUnderTest): Promise<number> {
  const get = (path: string) =>
    Promise.any(
      urls.map(async (url) => (await fetch(url + path, { signal: AbortSignal.timeout(RESPONSE_MS_MAX) })).text()),
    );
  if (side === 'Dkron') {
    const jobs = JSON.parse(await get('/v1/jobs')) as readonly { readonly success_count: number }[];
    return jobs.reduce((sum, { success_count: count }) => sum + count, 0);
  }
  const [, count] = /^carillon_server_runs_total\{outcome="succeeded"\} (\d+)/m.exec(await get('/metrics')) ?? [];
  return Number(count ?? 0);
}
