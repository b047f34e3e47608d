import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ScanCursor } from '../../../src/api/runs/scan-cursor.ts';
import type { SearchPage } from '../../../src/api/search/schemas.ts';
import { CONCURRENT_MAX, selectionReads } from '../../../src/api/selection/reads.ts';
import type { TextHit } from '../../../src/api/selection/text-search.ts';
import type { StoredState } from '../../../src/api/state/stored-state.ts';
import { textMatcher } from '../../../src/base/text/text-matcher.ts';
import { joinPages } from '../../../src/jobs/runs/search-progress.ts';
import { Machine, makeFinish } from '../../scheduler/machine.ts';
import { at } from '../http-transport.ts';
import { diskOf } from '../machine-disk.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

async function setup() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown, token = '') => {
    const [reply] = await cluster.send([
      { method, url, body, headers: token ? { authorization: `Bearer ${token}` } : {} },
    ]);
    assert.ok(reply !== undefined && reply.status < 300, `${reply?.status} ${reply?.text}`);
    return reply.json;
  };
  return {
    cluster,
    call,
    async fill(name: string, runs: readonly object[], fields = {}) {
      await call('PUT', `/v1/queues/${name}`, fields);
      await call('POST', `/v1/jobs/${name}/runs`, { runs });
    },
    async search(fields: Record<string, string>, token = '') {
      let results: SearchPage | undefined;
      while (results?.next !== null) {
        const query = new URLSearchParams({ ...fields, ...(results && { cursor: results.next }) });
        results = joinPages(results, (await call('GET', `/v1/search?${query}`, undefined, token)) as SearchPage);
      }
      return results;
    },
  };
}

test('search ignores case, spacing and JSON escaping, and does not match part of a JSON number', () => {
  for (const [query, text, match] of [
    ['"customer": 7', '{"customer":7}', '"customer":7'],
    ['"customer":7', '{ "Customer" : 7 }', '"Customer" : 7'],
    ['customer: 7', '{"customer":"7"}', 'customer":"7'],
    ['"customer": 7', '"{\\"customer\\": 7}"', '"customer": 7'],
    ['"customer": 7', '[{"customer":70},{"customer":7.5}]', undefined],
    ['MÜLLER', '"M\\u00fcller"', 'Müller'],
    ['error in a-b', '\x1b[31merror\x1b[0m  in a-b', 'error in a-b'],
    ['a.*(', 'abc(', undefined],
    ['C:\\new', 'in c:\\new', 'c:\\new'],
  ] as const)
    assert.equal(textMatcher(query)(text)?.match, match, `${query} in ${text}`);
});

test('a search excerpt is limited to the matching line, and never splits a character', () => {
  assert.deepEqual(textMatcher('b')(`first\na b ${'😀'.repeat(40)}`), {
    before: 'a ',
    match: 'b',
    after: ` ${'😀'.repeat(29)}…`,
  });
});

test('a search with a page size of 1 returns each matching waiting, delayed or key-blocked run exactly once', async () => {
  const { fill, search } = await setup();
  await fill('b', [{ payload: 'ann', delay: '1h' }, { payload: 'bob' }, { key: 'ann-1', payload: 'ann' }]);
  await fill('a', [{ concurrency_key: 'Ann' }, { concurrency_key: 'Ann' }]);

  const { items, scanned, total } = await search({ text: 'ANN', limit: '1' });

  assert.deepEqual(
    items.map(({ run, field }) => `${run.job} ${field}`),
    ['a concurrency_key', 'a concurrency_key', 'b key', 'b payload'],
  );
  assert.deepEqual([scanned, total], [5, 5]);
});

test('search finds retained failed runs that are no longer in the run history, and filters them by job, state and period', async () => {
  const { cluster, fill, search } = await setup();
  cluster.fateOf = () => ({ runMs: 10, outcome: 'failed', outputBytes: 5 });
  const fields = {
    executor: 'shell',
    command: 'false',
    retries: 0,
    keep_runs: 1,
    keep_results_for: '0s',
    keep_failures_for: '1d',
  };
  await fill('old', Array(5).fill({ payload: 'ann' }), fields);
  await cluster.runFor(20_000);
  await fill('new', [{ payload: 'ann' }]);

  const counts = [];
  for (const filter of [{}, { job: 'new' }, { state: 'failed' }, { since: '10s' }, { until: '10s' }])
    counts.push((await search({ text: 'ann', ...filter })).items.length);

  assert.deepEqual(counts, [6, 1, 5, 1, 5]);
});

