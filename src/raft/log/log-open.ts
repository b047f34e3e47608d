/** Creates and opens a server's log. Any repair is made durable in one batch before the log is used. */
import type { Journal, Write } from '../../store/storage.ts';
import { encodeConfiguration, jointVoteResult } from '../model/configuration.ts';
import { BlockEncoder, chainEntry, clusterHash } from '../model/log-record.ts';
import { votesAlone } from '../model/membership.ts';
import type { SnapshotMeta } from '../model/raft-protocol.ts';
import type { LogEntry, LogReset } from '../model/types.ts';
import { type Ballot, type BallotFile, encodeBallot, newerVote, readBallot } from './ballot.ts';
import {
  decodeInstallMarker,
  EMPTY_HEAD,
  encodeHead,
  HEAD_KEY,
  INSTALL_MARKER_KEY,
  type LogHead,
  readHead,
} from './log-head.ts';
import { planSalvage, type Salvage } from './log-salvage.ts';
import { durable, type LogContent, LogStore } from './log-store.ts';
import { assessLog, type LogAssessment, LogVerifier, unrecoverableLogError } from './log-verification.ts';
import { RECORD_PREFIX, recordKey } from './stable-entries.ts';

export interface LogStoreOptions {
  /** The log store must be the only writer of the journal and the ballot file. */
  readonly journal: Journal;
  readonly ballot: BallotFile;
  readonly clusterUuid: string;
  /** The last entry that the state machine has durably applied; index 0 if there is none. */
  readonly state: SnapshotMeta;
  /** This server. If it is the only voter, damage to applied entries is skipped (`log-salvage.ts`). */
  readonly node?: string;
  /** Sees what would remain of a log before its intact records are discarded, and may throw to leave it unchanged. */
  readonly beforeCut?: (remainder: LogStore) => void;
  /** Default 4 MiB. */
  readonly cacheBytesMax?: number;
}

/** True if there is any trace of a log, even a damaged one. */
export async function hasLog(journal: Journal, ballot: BallotFile): Promise<boolean> {
  if (journal.get(HEAD_KEY) !== undefined || journal.damage.length > 0) return true;
  return (await ballot.read()) !== undefined;
}

/**
 * Creates a log whose first entry lists `voters`. With no voters the log is empty, for a joining server that gets entry
 * 1 from the leader. An existing log of the same cluster is left unchanged.
 */
export async function bootstrapLog(
  journal: Journal,
  ballot: BallotFile,
  clusterUuid: string,
  voters: readonly string[],
): Promise<void> {
  const encoder = new BlockEncoder(clusterHash(clusterUuid));
  if (await hasLog(journal, ballot)) {
    readHead(encoder.cluster, journal.get(HEAD_KEY));
    return;
  }
  if (voters.length === 0) {
    return writeAll(journal, [{ type: 'put', key: HEAD_KEY, value: encodeHead(encoder.cluster, EMPTY_HEAD) }]);
  }
  const entry = bootstrapEntry(voters);
  const durable = { index: 1, term: 1, chain: entry.chain };
  await writeAll(journal, [
    { type: 'put', key: recordKey(1), value: encoder.encode(0, [entry]) },
    { type: 'put', key: HEAD_KEY, value: encodeHead(encoder.cluster, { ...EMPTY_HEAD, term: 1, commit: 1, durable }) },
  ]);
}

/** Replaces another cluster's log with an empty one that starts at the given state and has one voter. */
export async function resetLogToState(
  journal: Journal,
  ballot: BallotFile,
  clusterUuid: string,
  { index, term }: SnapshotMeta,
  voter: string,
): Promise<void> {
  const cluster = clusterHash(clusterUuid);
  const placed = { configuration: { voters: [voter], outgoing: [], learners: [] }, index };
  const point = { index, term, chain: cluster };
  const head = { ...EMPTY_HEAD, term, commit: index, base: point, durable: point, configuration: placed };
  const batch: Write[] = journal.keys('').map((key) => ({ type: 'delete', key }));
  const ballotNow = encodeBallot(cluster, { term, vote: null, configurations: [placed] });
  await durable((done) => ballot.replace(ballotNow, done));
  await durable((done) =>
    journal.write(
      [
        ...batch.filter(({ key }) => key !== HEAD_KEY),
        { type: 'put', key: HEAD_KEY, value: encodeHead(cluster, head) },
      ],
      done,
    ),
  );
}

/** Entry 1 lists the voters. It is byte-identical on every member, whatever the order of `voters`. */
function bootstrapEntry(voters: readonly string[]): LogEntry {
  return chainEntry(0, 1, 1, 'configuration', encodeConfiguration({ voters, outgoing: [], learners: [] }));
}

/**
 * Verifies the log and reconciles it with the state. A log that lacks acknowledged entries opens in recovery. Throws
 * `directory-unusable` if too little is left for the server ever to vote safely.
 */
