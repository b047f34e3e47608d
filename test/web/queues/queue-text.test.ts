import assert from 'node:assert/strict';
import { test } from 'node:test';
import { axisMax, ticksOf } from '../../../web/queues/chart-scale.ts';
import { backlogText, drainText } from '../../../web/queues/queue-text.ts';
import { IDLE_QUEUE, NEW_BACKLOG, NOW_MS, OLD_BACKLOG } from './queue-fixtures.ts';

test('the estimated time to drain a queue distinguishes growing, stalled and not yet measured backlogs', () => {
  const rates = [{ drain_ms: 150_000 }, { in_per_minute: 9 }, {}, { in_per_minute: null, out_per_minute: null }];

  const texts = rates.map((rate) => drainText({ ...OLD_BACKLOG, ...rate }, NOW_MS));

  assert.deepEqual(texts, ['2 min 30 s', 'growing', 'not draining', '–']);
});

test('a backlog younger than a minute is not called stalled or growing, but may have an estimate', () => {
  const rates = [{}, { in_per_minute: 9 }, { drain_ms: 2_000 }];

  const texts = rates.map((rate) => drainText({ ...NEW_BACKLOG, ...rate }, NOW_MS));

  assert.deepEqual(texts, ['–', '–', '2 s']);
});

test('the backlog summary adds up the runs of all jobs, and omits states with no runs', () => {
  assert.equal(backlogText([IDLE_QUEUE]), undefined);
  assert.equal(backlogText([{ ...IDLE_QUEUE, delayed: 1 }]), '1 delayed run');
  assert.equal(
    backlogText([OLD_BACKLOG, { ...OLD_BACKLOG, retrying: 2, delayed: 3 }]),
    '12,000 waiting, 2 retrying and 3 delayed runs',
  );
});

test('a chart axis ends at a round value, and its ticks fall on round local times', () => {
  const [hourMs, indiaOffsetMs] = [3_600_000, 19_800_000];

  assert.deepEqual([0, 1, 5, 10, 11, 101, 7_950].map(axisMax), [2, 2, 6, 10, 12, 120, 8_000]);
  assert.deepEqual(ticksOf(0, 2 * hourMs, hourMs, indiaOffsetMs), [0.5 * hourMs, 1.5 * hourMs]);
});
