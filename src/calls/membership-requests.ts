/**
 * Carries out membership requests on the leader: status, configuration changes and leadership transfers.
 *
 *   request ──► raft: status ──► safety check ──► raft: configure or transfer ──► poll until committed ──► response
 */

import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/telemetry.ts';
import { type Attributed, formatCaller } from '../jobs/caller.ts';
import { changeMembership } from '../raft/model/membership.ts';
import type { ConfigurationChange, RaftAnswer, RaftRequest, RaftStatus } from '../raft/model/raft-protocol.ts';
import { checkChange, checkTransfer, SAFE } from './membership-rules.ts';

export type MembershipRequest =
  | { readonly type: 'status' }
  /** `name` is the server's name for logging, since the leader may not know a new server's name yet. */
  | ({ readonly type: 'configure'; readonly change: ConfigurationChange; readonly name?: string } & Attributed)
  /** `to: null` selects the most up-to-date follower. */
  | { readonly type: 'transfer'; readonly to: string | null };

type Configure = Extract<MembershipRequest, { readonly type: 'configure' }>;

export type MembershipAnswer =
  /** The leader's status after the request. For a status request without a leader, this server's own. */
  | { readonly type: 'done'; readonly status: RaftStatus; readonly leader: string | null }
  | {
      readonly type: 'failed';
      readonly code: 'no-leader' | 'conflict' | 'invalid' | 'overloaded' | 'outcome-unknown';
      readonly message: string;
    };

type Respond = (answer: MembershipAnswer) => void;

export interface MembershipRequestsOptions {
  readonly node: string;
  readonly nameOf: (node: string) => string;
  readonly clock: Clock;
  readonly log: Pick<Log, 'info'>;
  /** Passes null if Raft did not reply in time. */
  readonly askRaft: (request: RaftRequest, answered: (answer: RaftAnswer | null) => void) => void;
  readonly after: (delayMs: number, run: () => void) => void;
  /** Fetches the status from the new leader after this server stepped down. Only a leader knows its peers' progress. */
  readonly askLeader: (leader: string | null, answered: Respond) => void;
}

const REQUESTS_MAX = 100;
const COMMIT_MS = 5_000;
const POLL_MS = 50;
/** Most elections finish sooner. */
const ELECTION_MS = 3_000;
/** Three heartbeats, by which time every live peer has answered a new leader. */
const PEER_GRACE_MS = 300;

export class MembershipRequests {
  readonly #options: MembershipRequestsOptions;
  #requests = 0;
  /** When this class first saw this server as the leader of the term (monotonic). */
  #leadership = { term: -1, sinceMs: 0 };

  constructor(options: MembershipRequestsOptions) {
    this.#options = options;
  }