export async function openLogStore(options: LogStoreOptions): Promise<LogStore> {
  const { journal, ballot: file, state } = options;
  const encoder = new BlockEncoder(clusterHash(options.clusterUuid));
  const ballotBytes = await file.read();
  const ballot = readBallot(encoder.cluster, ballotBytes);
  const lostEnd = journal.damage.find(({ to }) => to === null)?.where ?? null;
  const isFresh = isUntouched(journal, ballotBytes, state);
  const head = isFresh ? EMPTY_HEAD : readHead(encoder.cluster, journal.get(HEAD_KEY));
  if (ballot === null && (head === null || lostEnd !== null)) {
    throw unrecoverableLogError(
      `${lostEnd ?? 'its head is lost'}, and the ballot file cannot be read: its vote may be lost`,
    );
  }
  const found = verify(options, encoder, head);
  const salvage = planSalvage(found, { journal, encoder, ballot, state, node: options.node });
  const reader = salvage === undefined ? found : verify(options, encoder, salvage.head, salvage.puts);
  const markerBytes = journal.get(INSTALL_MARKER_KEY);
  const note = markerBytes === undefined ? undefined : decodeInstallMarker(markerBytes);
  const verdict = assessLog(reader, { state, note, lostEnd, configurations: ballot?.configurations ?? null });
  const content = contentAfter(reader, verdict, ballot, state);
  const gone = verdict.reset === null ? [] : reader.records.map(({ first }) => recordKey(first));
  const deletes = [...gone, ...reader.unverified].map((key): Write => ({ type: 'delete', key }));
  const store = new LogStore(journal, file, encoder, content);
  // A lost end must be recorded at once: the journal has started a new segment, which can hide it from the next start.
  if (verdict.wound !== null && deletes.length > 0 && lostEnd === null) options.beforeCut?.(store);
  const isChanged = content.head !== head || deletes.length > 0 || journal.damage.length > 0;
  if (isChanged || isFresh) {
    const value = encodeHead(encoder.cluster, content.head);
    await writeAll(journal, [...deletes, ...(salvage?.puts ?? []), { type: 'put', key: HEAD_KEY, value }]);
  }
  const { term, vote } = content.head;
  const ballotNow = encodeBallot(encoder.cluster, { term, vote, configurations: content.configurations });
  // Written after the head: a ballot file without a head would look like a lost log.
  if (ballotBytes === undefined || !ballotNow.equals(ballotBytes))
    await durable((done) => file.replace(ballotNow, done));
  return store;
}

/** Verifies the journal's records, together with those that `puts` would add. */
function verify(
  { journal, state, cacheBytesMax = CACHE_BYTES_MAX }: LogStoreOptions,
  { cluster }: BlockEncoder,
  head: LogHead | null,
  puts: Salvage['puts'] = [],
): LogVerifier {
  const reader = new LogVerifier(cluster, head, state, cacheBytesMax);
  const added = new Map(puts.map(({ key, value }) => [key, value]));
  for (const key of [...journal.keys(RECORD_PREFIX), ...added.keys()].sort())
    reader.take(key, added.get(key) ?? journal.get(key) ?? NOTHING);
  reader.finish();
  return reader;
}

/** Where a server can rebuild a lost state from: its own log, a snapshot from its peers, or nowhere (`nobody`). */
export type StateSource = 'log' | 'peers' | 'nobody';

/**
 * Finds the source without changing anything; requires a log or a ballot file. A compacted log that is also damaged
 * will be reset, and its server cannot vote until it has recovered, so the other voters must form a quorum without it.
 */
export async function findStateSource(options: {
  readonly journal: Journal;
  readonly ballot: BallotFile;
  readonly clusterUuid: string;
  readonly node: string;
}): Promise<StateSource> {
  const { journal, node } = options;
  const cluster = clusterHash(options.clusterUuid);
  const head = readHead(cluster, journal.get(HEAD_KEY));
  const isIntact = head !== null && head.wound === null && journal.damage.length === 0;
  if (isIntact && head.base.index === 0) return 'log';
  const ballot = readBallot(cluster, await options.ballot.read());
  const newest = ballot?.configurations.at(-1) ?? head?.configuration;
  if (newest === undefined) return 'nobody';
  const { configuration } = newest;
  // The log was already reset to empty and is waiting for its peers.
  if (configuration.voters.length === 0) return 'peers';
  const hasPeers = isIntact
    ? !votesAlone(configuration, node)
    : jointVoteResult(configuration, (voter) => voter !== node) === 'won';
  return hasPeers ? 'peers' : 'nobody';
}

/** True if nothing was ever written to the journal, the ballot file or the state. */
function isUntouched(journal: Journal, ballot: Uint8Array | undefined, state: SnapshotMeta): boolean {
  if (journal.get(HEAD_KEY) !== undefined || ballot !== undefined || journal.damage.length > 0) return false;
  return state.index === 0 && journal.keys(RECORD_PREFIX).length === 0;
}

function contentAfter(
  reader: LogVerifier,
  verdict: LogAssessment,
  ballot: Ballot | null,
  state: SnapshotMeta,
): LogContent {
  const { wound, reset } = verdict;
  const { head, records, entries, configurations } = reader;
  const newest = ballot === null ? head : newerVote(head, ballot);
  const isSame = newest.term === head.term && newest.vote === head.vote;
  const found: LogHead = isSame ? head : { ...head, term: newest.term, vote: newest.vote };
  if (reset !== null) return contentAfterReset(found, reset, reader, wound);
  if (wound === null) return { head: found, records, entries, configurations };
  const durable = entries.at(entries.lastIndex);
  // A later leader may have overwritten the surviving entries, so only the applied ones are known to be committed.
  return { head: { ...found, commit: state.index, durable, wound }, records, entries, configurations };
}

function contentAfterReset(
  found: LogHead,
  { point, configuration }: LogReset,
  { entries }: LogVerifier,
  wound: string | null,
): LogContent {
  const isNewTerm = point.term > found.term;
  const head: LogHead = {
    term: isNewTerm ? point.term : found.term,
    vote: isNewTerm ? null : found.vote,
    commit: wound === null ? Math.max(found.commit, point.index) : point.index,
    base: point,
    durable: point,
    configuration,
    wound: wound ?? found.wound,
  };
  entries.restart(point);
  return { head, records: [], entries, configurations: [configuration] };
}

function writeAll(journal: Journal, batch: readonly Write[]): Promise<void> {
  return durable((done) => journal.write(batch, done));
}

const CACHE_BYTES_MAX = 4 * 1024 * 1024;
const NOTHING = new Uint8Array(0);
