import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeRow, encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';
import { NEW_STATUS } from '../../../../src/scheduler/state/model/status-row.ts';

test('a stored status keeps its counts of evicted payloads', () => {
  const status = { ...NEW_STATUS, evictedFailedPayloads: 27, evictedOtherPayloads: 3 };

  assert.deepEqual(decodeRow(encodeRow(status)), status);
});
