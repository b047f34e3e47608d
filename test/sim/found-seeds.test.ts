import { test } from 'node:test';
import { FOUND_SEEDS } from './found-seeds.ts';
import { pass } from './passing.ts';
import { EVENTS_DEFAULT, simulate } from './simulate.ts';

for (const { seed, what, events = EVENTS_DEFAULT, hasAllFields = false } of FOUND_SEEDS) {
  test(`seed ${seed}, which once showed that ${what}, passes`, async () => {
    pass(await simulate({ seed, events, hasBasicJobs: !hasAllFields }));
  });
}
