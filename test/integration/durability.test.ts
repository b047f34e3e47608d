/** Shows from the system calls of real servers that a power loss at any moment would lose nothing that was promised. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Vote } from '../../src/raft/log/ballot.ts';
import type { History, Sent } from '../durability/history.ts';
import { type Recording, recordCluster, recordCompaction } from '../durability/scenarios.ts';

const cluster = once(recordCluster);
const compaction = once(recordCompaction);

function once(record: () => Promise<Recording>): () => Promise<Recording> {
  let recording: Promise<Recording> | undefined;
  return () => (recording ??= record());
}

function durableBefore<Write extends { readonly durableUs: number }>(writes: readonly Write[], { startUs }: Sent): Write[] {
  return writes.filter(({ durableUs }) => durableUs <= startUs);
}

/** Pairs each selected event with its server. Fails if there are too few to prove anything. */
function eventsOf<Event>({ servers }: Recording, countMin: number, select: (server: History) => readonly Event[]): (readonly [History, Event])[] {
  const events = servers.flatMap((server) => select(server).map((event) => [server, event] as const));
  assert.ok(events.length >= countMin, `the trace has ${events.length} events to check, expected at least ${countMin}`);
  return events;
}

function assertWritesSynced(recording: Recording): void {
  const { servers, markers } = recording;
  assert.notEqual(markers.length, 0);
  for (const marker of markers) {
    for (const [, response] of eventsOf(recording, 1, ({ responses }) => responses.filter(({ text }) => text.includes(marker)))) {
      const synced = servers.filter(({ records }) => durableBefore(records, response).some(({ bytes }) => bytes.includes(marker)));
      assert.ok(synced.length > servers.length / 2, `${marker} was acknowledged when ${synced.length} of ${servers.length} servers had synced it`);
    }
  }
}

function assertVoteSynced({ name, records, ballots }: History, message: Sent & { readonly term: number }, candidate: string): void {
  // A later term also prevents a second vote in this one.
  const binds = ({ term, vote }: Vote): boolean => term > message.term || (term === message.term && vote === candidate);
  const problem = `${name} used its vote of term ${message.term} before syncing`;
  assert.ok(durableBefore(records, message).some(({ head }) => binds(head)), `${problem} the log`);
  assert.ok(durableBefore(ballots, message).some(binds), `${problem} the ballot file`);
}

test('a write is acknowledged only after a quorum has synced it', async () => {
  assertWritesSynced(await cluster());
});

test('a follower acknowledges only entries that it has synced', async () => {
  const answers = eventsOf(await cluster(), 16, ({ messages }) =>
    messages.flatMap((message) => (message.type === 'append-answer' && !message.isRejected ? message : [])),
  );

  for (const [{ name, records }, answer] of answers) {
    const isSynced = durableBefore(records, answer).some(({ head }) => head.term >= answer.term && head.durable.index >= answer.index);
    assert.ok(isSynced, `${name} acknowledged entry ${answer.index} before syncing it`);
  }
});

test('a vote is synced before it is sent', async () => {
  const votes = eventsOf(await cluster(), 4, ({ messages }) =>
    messages.filter((message) => message.type === 'vote-answer' && message.isGranted && !message.isPreVote),
  );

  for (const [server, vote] of votes) assertVoteSynced(server, vote, vote.to);
});

// Its vote requests may overtake the write: they promise nothing.
test('a candidate leads only after it has synced its term and its own vote', async () => {
  const orders = eventsOf(await cluster(), 16, ({ messages }) => messages.filter(({ type }) => type === 'append' || type === 'heartbeat'));

  for (const [server, message] of orders) assertVoteSynced(server, message, message.from);
});

test('a write to a new log segment is acknowledged only after the directory is synced', async () => {
  const recording = await compaction();

  assert.ok(new Set(recording.servers[0]?.records.map(({ path }) => path)).size > 3, 'too few segments were written');
  assertWritesSynced(recording);
});

test('the log is truncated only as far as the state is synced', async () => {
  const truncations = eventsOf(await compaction(), 6, ({ records }) =>
    records.filter(({ head }, at) => head.base.index > (records[at - 1]?.head.base.index ?? 0)),
  );

  for (const [{ stateBatches }, truncation] of truncations) {
    const { index } = truncation.head.base;
    const synced = durableBefore(stateBatches, truncation).at(-1)?.appliedIndex ?? 0;
    assert.ok(index <= synced, `the log was truncated to entry ${index} when the state was synced to ${synced}`);
  }
});

test('a log segment is deleted only after the record that replaces it is synced', async () => {
  const deletions = eventsOf(await compaction(), 2, ({ deletedSegments }) => deletedSegments);

  for (const [{ records }, deletion] of deletions) {
    const operations = durableBefore(records, deletion).flatMap((record) => record.operations);
    const isReplaced = operations.some((operation) => operation.type === 'first' && operation.segment > deletion.segment);
    assert.ok(isReplaced, `segment ${deletion.segment} was deleted before its remaining rows were synced elsewhere`);
  }
});
