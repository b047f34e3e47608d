/**
 * Reacts to damage in this server's stored state, and follows its state and log until they are healed (decision 0024).
 *
 *   damaged ──► recorded, leadership given up ──► all other voters grant the turn ──► the process ends
 *   the next start verifies the state, and replaces it ──► caught up ──► the old files are removed
 */
import type { Actor, ActorContext, ActorRef } from '../../actors/actor.ts';
import { CodedError } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log } from '../../base/telemetry.ts';
import type { RaftAnswer, RaftRequest } from '../../raft/model/raft-protocol.ts';
import { type DamagedPart, damageText, RESTORE_REMEDY, type StateDamage } from '../../store/damage.ts';
import type { DamageRecord } from '../../store/damage-records.ts';

/**
 * `yielding`: it is damaged too, but lets the other server go first. `busy`: it is rebuilding, or is first in line.
 * `empty`: it cannot rebuild without a snapshot.
 */
type TurnAnswer = 'intact' | 'yielding' | 'busy' | 'empty';

export type RebuildFrame =
  | { readonly type: 'rebuild-request'; readonly round: number }
  | { readonly type: 'rebuild-answer'; readonly round: number; readonly answer: TurnAnswer };

export type DamageMessage =
  | ({ readonly type: 'damaged' } & StateDamage)
  | (RebuildFrame & { readonly from: string })
  | { readonly type: 'poll' }
  | { readonly type: 'stop'; readonly record: DamageRecord };

/** The current condition of this server. */
export interface LocalCondition {
  readonly storage: string;
  /** The stored state contains all that the server knew to be committed when it started. */
  readonly isCaughtUp: boolean;
  /** The state ends before the log begins. */
  readonly needsSnapshot: boolean;
  readonly isLogWounded: boolean;
  /** The log starts at entry 1, so that it can rebuild the state. */
  readonly isLogComplete: boolean;
  readonly otherVoters: readonly string[];
}

export interface DamageOptions {
  readonly node: string;
  /** The damage that was not healed before this start. */
  readonly records: readonly DamageRecord[];
  readonly condition: () => LocalCondition;
  /** Reports and stores a record. For a healed state, it also removes the old files. */
  readonly save: (record: DamageRecord, done: () => void) => void;
  readonly raft: () => ActorRef<RaftRequest, RaftAnswer>;
  /** Best-effort delivery. */
  readonly toServer: (server: string, frame: RebuildFrame) => void;
  readonly nameOf: (node: string) => string;
}

const POLL_MS = 1_000;
const TRANSFER_MS = 2_000;
/** A disk that damages every new state must not keep its server restarting. */
const REBUILD_PAUSE_MS = 3_600_000;
/** Most rebuilds have their snapshot by then, and log no warning. */
const SNAPSHOT_WAIT_MS = 30_000;
const LINES_PER_MINUTE = 1;

export function createDamageActor(
  options: DamageOptions,
): (context: ActorContext<DamageMessage>) => Actor<DamageMessage> {
  return (context) => new DamageActor(options, context);
}

class DamageActor implements Actor<DamageMessage> {
  readonly #options: DamageOptions;
  readonly #context: ActorContext<DamageMessage>;
  readonly #waitingLog: Pick<Log, 'warn'>;
  readonly #unhealed: Map<DamagedPart, DamageRecord>;
  readonly #startedMs: number;
  /** Only answers to the same request count together, since each may be outdated by the next. */
  #round: { readonly id: number; readonly answers: Map<string, TurnAnswer> } | null = null;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #isStopping = false;

