import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fitLine } from '../../bench/memory/memory.ts';
import { Ledger } from '../../bench/production/ledger.ts';
import { trend } from '../../bench/production/soak.ts';

test('a run that finishes before its enqueue is acknowledged is not counted as lost', () => {
  const ledger = new Ledger();

  ledger.start(0);
  ledger.finish(0);
  ledger.accept(0);

  assert.equal(ledger.verdict().isFailure, false);
});

test('a run that executes twice does not hide a lost run in the benchmark counts', () => {
  const ledger = new Ledger();
  ledger.accept(0);
  ledger.accept(1);
  ledger.reject('no-leader');

  for (const run of [0, 0]) {
    ledger.start(run);
    ledger.finish(run);
  }

  const { isFailure, measures, note } = ledger.verdict();
  assert.deepEqual([isFailure, measures.count], [true, 3]);
  assert.equal(note, '2 accepted, 1 unfinished, 1 repeated, 1 rejected (no-leader)');
});

test('`fitLine` reports steady growth in full, and none for samples that only swing', () => {
  assert.deepEqual(fitLine([100, 102, 104, 106]), { first: 100, last: 106 });
  assert.deepEqual(fitLine([95, 110, 100, 90, 105]), { first: 100, last: 100 });
});

test('`trend` ignores growth in the first third of the samples, and reports later growth', () => {
  assert.equal(trend([1, 5, 9, 11, 11, 9]), 1);
  assert.equal(trend([1, 1, 3, 5, 7, 9]), 2);
});
