import assert from 'node:assert/strict';
import type { FoundRuns } from '../../../src/api/selection/schemas.ts';
import { RunExport } from '../../../src/jobs/runs/run-export.ts';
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

test('on request, a list has the end of the output of a failed run', async () => {
  const { cluster, enqueue, get } = await setup();
  cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', outputBytes: 10_000 });
  const [id] = await enqueue({ payload: 1 });
  const output = String(await get(`/v1/runs/${id}`, 'executions.0.output'));

  for (const route of [...ROUTES, '/v1/runs/page']) {
    const listed = String(await get(`${route}?payloads=true`, 'items.0.output'));

    assert.ok(listed.length === 4_096 && output.includes(listed), listed);
    assert.equal(await get(route, 'items.0.output'), undefined);
  }
});

test('a large payload is listed whole for an operator, and as its size for a viewer', { slow: true }, async () => {
  const { call, enqueue, list, token } = await start();
  await enqueue({ payload: { password: 'hunter2', text: LARGE } });
  const admin = await token('root', { role: 'admin' });
  const callerOf = async (role: string, team: string) => {
    const { text } = await call('POST', `/v1/tokens/${role}-${team}`, { role, labels: { team } }, admin);
    return { authorization: `Bearer ${JSON.parse(text).token}` };
  };
  const [web, app] = [await callerOf('operator', 'web'), await callerOf('operator', 'app')];
  const viewer = await callerOf('viewer', 'web');

  for (const route of ROUTES) {
    const payloads = async (caller: Record<string, string>) =>
      (await list(`${route}?payloads=true&phase=waiting`, caller)).map(({ payload }) => payload);

    const url = `${route}?payloads=true&phase=waiting`;
    const [[withheld], [whole]] = [await list(url, viewer), await list(url, web)];
    const file = new RunExport({ format: 'jsonl', hasPayloads: true });
    file.write((await call('GET', url, undefined, viewer)).text);

    assert.deepEqual([typeof withheld?.payload, withheld?.stored_payload], ['undefined', { bytes: 600_032 }]);
    assert.deepEqual(file.warnings(), [
      '1 large or gathered payload is omitted: exporting such payloads requires the operator role',
    ]);
    assert.deepEqual([withheld?.payload_preview, whole?.payload_preview], [undefined, undefined]);
    assert.deepEqual(await payloads(web), [{ password: 'hunter2', text: LARGE }]);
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

test('masking a payload keeps the text of its numbers', async () => {
  const { call, post, token } = await start();
  const numbers = '"order":12345678901234567890,"items":[{"price":1.10},1e400]';
  await post('/v1/jobs/mail/runs', `{"runs":[{"payload":{"password":"hunter2",${numbers}}}]}`);
  const admin = await token('root', { role: 'admin' });
  const viewer = JSON.parse((await call('POST', '/v1/tokens/ann', { role: 'viewer' }, admin)).text).token;

  const { text } = await call('GET', '/v1/runs/find?payloads=true', undefined, { authorization: `Bearer ${viewer}` });

  assert.ok(text.includes(`"payload":{"password":"***",${numbers}}`), text);
});
