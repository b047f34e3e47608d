/** Reads the command of a committed entry. A log can hold entries of both data formats. */
import type { Entry } from '../../raft/model/raft-protocol.ts';
import type { State } from '../state/core/state.ts';
import { type Command, decodeCommand } from '../state/model/command.ts';
import { isOfFormat1 } from '../state/model/feature-level.ts';

/**
 * Returns null if the entry changes nothing. That includes format-1 commands after the switch entry: their leader halted
 * before it applied them, so no client or node has seen their effect. Only the format-1 replayer can apply earlier ones.
 */
export function commandOf(state: State, { kind, data }: Entry): Command | null | 'format-1' {
  if (kind !== 'command') return null;
  if (!isOfFormat1(data)) return decodeCommand(data);
  return state.meta.cluster === '' ? 'format-1' : null;
}
