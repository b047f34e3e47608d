/** Reads the command of a committed entry. A log can begin with entries that an older release wrote. */
import type { Entry } from '../../raft/model/raft-protocol.ts';
import { type Command, decodeCommand } from '../state/model/command.ts';
import { canApply, isOfFormat1 } from '../state/model/feature-level.ts';
import type { MetaRow } from '../state/model/rows.ts';

/** Returns null if the entry has no command, and `too-old` if this build lacks the rules that it was written for. */
export function liveCommandOf(meta: MetaRow, { kind, data }: Entry): Command | null | 'too-old' {
  if (kind !== 'command') return null;
  if (isOfFormat1(data)) return 'too-old';
  const command = decodeCommand(data);
  return canApply(meta, command) ? command : 'too-old';
}
