/** The web UI's forms and actions, in a real browser. */
import assert from 'node:assert/strict';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';
import { addOption, documentOf, fillField } from './editor/form.ts';
import { FULL_JOB } from './full-job.ts';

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

async function openTab(path: string, origin = node.url): Promise<Tab> {
  const tab = await (await browser.newContext({ timezoneId: 'Asia/Tokyo' })).newPage();
  await tab.goto(`${origin}/ui/${path}`);
  return tab;
}

async function saveJob(fields: Readonly<Record<string, unknown>>): Promise<Readonly<Record<string, unknown>>> {
  const body = { schedule: '@manually', command: 'true', targets: 1, ...fields };
  const { status, body: job, text } = await node.call('POST', '/v1/jobs', { body });
  assert.equal(status, 201, text);
  return job;
}

async function fetchJob(name: string): Promise<Readonly<Record<string, unknown>>> {
  return (await node.call('GET', `/v1/jobs/${name}`)).body;
}

async function save(tab: Tab, name: string): Promise<void> {
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();
  assert.match(tab.url(), new RegExp(`/jobs/${name}$`));
}

test('the form parses common ways of typing each value', async () => {
  const tab = await openTab('new');
  await tab.getByRole('group', { name: 'Form' }).waitFor();
  const cases = [
    ['Timeout', '5 minutes', { timeout: '5m' }],
    ['Timeout', '1 day, 2 hours', { timeout: '24h2h' }],
    ['Retries', ' 3 ', { retries: 3 }],
    ['Number of nodes', 'ALL', { targets: 'all' }],
    ['Memory', '512 MiB', { memory: '512MB' }],
    ['Keep output', '64,000', { keep_output: 64_000 }],
    ['Calendars', 'holidays, inventory', { calendars: ['holidays', 'inventory'] }],
    ['NATS subjects', 'orders.created stock.*', { nats_subjects: ['orders.created', 'stock.*'] }],
    ['Name', ' report ', { name: 'report' }],
  ] as const;

  for (const [label, text, fields] of cases) {
    await fillField(tab, label, text);
    const document = await documentOf(tab);
    for (const [name, value] of Object.entries(fields)) assert.deepEqual(document[name], value, `${label} ${text}`);
  }
});

test('the form shows a parse error at its field, keeps the text, and stores nothing', async () => {
  const tab = await openTab('new');
  await tab.getByLabel('Name', { exact: true }).fill('unread');
  await tab.getByLabel('Schedule', { exact: true }).fill('@manually');
  await tab.getByLabel('Command', { exact: true }).fill('true');
  const cases = [
    ['Timeout', 'soon', /is not a duration. Allowed: a duration/],
    ['Retries', 'many', /Allowed: a whole number/],
  ] as const;

  for (const [label, text, message] of cases) {
    const field = tab.getByLabel(label, { exact: true });
    await field.fill(text);
    await tab.getByRole('button', { name: 'Save', exact: true }).click();
    await tab.locator('.field').filter({ hasText: label }).filter({ hasText: message }).waitFor();
    assert.equal(await field.inputValue(), text);
    await field.fill('');
  }
  assert.equal((await node.call('GET', '/v1/jobs/unread')).status, 404);
});

test("a field's error stays visible while the server validates the next keystroke", async () => {
  const tab = await openTab('new');
  const schedule = tab.getByLabel('Schedule', { exact: true });
  await schedule.fill('61 * * * *');
  const error = tab.locator('.field .fault').filter({ hasText: 'Allowed' });
  await error.waitFor();
  let onRequest = () => {};
  const requested = new Promise<void>((resolve) => {
    onRequest = resolve;
  });
  // Leave the validation request pending.
  await tab.route(/\/v1\/check\?/, async () => onRequest());

  await schedule.fill('62 * * * *');
  await requested;

  assert(await error.isVisible());
});

test('an optional field stays visible when its value is cleared', async () => {
  const tab = await openTab('new');
  const grace = await addOption(tab, 'Grace');

  await grace.fill('3s');
  await grace.fill('');

  assert(await grace.isVisible());
});

