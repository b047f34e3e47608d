import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CodedError } from '../../src/base/errors.ts';
import {
  type ComparisonMessage,
  createComparisonActor,
  type StateNotesFrame,
} from '../../src/scheduler/storage/comparison-actor.ts';
import { RecordingLog, setup } from '../actors/harness.ts';

/** The actor of server `a` of three. */
function world({ wasReset = false }: { readonly wasReset?: boolean } = {}) {
  const log = new RecordingLog();
  const harness = setup({ log });
  const sent: { readonly to: string; readonly message: StateNotesFrame }[] = [];
  const marks: { readonly storage: string; readonly done: (error: Error | null) => void }[] = [];
  const here = { storage: 'state' };
  const actor = harness.system.spawn<ComparisonMessage>({
    name: 'comparison',
    create: createComparisonActor({
      node: 'a',
      configuration: () => ({ voters: ['a', 'b', 'c'], outgoing: [], learners: [] }),
      storageName: () => here.storage,
      wasReset,
      distrust: (storage, _why, done) => marks.push({ storage, done }),
      toServer: (to, message) => sent.push({ to, message }),
      nameOf: (node) => node.toUpperCase(),
    }),
  });
  const say = (message: ComparisonMessage): void => {
    actor.send(message);
    harness.settle();
  };
  return {
    ...harness,
    log,
    sent,
    marks,
    here,
    note: (index: number, hash: number, storage = here.storage) =>
      say({ type: 'noted', note: { index, hash }, storage }),
    hear: (from: string, index: number, hash: number) => say({ type: 'told', from, notes: [{ index, hash }] }),
    counted: (outcome: string) => harness.metrics.values.get(`carillon_state_comparisons_total{${outcome}}`),
  };
}

test('servers tell one another what they have noted, and count what is equal', () => {
  const { note, hear, sent, counted, log, processStops } = world();
  assert.equal(counted('different'), 0);

  note(10, 1);
  note(20, 2);
  hear('b', 20, 2);
  hear('c', 20, 2);
  hear('stranger', 20, 3);

  assert.deepEqual(
    sent.map(({ to }) => to),
    ['b', 'c', 'b', 'c'],
  );
  assert.deepEqual(sent.at(-1)?.message, {
    type: 'state-notes',
    notes: [
      { index: 10, hash: 1 },
      { index: 20, hash: 2 },
    ],
  });
  assert.equal(counted('equal'), 2);
  assert.equal(counted('different'), 0);
  assert.deepEqual([log.lines, processStops], [[], []]);
});

test('one that a majority contradicts marks its state, and only then ends its process as after a storage error', () => {
  const { note, hear, marks, settle, counted, processStops } = world();

  note(10, 9);
  hear('b', 10, 1);
  assert.equal(marks.length, 0);
  hear('c', 10, 1);
  hear('c', 10, 1);

  assert.equal(counted('different'), 2);
  assert.deepEqual(
    marks.map(({ storage }) => storage),
    ['state'],
  );
  assert.equal(processStops.length, 0);
  marks[0]?.done(null);
  settle();
  const error = processStops[0]?.error as CodedError;
  assert.equal(error.code, 'storage-failed');
  assert.match(error.message, /state of this server is wrong: after entry 10 .* B and C, .* next start takes it anew/);
});

test('two servers that differ warn, and nobody is taken for wrong', () => {
  const { note, hear, marks, log, counted, processStops } = world();

  note(10, 1);
  hear('b', 10, 2);
  hear('c', 10, 1);

  assert.equal(counted('different'), 1);
  assert.match(log.lines[0]?.message ?? '', /this server and B have different states after entry 10/);
  assert.deepEqual([marks, processStops], [[], []]);
});

test('a snapshot that comes in between ends the suspicion', () => {
  const { note, hear, marks, here, settle, processStops } = world();
  note(10, 9);
  hear('b', 10, 1);
  hear('c', 10, 1);

  here.storage = 'state-12-1-1';
  marks[0]?.done(null);
  settle();
  hear('b', 10, 1);
  note(20, 9, 'state');
  hear('b', 20, 1);
  hear('c', 20, 1);

  assert.equal(marks.length, 1);
  assert.deepEqual(processStops, []);
});

test('a state that was taken anew is not taken anew again before somebody has confirmed it', () => {
  const { note, hear, marks, log } = world({ wasReset: true });

  note(10, 9);
  hear('b', 10, 1);
  hear('c', 10, 1);
  assert.equal(marks.length, 0);
  assert.match(log.lines.at(-1)?.message ?? '', /was rebuilt, but after entry 10/);
  note(20, 1);
  hear('b', 20, 1);
  note(30, 9);
  hear('b', 30, 1);
  hear('c', 30, 1);

  assert.equal(marks.length, 1);
});
