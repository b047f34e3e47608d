/** The server actor that stores and serves output tails (the retained end of an attempt's output). */
import assert from 'node:assert/strict';
import test from 'node:test';
import type { ActorRef } from '../../../src/actors/actor.ts';
import { ActorSystem } from '../../../src/actors/system.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { noMetrics, silentLog } from '../../../src/base/telemetry.ts';
import { type OutputChunk, type OutputPeerMessage, outputMessage } from '../../../src/executors/protocol.ts';
import type { OutputMessage, OutputReply } from '../../../src/executors/results/output-actor.ts';
import { createOutputActor } from '../../../src/executors/results/output-actor.ts';
import { readOutput } from '../../../src/executors/results/output-store.ts';
import { VirtualTurns } from '../../actors/virtual-turns.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { MemoryDatabase } from '../../store/memory-storage.ts';

function setup(jobBytesMax = 1_000_000) {
  const clock = new VirtualClock();
  const turns = new VirtualTurns();
  const database = new MemoryDatabase({ label: 'output', clock, writeDelayMs: () => 5 });
  const storage = database.open();
  const confirmed: string[] = [];
  const stops: unknown[] = [];
  const deletedJobs = new Set<string>();
  const deletedAttempts = new Set<string>();
  const system = new ActorSystem({
    thread: 'main',
    clock,
    random: seededRandom(1),
    log: silentLog,
    metrics: noMetrics,
    turns,
    onStopProcess: (error) => stops.push(error),
  });
  const peerMessages: [server: string, message: OutputPeerMessage][] = [];
  const actor: ActorRef<OutputMessage, OutputReply> = system.spawn({
    name: 'output',
    create: createOutputActor({
      server: 's1',
      storage,
      toNode: (node, message) => confirmed.push(`${node} ${message.execution}`),
      others: () => ['s2', 's3'],
      toServer: (server, message) => peerMessages.push([server, message]),
      isGone: (uid) => deletedJobs.has(uid),
      deletions: { lastMs: () => deletedAttempts.size || null, covers: (execution) => deletedAttempts.has(execution) },
      jobBytesMax,
    }),
  });
  const settle = (delayMs: number): void => {
    const untilMs = clock.monotonic() + delayMs;
    turns.runAll();
    while ((clock.nextDueMs ?? Number.POSITIVE_INFINITY) <= untilMs) {
      clock.runNext();
      turns.runAll();
    }
    clock.advance(untilMs - clock.monotonic());
  };
  const send = (chunks: readonly OutputChunk[], node = 'a1'): void => {
    for (const chunk of chunks) actor.send({ type: 'chunk', node, chunk });
    turns.runAll();
  };
  /** Returns an array that receives the result: the output's size, or null if it was not found. */
  const find = (execution: string, { waitMs = 0, forMs = 1_000 } = {}): (number | null)[] => {
    const found: (number | null)[] = [];
    actor.ask({ type: 'find', execution, waitMs, forMs }, 10_000, (outcome) => {
      const isFound = outcome.type === 'answer' && outcome.answer.type === 'output';
      found.push(isFound ? (outcome.answer.bytes?.length ?? null) : -1);
    });
    turns.runAll();
    return found;
  };
  const receive = (server: string, message: OutputPeerMessage): void => {
    actor.send({ type: 'from-server', server, message });
    turns.runAll();
  };
  return {
    actor,
    database,
    storage,
    confirmed,
    stops,
    deletedJobs,
    deletedAttempts,
    peerMessages,
    settle,
    send,
    find,
    receive,
  };
}

function bytesOf(length: number): Uint8Array {
  return Buffer.from(Array.from({ length }, (_, index) => index % 251));
}

