import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fire } from '../../helpers/fires.ts';
import { checkStatistics, type StatisticsOfJob } from './check-statistics.ts';

const at = (second: number): string => new Date(second * 1_000).toISOString();
const FIRES = [
  { outcome: 'ran', scheduled_at: at(10) },
  { outcome: 'missed', first: at(11), last: at(19), count: 9 },
  { outcome: 'ran', scheduled_at: at(20) },
] as Fire[];
const START = { job: 'tick', execution: '', fence: 1, scheduledAtMs: 0, startedAtMs: 0 };

function violationsOf(changes: Partial<StatisticsOfJob['statistics']>): string {
  const figures = { succeeded: 1, failed: 1, cancelled: 0, skipped: 0, missed: 9 };
  const statistics = { ...figures, begins_at: at(9), begins_because: 'created', ...changes };
  const job = { name: 'tick', everyMs: 1_000, firstMs: 10_000 };
  return checkStatistics({ job, statistics, fires: FIRES, starts: [START] }).join();
}

test('statistics must count each scheduled time once, and no success without a start', () => {
  assert.equal(violationsOf({}), '');
  assert.match(violationsOf({ missed: 1 }), /count 1 missed times/);
  assert.match(violationsOf({ failed: 2 }), /count 3 runs/);
  assert.match(violationsOf({ succeeded: 2, failed: 0 }), /count 2 successes/);
});

test('only the times before an upgrade may be uncounted', () => {
  const upgraded = { begins_at: at(15), begins_because: 'upgraded', failed: 0, missed: 0 };

  assert.equal(violationsOf(upgraded), '');
  assert.match(violationsOf({ ...upgraded, succeeded: 0 }), /count 0 runs/);
});
