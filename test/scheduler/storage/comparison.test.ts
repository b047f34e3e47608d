/**
 * Divergence detection. A verdict is `confirmed` (the state matches), `outvoted` (it has diverged) or `open`
 * (undecided).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Comparison, isHashPoint, type StateHash } from '../../../src/scheduler/storage/comparison.ts';
import { fc } from '../../helpers/seed.ts';

const THREE_VOTERS = { voters: ['a', 'b', 'c'], outgoing: [] };

function stateHashes(...hashes: readonly number[]): StateHash[] {
  return hashes.map((hash, position) => ({ index: 10 * (position + 1), hash }));
}

/** The state comparison as seen by server `a`. */
function comparisonOf(
  localHashes: readonly StateHash[],
  others: Readonly<Record<string, readonly StateHash[]>>,
): Comparison {
  const comparison = new Comparison();
  for (const stateHash of localHashes) comparison.note(stateHash);
  for (const [server, received] of Object.entries(others)) comparison.receive(server, received);
  return comparison;
}

test('the state is hashed only at entries where logged time crosses a ten-second boundary', () => {
  assert.equal(isHashPoint(0, 1_700_000_000_000), true);
  assert.equal(isHashPoint(19_999, 20_000), true);
  assert.equal(isHashPoint(20_000, 29_999), false);
  assert.equal(isHashPoint(20_000, 20_000), false);
});

test('a server counts as diverged only if a majority of the voters agree on a different state hash', () => {
  const cases = [
    { others: {}, electorate: THREE_VOTERS, type: 'open' },
    { others: { b: stateHashes(2) }, electorate: THREE_VOTERS, type: 'open' },
    { others: { b: stateHashes(2), c: stateHashes(3) }, electorate: THREE_VOTERS, type: 'open' },
    { others: { b: stateHashes(2), c: stateHashes(1) }, electorate: THREE_VOTERS, type: 'confirmed' },
    { others: { b: stateHashes(2), c: stateHashes(2) }, electorate: THREE_VOTERS, type: 'outvoted' },
    // In a cluster of two, the other server is not a majority.
    { others: { b: stateHashes(2) }, electorate: { voters: ['a', 'b'], outgoing: [] }, type: 'open' },
    // This server is a learner.
    {
      others: { b: stateHashes(2), c: stateHashes(2) },
      electorate: { voters: ['b', 'c'], outgoing: [] },
      type: 'outvoted',
    },
    { others: { b: stateHashes(2) }, electorate: { voters: ['b'], outgoing: [] }, type: 'outvoted' },
    // Learners do not count.
    { others: { b: stateHashes(2), d: stateHashes(2), e: stateHashes(2) }, electorate: THREE_VOTERS, type: 'open' },
    // Joint consensus requires both majorities.
    {
      others: { b: stateHashes(2), c: stateHashes(2) },
      electorate: { voters: ['a', 'b', 'c'], outgoing: ['a', 'd'] },
      type: 'open',
    },
    { others: { b: stateHashes(2) }, electorate: { voters: [], outgoing: [] }, type: 'open' },
  ];
  for (const { others, electorate, type } of cases) {
    const verdict = comparisonOf(stateHashes(1), others).judge('a', electorate);

    assert.equal(verdict.type, type, JSON.stringify({ others, electorate }));
    if (verdict.type === 'outvoted') assert.equal(verdict.index, 10);
  }
});

test('divergence is judged at the latest log index where a majority agrees, even if servers have applied different indexes', () => {
  const wasDiverged = comparisonOf(stateHashes(9, 2, 3), { b: stateHashes(1, 2), c: stateHashes(1, 2, 7) });
  const isDiverged = comparisonOf(stateHashes(1, 9, 9), { b: stateHashes(1, 2), c: stateHashes(1, 2, 7) });
  const isFarBehind = comparisonOf([{ index: 5, hash: 9 }], { b: stateHashes(1, 2), c: stateHashes(1, 2) });

  assert.deepEqual(wasDiverged.judge('a', THREE_VOTERS), { type: 'confirmed' });
  assert.deepEqual(isDiverged.judge('a', THREE_VOTERS), { type: 'outvoted', index: 20, by: ['b', 'c'] });
  assert.deepEqual(isFarBehind.judge('a', THREE_VOTERS), { type: 'open' });
});

test('the hashes of a replaced state are no longer compared', () => {
  const comparison = comparisonOf(stateHashes(9), { b: stateHashes(1), c: stateHashes(1) });

  comparison.forgetOwn();

  assert.deepEqual(comparison.judge('a', THREE_VOTERS), { type: 'open' });
  assert.equal(comparison.compareWith('b'), null);
});

test('the state hash at each log index is compared once per server, and only eight hashes are kept', () => {
  const hashes = Array.from({ length: 20 }, (_unused, position) => position);
  const comparison = comparisonOf(stateHashes(...hashes), { b: stateHashes(...hashes), c: stateHashes(1) });

  assert.equal(comparison.own.length, 8);
  assert.deepEqual(comparison.compareWith('b'), { index: 200, isEqual: true });
  assert.equal(comparison.compareWith('b'), null);
  assert.equal(comparison.compareWith('c'), null);
  comparison.note({ index: 210, hash: 5 });
  comparison.receive('b', [{ index: 210, hash: 6 }]);
  assert.deepEqual(comparison.compareWith('b'), { index: 210, isEqual: false });
  comparison.keep(['c']);
  comparison.receive('b', [{ index: 210, hash: 5 }]);
  assert.deepEqual(comparison.compareWith('b'), { index: 210, isEqual: true });
});

test('a correct server is never judged to have diverged, whichever hashes it has received and whichever server diverges', async () => {
  const NODES = ['a', 'b', 'c', 'd', 'e'];
  const subset = fc.subarray(NODES);
  const received = fc.array(
    fc.record({ server: fc.constantFrom('b', 'c', 'd', 'e'), from: fc.nat(12), to: fc.nat(12) }),
  );
  await fc.assert(
    fc.property(
      subset,
      subset,
      fc.subarray(['b', 'c', 'd', 'e'], { maxLength: 1 }),
      received,
      (voters, outgoing, diverged, reports) => {
        const correctHashes = stateHashes(...Array.from({ length: 12 }, (_unused, position) => 100 + position));
        const comparison = comparisonOf(correctHashes, {});
        for (const { server, from, to } of reports) {
          const sent = correctHashes.slice(from, to);
          comparison.receive(
            server,
            diverged.includes(server) ? sent.map((stateHash) => ({ ...stateHash, hash: 1 })) : sent,
          );
        }
        const voterSets = [voters, outgoing].filter((voterSet) => voterSet.length > 0);
        // Exclude configurations in which the diverged server alone is a majority.
        fc.pre(
          voterSets.some(
            (voterSet) =>
              !diverged.some((server) => 2 * voterSet.filter((item) => item === server).length > voterSet.length),
          ),
        );

        assert.notEqual(comparison.judge('a', { voters, outgoing }).type, 'outvoted');
      },
    ),
    { numRuns: 2_000 },
  );
});
