import assert from 'node:assert/strict';
import type { Entry } from '../../../src/raft/model/raft-protocol.ts';
import { EMPTY_META } from '../../../src/scheduler/state/core/state.ts';
import { encodeCommand } from '../../../src/scheduler/state/model/command.ts';
import { ALL_CHANGED, CHANGED_JOBS_MAX, type Changes, joinChanges } from '../../../src/scheduler/storage/changes.ts';
import type { StoredAnswer } from '../../../src/scheduler/storage/flusher.ts';
import { test } from '../../helpers/slow.ts';
import { makeJob, SECOND_MS } from '../machine.ts';
import { leadingServer, put, Server } from '../server.ts';

function entries(count: number, firstIndex = 1): Entry[] {
  return Array.from({ length: count }, (_, number) => ({
    index: firstIndex + number,
    term: 1,
    kind: 'command',
    data: encodeCommand({
      type: 'open-session',
      nowMs: 1,
      node: `n${number}`,
      boot: 1,
      name: '',
      isServer: false,
      tags: {},
      slots: 1,
      version: '',
      address: '',
    }),
  }));
}

test('committed entries are applied in time slices of a few milliseconds', () => {
  const server = new Server();
  server.onApplied = () => server.machine.clock.advance(3);

  server.state.send({ type: 'committed', entries: entries(12), commitIndex: 12 });
  server.settle();

  assert.deepEqual(server.appliedIndexes, [2, 4, 6, 8, 10, 12]);
});

test('a new leader proposes only after applying all committed entries', () => {
  const server = new Server();
  server.onApplied = () => server.machine.clock.advance(3);
  server.state.send({ type: 'committed', entries: entries(40), commitIndex: 40 });
  server.state.send({ type: 'role', role: 'leader', term: 1, leader: 's1', isReady: true });
  server.settle();

  const [first] = server.proposed;
  assert.equal(first?.type, 'genesis');
  assert.equal(server.proposedAt[0], 40);
});

test('a new leader proposes nothing until Raft has delivered all entries of earlier terms', () => {
  const server = new Server();
  server.term = 1;

  server.role({ role: 'leader', leader: 's1', isReady: false });
  server.advance(SECOND_MS);
  const early = server.proposed.length;
  server.role({ role: 'leader', leader: 's1', isReady: true });
  server.advance(0);

  assert.deepEqual([early, server.proposed[0]?.type], [0, 'genesis']);
});

for (const [title, [entry]] of [
  ['an older level', entries(1)],
  ['data format 1', [{ index: 1, term: 1, kind: 'command', data: Buffer.from('[2,{"type":"genesis"}]') } as const]],
] as const)
  test(`a server neither applies an entry of ${title} nor leads, until a snapshot has replaced its state`, () => {
    const server = new Server();
    const { state } = server.machine;
    const snapshot = { ...state.meta, appliedIndex: 5 };
    state.meta = EMPTY_META;

    server.state.send({ type: 'committed', entries: [entry as Entry, ...entries(2, 2)], commitIndex: 3 });
    server.lead();
    server.advance(SECOND_MS);
    assert.deepEqual([state.meta, server.proposed], [EMPTY_META, []]);
    server.role({ leader: 's2' });
    state.meta = snapshot;
    server.state.send({ type: 'installed', index: 5, term: 1 });
    server.state.send({ type: 'committed', entries: entries(2, 6), commitIndex: 7 });
    server.advance(SECOND_MS);

    assert.deepEqual([state.meta.appliedIndex, server.progress.at(-1)?.leader], [7, 's2']);
  });

test('entries that were already applied are skipped', () => {
  const server = new Server();
  server.state.send({ type: 'committed', entries: entries(5), commitIndex: 5 });
  server.settle();
  const before = server.machine.state.rowHash();

  server.state.send({ type: 'committed', entries: entries(6), commitIndex: 6 });
  server.settle();

  assert.equal(server.machine.state.meta.appliedIndex, 6);
  assert.notEqual(server.machine.state.rowHash(), before);
});

test('applied entries are flushed, and the stored index is reported to Raft', () => {
  const server = new Server();
  server.lead();
  for (let number = 0; number < 20; number += 1) {
    server.submit({ type: 'put-job', job: makeJob({ name: `job-${number}` }), runOnCreate: false });
  }
  server.advance(SECOND_MS);

  assert.equal(server.storedIndex, server.machine.state.meta.appliedIndex);
  assert.equal(server.machine.state.unflushed, 0);
});

test('creating or revoking a token is flushed immediately, while saving a job waits for the next flush', () => {
  const server = leadingServer();
  const unflushedEntries = () => server.machine.state.meta.appliedIndex - server.storedIndex;
  const setToken = (value: { hash: string; role: 'admin' } | null) => {
    server.submit({ type: 'set-record', kind: 'token', name: 'deploy', value });
    server.advance(0);
    return unflushedEntries();
  };
  put(server, { name: 'first' });

  const created = setToken({ hash: 'a'.repeat(64), role: 'admin' });
  put(server, { name: 'second' });
  const job = unflushedEntries();
  const revoked = setToken(null);

  assert.deepEqual({ made: created, job, revoked }, { made: 0, job: 1, revoked: 0 });
});

