import type { Journal } from '../store/journal.ts';
import type { Write } from '../store/storage.ts';
import { type BallotFile, encodeBallot } from './ballot.ts';
import { EMPTY_HEAD, encodeHead, HEAD_KEY } from './log-head.ts';
import { clusterHash } from './log-record.ts';
import { durable } from './log-store.ts';
import type { SnapshotMeta } from './raft-protocol.ts';

/** Replaces another cluster's log with an empty one that starts at the given state and has one voter. */
export async function beginLogAnew(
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