  execute(request: MembershipRequest, answered: Respond): void {
    if (this.#requests >= REQUESTS_MAX) {
      return answered({ type: 'failed', code: 'overloaded', message: 'the leader has too many requests at once' });
    }
    this.#requests += 1;
    const respond: Respond = (answer) => {
      this.#requests -= 1;
      answered(answer);
    };
    this.#readStatus(NO_LEADER, respond, (status) => {
      if (request.type === 'configure') this.#configure(request, status, respond);
      else if (request.type === 'transfer') this.#transfer(request.to, status, respond);
      else respond({ type: 'done', status, leader: status.leader });
    });
  }

  /** Reads the Raft status. `onTimeout` is the response if Raft does not reply. */
  #readStatus(onTimeout: MembershipAnswer, respond: Respond, onStatus: (status: RaftStatus) => void): void {
    this.#options.askRaft({ type: 'status' }, (answer) => {
      if (answer?.type !== 'status') return respond(onTimeout);
      if (!this.#isAwaitingPeers(answer)) return onStatus(answer);
      this.#options.after(POLL_MS, () => this.#readStatus(onTimeout, respond, onStatus));
    });
  }

  /** A new leader must wait to hear from its peers, or it would report them unreachable and reject changes. */
  #isAwaitingPeers({ role, term, peers }: RaftStatus): boolean {
    const nowMs = this.#options.clock.monotonic();
    if (role !== 'leader' || peers.every(({ isActive }) => isActive)) return false;
    if (term !== this.#leadership.term) this.#leadership = { term, sinceMs: nowMs };
    return nowMs - this.#leadership.sinceMs < PEER_GRACE_MS;
  }

  #configure({ change, name, by }: Configure, status: RaftStatus, respond: Respond): void {
    const { node, nameOf, askRaft, clock, log } = this.#options;
    const verdict = checkChange(status, node, change, nameOf);
    if (!verdict.isSafe) return respond(conflict(verdict.message));
    const replaces = change.type === 'add' && change.replaces !== null ? { replaces: nameOf(change.replaces) } : {};
    log.info(`membership change requested: ${change.type}`, {
      server: name ?? nameOf(change.node),
      ...replaces,
      ...(by === undefined ? {} : { by: formatCaller(by) }),
    });
    const untilMs = clock.monotonic() + COMMIT_MS;
    askRaft({ type: 'configure', change }, (answer) => {
      if (answer?.type === 'configured') return this.#confirm(change, untilMs, respond);
      // Raft did not reply in time, so the change may or may not be in the log.
      if (answer?.type !== 'configure-refused') return respond(UNKNOWN);
      const { code, message } = answer;
      respond(code === 'conflict' || code === 'invalid' ? { type: 'failed', code, message } : NO_LEADER);
    });
  }

  #confirm(change: ConfigurationChange, untilMs: number, respond: Respond): void {
    const { clock, after } = this.#options;
    this.#readStatus(UNKNOWN, respond, (status) => {
      if (isDone(status, change)) this.#respondWithStatus(status, respond);
      else if (clock.monotonic() >= untilMs) respond(UNKNOWN);
      else after(POLL_MS, () => this.#confirm(change, untilMs, respond));
    });
  }

  #transfer(to: string | null, status: RaftStatus, respond: Respond): void {
    const { node, nameOf, askRaft } = this.#options;
    if (to === node && status.role === 'leader') return respond({ type: 'done', status, leader: node });
    const verdict = to === null ? SAFE : checkTransfer(status, to, nameOf);
    if (!verdict.isSafe) return respond(conflict(verdict.message));
    askRaft({ type: 'transfer', ...(to === null ? {} : { to }) }, (answer) => {
      if (answer?.type !== 'transferred') return respond(UNKNOWN);
      const { leader } = answer;
      if (leader === null || leader === node) {
        const why = 'no other server took over within an election timeout, so the leader is unchanged';
        return respond(conflict(`${why}: check that the target is running and has caught up`));
      }
      if (to === null || to === leader)
        return this.#readStatus(UNKNOWN, respond, (found) => this.#respondWithStatus(found, respond));
      respond(conflict(`${nameOf(leader)} became the leader instead of the requested server: try again`));
    });
  }

  #respondWithStatus(status: RaftStatus, respond: Respond): void {
    const { node, askLeader, clock, after } = this.#options;
    const { role, leader, configuration } = status;
    const [other = null] = configuration.voters;
    if (role === 'leader') return respond({ type: 'done', status, leader });
    if (leader !== null || configuration.voters.includes(node)) return askLeader(leader, respond);
    // A removed server no longer hears from the leader, so poll a remaining voter until it knows one.
    const untilMs = clock.monotonic() + ELECTION_MS;
    const askOther = (): void =>
      askLeader(other, (answer) => {
        const isEarly = answer.type === 'done' && answer.leader === null && clock.monotonic() < untilMs;
        if (isEarly) after(POLL_MS, askOther);
        else respond(answer);
      });
    askOther();
  }
}

/** True if the committed configuration includes the change. A change that was rolled back leaves no trace. */
function isDone({ configuration, isConfigurationCommitted }: RaftStatus, change: ConfigurationChange): boolean {
  const isSettled = isConfigurationCommitted && configuration.outgoing.length === 0;
  return isSettled && changeMembership(configuration, change).type === 'unchanged';
}

function conflict(message: string): MembershipAnswer {
  return { type: 'failed', code: 'conflict', message };
}

export const NO_LEADER: MembershipAnswer = {
  type: 'failed',
  code: 'no-leader',
  message: 'the cluster has no leader, so nothing was changed: try again in a few seconds',
};

export const UNKNOWN: MembershipAnswer = {
  type: 'failed',
  code: 'outcome-unknown',
  message: 'the change was not confirmed in time: check its outcome with `carillon cluster status`',
};
