import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { openRunsOf } from '../checks/active-runs.ts';
import type { IntentDraws } from './intent-draws.ts';
import { drawName } from './job-draws.ts';

export const CHECKPOINT_DRAWS: Pick<IntentDraws, 'save-checkpoint'> = {
  'save-checkpoint': {
    weight: 1,
    draw: ({ random, state }) => {
      const uid = state.get(keys.name(drawName(random)))?.uid;
      const attempt = uid === undefined ? undefined : openRunsOf(state, uid)[0]?.attempt;
      return attempt && { type: 'save-checkpoint', execution: attempt.id, fence: 0, seq: 1, data: '"forged"' };
    },
  },
};
