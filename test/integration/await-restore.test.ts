/** A cluster that starts empty next to its predecessor's backups, while applications keep writing. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { before, type TestContext, test } from 'node:test';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { eventually } from '../helpers/stream-job.ts';

const lostStore = join(await temporaryDirectory(), 'store');
const start = (store: string, ...args: string[]) =>
  startDevNode({ args: ['--backup-dir', store, '--backup-continuous', ...args] });
const createQueue = (node: DevNode) => node.call('PUT', '/v1/queues/mail', { body: {} });
const enqueue = (node: DevNode) => node.call('POST', '/v1/jobs/mail/runs', { body: { runs: [{}, {}] } });
const contents = async (node: DevNode) => (await node.call('GET', '/v1/jobs/mail/contents')).text;

let token = '';

before(async () => {
  const node = await start(lostStore, '--await-restore');
  try {
    assert.ok((await createQueue(node)).status < 300, 'a first start accepts writes at once');
    await enqueue(node);
    token = (await node.cli('token', 'create', 'app', '--role', 'operator')).out.trim();
    await eventually(/backup \S+ is in/, async () => node.log());
    await eventually(0, async () => (await node.cli('backup', 'show', lostStore)).code);
  } finally {
    await node.stop();
  }
});

async function successor(t: TestContext, ...args: string[]): Promise<{ node: DevNode; store: string }> {
  const store = await temporaryDirectory();
  await cp(lostStore, store, { recursive: true });
  const node = await start(store, ...args);
  t.after(() => node.stop());
  return { node, store };
}

async function runPrinted(node: DevNode, text: string, label: string): Promise<void> {
  const command = new RegExp(`${label}: carillon (.*)`).exec(text)?.[1] ?? assert.fail(text);
  const { code, error } = await node.cli(...command.split(' '));
  assert.equal(code, 0, error);
}

for (const [decision, runs] of [
  ['to restore', 2],
  ['to start empty', 0],
] as const)
  test(`writes get 503 until an admin decides ${decision}`, async (t) => {
    const { node } = await successor(t, '--await-restore');
    const refusal = await createQueue(node);
    const withOldToken = await node.call('POST', '/v1/jobs/mail/run', {
      headers: { authorization: `Bearer ${token}` },
    });
    assert.deepEqual([refusal.status, withOldToken.status], [503, 503]);
    assert.match(withOldToken.text, /does not know your token yet/);

    await runPrinted(node, JSON.parse(refusal.text).detail, decision);

    assert.ok((await createQueue(node)).status < 300);
    assert.match(await contents(node), new RegExp(`"active_runs":${runs}`));
    assert.doesNotMatch((await node.call('GET', '/v1/cluster')).text, /foreign-backups|awaits_restore/);
  });

test('health, cluster status and doctor say that writes are refused, while the server stays ready', async (t) => {
  const { node, store } = await successor(t, '--await-restore');

  const health = await node.cli('health');
  const [ready, document] = [await node.call('GET', '/readyz'), await node.call('GET', '/health')];
  const status = await node.cli('cluster', 'status');

  assert.deepEqual([health.code, health.out, ready.status, ready.text], [0, 'healthy\n', 200, 'ok']);
  assert.deepEqual([document.status, status.code], [200, 0]);
  for (const text of [health.error, document.text]) {
    assert.match(text, /writes: refused.*await-restore.*carillon cluster status/);
    assert.ok(!text.includes(store), 'the location needs a token');
  }
  assert.match((await node.cli('doctor')).out, /^ *failed .*writes are refused/im);

  await runPrinted(node, status.out, 'to restore');

  for (const command of [['health'], ['cluster', 'status'], ['doctor']]) {
    const { out, error } = await node.cli(...command);
    assert.doesNotMatch(out + error, /await-restore/);
  }
});

test('if an application was quicker, the restore is refused before its replay, with a way to keep all work', async (t) => {
  const { node, store } = await successor(t);
  await createQueue(node);
  await enqueue(node);

  const { error } = await node.cli('restore', store);
  await runPrinted(node, error, 'the new work');

  assert.doesNotMatch(error, /replayed/);
  assert.match(await contents(node), /"active_runs":4/);
  assert.doesNotMatch((await node.cli('doctor')).out, /^ *failed .*started empty/im);
});
