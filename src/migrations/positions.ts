/**
 * The texts that an operator carries between the servers of a stopped cluster, and the rule for which server to migrate. It is
 * Raft's election rule: the most advanced log of any majority has every acknowledged write.
 *
 *   position       NAME:TERM:INDEX:CODE   CODE is the start of the node ID, and a checksum
 *   follow token   NAME:INDEX:CODE        CODE is the whole node ID, and a checksum
 *
 * The checksum includes the cluster's UUID, so it catches typing errors as well as the servers of another cluster.
 */
import { CodedError } from '../base/errors.ts';
import { sha256Hex } from '../base/hash.ts';
import { jointVoteResult } from '../raft/model/configuration.ts';
import type { Configuration } from '../raft/model/raft-protocol.ts';

/** The last entry in a server's log. */
export interface Position {
  readonly name: string;
  /** The node ID, or its start. */
  readonly node: string;
  readonly term: number;
  readonly index: number;
}

export type MigratedServer = Omit<Position, 'term'>;

const ID_LENGTH = 8;
const CHECKSUM_LENGTH = 6;

export function writePosition(clusterUuid: string, { name, node, term, index }: Position): string {
  return sealed(clusterUuid, `${name}:${term}:${index}:${node.slice(0, ID_LENGTH)}`);
}

export function readPosition(clusterUuid: string, text: string): Position {
  const [, name = '', term, index, node] = /^(.+):(\d+):(\d+):(\w{8})$/.exec(unsealed(clusterUuid, text)) ?? [];
  if (node !== undefined) return { name, node, term: Number(term), index: Number(index) };
  throw new CodedError(
    'invalid',
    `${JSON.stringify(text)} is not the position of a server of this cluster: copy it from the output of carillon migrate --position`,
  );
}

export function writeFollowToken(clusterUuid: string, { name, node, index }: MigratedServer): string {
  return sealed(clusterUuid, `${name}:${index}:${node}`);
}

/** Returns undefined if the token is mistyped, or is not about the cluster with this UUID. */
export function readFollowToken(clusterUuid: string, text: string): MigratedServer | undefined {
  const [, name = '', index, node] = /^(.+):(\d+):(\w{32})$/.exec(unsealed(clusterUuid, text)) ?? [];
  return node === undefined ? undefined : { name, node, index: Number(index) };
}

/** Throws `invalid` unless `own` is the most advanced of the positions, and they cover a majority of the voters. */
export function checkMostAdvanced(own: Position, given: readonly Position[], configuration: Configuration): void {
  const isOwn = ({ node }: Position): boolean => own.node.startsWith(node);
  const outdated = given.find((one) =>
    [own, ...given].some((other) => other.node.startsWith(one.node) && byProgress(one, other) !== 0),
  );
  if (outdated !== undefined)
    throw new CodedError(
      'invalid',
      `the position of ${outdated.name} has changed, so a server has run meanwhile: stop all servers, and collect their positions again`,
    );
  const [first = own] = [own, ...given].sort(byProgress);
  if (!isOwn(first)) {
    const reason =
      first.term === own.term && first.index === own.index
        ? `${first.name} is as advanced as ${own.name}, and comes first by name`
        : `${first.name} (${describePosition(first)}) is ahead of ${own.name} (${describePosition(own)})`;
    throw new CodedError('invalid', `${reason}: run this command on ${first.name}, which prints the one to run here`);
  }
  const voters = [...new Set([...configuration.voters, ...configuration.outgoing])];
  if (!voters.includes(own.node))
    throw new CodedError(
      'invalid',
      `${own.name} is not a voter: migrate the voters without its position. Then let it follow, or add it again with an empty directory`,
    );
  const isKnown = (voter: string): boolean => [own, ...given].some(({ node }) => voter.startsWith(node));
  if (jointVoteResult(configuration, isKnown) === 'won') return;
  throw new CodedError(
    'invalid',
    `the positions of ${voters.filter(isKnown).length} of ${voters.length} voters are not a majority, so another server may have ` +
      'acknowledged writes that this one lacks: add more positions. If a majority is lost for good, use carillon cluster recover',
  );
}

export function describePosition({ term, index }: Position): string {
  return `term ${term}, index ${index}`;
}

/** The most advanced first. The name breaks a tie, so that one list of positions selects exactly one server. */
function byProgress(left: Position, right: Position): number {
  return right.term - left.term || right.index - left.index || +(left.name > right.name) - +(left.name < right.name);
}

function sealed(clusterUuid: string, text: string): string {
  return text + sha256Hex(`${clusterUuid} ${text}`).slice(0, CHECKSUM_LENGTH);
}

/** Returns '' if the checksum is wrong. */
function unsealed(clusterUuid: string, text: string): string {
  const content = text.slice(0, -CHECKSUM_LENGTH);
  return sealed(clusterUuid, content) === text ? content : '';
}
