import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { carillon } from '../../cli.ts';

const TIMESTAMP = '2026-12-21T03:00:00Z';

/** A server that gives these responses in turn. */
async function scriptedServer(...responses: object[]) {
  const urls: string[] = [];
  const server = createServer((request, response) => {
    urls.push(request.url ?? '');
    const reply = responses.shift() ?? { status: 400 };
    response
      .writeHead('status' in reply ? Number(reply.status) : 200, { Connection: 'close' })
      .end(JSON.stringify(reply));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  after(() => server.close());
  const env = { CARILLON_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  return { urls, cli: (...args: string[]) => carillon(args, { env, skipsPauses: true }) };
}

test('`queue retry` continues to the next page even after a "backlog is full" response, and prints the total count', async () => {
  const page = { job: 'mail', retried: 200, skipped: 0, remaining: 7, next: '200.207' };
  const problem = { code: 'overloaded', detail: 'the backlog is full' };
  const { cli, urls } = await scriptedServer({ ...page, problem }, { ...page, retried: 7, remaining: 0, next: null });

  const { code, out, error } = await cli('queue', 'retry', 'mail', '--group', 'abc');

  assert.deepEqual([code, out], [0, 'retried 207 failed runs; job mail keeps 0 failed runs\n']);
  assert.equal(error, 'retried 200 failed runs so far\n');
  assert.match(urls[1] ?? '', /^\/v1\/queues\/mail\/failures\/retry\?group=abc&.*cursor=200\.207/);
});

test('`queue retry` exits with status 1 if it stops early or skips a run', async () => {
  const page = { job: 'mail', retried: 3, skipped: 0, remaining: 2, next: '3.5' };
  const problem = { code: 'storage-low', detail: 'the disks are full' };
  const pageWithSkips = { ...page, skipped: 2, skipped_because: "run r holds the key 'k'", next: null };
  const { cli } = await scriptedServer({ ...page, problem }, pageWithSkips, page, {
    status: 404,
    detail: 'the job is gone',
  });

  const results = [];
  for (let round = 0; round < 3; round += 1) results.push(await cli('queue', 'retry', 'mail', '--all'));

  for (const { code, out } of results) assert.deepEqual([code, out.split(';')[0]], [1, 'retried 3 failed runs']);
  assert.match(results.map(({ error }) => error).join(), /the disks are full.*holds the key 'k'.*the job is gone/s);
});

test('`queue discard` requires a non-empty filter or --all', async () => {
  const { cli, urls } = await scriptedServer();

  const results = [await cli('queue', 'discard', 'mail'), await cli('queue', 'discard', 'mail', '--all', '--key', '')];

  assert.deepEqual([results.map(({ code }) => code), urls], [[125, 125], []]);
});

test('`queue failures` shows failures grouped by error, the newest failed runs, and how many were dropped by retention', async () => {
  const { cli } = await scriptedServer(
    {
      ...{ job: 'mail', count: 40, next: '0.39', dropped: 5, expired: 0, dropped_results: 0, evicted_payloads: 2 },
      groups: [
        {
          id: 'abc',
          error: 'no user <n>',
          count: 40,
          messages: 10,
          has_more_messages: true,
          first_at: TIMESTAMP,
          last_at: TIMESTAMP,
        },
      ],
      items: [{ run: 'r1', group: 'abc', error: 'no user 7', failed_at: TIMESTAMP, expires_at: TIMESTAMP, key: 'k' }],
    },
    { count: 0, groups: [], items: [] },
  );

  const { out, error } = await cli('queue', 'failures', 'mail');

  assert.match(out, /^abc +40 +10\+ .* no user <n>$.*^r1 +abc .* k +no user 7\nand 39 more$/ms);
  assert.match(error, /dropped by keep_failures so far: 5 failed runs/);
  assert.match(error, /payload evicted by the quota for large payloads so far: 2 failed runs/);
});

test('`run again` exits with status 1 if retention has dropped failed runs, but with 0 if it merely reaches --limit', async () => {
  const items = Array.from({ length: 100 }, () => ({ of: 'r0', job: 'mail', id: 'r1' }));
  const { cli } = await scriptedServer(
    { items: [], next: null, dropped: [{ job: 'mail', count: 4_800, until: TIMESTAMP }] },
    { groups: [], next: null },
    { items, next: 'more' },
  );

  const [dropped, remaining] = [await cli('run', 'again'), await cli('run', 'again')];

  assert.deepEqual([dropped.code, remaining.code], [1, 0]);
  assert.match(dropped.error, /job mail has dropped 4.?800 failed runs/);
  assert.match(remaining.error, /there may be more: .* carillon queue retry JOB --all/);
});

test('`job stop` does not purge runs waiting for a concurrency key if the job has no `max_backlog`', async () => {
  const { cli, urls } = await scriptedServer(
    { waiting: 150_000, max_backlog: null },
    { items: [], next: null },
    { items: [], next: null },
  );

  const { code } = await cli('job', 'stop', 'mail');

  assert.deepEqual([code, urls.filter((url) => url.includes('purge'))], [0, []]);
});

test('`run list` shows a run blocked by its concurrency key as waiting, not as delayed', async () => {
  const run = { id: 'r1', job: 'mail', state: 'delayed', reason: 'overlap', nodes: [], created_at: TIMESTAMP };
  const { cli } = await scriptedServer({ items: [{ ...run, blocked_by: 'concurrency_key' }], next: null });

  const { out } = await cli('run', 'list', '--delayed');

  assert.match(out, /^r1 +mail +waiting: concurrency_key /m);
});
