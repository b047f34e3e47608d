/** Hides the jobs outside a token's scope from the node list and the notification queue. */
import { jobsOfWorker, selectableExecutors, workerExecutorName } from '../../jobs/placement/node-executors.ts';
import type { Backend } from '../backend.ts';
import type { ScopeGuard } from './scope-guard.ts';

const MESSAGES_MAX = 1_000;

export function scopedCluster({ unscoped, ownJobs }: ScopeGuard): Backend['cluster'] {
  return {
    async members() {
      const page = await unscoped.cluster.members();
      // A worker's executors and types would reveal job names.
      const names = await ownJobs([...new Set(page.items.flatMap(jobsOfWorker))]);
      const items = page.items.map(({ types: _types, ...node }) => {
        const jobs = jobsOfWorker(node).filter((name) => names.has(name));
        return { ...node, executors: [...selectableExecutors(node), ...jobs.map(workerExecutorName)] };
      });
      return { ...page, items };
    },
    // These reveal nothing about jobs.
    settings: unscoped.cluster.settings,
    storedLimits: unscoped.cluster.storedLimits,
    loggedMs: unscoped.cluster.loggedMs,
    limits: unscoped.cluster.limits,
    servers: unscoped.cluster.servers,
    serverLevels: unscoped.cluster.serverLevels,
    facts: unscoped.cluster.facts,
  };
}

export function scopedNotifications({ unscoped, filterInScope }: ScopeGuard): Backend['notifications'] {
  return {
    receivers: async () => [],
    dismissedMs: unscoped.notifications.dismissedMs,
    async list(filter) {
      const page = await unscoped.notifications.list({ ...filter, limit: MESSAGES_MAX });
      const items = await filterInScope(page.items, (item) => item.sinceMs);
      return { ...page, items: items.slice(0, filter.limit), total: items.length };
    },
  };
}