test('the form loads an existing job, and saving it unchanged preserves every field', async () => {
  for (const calendar of [...FULL_JOB.calendars, ...FULL_JOB.blackout])
    await node.call('PUT', `/v1/calendars/${calendar}`, { body: { closed: ['12-25'] } });
  const jobs = [
    { name: 'full', ...FULL_JOB },
    {
      name: 'words',
      command: undefined,
      executor: 'shell',
      executor_config: { command: 'echo "a b"', shell: 'false' },
    },
    { name: 'dkron', concurrency: '', disabled: true, processors: { log: { forward: 'true' } } },
    { name: 'child', schedule: '', parent_job: 'full' },
    { name: 'joined', schedule: '@daily', after: ['full', 'child failed'], after_any: true },
    {
      name: 'call',
      command: undefined,
      executor: 'http',
      executor_config: { method: 'POST', url: 'http://127.0.0.1:1/', headers: 'A: b\nC: d', timeout: '7', debug: 'x' },
    },
    {
      name: 'rows',
      command: undefined,
      executor: 'function',
      executor_config: { module: 'rows.mjs', input: { rows: [1, null, '2'] }, export: 'run' },
    },
  ];
  for (const job of jobs) {
    await saveJob(job);
    const before = await fetchJob(job.name);
    const tab = await openTab(`jobs/${job.name}/edit`);
    if (job.name === 'full') {
      assert.equal(await tab.getByLabel('Timeout', { exact: true }).inputValue(), '5');
      assert.equal(await tab.getByLabel('Timeout: unit', { exact: true }).inputValue(), 'seconds');
      assert.equal(await tab.getByLabel('Environment variables: value 1').inputValue(), 'a,b');
      assert.equal(await tab.getByLabel('Environment variables: value 2').inputValue(), 'l1\nl2');
      assert.equal(await tab.getByLabel('Starts at', { exact: true }).inputValue(), '2026-12-24T18:00');
      assert.equal(await tab.getByRole('combobox', { name: 'If the previous run' }).inputValue(), 'queue');
    }

    // Make a change and undo it.
    await fillField(tab, 'Owner', 'nobody');
    await fillField(tab, 'Owner', String(before['owner']));
    await save(tab, job.name);

    const { modified_index: _before, next: _next, waiting_since: _waited, ...expected } = before;
    const { modified_index: _after, next: _later, waiting_since: _waits, ...saved } = await fetchJob(job.name);
    assert.deepEqual(saved, expected);
  }
});

test('a draft survives switching executors, navigating and reloading', async () => {
  const tab = await openTab('new');
  await tab.getByLabel('Name', { exact: true }).fill('draft');
  await tab.getByLabel('Command', { exact: true }).fill('echo kept');
  await tab.getByRole('button', { name: 'HTTP request' }).click();
  await tab.getByLabel('URL', { exact: true }).fill('http://127.0.0.1:1/');

  await tab.getByRole('link', { name: 'Jobs', exact: true }).click();
  await tab.getByText('Your unsaved changes are kept in this tab').waitFor();
  await tab.goto(`${node.url}/ui/new`);
  await tab.getByText('Your unsaved draft was restored').waitFor();

  assert.equal(await tab.getByLabel('URL', { exact: true }).inputValue(), 'http://127.0.0.1:1/');
  await tab.getByRole('button', { name: 'Command', exact: true }).click();
  assert.equal(await tab.getByLabel('Command', { exact: true }).inputValue(), 'echo kept');
  await tab.getByRole('button', { name: 'Discard changes' }).click();
  assert.equal(await tab.getByLabel('Name', { exact: true }).inputValue(), '');
  await tab.getByRole('button', { name: 'Restore my changes' }).click();
  assert.equal(await tab.getByLabel('Name', { exact: true }).inputValue(), 'draft');
});

test("times are entered and shown in the job's time zone, not the browser's", async () => {
  const tab = await openTab('new');
  await tab.getByLabel('Schedule', { exact: true }).fill('0 3 * * *');
  await tab.getByLabel('Time zone', { exact: true }).fill('Europe/Berlin');
  await tab
    .locator('.next-times')
    .filter({ hasText: /Europe\/Berlin.*03:00/ })
    .waitFor();
  await fillField(tab, 'Starts at', '2030-07-01T06:00');
  await tab.getByText(/time zone: Europe\/Berlin/).waitFor();
  await fillField(tab, 'Name', 'zoned');
  await fillField(tab, 'Command', 'true');
  await save(tab, 'zoned');

  assert.equal((await fetchJob('zoned'))['starts_at'], '2030-07-01T04:00:00Z');
});