test('a lagging server reports both its applied index and the commit index', () => {
  const server = new Server();
  server.onApplied = () => server.machine.clock.advance(3);

  server.state.send({ type: 'committed', entries: entries(12), commitIndex: 500 });
  server.settle();
  server.advance(SECOND_MS);

  const last = server.progress.at(-1);
  assert.deepEqual([last?.appliedIndex, last?.commitIndex], [12, 500]);
  server.state.send({ type: 'installed', index: 600, term: 1 });
  server.settle();
  assert.equal(server.progress.at(-1)?.commitIndex, 600);
});

test('a failure to write the state terminates the process', () => {
  const server = new Server();
  server.machine.database.fail('no space left');
  server.state.send({ type: 'committed', entries: entries(1), commitIndex: 1 });

  assert.throws(() => server.advance(0), /the state could not be written/);
});

test('a re-elected leader fires a scheduled time again if its uncommitted log entry was lost', () => {
  const server = new Server();
  server.lead();
  server.hello('n1');
  server.advance(2 * SECOND_MS, ['n1']);
  server.isHolding = true;
  server.submit({ type: 'put-job', job: makeJob({ schedule: '* * * * * *' }), runOnCreate: false });
  server.release();
  server.isHolding = true;
  server.advance(SECOND_MS, ['n1']);
  server.discardHeld();
  server.term += 1;
  server.role({ role: 'leader', leader: 's1', isReady: true });
  server.advance(1, ['n1']);

  assert.equal(server.machine.openRuns(server.machine.uid('job') as string).length, 1);
});

test('a deposed leader stops granting leases immediately, even with a backlog of unapplied entries', {
  slow: true,
}, () => {
  const server = new Server();
  server.lead();
  server.hello('agent');
  server.heartbeat('agent');
  const { machine } = server;
  machine.database.freeze();
  const { appliedIndex } = machine.state.meta;
  const backlog = entries(161_000, appliedIndex + 1);
  server.state.send({ type: 'committed', entries: backlog, commitIndex: appliedIndex + 161_000 });
  server.advance(100);
  assert(machine.state.meta.appliedIndex < appliedIndex + 161_000, 'some entries are waiting for the disk');
  const granted = server.sentTo('agent', 'welcome').length;

  server.role({ role: 'follower', leader: 's2', term: server.term + 1 });
  server.heartbeat('agent');

  assert(granted > 0);
  assert.equal(server.sentTo('agent', 'welcome').length, granted);
  assert.equal(server.progress.at(-1)?.leader, 's2');
});

function linearizableRead(server: Server): StoredAnswer[] {
  server.holdsReads = true;
  const responses: StoredAnswer[] = [];
  server.state.ask({ type: 'await-stored', isLinearizable: true }, 60_000, (outcome) => {
    if (outcome.type === 'answer') responses.push(outcome.answer);
  });
  server.settle();
  return responses;
}

test("a linearizable read waits until Raft's read index is applied and stored", () => {
  const server = new Server();
  server.state.send({ type: 'committed', entries: entries(5), commitIndex: 9 });
  server.settle();

  const responses = linearizableRead(server);
  server.readReplies[0]?.({ type: 'read', index: 9, leader: 's1' });
  server.advance(SECOND_MS);
  assert.equal(responses.length, 0);
  const rest = Array.from({ length: 4 }, (_, number) => ({ ...(entries(5)[number] as Entry), index: 6 + number }));
  server.state.send({ type: 'committed', entries: rest, commitIndex: 9 });
  server.advance(SECOND_MS);

  assert.deepEqual(responses, [{ type: 'stored', index: 9 }]);
});

test('a job is read from memory once the required entries are applied, without waiting for a flush', () => {
  const server = new Server();
  const responses: StoredAnswer[] = [];
  const read = (isLinearizable: boolean) =>
    server.state.ask({ type: 'read-job', name: 'report', isLinearizable }, 60_000, (outcome) => {
      if (outcome.type === 'answer') responses.push(outcome.answer);
    });
  server.holdsReads = true;

  read(false);
  read(true);
  server.settle();
  server.readReplies[0]?.({ type: 'read', index: 9, leader: 's1' });
  server.settle();
  assert.deepEqual(responses, []);
  server.state.send({ type: 'committed', entries: entries(8), commitIndex: 9 });
  server.settle();
  assert.deepEqual(responses, [{ type: 'job', job: null, cluster: null }]);
  server.state.send({ type: 'committed', entries: entries(1, 9), commitIndex: 9 });
  server.settle();

  assert.deepEqual(responses, Array(2).fill({ type: 'job', job: null, cluster: null }));
});

