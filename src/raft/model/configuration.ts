/** Cluster configurations: their encoding, which one is in effect at a log index, and quorum arithmetic. */
import { strict as assert } from 'node:assert';
import { CodedError } from '../../base/errors.ts';
import { ByteReader, ByteWriter } from './bytes.ts';
import { byNode, serversOf } from './membership.ts';
import type { Configuration, Entry, Learner } from './raft-protocol.ts';

export interface IndexedConfiguration {
  readonly configuration: Configuration;
  /** 0 if no configuration has been received yet; the configuration is then empty. */
  readonly index: number;
}

/** For a joining server with an empty log. It follows any leader and never campaigns. */
export const NO_CONFIGURATION: IndexedConfiguration = {
  configuration: { voters: [], outgoing: [], learners: [] },
  index: 0,
};

/**
 * A log's configurations: the one in effect at its last compacted entry (the base), and all later ones. Each takes
 * effect as soon as its entry is appended, committed or not, and is reverted if that entry is truncated (Raft thesis
 * §4.1).
 */
export class Configurations {
  #history: readonly IndexedConfiguration[];
  // Cached per configuration for the hot path.
  #latest: IndexedConfiguration = NO_CONFIGURATION;
  #voters: readonly string[] = [];
  #members: readonly string[] = [];

  constructor(indexed: readonly IndexedConfiguration[]) {
    this.#history = indexed;
    this.#update(indexed);
  }

  get latest(): IndexedConfiguration {
    return this.#latest;
  }

  /** Incoming and outgoing voters, sorted so that messages are sent in a deterministic order. */
  get voters(): readonly string[] {
    return this.#voters;
  }

  /** Voters and learners, sorted. */
  get members(): readonly string[] {
    return this.#members;
  }

  /** Returns the configuration in effect at `index`, which must not be compacted. */
  at(index: number): IndexedConfiguration {
    const found = this.#history.findLast((indexed) => indexed.index <= index);
    assert(found !== undefined, `raft: the configuration at ${index} is compacted`);
    return found;
  }

