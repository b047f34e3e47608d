/** The controls, text views and warnings of the job editor, in a real browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { optionsOf } from '../../../web/editor/options.ts';
import { type DevNode, startDevNode } from '../../helpers/dev-node.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from '../browser.ts';
import { addOption, click, documentOf, fillField, fillRows, openText, summaryOf, untilSaved } from './form.ts';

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

async function openTab(path: string): Promise<Tab> {
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

async function openDraft(job: object): Promise<Tab> {
  const tab = await openTab('new');
  await (await openText(tab, 'JSON')).fill(JSON.stringify({ name: 'draft', schedule: '@manually', ...job }));
  await click(tab, 'Summary');
  return tab;
}

test('the form shows the options that are set, fits on two screens, and removes an option', async () => {
  const options = { retries: 3, retry: { delay: '5s' }, priority: 4, max_backlog: 500 };
  await node.call('POST', '/v1/jobs', { body: { name: 'summed', schedule: '@daily', command: 'true', ...options } });

  const tab = await openTab('jobs/summed/edit');

  for (const [label, value] of Object.entries({
    Retries: '3',
    'Retry delay': '5',
    Priority: '4',
    'Max backlog': '500',
  }))
    assert.equal(await tab.getByLabel(label, { exact: true }).inputValue(), value);
  assert(Number(await tab.evaluate('document.body.scrollHeight')) < 1_440);
  assert(!(await tab.getByLabel('Retry factor').isVisible()));
  await click(tab, 'Remove option Priority');
  assert.equal((await documentOf(tab))['priority'], undefined);
});

test('every option can be added without changing the job, and axe reports nothing', async () => {
  const tab = await openTab('new');
  const blank = await documentOf(tab);

  for (const { path } of optionsOf(blank)) {
    await addOption(tab, path);
    assert.equal(await tab.evaluate(`document.activeElement.closest('.field').dataset.path`), path);
  }

  assert.deepEqual(await documentOf(tab), blank);
  await tab.getByLabel('Add an option').click();
  assert.deepEqual(await accessibilityViolations(tab, true), []);
});

test('saving focuses the invalid field, also if it is the missing command', async () => {
  for (const [path, job] of Object.entries({ grace: { command: 'true', grace: 'soon' }, command: { command: '' } })) {
    const tab = await openDraft(job);

    await click(tab, 'Save');

    await tab.locator(`[data-path="${path}"] :focus[aria-invalid="true"]`).waitFor();
  }
});

test('rows keep their values as typed, and pasted lines become rows', async () => {
  const tab = await openTab('new');

  await fillRows(tab, 'Node tags', [
    [' role ', 'web:1'],
    ['zone', 'a'],
  ]);
  await fillRows(tab, 'Labels', [
    ['note', 'a, b'],
    ['url', 'http://host/?a=b'],
  ]);
  await fillRows(tab, 'Shared limits', [['db-prod', '2']]);
  await tab.getByLabel('Command', { exact: true }).fill("A=1,2\nexport B='x y'\n__proto__=3");
  for (const key of ['ControlOrMeta+a', 'ControlOrMeta+x']) await tab.keyboard.press(key);
  await (await addOption(tab, 'env')).press('ControlOrMeta+v');

  const { tags, metadata, limits, env } = await documentOf(tab);
  assert.deepEqual(tags, { role: 'web:1', zone: 'a' });
  assert.deepEqual(metadata, { note: 'a, b', url: 'http://host/?a=b' });
  assert.deepEqual(limits, { 'db-prod': 2 });
  assert.deepEqual(env, JSON.parse('{"A":"1,2","B":"x y","__proto__":"3"}'));
});

test('a pair that is typed into the name of a row becomes its name and value', async () => {
  const config = { method: 'GET', url: node.url };
  const tab = await openDraft({ executor: 'http', executor_config: config, metadata: { 'a=b': '' } });

  await fillField(tab, 'Headers: name 1', 'X-Key: abc');
  await fillField(tab, 'Headers: name 2', 'X-Id:7');
  await fillField(tab, 'Labels: name 2', 'team=shop');
  await tab.getByLabel('Labels: name 1').press('Tab');

  const document = await documentOf(tab);
  assert.deepEqual(document['executor_config'], { ...config, headers: 'X-Key: abc\nX-Id:7' });
  assert.deepEqual(document['metadata'], { 'a=b': '', team: 'shop' });
});

test('a date without a time blocks saving until it is complete', async () => {
  const tab = await openDraft({ name: 'dated', command: 'true' });
  await addOption(tab, 'starts_at');
  await tab.keyboard.type('03032090');

  await click(tab, 'Save');

  assert.equal(await tab.evaluate('document.activeElement.type'), 'datetime-local');
  await tab.locator('.field :focus').fill('2090-03-03T09:00');
  await click(tab, 'Save');
  await untilSaved(tab);
});

test('rows with the same name, and a schedule without a day, are explained and not saved', async () => {
  const tab = await openDraft({ command: 'true', schedule: '0 9 * * 1' });

  await fillRows(tab, 'Labels', [
    ['a', '1'],
    ['a', '2'],
  ]);
  await click(tab, 'Save');
  await tab.getByText('a is set more than once').waitFor();
  await click(tab, 'Labels: remove row 1');
  await click(tab, 'Mon');
  await click(tab, 'Save');
  await tab.getByText('is not a complete schedule').waitFor();

  assert.deepEqual((await documentOf(tab))['metadata'], { a: '2' });
  assert.equal((await node.call('GET', '/v1/jobs/draft')).status, 404);
});

test('an ID that the user has chosen no longer follows the name', async () => {
  const tab = await openTab('new');
  await fillField(tab, 'Name', 'Ann’s Über-Report (EU)');
  await tab.getByText('Commands and URLs use anns-über-report-eu.').waitFor();

  await click(tab, 'Change the ID');
  await tab.getByLabel('ID', { exact: true }).fill('eu');
  await fillField(tab, 'Name', 'Report');

  const { name, displayname } = await documentOf(tab);
  assert.deepEqual([name, displayname], ['eu', 'Report']);
});

test('the summary says that no node matches and that nobody can be notified', async () => {
  const tab = await openDraft({ command: 'true', tags: { role: 'none' }, owner_email: 'dana@example.org' });

  await fillField(tab, 'Notify', 'Ann <ann@example.org>, opps');
  await tab.keyboard.press('Enter');

  assert.match(
    await summaryOf(tab),
    /No node can run it now.*Nobody is notified.dana@\S+ no mail serverann@\S+ no mail serveropps no such receiver/,
  );
});

test('the summary of a paused job says that its next times are skipped', async () => {
  await node.call('PUT', '/v1/jobs/resting', { body: { schedule: '@daily', command: 'true' } });
  await node.call('POST', '/v1/jobs/resting/pause');

  assert.match(await summaryOf(await openTab('jobs/resting/edit')), /00:00 skipped: paused/);
});

test('trying other kinds of schedule, or another interval, and going back restores the schedule and parents', async () => {
  const tab = await openDraft({ command: 'true', schedule: '@every 6h', after: ['extract'] });

  for (const mode of ['After a job', 'On demand', 'Interval']) await click(tab, mode);
  for (const hours of ['12', '6']) await fillField(tab, 'Every', hours);

  const { schedule, after } = await documentOf(tab);
  assert.deepEqual([schedule, after], ['@every 6h', ['extract']]);
});

test('a time zone in the expression is kept for another kind of schedule', async () => {
  const tab = await openDraft({ command: 'true', schedule: 'CRON_TZ=Asia/Tokyo 0 3 * * *' });
  const placeholder = await tab.getByLabel('Time zone', { exact: true }).getAttribute('placeholder');

  await click(tab, 'Days');

  assert.equal((await documentOf(tab))['timezone'], 'Asia/Tokyo');
  assert.equal(placeholder, 'Asia/Tokyo (from the schedule)');
});

test('a switch that the defaults turn on can be turned off', async () => {
  const tab = await openDraft({ command: 'yes | head' });

  await (await addOption(tab, 'Allow sigpipe')).click();

  assert.deepEqual((await documentOf(tab))['executor_config'], { allow_sigpipe: false });
});

test('YAML edits the form, and invalid YAML blocks saving and survives a reload', async () => {
  const tab = await openTab('new');
  const yaml = await openText(tab, 'YAML');

  await yaml.fill('name: filed\nschedule: @daily');
  await tab.getByRole('link', { name: 'Jobs', exact: true }).click();
  await tab.goto(`${node.url}/ui/new`);
  await tab.getByText(/line 2: .*write schedule: '@daily'/).waitFor();
  assert(await tab.getByRole('button', { name: 'Save', exact: true }).isDisabled());
  await yaml.fill(`${(await yaml.inputValue()).replace('@daily', '0 6 * * 1-5')}\ncommand: true\nenv: {V: 1.10}`);
  assert.equal(await tab.getByLabel('Schedule', { exact: true }).inputValue(), 'weekdays at 06:00');
  await click(tab, 'Save');

  await untilSaved(tab);
  assert.deepEqual((await node.call('GET', '/v1/jobs/filed')).body['env'], { V: '1.10' });
});

test('a bearer secret is corrected with a click', async () => {
  const config = { method: 'POST', url: node.url, headers: 'Authorization: Bearer secret:TOKEN', body: '{"a":1}' };
  const tab = await openDraft({ executor: 'http', executor_config: config });

  await click(tab, 'Use this header');

  const headers = `Authorization: Bearer \${secret:TOKEN}`;
  assert.deepEqual((await documentOf(tab))['executor_config'], { ...config, headers });
});

test('"Save and run now" says so if the saved job cannot start', async () => {
  const tab = await openDraft({ name: 'off', command: 'true' });
  await (await addOption(tab, 'Disabled')).click();

  await click(tab, 'Save and run now');

  await tab.getByText(/off was saved, but did not start: .*disabled/).waitFor();
});

test('the editor and YAML are loaded on first use, and a failure to load offers a reload', async () => {
  const tab = await openTab('new');
  await summaryOf(tab);
  assert.doesNotMatch(String(await tab.evaluate('performance.getEntries().map(({ name }) => name)')), /yaml/);
  await tab.route(/assets\/editor-/, (route) => route.fulfill({ status: 404, json: {} }));

  await tab.reload();

  await tab.getByText('This page could not be loaded').waitFor();
  await tab.getByRole('button', { name: 'Reload' }).waitFor();
});
