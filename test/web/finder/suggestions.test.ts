import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type KnownValue, offersFor } from '../../../web/finder/suggestions.ts';

const KNOWN: Readonly<Record<string, readonly KnownValue[]>> = {
  key: [{ value: 'order-17' }],
  group: [{ value: '3f', label: 'gateway timeout' }],
};

function firstFilter(text: string, known = KNOWN): unknown {
  const [offer] = offersFor(text, known);
  return offer !== undefined && 'filter' in offer ? offer.filter : undefined;
}

test('every selector field can be typed', () => {
  for (const [text, filter] of [
    ['Queue: Mail', { job: 'mail' }],
    ['state: wait', { phase: 'waiting' }],
    ['phase:owed', { phase: 'owed' }],
    ['type: scan', { type: 'scan' }],
    ['concurrency_key: a:b', { concurrency_key: 'a:b' }],
    ['schedule key: daily', { schedule_key: 'daily' }],
    ['header: tenant = a=b', { header: 'tenant=a=b' }],
    ['label: team=shop', { 'metadata[team]': 'shop' }],
    ['worker: pdf-1', { node: 'pdf-1' }],
    ['batch: b1', { batch: 'b1' }],
    ['due by: 22:00', { due_until: '22:00' }],
    ['error: gateway timeout', { group: '3f' }],
    ['error: ENOENT', { text: 'ENOENT' }],
    ['text: key: 7', { text: 'key: 7' }],
  ] as const)
    assert.deepEqual(firstFilter(text), filter, text);
});

test('a typed key is not completed to a longer one, but a part of a job name is', () => {
  assert.deepEqual(firstFilter('key: order-1'), { key: 'order-1' });
  assert.deepEqual(firstFilter('job: ack', { job: [{ value: 'backup' }] }), { job: 'backup' });
});

test('plain text is searched for, unless it is the whole name of a job', () => {
  const known = { ...KNOWN, job: [{ value: 'time-sheets' }] };

  assert.deepEqual(
    offersFor('time', known).map(({ label }) => label),
    ['Search for “time”', 'job: time-sheets', 'error: gateway timeout'],
  );
  assert.deepEqual(firstFilter('time-sheets', known), { job: 'time-sheets' });
  assert.deepEqual(firstFilter('curl: (28)'), { text: 'curl: (28)' });
});

test('pasted text that starts like a filter is searched for as a whole', () => {
  for (const text of ['node: command not found', 'id: 42', 'error: no such table', 'state: unknown', 'header: tenant'])
    assert.deepEqual(firstFilter(text), { text });
});

test('text that starts like a filter offers both the filter and a search', () => {
  const labelsOf = (text: string): readonly string[] => offersFor(text, {}).map(({ label }) => label);

  assert.deepEqual(labelsOf('key: order 17'), ['Search for “key: order 17”', 'key: order 17']);
  assert.deepEqual(labelsOf('node: pdf-1'), ['worker: pdf-1', 'Search for “node: pdf-1”']);
  assert.deepEqual(labelsOf('node: '), []);
});
