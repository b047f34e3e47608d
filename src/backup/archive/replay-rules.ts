/** Chooses the state machine for a replay. Entries below `OLDEST_LEVEL` need the pinned rules that wrote them. */
import type { Level17Replayer } from '../../migrations/replayers.ts';
import type { Entry } from '../../raft/model/raft-protocol.ts';
import { apply } from '../../scheduler/state/apply.ts';
import { State } from '../../scheduler/state/core/state.ts';
import { canApply, OLDEST_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { commandOf } from '../../scheduler/storage/entry-command.ts';

export type ReplayRules = Pick<Level17Replayer, 'openState' | 'commandOf' | 'apply'>;

export const CURRENT_RULES: ReplayRules = { openState: (storage) => new State(storage), commandOf, apply };

export async function rulesFor({ featureLevel }: MetaRow): Promise<ReplayRules> {
  if (featureLevel >= OLDEST_LEVEL) return CURRENT_RULES;
  return (await import('../../migrations/replayers.ts')).loadLevel17Replayer();
}

/** Whether a replay must change from the pinned rules to the current ones before it applies this entry. */
export function needsCurrentRules(rules: ReplayRules, state: State, entry: Entry): boolean {
  if (rules === CURRENT_RULES) return false;
  const command = rules.commandOf(state, entry);
  return command !== null && command !== 'format-1' && canApply(state.meta, command);
}
