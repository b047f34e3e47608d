/** `TEST_SEED` is the first seed. */
import { SEED } from '../../helpers/seed.ts';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { SUBJECTS, type Subject } from './incident.ts';
import { checkRepairs } from './repair-sequence.ts';

async function checkSeeds(subject: Subject, count: number): Promise<void> {
  for (let seed = SEED; seed < SEED + count; seed += 1) await checkRepairs(subject, seed);
}

for (const subject of SUBJECTS)
  test(
    `random repairs of a ${subject} repeat nothing silently, hide nothing, and leave no problem`,
    { slow: true },
    () => checkSeeds(subject, bySize({ quick: 2, all: 5, long: 50 })),
  );

test('a step that a restore has ended needs no attention after its retry', { slow: true }, () =>
  checkRepairs('workflow', 83, 1),
);