test("the form calculates an existing job's next run times from its creation time", async () => {
  const job = await saveJob({ name: 'counted', schedule: '@every 1h' });
  const tab = await openTab('jobs/counted/edit');
  const zone = { timeZone: String(job['zone']), hour: '2-digit', minute: '2-digit', second: '2-digit' } as const;
  // Whole minutes are shown without seconds.
  const time = new Intl.DateTimeFormat('en-GB', zone).format(Date.parse(String(job['next'])));
  const next = new RegExp(time.replace(/:00$/, '(:00)?'));

  await tab.locator('.next-times').filter({ hasText: next }).waitFor();
  // An error in another field does not change the times.
  await tab.getByLabel('Timeout', { exact: true }).fill('soon');
  await tab.getByText(/is not a duration/).waitFor();
  await tab.locator('.next-times').filter({ hasText: next }).waitFor();
});

test('a double click on "Run now" starts one run, and clicks nothing on the next page', async () => {
  await saveJob({ name: 'once', command: 'sleep 600' });
  const tab = await openTab('jobs/once');
  const actions: string[] = [];
  tab.on('request', (request) => actions.push(...(/\/(run|stop)\?/.exec(request.url())?.slice(1) ?? [])));

  await tab.getByRole('button', { name: 'Run now' }).dblclick();
  await tab.getByRole('button', { name: 'Cancel run', exact: true }).waitFor();
  // Deliver the second click of the double click after the next page has appeared.
  await tab.evaluate(`[...document.querySelectorAll('button')].find(({ textContent }) => textContent === 'Cancel run')
    .dispatchEvent(new MouseEvent('click', { bubbles: true, cancelable: true, detail: 2 }))`);
  await tab.getByRole('link', { name: 'Jobs', exact: true }).click();
  await tab.getByRole('link', { name: 'once', exact: true }).waitFor();

  const runs = (await node.call('GET', '/v1/jobs/once/runs')).items;
  assert.equal(runs.length, 1);
  assert(!actions.includes('stop'));
  await node.call('POST', `/v1/runs/${runs[0]?.['id']}/stop`);
});

test("bulk actions list selected jobs that a filter hides, and report each job's result", async () => {
  for (const name of ['hidden-a', 'hidden-b', 'seen-c']) await saveJob({ name, metadata: { team: name.slice(0, 6) } });
  for (const name of ['hidden-a', 'hidden-b']) await node.call('POST', `/v1/jobs/${name}/pause`);
  await node.call('POST', '/v1/pause?metadata[team]=hidden');
  const tab = await openTab('jobs');
  await tab.getByLabel('hidden-a', { exact: true }).click();
  await tab.getByLabel('seen-c', { exact: true }).click();
  await tab.getByLabel('Name, label or owner').fill('seen');
  await tab.getByText(/Selected but not shown:.*hidden-a/).waitFor();

  await tab.getByRole('button', { name: 'Resume', exact: true }).click();
  const dialog = tab.getByRole('dialog');
  await dialog.filter({ hasText: /seen-c.*hidden-a/ }).waitFor();
  await dialog.getByRole('button', { name: 'Resume', exact: true }).click();

  await tab.getByText('hidden-a: will not run yet: all jobs with team=hidden are paused.').waitFor();
  await tab.getByText('seen-c: was resumed.').waitFor();
  await node.call('POST', '/v1/resume?metadata[team]=hidden');
});

test('bulk delete removes children before parents, and reports a job that no longer exists', async () => {
  await saveJob({ name: 'del-a' });
  await saveJob({ name: 'del-b', schedule: '', parent_job: 'del-a' });
  await saveJob({ name: 'del-c' });
  const tab = await openTab('jobs?q=del-');
  await tab.getByLabel('Select all jobs on this page').click();
  await tab.getByRole('button', { name: 'Delete …' }).click();
  await node.call('DELETE', '/v1/jobs/del-c');

  const dialog = tab.getByRole('dialog');
  await dialog.filter({ hasText: 'del-a, del-b, del-c' }).waitFor();
  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();

  await tab.getByText('del-a, del-b were deleted.').waitFor();
  await tab.getByText(/^del-c: was not changed: .*del-c/).waitFor();
});

