import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobView, NOW_MS, runView } from '../../../api/fake-backend.ts';
import { serve } from '../../cli.ts';

test("`job list` prints a table, or with --json the server's JSON unchanged", async () => {
  const { cli, backend } = await serve();
  const view = { ...jobView('a'), status: 'failed' as const, lastErrorMs: NOW_MS, errorCount: 2 };
  backend.stored.set('a', view);
  backend.stored.set('long-name', {
    ...jobView('long-name'),
    nextMs: null,
    job: { ...jobView('long-name').job, disabled: true },
  });
  const missed = { firstMs: NOW_MS, lastMs: NOW_MS, count: 1, reason: 'no-target' as const };
  backend.stored.set('misses', { ...jobView('misses'), status: 'success', missed });

  const table = await cli([
    'job',
    'list',
    '--search',
    'a',
    '--status',
    'failed',
    '--metadata',
    'x=y',
    '--sort',
    'next',
    '--descending',
  ]);
  const json = await cli(['job', 'list', '--json']);

  const [header, first, second, third] = table.out.split('\n');
  assert.match(header ?? '', /^NAME {7}SCHEDULE {3}STATUS +NEXT +LAST +OK {2}FAILED$/);
  assert.match(
    first ?? '',
    /^a {10}@every 2m {2}failed .*\(2026-11-25T12:02:00Z\) .*\(2026-11-25T12:00:00Z\) {2}0 {3}2 +every 2 minutes$/,
  );
  assert.match(second ?? '', /^long-name {2}@every 2m {2}disabled +- /);
  assert.match(third ?? '', /^misses {5}@every 2m {2}missed: no-target /);
  assert.equal((JSON.parse(json.out) as unknown[]).length, 3);
});

test("`job list` shows a child job's parent, and the reason if the parent cannot trigger the child", async () => {
  const { cli, backend } = await serve();
  for (const [name, parentStatus] of [
    ['a', 'success'],
    ['b', 'failed'],
    ['c', 'disabled'],
    ['d', 'missing'],
  ] as const) {
    const view = jobView(name);
    const job = { ...view.job, schedule: '', parentJob: 'load' };
    backend.stored.set(name, { ...view, job, status: 'success', nextMs: null, parentStatus });
  }

  const { out } = await cli(['job', 'list']);

  const rows = out.split('\n').map((line) => line.split(/ {2,}/).slice(0, 3).join('|'));
  assert.deepEqual(rows.slice(1, 5), [
    'a|after load|success',
    'b|after load|parent failed',
    'c|after load|parent is disabled',
    'd|after load|parent is missing',
  ]);
});

test('list output distinguishes a run that is waiting for a retry from a running one', async () => {
  const { cli, backend } = await serve();
  const listFields = { nodes: ['alpha'], startedMs: NOW_MS, tookMs: null };
  const activeRun = (job: string, id: string) => runView(id, { job, state: 'running', finishedMs: null });
  for (const name of ['a', 'b', 'c']) backend.stored.set(name, jobView(name));
  backend.listed = {
    items: [
      { ...listFields, run: activeRun('a', '0-2a-h1'), nextTryMs: Date.now() + 9_045_000 },
      { ...listFields, run: activeRun('b', '0-2b-h1'), nextTryMs: NOW_MS - 1_000_000_000 },
      { ...listFields, run: activeRun('b', '0-2b-h2') },
    ],
    next: null,
  };

  const jobs = await cli(['job', 'list']);
  const runs = await cli(['run', 'list']);

  const column = (text: string, columnIndex: number) =>
    text.split('\n').map((line) => line.split(/ {2,}/)[columnIndex]);
  assert.deepEqual(column(jobs.out, 2).slice(1, 4), ['next try in 2h 30m', 'running', '-']);
  assert.deepEqual(column(runs.out, 2).slice(1, 4), ['next try in 2h 30m', 'next try is due', 'running']);
});

test('`job list` sends its filter flags to the server', async () => {
  const { cli, backend } = await serve();

  await cli([
    'job',
    'list',
    '--enabled',
    '--metadata',
    'x=y',
    '--start',
    '5',
    '--limit',
    '7',
    '--search',
    'q',
    '--json',
  ]);

  const { metadata, ...filter } = backend.filter ?? { metadata: {} };
  assert.deepEqual({ ...metadata }, { x: 'y' });
  const expected = { text: 'q', status: null, disabled: 'false', sort: 'name', isDescending: false, start: 5, end: 12 };
  assert.deepEqual(filter, expected);
});
