import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StreamConfig } from '@nats-io/jetstream';
import { isFilteredMirror } from '../../src/streams/nats-features.ts';

test('a mirror is filtered unless it copies all subjects', () => {
  for (const [mirror, isFiltered] of [
    [{}, false],
    [{ filter_subject: '>' }, false],
    [{ filter_subject: 'orders.eu' }, true],
    [{ subject_transforms: [{ src: 'orders.eu', dest: 'eu' }] }, true],
  ] as [object, boolean][])
    assert.equal(
      isFilteredMirror({ mirror: { name: 'ORDERS', ...mirror } } as StreamConfig),
      isFiltered,
      JSON.stringify(mirror),
    );
});
