/** The grid has a column per workflow run and a row per job. `WHOLE` is the row for the workflow run itself. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cellOf, columnsOf, durationsOf, move, WHOLE } from '../../../web/workflows/grid-model.ts';
import { canRetryFrom, summarizeSteps } from '../../../web/workflows/workflow-text.ts';
import { step, timeOf, workflow } from './workflow-fixtures.ts';

const COLUMNS = columnsOf([
  workflow(1, [step('extract', 'succeeded', { duration_ms: 30 })], { created_at: timeOf(9), backfill: true }),
  workflow(4, [step('extract', 'running')], { state: 'running' }),
  workflow(3, [step('extract', 'failed', { duration_ms: 900 })], {
    state: 'failed',
    finished_at: timeOf(4),
    duration_ms: 86_400_000,
  }),
  workflow(2, [step('extract', 'succeeded', { duration_ms: 100 }), step('load', 'succeeded')]),
]);

test('grid columns are sorted by logical time, so a backfill appears at the date that it covers', () => {
  assert.deepEqual(
    COLUMNS.map(({ workflow: { id } }) => id),
    ['extract-1', 'extract-2', 'extract-3', 'extract-4'],
  );
});

test("a grid cell shows the state of the row's job in the column's workflow run", () => {
  assert.deepEqual(
    COLUMNS.map((column) => cellOf(column, 'load').text),
    ['not reached', 'succeeded', 'not reached', 'not reached'],
  );
  assert.deepEqual(
    COLUMNS.map((column) => cellOf(column, WHOLE).text),
    ['succeeded', 'succeeded', 'failed', 'running'],
  );
});

test("a row's median and longest durations ignore cells without a duration", () => {
  assert.deepEqual(durationsOf(COLUMNS, 'extract'), { medianMs: 100, longestMs: 900 });
  assert.deepEqual(durationsOf(COLUMNS, WHOLE), { medianMs: 86_400_000, longestMs: 86_400_000 });
  assert.equal(durationsOf(COLUMNS, 'load'), undefined);
});

test('keyboard navigation moves the selected cell, and stops at the edges of the grid', () => {
  const cellAfterKey = (key: string) => move(key, { row: 3, column: 0 }, { row: 12, column: 100 });

  assert.deepEqual(['ArrowUp', 'ArrowLeft', 'ArrowRight', 'End', 'PageUp', 'PageDown', 'Tab'].map(cellAfterKey), [
    { row: 2, column: 0 },
    { row: 3, column: 0 },
    { row: 3, column: 1 },
    { row: 3, column: 99 },
    { row: 0, column: 0 },
    { row: 11, column: 0 },
    undefined,
  ]);
});

test('a workflow can be retried from a finished step, but not from a step that was blocked by its parents', () => {
  const steps = [
    ...(['succeeded', 'failed', 'missed', 'cancelled', 'running', 'waiting'] as const).map((state) =>
      step(state, state),
    ),
    step('blocked', 'upstream-failed'),
    step('paused', 'skipped', { reason: 'paused' }),
    step('unneeded', 'skipped', { reason: 'not-needed' }),
    step('continued', 'continued'),
  ];

  assert.deepEqual(
    steps.filter(canRetryFrom).map(({ job }) => job),
    ['succeeded', 'failed', 'missed', 'cancelled', 'paused'],
  );
});

test("a workflow run's summary lists a few failed jobs by name, and gives a count for the remaining jobs", () => {
  const failed = ['a', 'b', 'c', 'd'].map((job) => step(job, 'failed'));

  const text = summarizeSteps([step('root', 'succeeded'), ...failed, step('join', 'upstream-failed')]);

  assert.equal(text, 'a, b and 2 more failed, 1 job blocked, 1 job succeeded');
});
