/**
 * Skips damage among the entries that the state has durably applied, as if the log had been compacted up to the last of
 * them. Only a server without other voters does this; any other gets its log repaired by its peers.
 */
import type { Journal, Write } from '../../store/storage.ts';
import { type BlockEncoder, decodeBlock } from '../model/log-record.ts';
import { votesAlone } from '../model/membership.ts';
import type { SnapshotMeta } from '../model/raft-protocol.ts';
import type { Ballot } from './ballot.ts';
import type { LogHead } from './log-head.ts';
import type { LogVerifier } from './log-verification.ts';
import { RECORD_PREFIX, recordKey } from './stable-entries.ts';

export interface Salvage {
  /** Its base is the last applied entry. The entries after it have yet to be verified. */
  readonly head: LogHead;
  /** A new record for the entries that shared a record with the base, if there are any. */
  readonly puts: readonly Extract<Write, { type: 'put' }>[];
}

interface SalvageSources {
  readonly journal: Journal;
  readonly encoder: BlockEncoder;
  readonly ballot: Ballot | null;
  readonly state: SnapshotMeta;
  readonly node: string | undefined;
}

/** Changes nothing. Returns undefined unless the last applied entry is intact, which proves that the log fits the state. */
export function planSalvage(found: LogVerifier, sources: SalvageSources): Salvage | undefined {
  const { journal, encoder, ballot, state, node } = sources;
  const { head } = found;
  const { index, term } = state;
  if (found.problem === null || index <= found.entries.lastIndex || index > head.durable.index) return undefined;
  // The lost entries may have changed the configuration, of which the ballot file has a second copy.
  const newest = ballot?.configurations.at(-1);
  const configuration = ballot?.configurations.findLast((one) => one.index <= index);
  if (node === undefined || newest === undefined || configuration === undefined) return undefined;
  if (!votesAlone(newest.configuration, node)) return undefined;

  const keys = journal.keys(RECORD_PREFIX);
  const nextKey = recordKey(index + 1);
  const baseKey = keys.findLast((key) => key < nextKey);
  const bytes = baseKey === undefined ? undefined : journal.get(baseKey);
  const entries = (bytes && decodeBlock(encoder.cluster, bytes)?.entries) ?? [];
  const chain = entries.find((entry) => entry.index === index && entry.term === term)?.chain;
  if (chain === undefined) return undefined;
  // A record that starts right after the base has overwritten the rest of the base's record.
  const rest = keys.includes(nextKey)
    ? []
    : entries.filter((one) => one.index > index && one.index <= head.durable.index);
  return {
    head: { ...head, commit: Math.max(head.commit, index), base: { index, term, chain }, configuration },
    puts: rest.length === 0 ? [] : [{ type: 'put', key: nextKey, value: encoder.encode(chain, rest) }],
  };
}
