import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addCounts, NO_WORKFLOW_COUNTS } from './workflow-records.ts';
import { tryWorkflows } from './workflow-trial.ts';

/**
 * Trials that once showed a fault. 4: a parent whose scheduled time was missed crashed the scheduler. 56: a third parent
 * completed a join with parents from two workflow runs of one root.
 */
const FOUND_SEEDS = [4, 56];
const OTHER_SEEDS = [1, 2, 3, 5, 7, 2_009];

test('workflow trials pass, and reach every case that their checks judge', async () => {
  const counts = { ...NO_WORKFLOW_COUNTS };

  for (const seed of [...FOUND_SEEDS, ...OTHER_SEEDS]) addCounts(counts, await tryWorkflows(seed));

  const { 'joins with mixed ancestors behind another join': _mixed, ...cases } = counts;
  for (const [name, count] of Object.entries(cases)) assert.ok(count > 0, name);
});
