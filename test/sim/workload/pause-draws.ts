/** Sets, replaces and ends the pauses of a job, one of its types, a label or all jobs. */

import { type Random, randomInteger } from '../../../src/base/random.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import type { Intent, PauseChange } from '../../../src/scheduler/state/model/intent.ts';
import { chance, pick } from '../draw.ts';
import type { JobDrawContext } from './job-draw-types.ts';
import { drawName, TEAMS } from './job-draws.ts';
import { RUN_TYPES } from './queue-draws.ts';

type Target = PauseChange['of'];

const TARGETS: { readonly [Type in Target['type']]: (random: Random) => Target & { readonly type: Type } } = {
  job: (random) => ({ type: 'job', name: drawName(random) }),
  label: (random) => ({ type: 'label', label: ['team', pick(random, TEAMS)] }),
  all: () => ({ type: 'all' }),
};

export function drawPause({ random, nowMs, state }: JobDrawContext): Extract<Intent, { type: 'set-pause' }> {
  const untilMs = chance(random, 0.5) ? nowMs + randomInteger(random, 1_000, 20_000) : null;
  const pause = chance(random, 0.5) ? null : { untilMs, reason: 'to see' };
  const of = pick(random, Object.values(TARGETS))(random);
  const setsHold = pause && of.type === 'job' && chance(random, 0.5);
  const replacing = untilMs !== null && Math.floor(untilMs) % 2 === 0 && { replaces: true as const };
  const isOfType = of.type === 'job' && hasFeature(state, 'type-controls') && chance(random, 0.3);
  return {
    type: 'set-pause',
    of: isOfType ? { ...of, runType: pick(random, RUN_TYPES) } : of,
    pause: setsHold ? { ...pause, isHolding: chance(random, 0.8) } : pause,
    ...replacing,
  };
}
