/** Measures page load times in a real browser, with a cold cache. */
import { type Browser, startBrowser, type Tab } from '../../test/page/browser.ts';

export interface PageLoad {
  /** Time until all of the page's requests and its largest contentful paint have completed. */
  readonly usableMs: number;
  /** Transfer size, excluding API responses. */
  readonly bytes: number;
}

/** The page counts as loaded after this long without a new request. */
const QUIET_MS = 250;
const POLL_MS = 25;
const OPEN_MS_MAX = 30_000;
/** Streaming responses, which stay open as long as the page does. */
const STREAMING = /follow=true|\/events/;

/** Returns null if no browser is available. */
export async function findBrowser(): Promise<Browser | null> {
  try {
    return await startBrowser();
  } catch {
    return null;
  }
}

export async function openPage(browser: Browser, url: string): Promise<PageLoad> {
  const context = await browser.newContext({ viewport: { width: 1_280, height: 900 } });
  try {
    const tab = await context.newPage();
    const requested = new Set<string>();
    tab.on('request', (request) => {
      if (!STREAMING.test(request.url()) && !request.url().startsWith('data:')) requested.add(request.url());
    });
    const startedAtMs = performance.now();
    await tab.goto(url);
    for (let quietSinceMs = performance.now(), knownRequestCount = 0; ;) {
      const nowMs = performance.now();
      const { ends, usableMs, bytes } = await readTimings(tab);
      const isWaiting =
        requested.size > knownRequestCount || [...requested].some((resource) => !ends.includes(resource));
      knownRequestCount = requested.size;
      if (isWaiting) quietSinceMs = nowMs;
      if (nowMs - quietSinceMs > QUIET_MS) return { usableMs, bytes };
      if (nowMs - startedAtMs > OPEN_MS_MAX) throw new Error(`${url} did not finish loading`);
      await tab.waitForTimeout(POLL_MS);
    }
  } finally {
    await context.close();
  }
}

interface Timings {
  readonly ends: readonly string[];
  readonly usableMs: number;
  readonly bytes: number;
}

/** Only the first response per URL counts; later ones are refreshes. */
const TIMINGS_SCRIPT = `(() => {
  window.drawnMs ??= (new PerformanceObserver((list) => {
    for (const { startTime } of list.getEntries()) window.drawnMs = Math.max(window.drawnMs, startTime);
  }).observe({ type: 'largest-contentful-paint', buffered: true }), 0);
  const all = [...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')];
  const first = new Map();
  for (const entry of all) if (!first.has(entry.name)) first.set(entry.name, entry);
  const entries = [...first.values()];
  return {
    ends: entries.map(({ name }) => name),
    usableMs: Math.max(window.drawnMs, ...entries.map(({ responseEnd }) => responseEnd)),
    bytes: entries.filter(({ name }) => !name.includes('/v1/')).reduce((sum, { transferSize }) => sum + transferSize, 0),
  };
})()`;

async function readTimings(tab: Tab): Promise<Timings> {
  return (await tab.evaluate(TIMINGS_SCRIPT)) as Timings;
}
