/** Replays the seeds that once showed a fault. Two test files share them, so that each ends well within the time limit of a file. */
import { test } from 'node:test';
import { FOUND_SEEDS } from './found-seeds.ts';
import { pass } from './passing.ts';
import { EVENTS_DEFAULT, simulate } from './simulate.ts';

export function testFoundSeeds(half: 0 | 1): void {
  const seeds = FOUND_SEEDS.filter((_seed, index) => index % 2 === half);
  for (const { seed, what, events = EVENTS_DEFAULT, hasAllFields = false } of seeds) {
    test(`seed ${seed}, which once showed that ${what}, passes`, async () => {
      pass(await simulate({ seed, events, hasBasicJobs: !hasAllFields }));
    });
  }
}
