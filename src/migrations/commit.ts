/**
 * Puts a finished copy in the place of a directory's state. One atomic write of `node.json` commits the migration. Before it,
 * the directory still belongs to the old release. After it, no release starts until the remaining steps are done, and each of
 * them can be repeated.
 */
import { saveIdentity } from '../cluster/identity.ts';
import { ballotFileOn, encodeBallot } from '../raft/log/ballot.ts';
import { EMPTY_HEAD, encodeHead, HEAD_KEY } from '../raft/log/log-head.ts';
import { durable } from '../raft/log/log-store.ts';
import { clusterHash } from '../raft/model/log-record.ts';
import { openChecked } from '../scheduler/storage/checked-storage.ts';
import { pointToState } from '../scheduler/storage/state-names.ts';
import { recordCleanStop } from '../scheduler/storage/verify.ts';
import type { Disk } from '../store/disk.ts';
import { type Commit, type LogStart, markCurrent, readPendingCommit, savePendingCommit } from './markers.ts';

/** Not named like a state, so that no release takes an unfinished copy for one. */
export const COPY_STORAGE = 'migration';

/** The journal and all states must be closed. */
export async function commitCopy(disk: Disk, commit: Commit): Promise<void> {
  await savePendingCommit(disk, commit);
  await finish(disk, commit);
}

/** Finishes a commit that a crash or a full disk has interrupted, if there is one. */
export async function resumeCommit(disk: Disk): Promise<void> {
  const commit = await readPendingCommit(disk);
  if (commit !== undefined) await finish(disk, commit);
}

async function finish(disk: Disk, { identity, stateName, keptName, log, followToken }: Commit): Promise<void> {
  await disk.moveStorage(COPY_STORAGE, stateName);
  // First, because it frees disk space.
  if (log !== 'unchanged') await restartLog(disk, identity.clusterUuid ?? '', log);
  await pointToState(disk, stateName, keptName);
  // The copy is verified, so the next start need not read it again.
  const storage = await openChecked(disk, stateName);
  await recordCleanStop(disk, stateName, storage).finally(() => storage.close());
  await markCurrent(disk, followToken);
  await saveIdentity(disk, identity);
}

async function restartLog(disk: Disk, clusterUuid: string, start: LogStart | 'empty'): Promise<void> {
  const cluster = clusterHash(clusterUuid);
  let head = EMPTY_HEAD;
  if (start !== 'empty') {
    const { index, term, configuration, wound } = start;
    const base = { index, term, chain: cluster };
    head = { term, vote: null, commit: index, base, durable: base, configuration: { configuration, index }, wound };
  }
  await disk.removeStorage('log');
  const journal = await disk.openJournal('log');
  const write = { type: 'put', key: HEAD_KEY, value: encodeHead(cluster, head) } as const;
  await durable((done) => journal.write([write], done)).finally(() => journal.close());
  const ballot = encodeBallot(cluster, { term: head.term, vote: null, configurations: [head.configuration] });
  await durable((done) => ballotFileOn(disk).replace(ballot, done));
}