test('an action with an unknown outcome is not reported as rejected, and stops a bulk action', async () => {
  for (const name of ['lost-a', 'lost-b']) await saveJob({ name });
  const tab = await openTab('jobs?q=lost-');
  await tab.route(/lost-a\/disable/, (route) => route.fulfill({ status: 504, json: { detail: 'the leader died' } }));
  await tab.getByLabel('lost-b', { exact: true }).waitFor();
  await tab.getByLabel('Select all jobs on this page').click();

  await tab.getByRole('button', { name: 'Disable', exact: true }).click();
  await tab.getByRole('dialog').getByRole('button', { name: 'Disable', exact: true }).click();

  await tab.getByText('lost-a: may or may not have been changed: the leader died.').waitFor();
  await tab.getByText('lost-b: was skipped.').waitFor();
});

test('a backfill runs serially, even behind a proxy that cuts long requests', async () => {
  await saveJob({ name: 'yearly', schedule: '0 0 1 1 *', command: 'sleep 6' });
  const tab = await openTab('jobs/yearly');
  await tab.route(/\/v1\/(jobs\/yearly\/run\?|runs\/)/, async (route) => {
    const response = await route.fetch({ timeout: 1_000 }).catch(() => undefined);
    await route.fulfill(response === undefined ? { status: 504, json: {} } : { json: await response.json() });
  });
  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Backfill …' }).click();
  await tab.getByLabel('From', { exact: true }).fill('2021-12-31T00:00');
  await tab.getByLabel('To', { exact: true }).fill('2023-01-02T00:00');
  await tab.getByText('No matching times.').waitFor();
  // The job did not exist then, so it has missed nothing.
  await tab.getByLabel('Only missed times').click();

  await tab.getByRole('button', { name: 'Start 2 runs' }).click();
  await tab.getByText('Backfill of yearly finished (2 runs).').waitFor();

  const { items } = await node.call('GET', '/v1/jobs/yearly/runs');
  assert.deepEqual(
    items.map(({ scheduled_at: at }) => at),
    ['2023-01-01T00:00:00Z', '2022-01-01T00:00:00Z'],
  );
  const [started, ended] = [items[0]?.['created_at'], items[1]?.['finished_at']].map((at) => Date.parse(String(at)));
  assert((started ?? 0) >= (ended ?? 0), 'the second waits for the first');
});

test("the end of a pause is read in the job's time zone, and invalid input is rejected", async () => {
  await saveJob({ name: 'held', timezone: 'America/New_York' });
  const tab = await openTab('jobs/held');
  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Pause …' }).click();
  const until = tab.getByLabel(/^Until/);
  await until.fill('whenever');
  await tab.getByText(/Invalid time\. Enter a duration or a future time/).waitFor();
  assert(await tab.getByRole('dialog').getByRole('button', { name: 'Pause' }).isDisabled());

  await until.fill('2099-07-01 6:00');
  await tab.getByText(/Until .*06:00, America\/New_York/).waitFor();
  await tab.getByRole('dialog').getByRole('button', { name: 'Pause' }).click();
  await tab.getByText('held is paused.').waitFor();

  const { paused } = await fetchJob('held');
  assert.equal((paused as { readonly until: string }).until, '2099-07-01T10:00:00Z');
});

test('on an edit conflict, the second user sees both versions and chooses field by field', async () => {
  const job = { name: 'shared', owner: 'Dana', command: 'echo old', tags: { server: 'true' } };
  await saveJob(job);
  const tab = await openTab('jobs/shared/edit');
  await tab.getByLabel('Command', { exact: true }).fill('echo mine');
  await fillField(tab, 'Owner', 'Mine');
  await saveJob({ ...job, owner: 'Theirs', retries: 4, tags: { server: 'true', role: 'web' } });

  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  const panel = tab.getByRole('alertdialog');
  await panel.filter({ hasText: 'shared was changed while you were editing it' }).waitFor();
  assert.equal((await fetchJob('shared'))['owner'], 'Theirs');
  const row = (field: string) => panel.getByRole('row', { name: new RegExp(`^${field} `) });
  assert(await row('command').getByRole('radio', { name: 'echo mine' }).isChecked());
  assert(await row('retries').getByRole('radio', { name: '4' }).isChecked());
  assert(await row('tags.role').getByRole('radio', { name: 'web' }).isChecked());
  await row('owner').getByRole('radio', { name: 'Theirs' }).click();
  await panel.getByRole('button', { name: 'Save selection' }).click();
  await tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();

  const { owner, retries, tags, executor_config: config } = await fetchJob('shared');
  assert.deepEqual([owner, retries, tags], ['Theirs', 4, { server: 'true', role: 'web' }]);
  assert.equal((config as { readonly command: string }).command, 'echo mine');
});

