import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Figure, failureFigure } from '../../bench/figure.ts';
import { chartsIn } from '../../bench/publish/charts.ts';
import { requireOneOrigin } from '../../bench/publish/origins.ts';
import { fillPage, PAGES } from '../../bench/publish/pages.ts';
import { PASSAGES } from '../../bench/publish/passages.ts';
import { RESULT_NAMES, type Result, readResults } from '../../bench/publish/results.ts';
import type { Section } from '../../bench/report.ts';
import { Rounds } from '../../bench/rounds.ts';
import { dueLabel } from '../../bench/schedules/due-at-once.ts';
import { costs } from '../../bench/study/costs.ts';
import type { Part } from '../../bench/study/part.ts';
import { reliability } from '../../bench/study/reliability.ts';
import { readAllResults, readResults as readStudyResults } from '../../bench/study/results.ts';
import { speed } from '../../bench/study/speed.ts';
import { projectRoot } from '../helpers/project-root.ts';

const read = (path: string): string => readFileSync(join(projectRoot(), path), 'utf8');
const outdated = (path: string): string => `${path} is out of date: run npm run bench:publish`;
const results = readResults();
const dkron = results.dkron ?? assert.fail();

function resultWith(figures: readonly Figure[]): Result {
  return { ...dkron, sections: [{ ...(dkron.sections[0] as Section), figures }] };
}

test('every published benchmark has a stored result, of the same version and machine as the study', async () => {
  assert.deepEqual(Object.keys(results), RESULT_NAMES);
  requireOneOrigin(results, await readAllResults());
});

test('the READMEs contain every generated passage, as the stored results give it', () => {
  for (const name of Object.keys(PASSAGES))
    assert.ok(
      PAGES.some((path) => read(path).includes(`<!-- generated: ${name} -->`)),
      name,
    );
  for (const path of PAGES) assert.equal(read(path), fillPage(read(path), results), outdated(path));
});

test('the report quotes the stored benchmark, but repeats none of its rows', async () => {
  const { overview = assert.fail() } = await speed.write(new Map());
  const report = read('bench/REPORT.md');
  assert.ok(report.includes(overview), outdated('REPORT.md'));
  for (const [figures] of report.replaceAll('**', '').matchAll(/\| \d.*\|$/gm))
    assert.ok(!read('bench/README.md').includes(`${figures} `), figures);
});

test('the report opens with three sentences and a picture from the stored study, and states its version', async () => {
  const report = read('bench/REPORT.md');
  const sentences: string[] = [];
  for (const part of [reliability, costs] as readonly Part[]) {
    const stored = (await readStudyResults(part.name)).filter(({ error }) => error === undefined);
    const { answers = [] } = await part.write(new Map(stored.map(({ key, result }) => [key, result])));
    sentences.push(...answers.map(({ sentence }) => sentence));
    assert.match(report, new RegExp(`The figures are from Carillon .*${stored[0]?.version}`));
    for (const { label } of answers.flatMap(({ bars }) => bars))
      assert.ok(read('bench/study/plots/answer.svg').includes(`>${label}<`), outdated('answer.svg'));
  }
  const [, opening, picture = ''] = report.split('\n\n');
  assert.equal(sentences.length, 3);
  assert.equal(opening, sentences.join('\n'), outdated('REPORT.md'));
  assert.match(picture, /^!\[.*answer\.svg\)$/);
});

test('each chart shows the figures of its table', () => {
  const charts = chartsIn(read('bench/README.md'));
  assert.ok(charts.length > 0);
  for (const { file, bars } of charts)
    for (const { text } of bars) assert.ok(read(`bench/${file}`).includes(`>${text}<`), outdated(file));
});

test('results of different versions or machines are not published together', () => {
  for (const name of RESULT_NAMES)
    for (const change of [{ carillon: '0.1.0' }, { cpu: 'another' }, { cores: 999 }, { node: 'v1.0.0' }]) {
      const changed = { ...results, [name]: { ...dkron, machine: { ...dkron.machine, ...change } } };
      assert.throws(() => requireOneOrigin(changed, new Map()), /not of one version and machine/);
    }
});

test('the benchmarks are not published with a study of another version or machine', async () => {
  const [stored = assert.fail()] = await readStudyResults('costs');
  for (const change of [{ version: '0.1.0' }, { machine: 'another' }])
    assert.throws(
      () => requireOneOrigin({ dkron }, new Map([['costs', [stored, { ...stored, ...change }]]])),
      /not of one version and machine.*study costs: .*(0\.1\.0|another)/s,
    );
});

