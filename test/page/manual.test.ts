/** The manual in a browser: from a node behind a path prefix, and from a static file server. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { CONTENT_TYPES } from '../../src/api/transports/page-headers.ts';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
import { assertServesManual, SITE } from '../manual/site.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';

const PHONE = { viewport: { width: 360, height: 740 } };

let browser: Browser;
let node: DevNode;
let origin: string;
const errors: string[] = [];

/** Forwards `/cron` to the node, and serves the built files under `/static`. */
const server = createServer((incoming, outgoing) => {
  const [, prefix, path = ''] = /^\/(cron|static)(\/.*)/.exec(incoming.url ?? '') ?? [];
  if (prefix === 'cron') {
    const forwarded = request(node.url + path, { method: incoming.method, headers: incoming.headers }, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
    );
    incoming.pipe(forwarded).on('error', () => outgoing.destroy());
  } else
    readFile(join(SITE, path)).then(
      (bytes) => outgoing.setHeader('Content-Type', CONTENT_TYPES[extname(path)] ?? 'text/plain').end(bytes),
      () => outgoing.writeHead(404).end(),
    );
});

before(async () => {
  node = await startDevNode();
  browser = await startBrowser();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});

afterEach(async () => {
  await closeTabs(browser);
  assert.deepEqual(errors.splice(0), []);
});

after(async () => {
  await browser?.close();
  server.close().closeAllConnections();
  await node?.stop();
});

test('a node serves every file that the first page refers to', () =>
  assertServesManual((path) => fetch(node.url + path)));

for (const root of ['/cron/ui/manual', '/static'])
  test(`the keyboard finds and opens a section under ${root}`, async () => {
    const tab = await open(`${root}/clients/python.html`);
    await tab.locator('.hljs-keyword').first().waitFor();

    await tab.locator('body').press('/');
    await tab.locator(':focus').fill('can a job run twice');
    await tab.locator('dialog mark').first().waitFor();
    for (const key of ['ArrowDown', 'ArrowDown', 'ArrowUp', 'Enter']) await tab.locator(':focus').press(key);

    await tab.locator(':target', { hasText: 'Can a job run twice?' }).waitFor();
    assert.equal(tab.url(), `${origin}${root}/guarantees.html#can-a-job-run-twice`);
  });

test('the address of a merged page leads to its section on the new page', async () => {
  for (const [old, heading] of Object.entries({
    'defaults.html#retries': 'Retries',
    'reference/upgrade-notes.html#from-0160': 'Upgrade',
  }))
    await (await open(`/cron/ui/manual/${old}`)).locator(':target', { hasText: heading }).waitFor();
});

test('tabs show one language at a time, and only a node links back to the web UI', async () => {
  for (const [root, webUi] of Object.entries({ '/cron/ui/manual': `${origin}/cron/ui/`, '/static': undefined })) {
    const tab = await open(`${root}/clients/index.html`);

    await tab.getByRole('button', { name: 'Python' }).press('Enter');

    for (const language of ['ts', 'python', 'go'])
      assert.equal(await tab.locator(`[data-language=${language}]`).first().isVisible(), language === 'python');
    assert.equal(await tab.evaluate(`document.querySelector('header .web-ui')?.href`), webUi);
  }
});

test('the search says that it cannot load its index, and recovers', async () => {
  const context = await browser.newContext();
  const tab = await context.newPage();
  await tab.goto(`${origin}/cron/ui/manual`);

  await context.setOffline(true);
  await tab.getByRole('button', { name: 'Search' }).click();
  await tab.getByText('Could not load the search index').waitFor();

  await context.setOffline(false);
  await tab.locator(':focus').fill('catch_up_within');
  await tab.locator(':focus').press('Enter');
  await tab.locator('tr:target', { hasText: 'catch_up_within' }).waitFor();
});

test('on a phone, the menu opens and leads to another page', async () => {
  const tab = await open('/cron/ui/manual', PHONE);
  assert.equal(await tab.locator('.menu').isVisible(), false);

  await tab.getByRole('button', { name: 'Menu' }).press('Enter');
  await tab.locator('summary', { hasText: 'Operate' }).click();
  await tab.locator('.menu').getByRole('link', { name: 'Backups' }).click();

  await tab.locator('h1', { hasText: 'Backups' }).waitFor();
});

test('the pages and the search fit the screen, and axe reports nothing', async () => {
  for (const options of [{}, { ...PHONE, colorScheme: 'dark' }] as const) {
    const tab = await open('/cron/ui/manual/', options);
    for (const page of ['index.html', 'guarantees.html', 'first-job.html', 'reference/errors.html#conflict']) {
      await tab.goto(`${origin}/cron/ui/manual/${page}`);
      assert.deepEqual(await accessibilityViolations(tab, true), [], page);
      assert.equal(await tab.evaluate('document.documentElement.scrollWidth > innerWidth'), false, page);
    }
    await tab.getByRole('button', { name: 'Search' }).click();
    await tab.locator(':focus').fill('retries');
    await tab.locator('dialog mark').first().waitFor();
    assert.deepEqual(await accessibilityViolations(tab, true), []);
  }
});

test('a problem on the overview links to its section, and the UI loads nothing of the manual', async () => {
  await node.call('POST', '/v1/jobs', { body: { name: 'dump', schedule: '@yearly', command: 'false' } });
  await node.cli('job', 'run', 'dump');
  const tab = await (await browser.newContext()).newPage();
  tab.on('request', (sent) => sent.url().includes('/manual/') && errors.push(sent.url()));

  await tab.goto(`${origin}/cron/ui/`);
  await tab.locator('.need .manual-link').first().waitFor();

  assert.deepEqual(await tab.evaluate(`[...document.querySelectorAll('[target=_blank]')].map(({ href }) => href)`), [
    `${origin}/cron/ui/manual/`,
    `${origin}/cron/ui/manual/on-call.html#what-needs-attention`,
  ]);
});

/** Records script errors, policy violations, missing files and requests to other sites. */
async function open(path: string, options?: Parameters<Browser['newContext']>[0]): Promise<Tab> {
  const tab = await (await browser.newContext(options)).newPage();
  tab.on('pageerror', ({ message }) => errors.push(message));
  tab.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  tab.on('request', (sent) => sent.url().startsWith(origin) || errors.push(sent.url()));
  await tab.goto(origin + path);
  return tab;
}
