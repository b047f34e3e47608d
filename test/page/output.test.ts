/** How the run page renders output. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';

let browser: Browser;
let node: DevNode;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

/** Starts a run and opens its page. */
async function openRun(name: string, command: string, fields: object = {}, query = ''): Promise<Tab> {
  const job = { name, command, schedule: '@manually', targets: 1, ...fields };
  await node.call('POST', '/v1/jobs', { body: job });
  const { body } = await node.call('POST', `/v1/jobs/${name}/run?wait=false`);
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/jobs/${name}/runs/${(body['run'] as { readonly id: string }).id}${query}`);
  return tab;
}

test('output continues after a Unicode line separator', async () => {
  const tab = await openRun('separator', "printf 'one\\342\\200\\250two\\n'; sleep 1; echo last");

  await tab.locator('.log-line').filter({ hasText: 'last' }).waitFor();
});

test('ANSI colours are rendered, and other escape sequences are hidden', async () => {
  const tab = await openRun(
    'colours',
    "printf '\\033]0;title\\007\\033[1;31mFAIL\\033[0m orders\\033[K\\n50%%\\r100%%\\n'",
  );

  await tab.locator('.log-line .bold').filter({ hasText: 'FAIL' }).waitFor();
  const look =
    "(({ color, fontWeight }) => [color, fontWeight])(getComputedStyle(document.querySelector('.log .bold')))";
  assert.deepEqual(await tab.evaluate(look), ['rgb(240, 131, 124)', '700']);
  await tab
    .locator('.log-line')
    .filter({ hasText: /^1FAIL orders$/ })
    .waitFor();
  await tab
    .locator('.log-line')
    .filter({ hasText: /^2100%$/ })
    .waitFor();
});

test('scrolling up stops auto-scrolling, and returning to the end resumes it', async () => {
  const tab = await openRun('long', 'seq 1 500; for n in $(seq 501 900); do echo $n; sleep 0.2; done');
  await tab
    .locator('.log-line')
    .filter({ hasText: /^(5\d\d)\1$/ })
    .first()
    .waitFor();

  // A busy browser renders new lines before it delivers the scroll event.
  await tab.evaluate(`{
    const log = document.querySelector('.log');
    const delay = (event) => event.stopPropagation();
    document.addEventListener('scroll', delay, true);
    log.scrollTop = 1000;
    new Promise((resolve) => setTimeout(resolve, 1000)).then(() => {
      document.removeEventListener('scroll', delay, true);
      log.dispatchEvent(new Event('scroll'));
    });
  }`);
  const lines = async () => String(await tab.locator('.output small').textContent());
  const before = await lines();
  await until('more lines have arrived', async () => ((await lines()) === before ? undefined : true));

  assert.equal(await tab.evaluate("document.querySelector('.log').scrollTop"), 1_000);
  await tab.evaluate("document.querySelector('.log').scrollTop = 1e9");
  const atEnd = await lines();
  await until('more lines have arrived', async () => ((await lines()) === atEnd ? undefined : true));
  await until('the last line is visible', async () => {
    const remainingPx = await tab.evaluate(
      "(({ scrollHeight, scrollTop, clientHeight }) => scrollHeight - scrollTop - clientHeight)(document.querySelector('.log'))",
    );
    return Number(remainingPx) < 30 ? true : undefined;
  });
});

test('five megabytes of output are shown from the first line, and a line link scrolls to its line', async () => {
  const tab = await openRun(
    'big',
    'seq -f "line %.0f of a long report that is kept as a whole ............" 1 75000',
    { keep_output: 10_000_000 },
    '?line=40000',
  );

  await tab.locator('.log-text.linked').filter({ hasText: 'line 40000 of' }).waitFor();
  await tab.evaluate("document.querySelector('.log').scrollTop = 0");
  await tab.locator('.log-line').filter({ hasText: 'line 1 of' }).waitFor();

  assert.equal(await tab.evaluate("document.querySelector('.log').textContent.includes('bytes omitted')"), false);
});

test('a link to an output line includes the attempt, and switching attempts clears the selected line', async () => {
  const tab = await openRun('tried', 'echo printed; exit 3', { retries: 1, retry: { delay: '1s' } });
  await tab.getByRole('button', { name: 'attempt 2 on dev' }).waitFor();

  await tab.getByRole('button', { name: 'attempt 1 on dev' }).click();
  await tab.locator('.log-text button').first().click();
  await until(
    'the URL has the attempt and the line',
    async () => /execution=[^&]+-1&line=1$/.test(tab.url()) || undefined,
  );
  await tab.getByRole('button', { name: 'attempt 2 on dev' }).click();

  await until('the URL has only the attempt', async () => /execution=[^&]+-2$/.test(tab.url()) || undefined);
});

test('between attempts, the page shows the time of the next retry', async () => {
  const tab = await openRun('again', 'exit 3', { retries: 1, retry: { delay: '1h' } });

  await tab.getByText(/to retry at .* \(attempt 1 on dev: exit code 3\)/).waitFor();
});

test('the run page shows the process that holds the output open, and the skipped nodes', async () => {
  // It keeps printing, because a quiet process holds the run for only ten seconds.
  const holder = 'perl -e "syswrite STDOUT, q(.) while sleep 1"';
  const tab = await openRun('held', `bash -c 'echo started > >(exec ${holder})'`);
  const path = `/v1${new URL(tab.url()).pathname.slice('/ui'.length)}`;
  await until('the process is known', async () => {
    const { body } = await node.call('GET', path);
    return (body['executions'] as readonly { readonly waits_for?: object }[])[0]?.waits_for;
  });
  // Mock the skipped nodes, which need a multi-node cluster.
  const skippedNodes = { nodes: ['web-1', 'web-2'], count: 3, reason: 'overlap' };
  await tab.route(/\/v1\/jobs\/held\/runs\//, async (route) =>
    route.fulfill({ status: 200, json: { ...(await (await route.fetch()).json()), left_out: skippedNodes } }),
  );

  await tab.goto(tab.url());

  await tab.getByText(/On dev its main process has exited, but perl \(process \d+\) still holds/).waitFor();
  await tab.getByText('Skipped on nodes where an earlier run was still active: web-1, web-2 and 1 more.').waitFor();
  await node.call('POST', `${path.replace(/\/jobs\/held/, '')}/stop`);
});
