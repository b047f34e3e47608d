/**
 * Pure safety checks for membership changes, based on the leader's Raft status. Raft accepts any valid change; these
 * rules reject those that would lose quorum or put it at risk.
 */
import { majority } from '../raft/model/configuration.ts';
import type { ConfigurationChange, RaftStatus } from '../raft/model/raft-protocol.ts';

export type Verdict = { readonly isSafe: true } | { readonly isSafe: false; readonly message: string };

export const SAFE: Verdict = { isSafe: true };

/** `status` must be the leader's. `nameOf` is used in the error message. */
export function checkChange(
  status: RaftStatus,
  own: string,
  change: ConfigurationChange,
  nameOf: (node: string) => string,
): Verdict {
  if (change.type !== 'remove' || !status.configuration.voters.includes(change.node)) return SAFE;
  const rest = status.configuration.voters.filter((voter) => voter !== change.node);
  const alive = rest.filter((voter) => isHealthy(status, own, voter));
  const needed = majority(rest.length);
  if (rest.length === 0) return unsafe(`${nameOf(change.node)} is the only server that votes`);
  if (alive.length >= needed) return SAFE;
  const missing = rest.filter((voter) => !alive.includes(voter)).map(nameOf);
  return unsafe(
    `removing ${nameOf(change.node)} would lose quorum: ${needed} of the ${rest.length} remaining voters are required, and ` +
      `${missing.join(', ')} cannot be reached. Start ${missing.length === 1 ? 'it' : 'them'} first`,
  );
}

/** Rejects a transfer to a server that cannot take over, which would needlessly leave the cluster without a leader. */
export function checkTransfer(status: RaftStatus, to: string, nameOf: (node: string) => string): Verdict {
  const { configuration, peers } = status;
  if (!configuration.voters.includes(to)) return unsafe(`${nameOf(to)} does not vote, so it cannot lead`);
  const peer = peers.find(({ node }) => node === to);
  if (peer?.isActive !== true) return unsafe(`${nameOf(to)} is unreachable from the leader: start it first`);
  return peer.isWounded ? unsafe(`${nameOf(to)} is still recovering lost log entries, so it cannot lead yet`) : SAFE;
}

/** Tracks how long each server has been unreachable from the current leader. */
export class UnreachableServers {
  readonly #sinceMs = new Map<string, number>();

  update({ peers }: RaftStatus, nowMs: number): void {
    const present = new Set(peers.map(({ node }) => node));
    for (const node of this.#sinceMs.keys()) if (!present.has(node)) this.#sinceMs.delete(node);
    for (const { node, isActive } of peers) {
      if (isActive) this.#sinceMs.delete(node);
      else if (!this.#sinceMs.has(node)) this.#sinceMs.set(node, nowMs);
    }
  }

  forMs(node: string, nowMs: number): number {
    return nowMs - (this.#sinceMs.get(node) ?? nowMs);
  }

  forget(): void {
    this.#sinceMs.clear();
  }
}

/** Automatic removal never leaves fewer voters than this, since that would not make the cluster safer. */
const VOTERS_LEFT_MIN = 3;

export type Sweep =
  | { readonly type: 'none' }
  | { readonly type: 'remove'; readonly node: string; readonly silentMs: number }
  /** The server is due for removal, but removing it is unsafe. */
  | { readonly type: 'keep'; readonly node: string; readonly silentMs: number; readonly why: string };

/** Picks at most one server that has been unreachable for `afterMs` or longer, for the autopilot. */
export function chooseDeadServer(
  status: RaftStatus,
  own: string,
  silent: UnreachableServers,
  { afterMs, nowMs }: { readonly afterMs: number; readonly nowMs: number },
): Sweep {
  const { configuration, isConfigurationCommitted, peers } = status;
  if (configuration.outgoing.length > 0 || !isConfigurationCommitted) return { type: 'none' };
  const gone = peers
    .map(({ node }) => ({ node, silentMs: silent.forMs(node, nowMs) }))
    .filter(({ silentMs }) => silentMs >= afterMs)
    .sort((left, right) => right.silentMs - left.silentMs);
  const learner = gone.find(({ node }) => !configuration.voters.includes(node));
  const [longest] = gone;
  if (learner !== undefined) return { type: 'remove', ...learner };
  if (longest === undefined) return { type: 'none' };
  const rest = configuration.voters.filter((voter) => voter !== longest.node);
  if (rest.length < VOTERS_LEFT_MIN) {
    return { type: 'keep', ...longest, why: `only ${rest.length} voters would remain: replace it` };
  }
  // Do not remove a voter while another is unhealthy, or the cluster could shrink one voter at a time.
  if (!rest.every((voter) => isHealthy(status, own, voter))) {
    return { type: 'keep', ...longest, why: 'not all other servers are healthy' };
  }
  return { type: 'remove', ...longest };
}

function isHealthy({ peers, isWounded }: RaftStatus, own: string, node: string): boolean {
  if (node === own) return !isWounded;
  const peer = peers.find((other) => other.node === node);
  return peer?.isActive === true && !peer.isWounded;
}

function unsafe(message: string): Verdict {
  return { isSafe: false, message };
}