test('a job that is deleted during editing can be recreated from the form', async () => {
  await saveJob({ name: 'deleted' });
  const tab = await openTab('jobs/deleted/edit');
  await fillField(tab, 'Owner', 'Mine');
  await node.call('DELETE', '/v1/jobs/deleted');
  const panel = tab.getByRole('alertdialog').filter({ hasText: 'deleted was deleted while you were editing it' });

  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await panel.waitFor();
  await tab.getByRole('link', { name: 'Jobs', exact: true }).click();
  await tab.getByText('Your unsaved changes are kept in this tab').waitFor();
  await tab.goto(`${node.url}/ui/jobs/deleted/edit`);
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await panel.getByRole('button', { name: 'Recreate job' }).click();
  await tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();

  assert.equal((await fetchJob('deleted'))['owner'], 'Mine');
});

test('a job that changes while its delete confirmation is open is not deleted', async () => {
  await saveJob({ name: 'asked' });
  const tab = await openTab('jobs/asked');
  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Delete …' }).click();
  await saveJob({ name: 'asked', owner: 'Dana' });
  const confirmButton = tab.getByRole('dialog').getByRole('button', { name: 'Delete', exact: true });

  await confirmButton.click();
  await tab.getByText(/asked was not changed: .*has been changed/).waitFor();
  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Delete …' }).click();
  await confirmButton.click();
  await tab.getByText('asked was deleted.').waitFor();

  assert.match(tab.url(), /\/jobs$/);
});

test('a new job never replaces one of the same name, and can be saved under another name', async () => {
  await saveJob({ name: 'taken', owner: 'Dana' });
  const tab = await openTab('new');
  await tab.getByLabel('Name', { exact: true }).fill('taken');
  await tab.getByLabel('Schedule', { exact: true }).fill('@manually');
  await tab.getByLabel('Command', { exact: true }).fill('echo new');

  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByText('A job named taken already exists').waitFor();
  await tab.getByLabel('Name', { exact: true }).fill('vacant');
  await save(tab, 'vacant');

  assert.equal((await fetchJob('taken'))['owner'], 'Dana');
});

test('behind a proxy that hides the original host, each page shows which setting to change and disables its buttons', async (context) => {
  await saveJob({ name: 'proxied' });
  const { body } = await node.call('POST', '/v1/jobs/proxied/run');
  const proxy = await startProxy();
  context.after(() => {
    proxy.closeAllConnections();
    proxy.close();
  });
  const origin = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const buttons = [
    ['jobs/proxied', 'Run now'],
    [`jobs/proxied/runs/${(body['run'] as { readonly id: string }).id}`, 'Run again'],
    ['nodes', 'Drain dev'],
    ['', 'Pause all …'],
  ] as const;
  const tab = await openTab('', origin);

  for (const [path, button] of buttons) {
    await tab.goto(`${origin}/ui/${path}`);
    await tab.getByText(/Changes are disabled: .*X-Forwarded-Host.*--api-token-file/).waitFor();
    assert(await tab.getByRole('button', { name: button }).isDisabled(), button);
  }
});

/** A proxy with typical defaults. Browsers send no `Sec-Fetch-Site` to host names without TLS. */
async function startProxy(): Promise<Server> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers, url = '' } = incoming;
    const { host: _host, 'sec-fetch-site': _site, ...forwardedHeaders } = headers;
    const upstream = request(new URL(url, node.url), { method, headers: forwardedHeaders }, (response) => {
      outgoing.writeHead(response.statusCode ?? 502, response.headers);
      response.pipe(outgoing);
    });
    upstream.on('error', () => outgoing.destroy());
    incoming.pipe(upstream);
  });
  await new Promise<void>((resolve) => {
    proxy.listen(0, '127.0.0.1', resolve);
  });
  return proxy;
}
