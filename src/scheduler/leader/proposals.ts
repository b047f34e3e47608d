/** Proposes the leader's commands to Raft. */
import type { AskOutcome } from '../../actors/actor.ts';
import type { RaftAnswer, RaftRequest } from '../../raft/model/raft-protocol.ts';
import { type Command, encodeCommand } from '../state/model/command.ts';
import { isAppended } from './client-requests.ts';
import type { Leader } from './leader.ts';

type Settled = (outcome: AskOutcome<RaftAnswer>) => void;

const PROPOSE_MS = 5_000;

/** Commands that no client on a follower waits for, so their commit need not be announced promptly. */
const QUIET: ReadonlySet<Command['type']> = new Set<Command['type']>([
  'fire',
  'start-children',
  'assign',
  'end-delays',
  'end-backoffs',
  'index-waits',
  'open-session',
  'close-session',
  'note-executors',
  'forget-nodes',
  'purge',
  'continue-purge',
  'renew-zones',
  'note-wishes',
  'settle-messages',
  'check-times',
  'end-restore',
]);

export class Proposals {
  readonly #leader: Pick<Leader, 'term' | 'askRaft'>;
  readonly #refused: () => void;

  /** `refused` is called when Raft has not appended a command; a retry may succeed soon. */
  constructor(leader: Pick<Leader, 'term' | 'askRaft'>, refused: () => void) {
    this.#leader = leader;
    this.#refused = refused;
  }

  propose(command: Command, settled?: Settled): void {
    this.#propose(command, { class: 'internal', isQuiet: QUIET.has(command.type) }, settled);
  }

  proposeOr(command: Command, rollBack: () => void): void {
    this.propose(command, (outcome) => {
      if (!isAppended(outcome)) rollBack();
    });
  }

  proposeForClient(command: Command, isQuiet: boolean, settled?: Settled): void {
    this.#propose(command, { class: 'client', isQuiet }, settled);
  }

  #propose(
    command: Command,
    kind: Pick<Extract<RaftRequest, { type: 'propose' }>, 'class' | 'isQuiet'>,
    settled?: Settled,
  ): void {
    const request: RaftRequest = { type: 'propose', data: encodeCommand(command), term: this.#leader.term, ...kind };
    this.#leader.askRaft(request, PROPOSE_MS, (outcome) => {
      settled?.(outcome);
      if (!isAppended(outcome)) this.#refused();
    });
  }
}
