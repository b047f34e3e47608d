/** The choice of events in the receiver form. */
import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { RULE_EVENTS } from '../../src/messages/routing.ts';
import { startDevNode } from '../helpers/dev-node.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { accessibilityViolations } from './accessibility.ts';
import { closeTabs, type Locator, startBrowser, type Tab } from './browser.ts';

const [browser, node, hook] = await Promise.all([startBrowser(), startDevNode(), startWebReceiver()]);
afterEach(() => closeTabs(browser));
after(() => Promise.all([browser.close(), node.stop(), hook.close()]));

async function open(): Promise<Tab> {
  const tab = await (await browser.newContext({ viewport: { width: 390, height: 800 } })).newPage();
  await tab.goto(`${node.url}/ui/admin/notifications`);
  return tab;
}

async function store(name: string, on: string): Promise<void> {
  const body = { type: 'webhook', url: hook.url, on, labels: { env: 'prod|staging' } };
  const { status, text } = await node.call('PUT', `/v1/receivers/${name}`, { body });
  assert.equal(status, 200, text);
}

async function selectionOf(receiver: string): Promise<{ readonly on: unknown; readonly labels: unknown }> {
  const { receivers } = (await node.call('GET', '/v1/messages')).body;
  const { on, labels } = (receivers as readonly Record<string, unknown>[]).find(({ name }) => name === receiver) ?? {};
  return { on, labels };
}

function button(tab: Tab, name: string): Locator {
  return tab.getByRole('button', { name, exact: true });
}

function checkbox(tab: Tab, event: string): Locator {
  return tab.getByRole('checkbox', { name: event, exact: true });
}

test('a new receiver gets the checked events and those that they include, and needs at least one', async () => {
  const tab = await open();
  await button(tab, 'New receiver').click();
  await tab.getByLabel('Name', { exact: true }).fill('chat');
  await tab.getByLabel('URL').fill(hook.url);
  await tab.getByLabel('Events', { exact: true }).selectOption('selected');
  for (const event of RULE_EVENTS) assert.equal(await checkbox(tab, event).isChecked(), event === 'incident', event);
  await checkbox(tab, 'incident').press('Space');
  await tab.getByText('Select at least one event.').waitFor();
  assert.equal(await button(tab, 'Save and test').isDisabled(), true);

  for (const event of ['started', 'resolved']) await checkbox(tab, event).press('Space');
  assert.equal(await checkbox(tab, 'recovered').isChecked(), true);
  assert.equal(await checkbox(tab, 'recovered').isDisabled(), true);
  assert.deepEqual(await accessibilityViolations(tab, true), []);
  await button(tab, 'Save and test').click();

  await tab.getByText('The test notification to chat was delivered.').waitFor();
  assert.deepEqual((await selectionOf('chat')).on, ['recovered', 'started', 'resolved']);
});

test('a new destination keeps the events and labels of a receiver, whichever it has', async () => {
  const lists = ['none', 'incidents', 'all-problems', 'summary,waiting,cluster-recovered', RULE_EVENTS.join()];
  for (const [place, on] of lists.entries()) await store(`hook-${place}`, on);
  const tab = await open();
  for (const place of lists.keys()) {
    const name = `hook-${place}`;
    const before = await selectionOf(name);
    await button(tab, `Edit ${name}`).click();
    assert.equal(await button(tab, 'Save').isDisabled(), true, 'nothing has changed');

    await tab.getByLabel('Change the destination').click();
    await tab.getByLabel('URL').fill(`${hook.url}/new`);
    await button(tab, 'Replace and test').click();

    await tab.getByText(`The test notification to ${name} was delivered.`).waitFor();
    assert.deepEqual(await selectionOf(name), before);
  }
});

test('an edit changes only the toggled event, and toggling an event twice changes nothing', async () => {
  await store('pager', 'slow,attention,started');
  const tab = await open();
  await button(tab, 'Edit pager').click();
  for (const event of ['slow', 'slow', 'problem', 'problem']) await checkbox(tab, event).press('Space');
  assert.equal(await button(tab, 'Save').isDisabled(), true);

  await checkbox(tab, 'started').press('Space');
  await button(tab, 'Save').click();

  await tab.getByText('Receiver pager was saved.').waitFor();
  assert.deepEqual(await selectionOf('pager'), { on: ['attention', 'slow'], labels: { env: 'prod|staging' } });
});
