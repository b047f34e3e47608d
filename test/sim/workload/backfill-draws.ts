/** Draws the inputs of backfills, and the backfills to cancel or resume. */

import type { Random } from '../../../src/base/random.ts';
import { jobNamed } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { backfillsOf } from '../../../src/scheduler/state/model/backfill-lookup.ts';
import { chance, pick } from '../draw.ts';
import { JOB_NAMES } from './job-draws.ts';

export function drawBackfillInputs(random: Random) {
  if (chance(random, 0.7)) return {};
  return { change: { inputValues: { CITY: pick(random, ['Rome', 'Oslo']) }, acceptedFor: 'shell' } };
}

export function drawBackfillChange<Type extends 'cancel-backfill' | 'resume-backfill'>(
  type: Type,
  { random, state }: { readonly random: Random; readonly state: State },
) {
  const lists = JOB_NAMES.flatMap((name) => jobNamed(state, name) ?? []).map(({ uid }) => backfillsOf(state, uid));
  const ids = lists.flatMap(({ active, ended }) => [...active, ...ended.slice(-1)]);
  return ids.length === 0 ? undefined : { type, backfill: pick(random, ids) };
}