test('an output tail is stored once, and confirmed when it is durable', () => {
  const { storage, confirmed, settle, send } = setup();
  const bytes = bytesOf(256_000);

  send([outputMessage('0-1-s1-0-1', bytes), outputMessage('0-1-s1-0-1', bytes)]);
  assert.deepEqual(confirmed, [], 'not durable yet');
  settle(5);

  assert.deepEqual(confirmed, ['a1 0-1-s1-0-1']);
  assert.deepEqual(readOutput(storage, '0-1-s1-0-1'), bytes);
});

test('an output tail that is already stored is confirmed again without a write', () => {
  const { database, confirmed, settle, send } = setup();
  const chunks = [outputMessage('0-1-s1-0-1', bytesOf(5_000))];
  send(chunks);
  settle(10);
  const rows = database.size;

  send(chunks, 'a2');
  settle(10);

  assert.deepEqual(confirmed, ['a1 0-1-s1-0-1', 'a2 0-1-s1-0-1']);
  assert.equal(database.size, rows);
});

test('the output of deleted runs is erased at the next check, and not stored if it arrives late', () => {
  const { database, storage, confirmed, deletedAttempts, settle, send } = setup();
  const executions = Array.from({ length: 300 }, (_, index) => `0-1-s${index}-0-1`);
  send(executions.map((execution) => outputMessage(execution, bytesOf(100))));
  settle(10);
  const stored = () => executions.filter((execution) => readOutput(storage, execution) !== undefined);

  for (const execution of executions.slice(1)) deletedAttempts.add(execution);
  settle(61_000);
  assert.deepEqual(stored(), executions.slice(0, 1));
  deletedAttempts.add('0-1-s0-0-1');
  settle(61_000);
  send([outputMessage('0-1-s7-0-1', bytesOf(100))], 'late');
  settle(10);

  assert.deepEqual([database.size, confirmed.at(-1)], [0, 'late 0-1-s7-0-1']);
});

test('a corrupt output tail is neither stored nor confirmed', () => {
  const { storage, confirmed, settle, send } = setup();
  const chunk = outputMessage('0-1-s1-0-1', bytesOf(5_000));

  send([{ ...chunk, crc: chunk.crc ^ 1 }]);
  settle(10);

  assert.deepEqual(confirmed, []);
  assert.equal(readOutput(storage, '0-1-s1-0-1'), undefined);
});

test('a job that exceeds its output quota loses its oldest outputs, without affecting other jobs', () => {
  const { storage, confirmed, settle, send } = setup(12_000);
  send([outputMessage('0-2-s1-0-1', bytesOf(5_000))]);
  settle(50);

  for (const scheduled of [1, 2, 3]) {
    send([outputMessage(`0-1-s${scheduled}-0-1`, bytesOf(5_000))]);
    settle(50);
  }

  const storedSizes = ['0-2-s1-0-1', '0-1-s1-0-1', '0-1-s2-0-1', '0-1-s3-0-1'].map(
    (execution) => readOutput(storage, execution)?.length,
  );
  assert.deepEqual(storedSizes, [5_000, undefined, 5_000, 5_000]);
  assert.equal(confirmed.length, 4);
});

test('deleting a job removes all its rows from the output store', () => {
  const { actor, database, settle, send } = setup();
  for (const scheduled of [1, 2]) send([outputMessage(`0-1-s${scheduled}-0-1`, bytesOf(5_000))]);
  settle(50);

  actor.send({ type: 'forget-job', uid: '0-1' });
  settle(50);

  assert.equal(database.size, 0);
});

test('the first storage error stops the process, and nothing is confirmed', () => {
  const { database, confirmed, stops, settle, send } = setup();
  database.fail('no space left');

  send([outputMessage('0-1-s1-0-1', bytesOf(5_000))]);
  settle(10);

  assert.equal(stops.length, 1);
  assert.deepEqual(confirmed, []);
});

test('a locally stored output tail is served without querying other servers, even before it is durable', () => {
  const { peerMessages, settle, send, find } = setup();
  send([outputMessage('0-1-s1-0-1', bytesOf(5_000))]);

  const immediate = find('0-1-s1-0-1');
  settle(10);
  const later = find('0-1-s1-0-1');

  assert.deepEqual([immediate, later, peerMessages], [[5_000], [5_000], []]);
});

