import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changeText, percentText } from '../../../src/jobs/statistics-figures.ts';
import { headlineOf, summaryOf } from '../../../web/statistics/statistics-text.ts';
import { jobWith, NO_RUNS, rankingOf } from './statistics-fixtures.ts';

test('a success rate is never rounded to 100% or 0%', () => {
  assert.deepEqual([1, 0.99999, 29 / 30, 0.00001, 0, null].map(percentText), [
    '100%',
    '99.9%',
    '96.7%',
    '0.1%',
    '0%',
    '–',
  ]);
});

test('a change in duration is given as a factor, unless it is small', () => {
  assert.deepEqual([2.13, 1.05, 0.95, 0.5, 0, null].map(changeText), [
    '2.1× slower',
    'about the same',
    'about the same',
    '2× faster',
    'faster',
    '–',
  ]);
});

test('the headline counts the jobs that have become slower', () => {
  const headlineFor = (...changes: (number | null)[]) =>
    headlineOf('change', rankingOf(changes.map((change) => ({ runs: 1, duration_change: change }))));

  assert.equal(headlineFor(2.1, 1.6, 1.05, null), '2 jobs have become slower');
  assert.equal(headlineFor(2.1, 0.4), '1 job has become slower');
  assert.equal(headlineFor(1.05), 'No job has become much slower');
  assert.equal(headlineFor(null), 'No durations to compare yet');
});

test('the headline gives a lower bound if the next page may have more such jobs', () => {
  const [failing, healthy] = [{ success_rate: 0.5 }, { success_rate: 1 }];

  assert.equal(
    headlineOf('success_rate', rankingOf([failing, failing], 9)),
    'At least 2 jobs had failed or missed runs',
  );
  assert.equal(headlineOf('success_rate', rankingOf([failing, healthy], 9)), '1 job had failed or missed runs');
});

test('the headline does not call jobs without runs successful', () => {
  assert.equal(headlineOf('success_rate', rankingOf([{ success_rate: 1 }, {}])), 'No run failed or was missed');
  assert.equal(headlineOf('success_rate', rankingOf([{}])), 'No run succeeded or failed');
  assert.equal(headlineOf('duration', rankingOf([{ runs: 3, failed: 3 }])), 'No run succeeded');
  assert.equal(headlineOf('runs', rankingOf([{}])), 'No run finished');
  assert.equal(headlineOf('runs', rankingOf([])), 'No matching jobs');
});

test("a job's summary compares with the period before, and says if that is incomplete", () => {
  const job = jobWith({
    runs: 180,
    succeeded: 177,
    failed: 3,
    missed: 2,
    mean_duration_ms: 40_000,
    max_duration_ms: 52_000,
    previous: { ...NO_RUNS, mean_duration_ms: 13_000 },
    duration_change: 40 / 13,
  });

  assert.equal(
    summaryOf(job),
    '177 succeeded, 3 failed, 2 missed. Successful runs took 40 s on average and 52 s at most, up from an average of 13 s in the period before.',
  );
  assert.match(summaryOf({ ...job, previous_partial: true }), /in the recorded part of the period before\.$/);
});

test('the summary of a job that only failed has no duration', () => {
  assert.equal(summaryOf(jobWith({ runs: 4, failed: 4 })), '4 failed.');
});