test('the payload result fills its table and a row of the speed table', () => {
  const rounds = new Rounds('payloads');
  rounds.add('Carillon, one node: 10 kB payloads', { perSecond: 300 });
  rounds.add('BullMQ: 10 kB payloads', { perSecond: 400 });

  const page = fillPage(PAGES.map(read).join(), { ...results, payloads: resultWith(rounds.medians()) });

  assert.ok(page.includes('| queued runs with 10 kB payloads | not measured (one node: 300/s) |'));
  assert.ok(page.includes('| 10 kB payloads | 300/s | 400/s | 0.75 (0.75) |'));
});

test('the speed table has a row for the slow disk, and states the sync time of both disks', () => {
  const rounds = new Rounds('payloads');
  rounds.add('Carillon, one node: 100-byte payloads', { perSecond: 300 });
  rounds.add('BullMQ: 100-byte payloads', { perSecond: 400 });
  const syncingIn = (p50Ms: number, result: Result): Result => ({
    ...result,
    sections: result.sections.map((section) => ({ ...section, sync: { ...section.sync, p50Ms } })),
  });

  const page = fillPage(read('README.md'), {
    ...results,
    payloads: syncingIn(0.25, dkron),
    'slow-disk': syncingIn(7, resultWith(rounds.medians())),
  });

  assert.match(page, /use a fast disk, on which a sync takes 0\.25 ms/);
  assert.match(page, /slow disk.* \(7 ms per sync\) \| one node: 300\/s \| BullMQ, one Redis: 400\/s \|/);
});

test('the usage patterns of both disks share one table', () => {
  const resultAt = (perSecond: number): Result => {
    const rounds = new Rounds('patterns');
    rounds.add('Carillon, one node: one caller', { perSecond });
    rounds.add('BullMQ: one caller', { perSecond: 400 });
    return resultWith(rounds.medians());
  };

  const page = fillPage(read('bench/README.md'), { patterns: resultAt(300), 'patterns-slow-disk': resultAt(100) });

  assert.ok(page.includes('| one caller | 300/s | 400/s | 0.75 (0.75) | 100/s | 400/s | 0.25 (0.25) |'));
});

test('a generated table has the medians, their ratio and the ratios within rounds, and omits what was not measured', () => {
  const rounds = new Rounds('schedules');
  for (const latenessMs of [900, 300, 400]) rounds.add(dueLabel('cluster', 'last'), { latenessMs });
  for (const latenessMs of [100, 200, 50]) rounds.add(dueLabel('jetstream', 'last'), { latenessMs });
  const schedules = resultWith(rounds.medians());

  const page = fillPage('<!-- generated: schedules -->\nold\n<!-- end -->', { schedules });

  assert.deepEqual(page.split('\n').slice(-4), [
    '| Measurement | Carillon | JetStream | Ratio |',
    '| --- | --- | --- | --- |',
    '| lateness of the last handler | 400 ms | 100 ms | 4.0 (1.50, 8.0, 9.0) |',
    '<!-- end -->',
  ]);
});

test('a result without sides fills an empty passage with a row for each figure', () => {
  const jobs = resultWith([
    { benchmark: 'jobs', label: 'restart', measures: { maxMs: 1_500 } },
    { benchmark: 'jobs', label: 'idle', measures: { megabytes: 200, rowsRead: 0 } },
  ]);

  const page = fillPage('<!-- generated: jobs -->\n\n<!-- end -->', { jobs });

  assert.deepEqual(page.split('\n').slice(-4), [
    '| restart | 1,500 ms |  |  |',
    '| idle |  | 200 MB | 0 |',
    '',
    '<!-- end -->',
  ]);
});

test('a failed or unavailable side is not omitted in silence', () => {
  const delayed = resultWith([
    { benchmark: 'delayed', label: 'Carillon, one node: restart time', measures: { maxMs: 1 } },
    { benchmark: 'delayed', label: 'pg-boss: not compared', measures: {} },
    failureFigure('delayed', 'BullMQ', 'exited'),
  ]);

  const page = fillPage('<!-- generated: delayed --><!-- end -->', { delayed });

  assert.match(page, /Failed or not measured:\*\* pg-boss: not compared; BullMQ\./);
});
