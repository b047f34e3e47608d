/** What the leader needs to turn a write request into a command. */

import type { Random } from '../../base/random.ts';
import type { State } from '../state/core/state.ts';
import type { Roster } from './cache/roster.ts';
import type { WaitQueue } from './cache/wait-queue.ts';
import type { Schedules } from './planning/schedules.ts';

export interface CompletionContext {
  readonly state: State;
  readonly schedules: Schedules;
  readonly roster: Roster;
  readonly waiting: Pick<WaitQueue, 'countTypesOfJob'>;
  readonly random: Random;
  readonly nowMs: number;
  /** The length of the clock jumps before `nowMs` that no entry has recorded yet. */
  readonly jumpedMs?: number | undefined;
  /** The leader has had time to hear from every live node, so finding no match is conclusive. */
  readonly isSettled: boolean;
}
