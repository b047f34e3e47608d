/** Warnings for a join: a job that waits for several parent jobs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../http-transport.ts';
import { documentsOf, workflowFixture } from '../workflow-fixture.ts';

const ROOTS = {
  one: { schedule: '0 1 * * *' },
  two: { schedule: '0 2 * * 1-5' },
  late: { schedule: '30 22 * * *' },
  hourly: { schedule: '@hourly' },
  every: { schedule: '@every 1h' },
  manual: {},
  child: { after: 'one' },
};

test('a join of independent parents is paired by date, and gets a warning only if that cannot keep its runs together', async () => {
  const { put, ok } = await workflowFixture(ROOTS);

  const warnings = await put({
    nights: { after: 'child, two' },
    midnight: { after: 'late, one' },
    dated: { after: 'late, one', after_match: 'date' },
    hours: { after: 'hourly, every' },
  });

  assert.deepEqual(Object.keys(warnings), ['dated', 'hours']);
  assert.equal(at(await ok('GET', '/v1/jobs/nights'), 'after_match'), 'date');
  assert.equal(at(await ok('GET', '/v1/jobs/midnight'), 'after_window'), '2h0m0s');
  assert.match(warnings['dated'] ?? '', /either side of midnight.*set after_window: 2h$/);
  assert.match(warnings['hours'] ?? '', /give them a common parent$/);
});

test('a job with several parents gets no warning if it cannot combine parent runs from different dates', async () => {
  const { put } = await workflowFixture(ROOTS);

  const warnings = await put({
    related: { after: 'one, child', after_timeout: '1h' },
    different: { after: 'one, hourly, manual' },
    dated: { after: 'one, two', after_match: 'date' },
    window: { after: 'late, one', after_match: 'date', after_window: '90m' },
    either: { after: 'one, two', after_any: true },
    scheduled: { after: 'one, two', schedule: '0 8 * * *', after_match: 'date', after_window: '1h' },
  });

  assert.deepEqual(warnings, {});
});

test('the warning about independently scheduled parents appears in a plan with unsaved parents, and when a single job is saved', async () => {
  const { put, ok } = await workflowFixture({ manual: {} });
  const join = { hours: { after: 'hourly, every' } };

  const planned = await put({ ...ROOTS, ...join }, 'POST /v1/plan');
  await put(ROOTS);
  const stored = await ok('POST', '/v1/jobs', documentsOf(join)[0]);

  assert.match(planned['hours'] ?? '', /common parent$/);
  assert.match(String(at(stored, 'warnings')), /common parent$/);
});

test('`after_match`, `after_window` and `after_timeout` cause a warning where they have no effect', async () => {
  const { put } = await workflowFixture(ROOTS);

  const warnings = await put({
    single: { after: 'one', after_match: 'date', after_timeout: '1h' },
    either: { after: 'one, two', after_any: true, after_window: '1h' },
    newest: { after: 'one, hourly', after_window: '1h' },
    scheduled: { after: 'one, two', schedule: '0 8 * * *', after_timeout: '1h' },
  });

  assert.deepEqual(warnings, {
    single:
      'after_match has no effect without several jobs in after; after_timeout has no effect without several jobs in after',
    either: 'after_window has no effect with after_any',
    newest: 'after_window applies only to backfills and retries without after_match: date',
    scheduled: "after_timeout has no effect on the job's own schedule: set start_within",
  });
});