  /** Records newly appended entries, which replace any from their first index on. */
  take(entries: readonly Entry[], baseIndex: number): void {
    const indexed = withEntries(this.#history, entries);
    if (indexed !== this.#history) this.#update(fromBase(indexed, baseIndex));
  }

  restart(indexed: IndexedConfiguration): void {
    this.#update([indexed]);
  }

  #update(indexed: readonly IndexedConfiguration[]): void {
    const latest = indexed[indexed.length - 1];
    assert(latest !== undefined, 'raft: a log without a configuration');
    const { voters, outgoing } = latest.configuration;
    this.#history = indexed;
    this.#latest = latest;
    this.#voters = [...new Set([...voters, ...outgoing])].sort();
    this.#members = serversOf(latest.configuration);
  }
}

/** Returns the configurations after `entries` extend or overwrite the log's end; the same array if unchanged. */
export function withEntries(
  indexed: readonly IndexedConfiguration[],
  entries: readonly Entry[],
): readonly IndexedConfiguration[] {
  const first = entries[0]?.index ?? Number.POSITIVE_INFINITY;
  const isTruncated = indexed.length > 1 && (indexed[indexed.length - 1] as IndexedConfiguration).index >= first;
  if (!isTruncated && !entries.some(({ kind }) => kind === 'configuration')) return indexed;
  // The first configuration belongs to the base, which is never overwritten.
  const next = indexed.filter(({ index }, position) => position === 0 || index < first);
  for (const { kind, index, data } of entries) {
    if (kind !== 'configuration') continue;
    const configuration = decodeConfiguration(data);
    if (configuration === undefined) {
      const message = `raft log: entry ${index} is a configuration that this build cannot read; use a newer one`;
      throw new CodedError('newer-directory', message);
    }
    next.push({ configuration, index });
  }
  return next;
}

export function fromBase(indexed: readonly IndexedConfiguration[], baseIndex: number): readonly IndexedConfiguration[] {
  const effective = indexed.findLastIndex(({ index }) => index <= baseIndex);
  return effective > 0 ? indexed.slice(effective) : indexed;
}

/**
 * `u8 version │ voters │ outgoing │ learners`, each a `u8 count` and its items. A node is `u8 length │ UTF-8`; a
 * learner is `node │ u8 1 if it becomes a voter │ the node it replaces, or an empty node`. A configuration with only
 * voters is written as version 1, which has just that list, so that every build writes the same first entry.
 */
export function encodeConfiguration({ voters, outgoing, learners }: Configuration): Uint8Array {
  const writer = new ByteWriter();
  const putNode = (node: string): void => {
    const name = Buffer.from(node, 'utf8');
    writer.u8(name.length).put(name);
  };
  const putNodes = (nodes: readonly string[]): void => {
    writer.u8(nodes.length);
    for (const node of [...nodes].sort()) putNode(node);
  };
  const isVotersOnly = outgoing.length === 0 && learners.length === 0;
  writer.u8(isVotersOnly ? VERSION_VOTERS : VERSION);
  putNodes(voters);
  if (isVotersOnly) return writer.end();
  putNodes(outgoing);
  writer.u8(learners.length);
  for (const { node, becomesVoter, replaces } of [...learners].sort(byNode)) {
    putNode(node);
    writer.u8(becomesVoter ? 1 : 0);
    putNode(replaces ?? '');
  }
  return writer.end();
}

/** Returns undefined if `data` is not a valid configuration. */
export function decodeConfiguration(data: Uint8Array): Configuration | undefined {
  const reader = new ByteReader(data);
  const takeNode = (): string => reader.text(reader.u8());
  const takeAll = <Item>(take: () => Item): Item[] => Array.from({ length: reader.u8() }, take);
  const takeLearner = (): Learner => {
    const [node, becomesVoter, replaces] = [takeNode(), reader.u8() === 1, takeNode()];
    return { node, becomesVoter, replaces: replaces === '' ? null : replaces };
  };
  const version = reader.u8();
  if (version !== VERSION_VOTERS && version !== VERSION) return undefined;
  const voters = takeAll(takeNode);
  const isVotersOnly = version === VERSION_VOTERS;
  const outgoing = isVotersOnly ? [] : takeAll(takeNode);
  const learners = isVotersOnly ? [] : takeAll(takeLearner);
  return reader.isAtEnd ? { voters, outgoing, learners } : undefined;
}

const VERSION_VOTERS = 1;
const VERSION = 2;

/** A decision needs a quorum of `voters` and, during a joint configuration, also of `outgoing` (thesis §4.3). */
export interface Electorate {
  readonly voters: readonly string[];
  readonly outgoing: readonly string[];
}

type VoteResult = 'won' | 'lost' | 'pending';

export function majority(voters: number): number {
  return (voters >> 1) + 1;
}

/** Returns the highest index that a quorum has reached, given one match index for each of at most seven voters. */
export function committedIndex(matches: readonly number[]): number {
  if (matches.length === 0) return 0;
  const sorted = [...matches].sort((left, right) => right - left);
  return sorted[majority(sorted.length) - 1] as number;
}

/** An undefined vote has not been cast yet. */
export function voteResult(votes: readonly (boolean | undefined)[]): VoteResult {
  const needed = majority(votes.length);
  const granted = votes.filter((vote) => vote === true).length;
  const refused = votes.filter((vote) => vote === false).length;
  if (granted >= needed) return 'won';
  return votes.length - refused >= needed ? 'pending' : 'lost';
}

/** Returns the highest index that both the incoming and the outgoing quorum have reached. */
export function jointCommittedIndex(electorate: Electorate, matchOf: (voter: string) => number): number {
  const incoming = committedIndex(electorate.voters.map(matchOf));
  if (electorate.outgoing.length === 0) return incoming;
  return Math.min(incoming, committedIndex(electorate.outgoing.map(matchOf)));
}

/** Won if both quorums are won, lost if either is lost. */
export function jointVoteResult(electorate: Electorate, voteOf: (voter: string) => boolean | undefined): VoteResult {
  const incoming = voteResult(electorate.voters.map(voteOf));
  if (electorate.outgoing.length === 0) return incoming;
  const outgoing = voteResult(electorate.outgoing.map(voteOf));
  if (incoming === outgoing) return incoming;
  return incoming === 'lost' || outgoing === 'lost' ? 'lost' : 'pending';
}
