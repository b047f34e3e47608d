import { randomInteger } from '../../../src/base/random.ts';
import { pass } from '../../../src/jobs/runs/stream-ledger.ts';
import { jobNamed, statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import { newProgress } from '../../helpers/stream-progress.ts';
import { chance, pick } from '../draw.ts';
import type { IntentDraws } from './intent-draws.ts';
import { drawName } from './job-draws.ts';

export const RANGE_DRAWS: Pick<IntentDraws, 'note-stream' | 'settle-ranges'> = {
  'note-stream': {
    weight: 2,
    draw: ({ random, state, nowMs }) => {
      const row = jobNamed(state, drawName(random));
      if (row === undefined) return undefined;
      const { streamCursor: afterCursor, streamLedger: known } = statusRow(state, row.uid);
      const cursor = afterCursor ?? newProgress().cursor;
      const ledger = known === null ? newProgress().ledger : { ...known, revision: known.revision + 1 };
      const to = { sequence: cursor.sequence + randomInteger(random, 1, 6), storedMs: row.job.startsAtMs ?? 0 };
      const outcome = {
        reason: 'unknown',
        state: pick(random, ['open', 'running'] as const),
        recordedMs: nowMs,
      } as const;
      const job = { name: row.job.name, checkedIndex: row.modifiedIndex };
      return { type: 'note-stream', ...job, afterCursor, ...pass({ cursor, ledger }, to, outcome) };
    },
  },
  'settle-ranges': {
    weight: 2,
    draw: ({ random }) => ({
      type: 'settle-ranges',
      name: drawName(random),
      action: pick(random, ['run', 'run', 'dismiss'] as const),
      ...(chance(random, 0.5) && { from: 2, to: randomInteger(random, 2, 20) }),
    }),
  },
};
