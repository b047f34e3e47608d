/** Proposes the leader's commands to Raft. Requests for runs that arrive together share an entry. */

import type { AskOutcome } from '../../actors/actor.ts';
import type { RaftAnswer, RaftRequest } from '../../raft/model/raft-protocol.ts';
import { COMMAND_ITEMS_MAX, type Command, encodeCommand, type RunCommand } from '../state/model/command.ts';
import type { Leader } from './leader.ts';

type Settled = (outcome: AskOutcome<RaftAnswer>) => void;

type Proposer = Pick<Leader, 'term' | 'askRaft' | 'bindToActor'> & { stamped(command: Command): Command };

interface Gathered {
  readonly command: RunCommand;
  readonly isQuiet: boolean;
  readonly settled: Settled;
}

const PROPOSE_MS = 5_000;
/** Each request adds a stored response, so this must stay below the number that one entry expires. */
const GATHERED_REQUESTS_MAX = 64;
const GATHERED_BYTES_MAX = 256 * 1024;

/** Commands that no client on a follower waits for, so their commit need not be announced promptly. */
const QUIET: ReadonlySet<Command['type']> = new Set<Command['type']>([
  'fire',
  'assign',
  'end-delays',
  'stage-result',
  'open-session',
  'close-session',
  'note-disk',
  'note-payload-shortage',
  'note-executors',
  'note-stalls',
  'forget-nodes',
  'purge',
  'continue-purge',
  'renew-zones',
  'replan-schedules',
  'migrate-jobs',
  'migrate-schedules',
  'note-wishes',
  'settle-messages',
  'check-times',
  'end-restore',
]);

export class Proposals {
  readonly #leader: Proposer;
  readonly #refused: () => void;
  #gathered: Gathered[] = [];
  /** The runs and targets of the gathered requests. */
  #gatheredItems = 0;

  /** `refused` is called when Raft has not appended a command; a retry may succeed soon. */
  constructor(leader: Proposer, refused: () => void) {
    this.#leader = leader;
    this.#refused = refused;
  }

  restart(): void {
    this.#gathered = [];
    this.#gatheredItems = 0;
  }

  propose(command: Command, settled?: Settled): void {
    this.#proposeGathered();
    this.#propose(this.#encode(command), { class: 'internal', isQuiet: QUIET.has(command.type) }, settled);
  }

  proposeOr(command: Command, rollBack: () => void): void {
    this.propose(command, (outcome) => {
      if (!isAppended(outcome)) rollBack();
    });
  }

  proposeForClient(command: Command, isQuiet: boolean, settled?: Settled): void {
    this.#proposeGathered();
    // A restored row can be larger than the entry that first created it.
    const usesHeadroom = command.type === 'restore';
    this.#propose(this.#encode(command), { class: 'client', isQuiet, usesHeadroom }, settled);
  }

  /** Proposes the command after the messages that are queued now, or before any other command. */
  gather(command: RunCommand, isQuiet: boolean, settled: Settled): void {
    const items = itemsOf(command);
    if (this.#gatheredItems + items > COMMAND_ITEMS_MAX || this.#gathered.length === GATHERED_REQUESTS_MAX)
      this.#proposeGathered();
    if (this.#gathered.length === 0) this.#leader.bindToActor(() => this.#proposeGathered())();
    this.#gathered.push({ command, isQuiet, settled });
    this.#gatheredItems += items;
  }

  #proposeGathered(): void {
    const requests = this.#gathered;
    if (requests.length === 0) return;
    this.restart();
    this.#proposeTogether(requests);
  }

  #proposeTogether(requests: readonly Gathered[]): void {
    const commands = requests.map(({ command }) => command);
    const last = commands.at(-1) as RunCommand;
    const data = this.#encode(commands.length === 1 ? last : { type: 'gathered', nowMs: last.nowMs, commands });
    if (commands.length > 1 && data.byteLength > GATHERED_BYTES_MAX) {
      const half = requests.length >> 1;
      this.#proposeTogether(requests.slice(0, half));
      return this.#proposeTogether(requests.slice(half));
    }
    this.#propose(data, { class: 'client', isQuiet: requests.every(({ isQuiet }) => isQuiet) }, (outcome) => {
      for (const { settled } of requests) settled(outcome);
    });
  }

  #encode(command: Command): Uint8Array {
    return encodeCommand(this.#leader.stamped(command));
  }

  #propose(
    data: Uint8Array,
    kind: Pick<Extract<RaftRequest, { type: 'propose' }>, 'class' | 'isQuiet' | 'usesHeadroom'>,
    settled?: Settled,
  ): void {
    const request: RaftRequest = { type: 'propose', data, term: this.#leader.term, ...kind };
    this.#leader.askRaft(request, PROPOSE_MS, (outcome) => {
      settled?.(outcome);
      if (!isAppended(outcome)) this.#refused();
    });
  }
}

/** A measure of the work that applying the command takes. */
function itemsOf(command: RunCommand): number {
  if (command.type === 'run-job') return Math.max(1, command.targets.length);
  return Math.max(1, (command.events ?? command.runs).length, command.targets?.flat().length ?? 0);
}

export function isAppended(outcome: AskOutcome<RaftAnswer>): boolean {
  return outcome.type === 'answer' && outcome.answer.type === 'accepted';
}
