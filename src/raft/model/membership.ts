/**
 * Computes the configuration that results from a membership change (thesis §4, joint consensus only). The leader
 * applies it in `reconfiguration.ts`.
 *
 *   add      adds a learner, optionally to become a voter     one simple entry, as the voters do not change
 *   promote  marks a learner to become a voter                one simple entry
 *   remove   a learner: one simple entry; a voter: a joint entry, then a final one once that is committed
 *
 * When a marked learner has caught up, the leader makes it a voter, and removes the voter it replaces, in a joint
 * entry.
 */
import type { Configuration, ConfigurationChange, Learner } from './raft-protocol.ts';

export type ChangeResult =
  | { readonly type: 'changed'; readonly configuration: Configuration }
  | { readonly type: 'unchanged' }
  /** Retrying will not help. `message` is shown to the operator. */
  | { readonly type: 'invalid'; readonly message: string };

export const VOTERS_MAX = 7;
const LEARNERS_MAX = 7;

/** `configuration` must be the one in effect, and not joint. */
export function changeMembership(configuration: Configuration, change: ConfigurationChange): ChangeResult {
  switch (change.type) {
    case 'add':
      return add(configuration, change);
    case 'promote':
      return promote(configuration, change.node);
    case 'remove':
      return remove(configuration, change.node);
  }
}

/** Returns the joint configuration in which `nodes` become voters and the voters they replace leave. */
export function promoteLearners(configuration: Configuration, nodes: readonly string[]): Configuration {
  const promoted = configuration.learners.filter(({ node }) => nodes.includes(node));
  const replaced = promoted.map(({ replaces }) => replaces);
  const staying = configuration.voters.filter((voter) => !replaced.includes(voter));
  return {
    voters: [...staying, ...promoted.map(({ node }) => node)].sort(),
    outgoing: configuration.voters,
    learners: configuration.learners.filter((learner) => !promoted.includes(learner)),
  };
}

export function leaveJoint(configuration: Configuration): Configuration {
  return { ...configuration, outgoing: [] };
}

function add(configuration: Configuration, change: Extract<ConfigurationChange, { type: 'add' }>): ChangeResult {
  const { node, becomesVoter, replaces } = change;
  const { voters, learners } = configuration;
  const bytes = Buffer.byteLength(node, 'utf8');
  if (bytes === 0 || bytes > NODE_BYTES_MAX) return invalid(`a node’s id has 1 to ${NODE_BYTES_MAX} bytes`);
  if (voters.includes(node)) return addVoter(configuration, change);
  if (replaces !== null) {
    if (!becomesVoter) return invalid(`${node} cannot replace ${replaces} without becoming a voter`);
    if (!voters.includes(replaces)) return invalid(`${replaces} is not a voter, so ${node} cannot replace it`);
    const rival = learners.find((learner) => learner.replaces === replaces && learner.node !== node);
    if (rival !== undefined) return invalid(`${replaces} is being replaced by ${rival.node} already`);
  }
  const others = learners.filter((learner) => learner.node !== node);
  if (others.length >= LEARNERS_MAX) return invalid(`there are ${others.length} learners already`);
  return withLearners(configuration, [...others, { node, becomesVoter, replaces }]);
}

/** Adding an existing voter is either a retry of a finished change or a mistake. */
function addVoter({ voters }: Configuration, change: Extract<ConfigurationChange, { type: 'add' }>): ChangeResult {
  const { node, becomesVoter, replaces } = change;
  if (!becomesVoter) return invalid(`${node} is a voter: remove it first`);
  if (replaces !== null && voters.includes(replaces)) {
    return invalid(`${node} is a voter already: remove ${replaces} instead`);
  }
  return { type: 'unchanged' };
}

function promote(configuration: Configuration, node: string): ChangeResult {
  if (configuration.voters.includes(node)) return { type: 'unchanged' };
  const learner = configuration.learners.find((one) => one.node === node);
  if (learner === undefined) return invalid(`${node} is not a learner: add it first`);
  const others = configuration.learners.filter((one) => one !== learner);
  return withLearners(configuration, [...others, { ...learner, becomesVoter: true }]);
}

function remove(configuration: Configuration, node: string): ChangeResult {
  const { voters, learners } = configuration;
  if (!voters.includes(node)) {
    return withLearners(
      configuration,
      learners.filter((learner) => learner.node !== node),
    );
  }
  if (voters.length === 1) return invalid(`${node} is the only voter`);
  return {
    type: 'changed',
    configuration: {
      voters: voters.filter((voter) => voter !== node),
      outgoing: voters,
      // A learner that was to replace this voter becomes an additional voter instead.
      learners: learners.map((learner) => (learner.replaces === node ? { ...learner, replaces: null } : learner)),
    },
  };
}

/** False if no voters are known. */
export function votesAlone({ voters, outgoing }: Configuration, node: string): boolean {
  return voters.length > 0 && [...voters, ...outgoing].every((voter) => voter === node);
}

export function serversOf({ voters, outgoing, learners }: Configuration): readonly string[] {
  return [...new Set([...voters, ...outgoing, ...learners.map(({ node }) => node)])].sort();
}

/** Checks the voter limit now, counting future promotions; otherwise a learner could wait forever. */
function withLearners(configuration: Configuration, learners: readonly Learner[]): ChangeResult {
  const sorted = [...learners].sort(byNode);
  const next = { ...configuration, learners: sorted };
  if (isSame(configuration.learners, sorted)) return { type: 'unchanged' };
  const willVote = sorted.filter(({ becomesVoter }) => becomesVoter).map(({ node }) => node);
  const { voters } = promoteLearners(next, willVote);
  if (voters.length > VOTERS_MAX)
    return invalid(`there would be ${voters.length} voters; the maximum is ${VOTERS_MAX}`);
  return { type: 'changed', configuration: next };
}

export function byNode(left: Learner, right: Learner): number {
  return left.node < right.node ? -1 : 1;
}

function isSame(left: readonly Learner[], right: readonly Learner[]): boolean {
  return (
    left.length === right.length &&
    left.every(({ node, becomesVoter, replaces }, position) => {
      const other = right[position];
      return node === other?.node && becomesVoter === other.becomesVoter && replaces === other.replaces;
    })
  );
}

function invalid(message: string): ChangeResult {
  return { type: 'invalid', message };
}

/** A node ID's length is encoded in one byte. */
const NODE_BYTES_MAX = 255;
