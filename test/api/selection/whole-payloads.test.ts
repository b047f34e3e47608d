import assert from 'node:assert/strict';
import type { FoundRuns } from '../../../src/api/selection/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { makeRuns, setup } from '../repairs/failing-queue.ts';

const ROUTES = ['/v1/runs/find', '/v1/runs'];
const LARGE = 'é'.repeat(300_000);

async function start() {
  const queue = await setup({ executor: 'worker', metadata: { team: 'web' } });
  async function pagesOf(path: string, headers: Record<string, string> = {}): Promise<FoundRuns[]> {
    const pages: FoundRuns[] = [];
    for (let cursor: string | null = ''; cursor !== null; cursor = pages.at(-1)?.next ?? null) {
      const { status, text } = await queue.call('GET', `${path}${cursor && `&cursor=${cursor}`}`, undefined, headers);
      assert.equal(status, 200, text);
      pages.push(JSON.parse(text));
    }
    return pages;
  }
  const list = async (path: string, headers?: Record<string, string>) =>
    (await pagesOf(path, headers)).flatMap(({ items }) => items);
  return { ...queue, pagesOf, list };
}

test('on request, a list has the payload and headers that the same caller gets for the single run', async () => {
  const { call, enqueue, list, token } = await start();
  const headers = { Authorization: 'Bearer swordfish', tenant: 'acme' };
  const [id] = await enqueue({ payload: { password: 'hunter2', note: '$secret:db', text: 'x'.repeat(300) }, headers });
  const admin = await token('root', { role: 'admin' });
  const viewer = await call('POST', '/v1/tokens/ann', { role: 'viewer' }, admin);

  for (const caller of [admin, { authorization: `Bearer ${JSON.parse(viewer.text).token}` }])
    for (const route of ROUTES) {
      const shown = JSON.parse((await call('GET', `/v1/runs/${id}`, undefined, caller)).text);
      const [whole] = await list(`${route}?job=mail&payloads=true`, caller);
      const [plain] = await list(`${route}?job=mail&payloads=false`, caller);

      assert.deepEqual([whole?.payload, whole?.headers], [shown.payload, shown.headers]);
      assert.equal(/hunter2|swordfish/.test(JSON.stringify(whole)), caller === admin);
      assert.deepEqual([plain?.id, plain?.payload, plain?.headers], [id, undefined, undefined]);
    }
});

test('a large payload is listed whole, masked for a viewer, and only within the scope', { slow: true }, async () => {
  const { call, enqueue, list, token } = await start();
  await enqueue({ payload: { password: 'hunter2', text: LARGE } });
  const admin = await token('root', { role: 'admin' });
  const viewerOf = async (team: string) => {
    const { text } = await call('POST', `/v1/tokens/${team}`, { role: 'viewer', labels: { team } }, admin);
    return { authorization: `Bearer ${JSON.parse(text).token}` };
  };
  const [web, app] = [await viewerOf('web'), await viewerOf('app')];

  for (const route of ROUTES) {
    const payloads = async (caller: Record<string, string>) =>
      (await list(`${route}?payloads=true&phase=waiting`, caller)).map(({ payload }) => payload);

    assert.deepEqual(await payloads(admin), [{ password: 'hunter2', text: LARGE }]);
    assert.deepEqual(await payloads(web), [{ password: '***', text: LARGE }]);
    assert.deepEqual(await payloads(app), []);
  }
});

for (const [kind, count, text] of [
  ['stored', 9, LARGE],
  ['inline', 90, 'x'.repeat(60_000)],
] as const)
  test(`a page of ${kind} payloads ends at 2 MiB, and the next one continues`, { slow: true }, async () => {
    const { enqueue, pagesOf } = await start();
    for (let part = 0; part < 3; part += 1)
      await enqueue(...makeRuns(count / 3, (index) => ({ payload: { number: 3 * index + part, text } })));

    for (const route of ROUTES) {
      const pages = await pagesOf(`${route}?job=mail&payloads=true&limit=1000`);

      const numbers = pages.flatMap(({ items }) => items.map(({ payload }) => Object(payload).number));
      assert.deepEqual(
        numbers.sort((left, right) => left - right),
        Array.from({ length: count }, (_, index) => index),
      );
      for (const page of pages)
        assert.ok(Buffer.byteLength(JSON.stringify(page)) < 3 * 1024 * 1024, `${route}: ${page.items.length} runs`);
    }
  });

test('a run whose payload was deleted is listed with its size alone', { slow: true }, async () => {
  const { enqueue, list, post, settle } = await start();
  await enqueue({ payload: LARGE });
  await post('/v1/queues/mail/purge?delete_payloads=true');
  await settle();

  const [run] = await list('/v1/runs/find?job=mail&payloads=true');

  assert.deepEqual([run?.payload, run?.stored_payload], [undefined, { bytes: 600_002 }]);
});
