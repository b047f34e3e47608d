/**
 * Records the progress of deliveries in the notifications' rows, oldest first. A new leader therefore repeats only the
 * latest deliveries of a job, and in order. One entry is in flight at a time, since it changes the rows' keys.
 */

import type { Timer } from '../../base/clock.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX, type Command } from '../state/model/command.ts';
import type { MessageRow } from '../state/model/notification-rows.ts';
import type { Leader } from './leader.ts';
import { isAppended } from './proposals.ts';

export type DeliveryResult = Extract<Command, { type: 'settle-messages' }>['settled'][number];

export interface DeliveryResultsOptions<Pending> {
  readonly state: State;
  readonly leader: Pick<Leader, 'nowMs' | 'propose' | 'after'>;
  readonly takeResult: (pending: Pending) => DeliveryResult;
}

/** Results are batched into one entry for this long. */
const SETTLE_MS = 20;
const REFUSED_MS = 1_000;
/** An entry whose `apply` fails has no events. Repeating one that was only slow does no harm. */
const UNCONFIRMED_MS = 30_000;

export class DeliveryResults<Pending extends { readonly sequence: number }> {
  readonly #options: DeliveryResultsOptions<Pending>;
  readonly #changed = new Set<Pending>();
  readonly #proposed = new Map<string, { result: DeliveryResult; readonly row: MessageRow }>();
  /** The last key of the entry in flight. */
  #awaited = '';
  #timer: Timer | undefined;

  constructor(options: DeliveryResultsOptions<Pending>) {
    this.#options = options;
  }

  /** Also finds a row that has just moved, before the event with its new key arrives. */
  rowOf(key: string): MessageRow | undefined {
    const row = this.#proposed.get(key)?.row ?? this.#options.state.get(key);
    return row?.type === 'message' ? row : undefined;
  }

  record(pending: Pending): void {
    this.#changed.add(pending);
    if (this.#timer === undefined) this.#proposeAfter(SETTLE_MS);
  }

  onSettled(key: string): void {
    if (this.#proposed.delete(key) && key === this.#awaited)
      this.#proposeAfter(this.#changed.size < COMMAND_ITEMS_MAX ? SETTLE_MS : 0);
  }

  #proposeAfter(delayMs: number, limit: number = COMMAND_ITEMS_MAX): void {
    this.#timer?.cancel();
    this.#timer = this.#options.leader.after(delayMs, () => this.#propose(limit));
  }

  #propose(limit: number): void {
    const { leader } = this.#options;
    this.#timer = undefined;
    if (this.#proposed.size === 0) this.#fillBatch();
    const batch = [...this.#proposed.values()].slice(0, limit);
    const last = batch.at(-1);
    if (last === undefined) return;
    this.#awaited = last.result.key;
    this.#proposeAfter(UNCONFIRMED_MS);
    const settled = batch.map(({ result }) => result);
    leader.propose({ type: 'settle-messages', nowMs: leader.nowMs, settled }, (outcome) => {
      if (isAppended(outcome)) return;
      const isTooLarge =
        outcome.type === 'answer' && outcome.answer.type === 'refused' && outcome.answer.code === 'too-large';
      if (!isTooLarge) return this.#proposeAfter(REFUSED_MS);
      // An oversized result is recorded as unknown.
      if (batch.length === 1) last.result = { ...last.result, undelivered: null };
      this.#proposeAfter(SETTLE_MS, Math.ceil(batch.length / 2));
    });
  }

  #fillBatch(): void {
    for (const pending of [...this.#changed].sort((left, right) => left.sequence - right.sequence)) {
      if (this.#proposed.size === COMMAND_ITEMS_MAX) return;
      this.#changed.delete(pending);
      const result = this.#options.takeResult(pending);
      const row = this.rowOf(result.key);
      if (row !== undefined) this.#proposed.set(result.key, { result, row });
    }
  }
}
