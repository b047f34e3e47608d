import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Comparer } from './compare.ts';

const id = (letter: string, cause = 'h'): string => `0-5-${cause}${letter.repeat(26)}`;
const inMinutes = (minutes: number): string => new Date(Date.now() + minutes * 60_000).toISOString();

const CASES: readonly (readonly [title: string, released: unknown, current: unknown, differences: number])[] = [
  ['allows an added field', { state: 'running' }, { state: 'running', phase: 'retrying' }, 0],
  ['allows reworded prose', { why: 'a', reason: 'it died' }, { why: 'b', reason: 'node lost' }, 0],
  ['allows different run IDs', [id('a'), `${id('a')}-0-1`], [id('b'), `${id('b')}-0-1`], 0],
  ['allows a later time of enqueueing', { enqueued_ms: 1_000 }, { enqueued_ms: 61_000 }, 0],
  ['reports a time of enqueueing in other units', { enqueued_ms: 1.8e12 }, { enqueued_ms: 1.8e9 }, 1],
  ['allows a timestamp that is one minute later', inMinutes(60), inMinutes(61), 0],
  [
    'ignores the timing-dependent warning that no worker is connected',
    { warnings: ['no worker is connected for this job'] },
    {},
    0,
  ],
  ['reports a missing warning that does not depend on timing', { warnings: ['retry has no effect'] }, {}, 1],
  ['reports a removed field', { why: 'a', key: null }, {}, 2],
  ['reports a field added to a payload', { input: { n: 1 } }, { input: { n: 1, headers: {} } }, 1],
  ['reports a different reason code', { reason: 'overlap' }, { reason: 'paused' }, 1],
  ['reports an added list item', [1], [1, 2], 1],
  ['reports a malformed run ID', id('a'), '0-5-h17', 1],
  ['reports a different cause or attempt in an ID', [id('a'), `${id('b')}-0-1`], [id('a', 'p'), `${id('b')}-0-2`], 2],
  ['reports one run that became two', [id('a'), id('a')], [id('b'), id('c')], 1],
  ['reports two runs that became one', [id('a'), id('b')], [id('c'), id('c')], 1],
  ['reports a different delay', inMinutes(60), inMinutes(120), 1],
  ['reports a different fixed time', '2021-03-01T00:00:00Z', '2021-03-01T00:00:01Z', 1],
];

for (const [title, released, current, differences] of CASES) {
  test(`the comparison ${title}`, () => {
    assert.equal(new Comparer([]).compare(released, current, 'body').length, differences);
  });
}

test('an allowlisted difference does not hide other differences in the same response', () => {
  const comparer = new Comparer([{ line: /^body\.limit: released 1, current 2$/, reason: 'raised' }]);

  const lines = comparer.compare({ limit: 1, count: 1 }, { limit: 2, count: 2 }, 'body');

  assert.deepEqual(lines, ['body.count: released 1, current 2']);
});
