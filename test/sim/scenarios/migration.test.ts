import assert from 'node:assert/strict';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { QUIET } from '../plan.ts';
import { simulate } from '../simulate.ts';

test('an upgrade from feature level 17 converts jobs and queue schedules while clients edit them', {
  slow: true,
}, async () => {
  const faults = { lossShare: 0.02, crashEveryMs: 10_000, outageMsMax: 1_000 };
  const plan = { ...QUIET, ...faults, hasMigration: true, hasAllFields: true, operateEveryMs: 500 };
  for (let seed = 1; seed <= bySize({ quick: 1, all: 2, long: 10 }); seed += 1) {
    const { failure, migration } = await simulate({ seed, events: 0, plan });

    assert.equal(failure, null, `seed ${seed}: ${failure?.message}\n${failure?.lastLines}`);
    assert.ok(migration.jobs >= 4 && migration.schedules >= 1, `seed ${seed}: ${JSON.stringify(migration)}`);
  }
});