test('with `period=selector`, a search selects the same runs as a count, and otherwise those that overlap the period', async () => {
  const { cluster, call, fill, search } = await setup();
  cluster.fateOf = () => ({ runMs: 15_000, outcome: 'failed', outputBytes: 5 });
  await fill('slow', [{ payload: 'ann' }], { executor: 'shell', command: 'false', retries: 0 });
  await fill('idle', [{ payload: 'ann' }]);
  await cluster.runFor(20_000);

  for (const [period, job] of [
    [{ since: '10s' }, 'slow'],
    [{ until: '10s' }, 'idle'],
  ] as const) {
    const fields = { text: 'ann', ...period };
    const { items } = await search({ ...fields, period: 'selector' });

    assert.deepEqual(
      items.map(({ run }) => run.job),
      [job],
    );
    assert.equal(at(await call('GET', `/v1/runs/count?${new URLSearchParams({ ...fields, job })}`), 'count'), 1);
    assert.equal((await search(fields)).items.length, 2);
  }
});

test('a search neither matches nor shows what its token cannot read', async () => {
  const { call, fill, search } = await setup();
  await fill('own', [{ payload: { user: 'ann', password: 'hunter2' } }]);
  await call('POST', '/v1/jobs/own/run?wait=false', { payload: 'ann '.repeat(100_000) });
  await fill('other', [{ payload: 'ann' }]);
  assert.equal((await search({ text: 'hunter' })).items.length, 1);
  const token = String(at(await call('POST', '/v1/tokens/box', { role: 'viewer', jobs: ['own'] }), 'token'));

  const results = await search({ text: 'ann' }, token);

  assert.deepEqual(
    results.items.map(({ excerpt }) => excerpt.after),
    ['","password":"***"}'],
  );
  assert.deepEqual([results.scanned, results.total, results.skipped_payloads], [2, 2, 1]);
  assert.deepEqual((await search({ text: 'hunter' }, token)).items, []);
  const cursor = `${Buffer.from('other').toString('base64url')}..0.0.0`;
  assert.deepEqual((await search({ text: 'ann', cursor }, token)).items, results.items);
  await assert.rejects(search({ text: 'ann', job: 'other' }, token), /403/);
});

test('a search with blank text, an invalid cursor, a reversed period or an unknown job is rejected', async () => {
  const { search } = await setup();

  for (const fields of [{}, { text: ' ' }, { text: 'a', cursor: 'x' }, { text: 'a', since: '1h', until: '2h' }])
    await assert.rejects(search(fields), /400/);
  await assert.rejects(search({ text: 'a', job: 'none' }), /404/);
});

/** One run has failed on six nodes, and the server with its long outputs does not respond. */
function unreachableOutputs() {
  const machine = new Machine();
  for (const node of 'abcdef') machine.node(node);
  machine.put({ name: 'job', targets: 'all' }, true);
  const finishes = machine.events
    .flatMap((event) => (event.type === 'assigned' ? event.execution : []))
    .map((id, index) =>
      makeFinish(id, 'failed', { reason: `status 50${index}`, outputBytes: 9_000, storedBytes: 9_000 }),
    );
  machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes });
  const clock = { nowMs: 0, monotonic: () => clock.nowMs };
  const readOutput = async (_execution: string, forMs: number): Promise<undefined> => {
    clock.nowMs += forMs;
  };
  const { scan } = selectionReads({ stored: async () => 0 } as StoredState, {
    reader: diskOf(machine),
    clock,
    readOutput,
  });
  return async (cursor: ScanCursor | null) => {
    const hits: TextHit[] = [];
    const progress = await scan({
      selector: { job: 'job', text: 'status 505' },
      visible: { payload: () => undefined, header: () => '', result: () => '' },
      cursor,
      nowMs: machine.nowMs,
      timeoutMs: 250,
      visit: ({ hit }) => hits.push(hit as TextHit) < 10,
    });
    assert.ok(progress !== undefined);
    return { ...progress, hits };
  };
}

test('a search gives up on unreachable output, counts it as partial, and resumes within the same run on the next page', async () => {
  const pageFrom = unreachableOutputs();

  const pages = [await pageFrom(null)];
  for (const { next } of pages) if (next !== null) pages.push(await pageFrom(next));

  assert.deepEqual(
    pages.map(({ partialOutputs }) => partialOutputs),
    [1, 1, 1, 2],
  );
  assert.deepEqual(
    pages.flatMap(({ hits }) => hits.map(({ field }) => field)),
    ['error'],
  );
});

test('a server at its limit of concurrent searches rejects a new search until a running search finishes', async () => {
  const pageFrom = unreachableOutputs();
  const running = Array.from({ length: CONCURRENT_MAX.searches }, () => pageFrom(null));

  await assert.rejects(pageFrom(null), { code: 'overloaded' });

  await Promise.all(running);
  assert.equal((await pageFrom(null)).partialOutputs, 1);
});
