/** Finds RFC 3339 timestamps in the text of the web UI. */
import { until } from '../helpers/dev-node.ts';
import type { Tab } from './browser.ts';

/** Includes collapsed text and tooltips. Omits definitions, payloads and output, and times in commands and schedules. */
const FIND_TIMES = String.raw`(() => {
  const page = document.body.cloneNode(true);
  for (const verbatim of page.querySelectorAll('pre, textarea, .log-line')) verbatim.remove();
  const texts = [...page.querySelectorAll('*')].flatMap((element) => [
    ...[...element.childNodes].filter((child) => child.nodeType === Node.TEXT_NODE).map((child) => child.data),
    element.getAttribute('title') ?? '',
    element.getAttribute('aria-label') ?? '',
  ]);
  return texts.filter((text) => /(?<!--[a-z-]+ |@at |@every \S+ from )\d{4}-\d\d-\d\dT\d\d:\d\d/.test(text));
})()`;

const FIND_LINKS = `[...document.querySelectorAll('a[href]:not([target])')].map((link) =>
  new URL(link.getAttribute('href'), document.baseURI).href)`;
const NEXT_FRAMES = 'new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))';

export async function rawTimesIn(tab: Tab): Promise<readonly string[]> {
  return (await tab.evaluate(FIND_TIMES)) as readonly string[];
}

/**
 * Opens `paths` and the pages that they link to, and returns the raw times of each. Addresses with the same `kindOf`
 * count as one page.
 */
export async function crawlForRawTimes(
  tab: Tab,
  root: string,
  paths: readonly string[],
  kindOf: (path: string) => string,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const pending = new Set<string>();
  tab.on('request', (request) => void (request.url().includes('/v1/') && pending.add(request.url())));
  tab.on('response', (response) => void pending.delete(response.url()));
  tab.on('requestfailed', (request) => void pending.delete(request.url()));
  const wanted = new Map(paths.map((path) => [kindOf(path), path]));
  const found = new Map<string, readonly string[]>();
  for (const path of wanted.values()) {
    pending.clear();
    await tab.goto(`${root}${path}`);
    await tab.locator('h1').first().waitFor();
    let earlier: unknown;
    await until(`${path} has loaded`, async () => {
      await tab.evaluate(NEXT_FRAMES);
      const elements = await tab.evaluate("document.querySelectorAll('main *').length");
      const isSettled = pending.size === 0 && elements === earlier;
      earlier = pending.size === 0 ? elements : undefined;
      return isSettled || undefined;
    });
    found.set(path, await rawTimesIn(tab));
    for (const link of (await tab.evaluate(FIND_LINKS)) as readonly string[]) {
      const next = link.slice(root.length);
      if (link.startsWith(root) && !wanted.has(kindOf(next))) wanted.set(kindOf(next), next);
    }
  }
  return found;
}
