import assert from 'node:assert/strict';
import { makeRuns } from '../../../api/repairs/failing-queue.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const linesOf = (text: string) => text.split(/\r?\n/).slice(0, -1);
const idsOf = (jsonLines: string): string[] => linesOf(jsonLines).map((line) => JSON.parse(line).id);
const inSmallPages = (url: string) => url.replace(/limit=\d+/, 'limit=2');

test('a CSV export has all matching runs, under a byte order mark and a header row', async () => {
  const { ok, enqueue } = await virtualCli({}, inSmallPages);
  const ids = await enqueue(...makeRuns(25, (index) => ({ concurrency_key: `=Müller, ${index}`, priority: 5 })));

  const csv = await ok('run list --since 30d --job mail --format CSV');

  const [header = '', ...rows] = linesOf(csv);
  assert.match(header, /^\ufeffid,job,type,cause,state,phase,/);
  assert.doesNotMatch(csv, /payload|[^\r]\n/);
  assert.deepEqual(
    rows.map((row) => row.split(',')[0]),
    ids.toReversed(),
  );
  assert.match(rows[0] ?? '', /,mail,,hand,failed,failed,.*,"'=Müller, 24",,5,/);
  assert.equal(await ok('run list --type none --format csv'), `${header}\r\n`);
});

test('a CSV export has the line that explains a failure, not the summary after it', async () => {
  const { cluster, ok, enqueue } = await virtualCli();
  const output = 'tar: a.tar: Cannot write: No space left on device\ntar: Error is not recoverable: exiting now\n';
  cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', output, outputBytes: output.length });
  await enqueue({});

  const [header = '', row = ''] = linesOf(await ok('run list --job mail --format csv'));

  assert.match(header, /,why,error_line$/);
  assert.match(row, /,exit code 1,tar: a\.tar: Cannot write: No space left on device$/);
});

test('a CSV export has the last error of a run that waits to retry', async () => {
  const { cluster, ok, enqueue } = await virtualCli({ retries: 1 });
  const output = 'Error: no route to db1\n';
  cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', output, outputBytes: output.length });
  await enqueue({});

  const [, row = ''] = linesOf(await ok('run list --job mail --format csv'));

  assert.match(row, /,retrying,.*,exit code 1,Error: no route to db1$/);
});

test('on request, exports and JSON lists have whole payloads and headers, with exact numbers', async () => {
  const { cli, ok, post } = await virtualCli({ executor: 'worker' });
  const payload = `{"order":12345678901234567890,"text":"${'x'.repeat(300)}"}`;
  await post('/v1/jobs/mail/runs', `{"runs":[{"payload":${payload},"headers":{"tenant":"acme"}}]}`);

  for (const format of ['--json', '--json --phase active', '--format jsonl', '--format ndjson'])
    assert.ok(
      (await ok(`run list --job mail --payloads ${format}`)).includes(`{"tenant":"acme"},"payload":${payload}`),
      format,
    );
  const [header, row] = linesOf(await ok('run list --job mail --payloads --format csv'));
  assert.ok(header?.endsWith(',headers,payload'));
  assert.ok(row?.endsWith(`,"{""tenant"":""acme""}","${payload.replaceAll('"', '""')}"`));
  assert.match((await cli('run list --payloads')).error, /--payloads requires --json or --format/);
});

test('an export warns if --limit has cut it short, and only then', async () => {
  const { cli, enqueue } = await virtualCli({}, inSmallPages);
  const ids = await enqueue(...makeRuns(4, () => ({})));

  for (const limit of [0, 2, 3, 4, 5]) {
    const { code, out, error } = await cli(`run list --job mail --format jsonl --limit ${limit}`);

    assert.deepEqual([code, idsOf(out)], [0, ids.toReversed().slice(0, limit)]);
    assert.equal(/warning: .*more runs match/.test(error), limit < 4, `${limit}: ${error}`);
  }
});

test('an export that breaks off fails, and says so in its last line', async () => {
  const { cli, enqueue } = await virtualCli({}, (url) => inSmallPages(url).replace(/cursor=\w/, 'cursor=!'));
  await enqueue({}, {}, {});

  for (const format of ['csv', 'jsonl']) {
    const { code, out, error } = await cli(`run list --job mail --format ${format}`);

    assert.equal(code, 125);
    assert.match(error, /the export is incomplete: it failed after 2 runs: .*cursor/);
    assert.match(linesOf(out).at(-1) ?? '', /^("|\{"error":")the export is incomplete/);
  }
  const refused = await cli('run list --job none --format csv');
  assert.deepEqual([refused.code, refused.out], [125, '']);
});

test('an export warns of deleted payloads, and of cells that a spreadsheet cannot hold', { slow: true }, async () => {
  const { cli, ok, enqueue, settle } = await virtualCli({ executor: 'worker' });
  await enqueue({ payload: 'x'.repeat(70_000) });
  await ok('queue purge mail --delete-payloads --no-wait');
  await settle();
  await enqueue({ payload: 'y'.repeat(40_000) });

  const csv = await cli('run list --job mail --payloads --format csv');
  const jsonLines = await cli('run list --job mail --payloads --format jsonl');

  assert.match(csv.error, /1 payload is no longer stored/);
  assert.match(csv.error, /too large for a spreadsheet.*JSON lines/);
  assert.doesNotMatch(jsonLines.error, /spreadsheet/);
});

test('an export of delayed runs says how to include those that wait for their key', async () => {
  const { cli, ok, enqueue } = await virtualCli({ executor: 'worker' });
  await enqueue({ concurrency_key: 'k' }, { concurrency_key: 'k' }, { delay: '1h' });

  const { out, error } = await cli('run list --job mail --delayed --format jsonl');

  assert.equal(idsOf(out).length, 1);
  assert.match(error, /--phase delayed,waiting/);
  assert.equal(idsOf(await ok('run list --job mail --phase delayed,waiting --format jsonl')).length, 3);
});

test('other guesses at an export get advice', async () => {
  const { cli } = await virtualCli();

  for (const line of [
    'export',
    'list --csv',
    'list --output runs.csv',
    'list --format xlsx',
    'list --json --format csv',
  ]) {
    const { code, error } = await cli(`run ${line}`);

    assert.equal(code, 125, line);
    assert.match(error, /--format csv/, line);
  }
  assert.match((await cli('run list --headers')).error, /--payloads/);
});

test('an export and a JSON list warn once that retention has dropped runs of the period', { slow: true }, async () => {
  const { cli, enqueue } = await virtualCli({ keep_runs: 5, keep_failures: 1, keep_results_for: '0s' }, (url) =>
    url.replace(/limit=\d+/, 'limit=4'),
  );
  await enqueue(...makeRuns(150, () => ({})));

  for (const format of ['--format csv', '--json', '--json --phase failed']) {
    const { code, out, error } = await cli(`run list --job mail --since 30d ${format}`);

    assert.equal(code, 0, error);
    assert.equal(error.match(/retention has dropped runs of job mail.*job stats mail/g)?.length, 1, error);
    if (format !== '--format csv') assert.ok(JSON.parse(out).items.length >= 5);
  }
});
