/** Steps of single-job restores, which may be repeated or out of order. */
import { levelOf } from '../../../src/base/features.ts';
import { randomInteger } from '../../../src/base/random.ts';
import { jobNamed, statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { historyEntry } from '../../../src/scheduler/state/model/run-history.ts';
import { restoredRun, restoreStep } from '../../helpers/job-restore.ts';
import { chance, pick } from '../draw.ts';
import type { IntentDraws } from './intent-draws.ts';
import { drawName } from './job-draws.ts';

export const RESTORE_DRAWS: Pick<IntentDraws, 'restore-runs'> = {
  'restore-runs': {
    weight: 1,
    level: levelOf('job-restores'),
    draw: ({ random, state, nowMs }) => {
      const row = jobNamed(state, drawName(random));
      if (row === undefined) return undefined;
      const knowsLosses = hasFeature(state, 'lost-runs');
      const isFaithful = hasFeature(state, 'faithful-restores');
      const ended = historyEntry(state, row.uid, statusRow(state, row.uid).finishedNext - 1);
      const runs = [1, 2].map(() =>
        restoredRun({
          phase: pick(random, ['waiting', 'delayed', 'failed'] as const),
          dueMs: nowMs + randomInteger(random, 0, 5_000),
          ...(chance(random, 0.3) && { key: 'restored' }),
          ...(isFaithful && chance(random, 0.4) && { line: 'a', dueMs: nowMs - randomInteger(random, 0, 5_000) }),
          ...(knowsLosses && chance(random, 0.2) && { isSettled: true }),
          ...(knowsLosses && ended && chance(random, 0.4) && { original: `${row.uid}-${ended.run}` }),
        }),
      );
      const fields = { runs, position: pick(random, [0, 0, 2]), reachesDeletion: chance(random, 0.5) };
      const known = knowsLosses && chance(random, 0.3) && { knownRetries: randomInteger(random, 0, 1) };
      const latest = isFaithful && chance(random, 0.3) && { hasLatestPayloads: true };
      return { type: 'restore-runs', name: row.job.name, ...restoreStep(row.uid, { ...fields, ...known, ...latest }) };
    },
  },
};
