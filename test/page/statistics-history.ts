/** A year of runs on a virtual clock. A page on a real node gets its statistics from this cluster's API. */
import { pastOf } from '../api/statistics/two-weeks.ts';
import { VirtualCluster } from '../api/virtual-cluster.ts';
import type { Tab } from './browser.ts';

export const YEAR_JOBS = ['rollup', 'geo-import', 'weekly', 'broken'] as const;

/**
 * `rollup` has been slower since an edit 20 days ago. `geo-import` sometimes fails, and was edited on each of the last
 * 100 days. `weekly` has a timeout far above its durations. `broken` only fails.
 */
export async function startYear(): Promise<(tab: Tab) => Promise<void>> {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const { put, run, skipDays } = pastOf(cluster);
  await put('rollup', { metadata: { team: 'db' }, timeout: '11s' });
  await put('weekly', { metadata: { team: 'db' }, timeout: '12h' });
  await put('geo-import');
  await put('broken');
  for (let daysAgo = 364; daysAgo >= 0; daysAgo -= 1) {
    await skipDays(1);
    if (daysAgo === 20) await put('rollup', { metadata: { team: 'db' }, timeout: '11s', retries: 1 });
    await run('rollup', daysAgo === 130 ? 'failed' : daysAgo <= 20 ? 8 : 2 + (daysAgo % 3) / 4);
    if (daysAgo % 7 === 2) await run('weekly', 1 + (daysAgo % 3) / 10);
    if (daysAgo < 5) await run('broken', 'failed');
    if (daysAgo >= 100) continue;
    await put('geo-import', { description: `${daysAgo} days ago` });
    await run('geo-import', 1, daysAgo % 9 === 0 ? 'failed' : 2);
  }
  return statisticsFrom(cluster);
}

export function statisticsFrom(cluster: VirtualCluster): (tab: Tab) => Promise<void> {
  const { send } = pastOf(cluster);
  // The virtual cluster serves one request at a time.
  let served: Promise<unknown> = Promise.resolve();
  return (tab) =>
    tab.route(/\/v1\/(stats\/jobs|jobs\/[^/]+\/stats)/, async (route) => {
      const { pathname, search } = new URL(route.request().url());
      const reply = served.then(() => send('GET', pathname + search));
      served = reply;
      const { status, json } = await reply;
      await route.fulfill({ status, json: json as object });
    });
}
