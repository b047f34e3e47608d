import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeDependencies, sortParentsFirst } from '../../src/jobs/dependencies.ts';

test('the parents of a job are shown with the ends that it waits for', () => {
  const after = ['extract failed', 'load failed'];

  assert.equal(describeDependencies({ after, after_any: true }), 'after extract failed or load failed');
  assert.equal(describeDependencies({ after }), 'after extract failed and load failed');
  assert.equal(describeDependencies({ parent_job: 'extract' }), 'after extract');
  assert.equal(describeDependencies({ schedule: '@daily' }), '');
});

const orderOf = (...documents: readonly Readonly<Record<string, unknown>>[]) =>
  sortParentsFirst(documents)
    .map(({ name }) => name)
    .join(' ');

test('jobs come behind their parents, and else in the order in which they were given', () => {
  const report = { name: 'report', after: ['load', 'extract'] };
  const load = { name: 'load', parent_job: 'extract' };

  assert.equal(
    orderOf({ name: 'first' }, report, load, { name: 'last' }, { name: 'extract' }),
    'first extract load report last',
  );
});

test('no job is left out where a parent is not among them, or where they form a ring', () => {
  assert.equal(orderOf({ name: 'a', parent_job: 'stored' }, { name: 'b' }), 'a b');
  assert.equal(orderOf({ name: 'a', parent_job: 'b' }, { name: 'b', parent_job: 'a' }, { name: 'c' }), 'b a c');
});
