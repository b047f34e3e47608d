import { randomInteger } from '../../../src/base/random.ts';
import { jobNamed, statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { historyEntry } from '../../../src/scheduler/state/model/run-history.ts';
import { restoredRun, restoreStep } from '../../helpers/job-restore.ts';
import { chance, pick } from '../draw.ts';
import type { IntentDraws } from './intent-draws.ts';
import { drawName } from './job-draws.ts';

export const RESTORE_DRAWS: Pick<IntentDraws, 'restore-runs'> = {
  'restore-runs': {
    weight: 1,
    draw: ({ random, state, nowMs }) => {
      const row = jobNamed(state, drawName(random));
      if (row === undefined) return undefined;
      const ended = historyEntry(state, row.uid, statusRow(state, row.uid).finishedNext - 1);
      const runs = [1, 2].map(() =>
        restoredRun({
          phase: pick(random, ['waiting', 'delayed', 'failed'] as const),
          dueMs: nowMs + randomInteger(random, 0, 5_000),
          ...(chance(random, 0.3) && { key: 'restored' }),
          ...(chance(random, 0.4) && { line: 'a', dueMs: nowMs - randomInteger(random, 0, 5_000) }),
          ...(chance(random, 0.2) && { isSettled: true }),
          ...(ended && chance(random, 0.4) && { original: `${row.uid}-${ended.run}` }),
        }),
      );
      const change = ended && state.get(keys.run(row.uid, ended.run))?.change;
      if (change?.storedPayload !== undefined && hasFeature(state, 'purged-payloads') && chance(random, 0.5))
        runs.splice(0, 2, restoredRun({ change, original: `${row.uid}-${ended?.run}`, reusesPayload: true }));
      const fields = { runs, position: pick(random, [0, 0, 2]), reachesDeletion: chance(random, 0.5) };
      const known = chance(random, 0.3) && { knownRetries: randomInteger(random, 0, 1) };
      const latest = chance(random, 0.3) && { hasLatestPayloads: true };
      return { type: 'restore-runs', name: row.job.name, ...restoreStep(row.uid, { ...fields, ...known, ...latest }) };
    },
  },
};