test('reads that arrive during a read index request share the next request', () => {
  const server = new Server();
  server.state.send({ type: 'committed', entries: entries(5), commitIndex: 5 });
  server.settle();

  const first = linearizableRead(server);
  const later = [linearizableRead(server), linearizableRead(server)];
  server.readReplies[0]?.({ type: 'read', index: 2, leader: 's1' });
  server.advance(SECOND_MS);

  assert.equal(first.length, 1);
  assert.deepEqual(later, [[], []]);
  assert.equal(server.readReplies.length, 2);
  server.readReplies[1]?.({ type: 'read', index: 5, leader: 's1' });
  server.advance(SECOND_MS);
  assert.deepEqual(
    later.map((responses) => responses.length),
    [1, 1],
  );
});

test('a linearizable read fails if Raft rejects it or does not reply', () => {
  const server = new Server();
  server.state.send({ type: 'committed', entries: entries(5), commitIndex: 5 });
  server.settle();

  const refused = linearizableRead(server);
  server.readReplies[0]?.({ type: 'read-refused', code: 'overloaded' });
  const unanswered = linearizableRead(server);
  server.advance(5 * SECOND_MS);

  assert.deepEqual(refused, [{ type: 'unreadable', code: 'overloaded' }]);
  assert.deepEqual(unanswered, [{ type: 'unreadable', code: 'no-leader' }]);
});

test('at most 20,000 reads wait for a stalled disk, and further reads are rejected', () => {
  const server = new Server();
  server.machine.database.freeze();
  server.state.send({ type: 'committed', entries: entries(1), commitIndex: 1 });
  server.settle();
  const responses: StoredAnswer[] = [];

  for (let read = 0; read < 20_001; read += 1) {
    server.state.ask({ type: 'await-stored' }, 60_000, (outcome) => {
      assert(outcome.type === 'answer');
      responses.push(outcome.answer);
    });
    // Drain the mailbox before it fills up.
    if (read % 1_000 === 0) server.settle();
  }
  server.settle();

  assert.deepEqual(responses, [{ type: 'unreadable', code: 'overloaded' }]);
});

function reportedChanges(server: Server): Changes[] {
  return server.progress.splice(0).flatMap(({ changes }) => changes ?? []);
}

test('the state actor reports the changes in each flush only while it has a subscriber', () => {
  const server = leadingServer();
  put(server, { name: 'before' });
  server.advance(2 * SECOND_MS, ['n1']);
  assert.deepEqual(reportedChanges(server), []);

  server.state.send({ type: 'follow', isOn: true });
  server.settle();
  assert.deepEqual(reportedChanges(server), [ALL_CHANGED]);
  const uid = put(server, { name: 'calm' });
  server.advance(2 * SECOND_MS, ['n1']);
  assert.deepEqual(reportedChanges(server), [{ jobs: [uid], nodes: false, cluster: false }]);

  server.submit({ type: 'run-job', name: 'calm' });
  server.advance(2 * SECOND_MS, ['n1']);
  const runChanges = reportedChanges(server).reduce(joinChanges);
  assert.deepEqual(runChanges, { jobs: [uid], nodes: false, cluster: false });
  server.hello('n2');
  server.advance(2 * SECOND_MS, ['n1', 'n2']);
  assert.deepEqual(reportedChanges(server).reduce(joinChanges), { jobs: [], nodes: true, cluster: false });
  server.submit({ type: 'set-pause', of: { type: 'all' }, pause: { reason: '', untilMs: null } });
  server.advance(2 * SECOND_MS, ['n1']);
  assert.deepEqual(reportedChanges(server), [{ jobs: [], nodes: false, cluster: true }]);

  server.state.send({ type: 'follow', isOn: false });
  put(server, { name: 'after' });
  server.advance(2 * SECOND_MS, ['n1']);
  assert.deepEqual(reportedChanges(server), []);
});

test('a snapshot install, or too many changed jobs, is reported as a change to all jobs', () => {
  const server = new Server();
  server.state.send({ type: 'follow', isOn: true });
  server.settle();
  reportedChanges(server);

  server.state.send({ type: 'installed', index: 600, term: 1 });
  server.settle();

  assert.deepEqual(reportedChanges(server), [ALL_CHANGED]);
  const manyChanges = (from: number): Changes => {
    const jobs = Array.from({ length: CHANGED_JOBS_MAX }, (_, number) => `0-${from + number}`);
    return { jobs, nodes: false, cluster: false };
  };
  assert.equal(joinChanges(manyChanges(0), manyChanges(0)).jobs.length, CHANGED_JOBS_MAX);
  assert.equal(joinChanges(manyChanges(0), manyChanges(1)).jobs, 'all');
});

test('a job with a NATS subject is flushed immediately, so that servers subscribe without delay', () => {
  const server = leadingServer();
  put(server, { name: 'first' });

  put(server, { name: 'listener', natsSubjects: ['orders.created'] });
  server.advance(0);

  assert.equal(server.storedIndex, server.machine.state.meta.appliedIndex);
});
