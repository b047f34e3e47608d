/** Checks joint quorums against naive counting. Simple quorums are covered in `log-parts.test.ts`. */
import assert from 'node:assert/strict';
import { type Electorate, jointCommittedIndex, jointVoteResult } from '../../../src/raft/model/configuration.ts';
import { changeMembership, leaveJoint, promoteLearners, VOTERS_MAX } from '../../../src/raft/model/membership.ts';
import type { Configuration, ConfigurationChange } from '../../../src/raft/model/raft-protocol.ts';
import { type Arbitrary, fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';

const RUNS = { numRuns: 3_000 };
const NODES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i'] as const;
const voterSet = fc.uniqueArray(fc.constantFrom(...NODES), { minLength: 1, maxLength: 7 });
const electorate = fc.record({ voters: voterSet, outgoing: fc.oneof(fc.constant([]), voterSet) });

function isQuorum({ voters, outgoing }: Electorate, has: (voter: string) => boolean): boolean {
  return [voters, outgoing].every((group) => group.length === 0 || group.filter(has).length * 2 > group.length);
}

test('in joint consensus, the committed index is the highest that both majorities have reached', async () => {
  await fc.assert(
    fc.property(electorate, fc.array(fc.nat(12), { minLength: 9, maxLength: 9 }), (jointConfiguration, matches) => {
      const matchOf = (voter: string): number => matches[NODES.indexOf(voter as 'a')] ?? 0;
      let expected = 0;
      for (let index = 1; index <= 12; index += 1)
        if (isQuorum(jointConfiguration, (voter) => matchOf(voter) >= index)) expected = index;

      assert.equal(jointCommittedIndex(jointConfiguration, matchOf), expected);
    }),
    RUNS,
  );
});

test('a joint vote is decided exactly when the missing votes cannot change the result', async () => {
  const votes = fc.array(fc.constantFrom(true, false, undefined), { minLength: 9, maxLength: 9 });
  await fc.assert(
    fc.property(electorate, votes, (jointConfiguration, castVotes) => {
      const voteOf = (voter: string): boolean | undefined => castVotes[NODES.indexOf(voter as 'a')];
      const atWorst = isQuorum(jointConfiguration, (voter) => voteOf(voter) === true);
      const atBest = isQuorum(jointConfiguration, (voter) => voteOf(voter) !== false);

      assert.equal(jointVoteResult(jointConfiguration, voteOf), atWorst ? 'won' : atBest ? 'pending' : 'lost');
    }),
    RUNS,
  );
});

const change: Arbitrary<ConfigurationChange> = fc.oneof(
  fc.record({
    type: fc.constant('add' as const),
    node: fc.constantFrom(...NODES),
    becomesVoter: fc.boolean(),
    replaces: fc.oneof(fc.constant(null), fc.constantFrom(...NODES)),
  }),
  fc.record({ type: fc.constantFrom('promote' as const, 'remove' as const), node: fc.constantFrom(...NODES) }),
);

/** The configurations that result from committing the changes one at a time. */
function configurationsAfter(changes: readonly ConfigurationChange[]): Configuration[] {
  const history: Configuration[] = [{ voters: ['a', 'b', 'c'], outgoing: [], learners: [] }];
  for (const step of changes) {
    const current = history.at(-1) as Configuration;
    const result = changeMembership(current, step);
    if (result.type === 'changed') history.push(result.configuration);
    leaveJointIfNeeded(history);
    const { learners } = history.at(-1) as Configuration;
    const promotable = learners.filter(({ becomesVoter }) => becomesVoter).map(({ node }) => node);
    if (promotable.length > 0 && step.type !== 'add')
      history.push(promoteLearners(history.at(-1) as Configuration, promotable));
    leaveJointIfNeeded(history);
  }
  return history;
}

function leaveJointIfNeeded(history: Configuration[]): void {
  const last = history.at(-1) as Configuration;
  if (last.outgoing.length > 0) history.push(leaveJoint(last));
}

test('any sequence of membership changes respects the size limits and creates no duplicate members', {
  slow: true,
}, async () => {
  await fc.assert(
    fc.property(fc.array(change, { maxLength: 20 }), (changes) => {
      for (const { voters, outgoing, learners } of configurationsAfter(changes)) {
        for (const group of [voters, outgoing])
          assert(group.length <= VOTERS_MAX && new Set(group).size === group.length);
        assert(voters.length >= 1 && learners.length <= 7);
        const names = [...voters, ...learners.map(({ node }) => node)];
        assert.equal(new Set(names).size, names.length);
        assert.deepEqual(voters, [...voters].sort());
      }
    }),
    RUNS,
  );
});

test('any two quorums of consecutive configurations intersect', { slow: true }, async () => {
  const subset = fc.array(fc.boolean(), { minLength: 9, maxLength: 9 });
  await fc.assert(
    fc.property(fc.array(change, { maxLength: 12 }), subset, (changes, picked) => {
      const history = configurationsAfter(changes);
      const has = (voter: string): boolean => picked[NODES.indexOf(voter as 'a')] === true;
      for (const [position, earlier] of history.entries()) {
        const later = history[position + 1];
        // If a set is a quorum of one configuration, its complement is not a quorum of the other.
        if (later === undefined) return;
        assert(!(isQuorum(earlier, has) && isQuorum(later, (voter) => !has(voter))));
        assert(!(isQuorum(later, has) && isQuorum(earlier, (voter) => !has(voter))));
      }
    }),
    RUNS,
  );
});
