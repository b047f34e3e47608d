/** Stores differ in how they end a listing. Retention deletes by it, so a doubtful one must fail. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { TreeStore } from '../../src/backup/backup-store.ts';
import { openS3Store } from '../../src/backup/system-s3-store.ts';
import { S3_VARIABLES } from '../helpers/s3-server.ts';

for (const token of ['', 'stale'])
  test(`a listing that is not truncated ends despite the continuation token '${token}'`, async (t) => {
    const { store } = await storeWith(t, [page('a', false, token)]);

    assert.deepEqual(await store.list(''), [{ name: 'a', bytes: 1 }]);
  });

for (const [fault, pages, message] of [
  ['is truncated without a token', [page('a', true, '')], /is incomplete/],
  ['is cut off', [page('a', false, '').slice(0, -10)], /is incomplete/],
  ['is empty', [''], /is incomplete/],
  ['is a web page', ['<html>Sign in</html>'], /is incomplete/],
  ['repeats a token', [page('a', true, '1'), page('b', true, '1')], /repeats itself/],
  ['repeats a key', [page('a', true, '1'), page('a', false, '')], /repeats itself/],
] as const)
  test(`a listing that ${fault} fails`, async (t) => {
    const { store } = await storeWith(t, pages);

    await assert.rejects(store.list(''), message);
  });

test('requests to a store share a connection', async (t) => {
  const { store, ports } = await storeWith(t, [page('a', false, 'stale')]);

  for (const folder of ['a', 'b', 'c']) await store.at(folder).remove('file');

  assert.equal(ports.size, 1);
});

test('a space in a query is sent as it is signed, since a store may read + as a plus sign', async (t) => {
  const { store, urls } = await storeWith(t, [page('a', true, 'b c+d'), page('b', false, '')]);

  await store.at('my backups').list('');

  assert.equal(urls[1], '/bucket/?list-type=2&prefix=my%20backups%2F&continuation-token=b%20c%2Bd');
});

function page(key: string, isTruncated: boolean, token: string): string {
  const end = `<IsTruncated>${isTruncated}</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
  return `<ListBucketResult>${end}<Contents><Key>${key}</Key><Size>1</Size></Contents></ListBucketResult>`;
}

async function storeWith(
  t: TestContext,
  pages: readonly string[],
): Promise<{ store: TreeStore; ports: Set<unknown>; urls: unknown[] }> {
  const ports = new Set<unknown>();
  const urls: unknown[] = [];
  let requests = 0;
  const server = createServer((request, response) => {
    ports.add(request.socket.remotePort);
    urls.push(request.url);
    response.writeHead(requests < 5 ? 200 : 403).end(pages[requests++] ?? pages.at(-1));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { store: openS3Store('s3://bucket', { ...S3_VARIABLES, AWS_ENDPOINT_URL: endpoint }), ports, urls };
}
