/**
 * Saves screenshots of each page in `screenshots/`: light and dark, wide and narrow, for a busy cluster, an empty one,
 * and one without quorum. `npm run screenshots -- 2` gives the busy one two minutes of history instead of six.
 * With `--docs`, it only replaces the manual's images in `docs/images/`.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { type Browser, startBrowser } from './browser.ts';
import { startDemo } from './demo.ts';
import { startQueues } from './demo-queues.ts';
import { send } from './demo-requests.ts';
import { fillWorkflows } from './demo-workflows.ts';

const { values: flags, positionals } = parseArgs({ options: { docs: { type: 'boolean' } }, allowPositionals: true });
const MINUTES = Number(positionals[0] ?? 6);
const FOLDER = join(projectRoot(), flags.docs ? 'docs/images' : 'screenshots');
const SIZES = [
  { width: 1_440, height: 900 },
  { width: 390, height: 844 },
];
/** Time for a page to load its data. */
const LOAD_MS = 2_000;

const PAGES: Readonly<Record<string, string>> = {
  overview: '?span=5m',
  jobs: 'jobs',
  ranking: 'jobs?rank=success_rate',
  job: 'jobs/invoice-export',
  edit: 'jobs/invoice-export/edit',
  new: 'new',
  workflows: 'workflows',
  grid: 'workflows/grid/nightly-etl',
  queues: 'queues',
  queue: 'queues/charge-card',
  runs: 'runs',
  upcoming: 'upcoming',
  nodes: 'nodes',
  cluster: 'cluster',
  admin: 'admin/agents',
};

const browser = await startBrowser();
if (!flags.docs) {
  const emptyCluster = await startDemo({ isEmpty: true });
  await takeScreenshots(browser, emptyCluster, 'empty', PAGES);
  await emptyCluster.close();
}
const busyCluster = await startDemo();
await fillWorkflows(busyCluster.anyServer.url, await temporaryDirectory());
const stopQueues = await startQueues(busyCluster.anyServer.url);
await pause(MINUTES * 60_000);
if (flags.docs) await takeManualImages(browser, busyCluster.anyServer.url);
else await takeScreenshots(browser, busyCluster, 'busy', { ...PAGES, run: await failedRun(busyCluster) });
await stopQueues();
if (!flags.docs) {
  const [first = '', second = ''] = busyCluster.servers.keys();
  await Promise.all([busyCluster.stop(first, 'SIGKILL'), busyCluster.stop(second, 'SIGKILL')]);
  await takeScreenshots(browser, busyCluster, 'failing', PAGES);
}
await busyCluster.close();
await browser.close();
console.log(`screenshots saved in ${FOLDER}`);
process.exit(0);

async function takeScreenshots(
  chromium: Browser,
  cluster: Cluster,
  state: string,
  pages: Readonly<Record<string, string>>,
): Promise<void> {
  mkdirSync(FOLDER, { recursive: true });
  for (const colorScheme of ['light', 'dark'] as const) {
    for (const viewport of SIZES) {
      const isMobile = viewport.width < 600;
      const context = await chromium.newContext({
        viewport,
        colorScheme,
        isMobile,
        hasTouch: isMobile,
        timezoneId: 'Europe/Berlin',
      });
      const tab = await context.newPage();
      for (const [name, path] of Object.entries(pages)) {
        await tab.goto(`${cluster.anyServer.url}/ui/${path}`);
        await tab.waitForTimeout(LOAD_MS);
        await tab.screenshot({
          path: join(FOLDER, `${name}-${state}-${colorScheme}-${viewport.width}.png`),
          fullPage: true,
        });
      }
      await context.close();
    }
  }
}

async function takeManualImages(chromium: Browser, url: string): Promise<void> {
  const take = async (name: string, path: string, height: number, part?: string): Promise<void> => {
    const context = await chromium.newContext({ viewport: { width: 1_360, height }, timezoneId: 'Europe/Berlin' });
    const tab = await context.newPage();
    await tab.goto(`${url}/ui/${path}`);
    await tab.waitForTimeout(3 * LOAD_MS);
    await (part === undefined ? tab : tab.locator(part)).screenshot({ path: join(FOLDER, `${name}.png`) });
    await context.close();
  };
  await take('timeline', '?span=5m', 1_430, '.card:has(h2:text-is("Schedules"))');
  await take('overview', '?span=5m', 1_430);
  await take('workflow-grid', 'workflows/grid/nightly-etl?row=etl-load', 600);
  await take('queue', 'queues/charge-card?span=5m', 1_300);
  await take('run', await tutorialRun(url), 600);
}

/** As in `docs/first-job.md`, the file arrives after the first attempt. */
async function tutorialRun(url: string): Promise<string> {
  const command = `cd '${await temporaryDirectory()}'; wc -l orders.csv || { echo 'first order' > orders.csv; exit 1; }`;
  const job = { name: 'orders', schedule: '0 3 * * *', command, targets: 1, retries: 5, retry: { delay: '2s' } };
  await send(url, 'PUT', 'jobs', [job]);
  const { run } = await send<{ readonly run: { readonly id: string } }>(url, 'POST', 'jobs/orders/run', {});
  return `jobs/orders/runs/${run.id}`;
}

async function failedRun(cluster: Cluster): Promise<string> {
  const { body } = await cluster.call('GET', '/v1/runs?state=failed&limit=1', { status: 200 });
  const [run] = body['items'] as readonly { readonly id: string; readonly job: string }[];
  return run === undefined ? 'runs' : `jobs/${run.job}/runs/${run.id}`;
}
