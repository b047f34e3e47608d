import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withResult } from '../../../bench/study/results.ts';

const first = {
  key: 'Carillon, 1',
  version: '1.0.0',
  commit: 'aaaaaaaa',
  date: '2026-01-01',
  machine: 'laptop',
  result: 10,
};
const second = { ...first, key: 'Carillon, 2', result: 20 };

test('a new result replaces that of the same cell and keeps the others', () => {
  const repeated = { ...first, result: 11 };

  assert.deepEqual(withResult([first, second], repeated), [second, repeated]);
});

test('a result from another commit or machine replaces all earlier results', () => {
  for (const result of [
    { ...first, commit: 'bbbbbbbb' },
    { ...first, machine: 'server' },
  ])
    assert.deepEqual(withResult([first, second], result), [result]);
});

test('a failed measurement on another commit keeps the results of the other cells', () => {
  const failure = {
    key: first.key,
    version: '1.0.0',
    commit: 'bbbbbbbb',
    date: first.date,
    machine: first.machine,
    error: 'timed out',
  };

  assert.deepEqual(withResult([first, second], failure), [second, failure]);
});