  constructor(options: DamageOptions, context: ActorContext<DamageMessage>) {
    this.#options = options;
    this.#context = context;
    this.#startedMs = context.clock.monotonic();
    this.#waitingLog = rateLimited(context.log, context.clock, LINES_PER_MINUTE);
    this.#unhealed = new Map(options.records.map((record) => [record.part, record]));
    if (this.#unhealed.size > 0) context.after(0, { type: 'poll' });
  }

  receive(message: DamageMessage): void {
    switch (message.type) {
      case 'damaged':
        return this.#onDamage(message);
      case 'poll':
        return this.#poll();
      case 'rebuild-request':
        return this.#options.toServer(message.from, {
          type: 'rebuild-answer',
          round: message.round,
          answer: this.#answerTo(message.from),
        });
      case 'rebuild-answer':
        return this.#onAnswer(message);
      case 'stop':
        throw new CodedError(
          'storage-failed',
          `${damageText(message.record)}. The next start verifies it, and rebuilds it if it can`,
        );
    }
  }

  /** The damage to the state that is in use. */
  get #damage(): DamageRecord | undefined {
    const record = this.#unhealed.get('state');
    return record?.storage === this.#options.condition().storage ? record : undefined;
  }

  #onDamage({ cause, foundBy }: StateDamage): void {
    if (this.#damage !== undefined) return;
    const { clock, log, self } = this.#context;
    const { storage } = this.#options.condition();
    const record: DamageRecord = { part: 'state', cause, foundMs: clock.now(), isHealed: false, storage };
    const isPolling = this.#unhealed.size > 0;
    this.#unhealed.set('state', record);
    log.error(`${damageText(record)}. Check the disk`, { foundBy });
    this.#options.raft().send({ type: 'transfer' });
    this.#options.save(record, () => {
      if (!isPolling) self.send({ type: 'poll' });
    });
  }

  #poll(): void {
    const { isCaughtUp, isLogWounded, needsSnapshot } = this.#options.condition();
    if (!isLogWounded) this.#heal('log');
    if (this.#damage !== undefined) this.#requestTurn(this.#damage);
    else if (isCaughtUp) this.#heal('state');
    else if (needsSnapshot && this.#context.clock.monotonic() - this.#startedMs >= SNAPSHOT_WAIT_MS)
      this.#waitingLog.warn(
        `the state's rebuild is waiting for a snapshot. If all servers report this, none has an intact copy: ${RESTORE_REMEDY}`,
      );
    if (this.#unhealed.size > 0) this.#context.after(POLL_MS, { type: 'poll' });
  }

  #heal(part: DamagedPart): void {
    const record = this.#unhealed.get(part);
    if (record === undefined) return;
    this.#unhealed.delete(part);
    if (part === 'state') this.#pausedUntilMs = this.#context.clock.monotonic() + REBUILD_PAUSE_MS;
    const healed = { ...record, isHealed: true };
    this.#options.save(healed, () => this.#context.log.info(damageText(healed)));
  }

  #requestTurn(record: DamageRecord): void {
    if (this.#isStopping) return;
    const { otherVoters } = this.#options.condition();
    const obstacle = this.#round && this.#obstacle(this.#round.answers);
    if (obstacle !== null) this.#waitingLog.warn(`${damageText(record)}, and ${obstacle}`);
    const round = { id: this.#context.clock.now(), answers: new Map<string, TurnAnswer>() };
    this.#round = round;
    for (const voter of otherVoters) this.#options.toServer(voter, { type: 'rebuild-request', round: round.id });
    if (otherVoters.length === 0 && this.#obstacle(round.answers) === null) this.#stop(record);
  }

  #answerTo(server: string): TurnAnswer {
    const { isCaughtUp, isLogWounded, needsSnapshot } = this.#options.condition();
    if (needsSnapshot) return 'empty';
    if (this.#isStopping || !isCaughtUp || isLogWounded) return 'busy';
    if (this.#damage === undefined) return 'intact';
    if (this.#options.node < server && !this.#isPaused) return 'busy';
    // That server may have granted this one the turn before it found its own damage.
    this.#round?.answers.set(server, 'busy');
    return 'yielding';
  }

  #onAnswer({ from, round, answer }: Extract<DamageMessage, { type: 'rebuild-answer' }>): void {
    const record = this.#damage;
    if (record === undefined || this.#isStopping || round !== this.#round?.id) return;
    const { answers } = this.#round;
    if (answers.has(from)) return;
    // In every round, because a waiting server can be elected again.
    if (answer === 'intact' && ![...answers.values()].includes('intact'))
      this.#options.raft().send({ type: 'transfer', to: from });
    answers.set(from, answer);
    if (this.#obstacle(answers) === null) this.#stop(record);
  }

  get #isPaused(): boolean {
    return this.#context.clock.monotonic() < this.#pausedUntilMs;
  }

  /** Returns why this server may not rebuild its state now, or null if it may. */
  #obstacle(answers: ReadonlyMap<string, TurnAnswer>): string | null {
    const { otherVoters, isLogComplete } = this.#options.condition();
    const hasIntact = [...answers.values()].includes('intact');
    // Only an intact server sends a snapshot.
    const rebuilding: readonly TurnAnswer[] = hasIntact ? ['busy', 'empty'] : ['busy'];
    const awaited = otherVoters.filter((voter) => rebuilding.includes(answers.get(voter) ?? 'busy'));
    if (awaited.length > 0)
      return `its rebuild waits for ${awaited.map(this.#options.nameOf).join(' and ')} to be reachable and intact`;
    if (!isLogComplete && !hasIntact) return `no server has an intact copy: ${RESTORE_REMEDY}`;
    return this.#isPaused ? 'its rebuild waits until an hour after the previous one' : null;
  }

  #stop(record: DamageRecord): void {
    this.#isStopping = true;
    this.#context.ask(this.#options.raft(), { type: 'transfer' }, TRANSFER_MS, () => ({ type: 'stop', record }));
  }
}