test('an output tail held by other servers is served from the first intact copy, and not stored locally', () => {
  const { database, confirmed, peerMessages, settle, find, receive } = setup();
  const execution = '0-1-s1-0-1';
  const copy = { ...outputMessage(execution, bytesOf(256_000)), type: 'output-copy' as const };

  const found = find(execution);
  assert.deepEqual(peerMessages, [
    ['s2', { type: 'output-wanted', execution, waitMs: 0 }],
    ['s3', { type: 'output-wanted', execution, waitMs: 0 }],
  ]);
  receive('s2', { type: 'output-missing', execution });
  assert.deepEqual(found, []);
  receive('s3', { ...copy, crc: copy.crc ^ 1 });
  assert.deepEqual(found, [], 'a corrupt copy is ignored');
  receive('s3', copy);
  receive('s2', copy);
  settle(2_000);

  assert.deepEqual([found, confirmed, database.size], [[256_000], [], 0]);
});

test('an output tail is reported missing once all servers have replied, or on timeout', () => {
  const { settle, find, receive } = setup();
  const execution = '0-1-s1-0-1';

  const answeredLookup = find(execution);
  receive('s2', { type: 'output-missing', execution });
  receive('s3', { type: 'output-missing', execution });
  assert.deepEqual(answeredLookup, [null]);
  const timedOutLookup = find(execution);
  receive('s2', { type: 'output-missing', execution });
  settle(900);
  assert.deepEqual(timedOutLookup, []);
  settle(200);

  assert.deepEqual(timedOutLookup, [null]);
});

test('local and remote readers can wait for an output tail that is about to arrive', () => {
  const { peerMessages, settle, send, find, receive } = setup();
  const [local, remote, missing] = ['0-1-s1-0-1', '0-1-s2-0-1', '0-1-s3-0-1'] as const;

  const found = find(local, { waitMs: 250 });
  for (const server of ['s2', 's3']) receive(server, { type: 'output-missing', execution: local });
  for (const execution of [remote, missing]) receive('s2', { type: 'output-wanted', execution, waitMs: 250 });
  settle(100);
  assert.deepEqual(found, []);
  peerMessages.length = 0;
  for (const execution of [local, remote]) send([outputMessage(execution, bytesOf(5_000))]);
  settle(250);

  assert.deepEqual(found, [5_000]);
  assert.deepEqual(
    peerMessages.map(([server, { type, execution }]) => [server, type, execution]),
    [
      ['s2', 'output-copy', remote],
      ['s2', 'output-missing', missing],
    ],
  );
});

test("another server's request for an output is answered immediately, with the output or with `output-missing`", () => {
  const { peerMessages, settle, send, receive } = setup();
  send([outputMessage('0-1-s1-0-1', bytesOf(5_000))]);
  settle(10);

  for (const execution of ['0-1-s1-0-1', '0-1-s2-0-1']) receive('s3', { type: 'output-wanted', execution, waitMs: 0 });

  assert.deepEqual(
    peerMessages.map(([server, message]) => [server, message.type]),
    [
      ['s3', 'output-copy'],
      ['s3', 'output-missing'],
    ],
  );
});

test('a periodic sweep removes only the stored outputs of deleted jobs', () => {
  const { database, storage, deletedJobs, settle, send } = setup();
  for (const uid of ['0-1', '0-2', '0-3']) send([outputMessage(`${uid}-s1-0-1`, bytesOf(5_000))]);
  settle(10);

  deletedJobs.add('0-1').add('0-3');
  settle(61_000);
  assert.equal(readOutput(storage, '0-1-s1-0-1'), undefined);
  assert.equal(readOutput(storage, '0-2-s1-0-1')?.length, 5_000);
  deletedJobs.add('0-2');
  settle(61_000);

  assert.equal(database.size, 0);
});
