/** Splits attempts to start, and their results (`Finish`), into bounded batches. Buffers results for the log. */

import { textLengthOf } from '../executors/alike-order.ts';
import type { AttemptOrder } from '../executors/protocol.ts';
import { contextOf } from '../executors/run-context.ts';
import type { Finish } from '../jobs/execution.ts';
import { uidOfAttempt } from '../jobs/ids.ts';
import { withError } from '../jobs/runs/fingerprint.ts';
import { withReasonCode } from '../jobs/runs/reason-code.ts';
import { FINISHES_MAX } from '../scheduler/state/model/command.ts';

export const EXECUTES_PER_MESSAGE = 200;
export const ACKNOWLEDGES_PER_MESSAGE = 2_000;
/** Well below the NATS payload limit of 1 MiB. A single item is always much smaller. */
const EXECUTE_BYTES_PER_MESSAGE = 256 * 1024;
const FINISH_BYTES_PER_COMMAND = 256 * 1024;

export function add<Item>(lists: Map<string, Item[]>, key: string, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

export function chunks<Item>(items: readonly Item[], size: number): (readonly Item[])[] {
  const parts: (readonly Item[])[] = [];
  for (let start = 0; start < items.length; start += size) parts.push(items.slice(start, start + size));
  return parts;
}

export function executeBatches(orders: readonly AttemptOrder[]): readonly (readonly AttemptOrder[])[] {
  const size = (full: AttemptOrder) => {
    const { config, secrets, input = '', checkpoint = '', alike = [] } = full;
    const ownBytes = 600 + 3 * (input.length + checkpoint.length);
    const alikeBytes = alike.reduce((bytes, order) => bytes + 70 + 3 * textLengthOf(order), 0);
    return ownBytes + alikeBytes + Buffer.byteLength(JSON.stringify([config, secrets, contextOf(full)]));
  };
  return batches(orders, size, { countMax: EXECUTES_PER_MESSAGE, bytesMax: EXECUTE_BYTES_PER_MESSAGE });
}

function finishBatches(finishes: Iterable<Finish>): readonly (readonly Finish[])[] {
  // A result is compact JSON, so escaping can at most double it.
  const size = ({ outputTail, result, reason, error = '', fingerprint = '' }: Finish) =>
    400 +
    escapedBytesMax(outputTail) +
    2 * Buffer.byteLength(result ?? '') +
    escapedBytesMax(reason + error + fingerprint);
  return batches(finishes, size, { countMax: FINISHES_MAX, bytesMax: FINISH_BYTES_PER_COMMAND });
}

function batches<Item>(
  items: Iterable<Item>,
  sizeOf: (item: Item) => number,
  { countMax, bytesMax }: { readonly countMax: number; readonly bytesMax: number },
): Item[][] {
  const parts: Item[][] = [];
  let bytes = 0;
  for (const item of items) {
    const size = sizeOf(item);
    const last = parts.at(-1);
    if (last === undefined || last.length === countMax || bytes + size > bytesMax) {
      parts.push([item]);
      bytes = size;
    } else {
      last.push(item);
      bytes += size;
    }
  }
  return parts;
}

/** Control characters and lone surrogates, which JSON may write as `\uXXXX`. */
const LONG_ESCAPE = /[^\t\n\r -\ud7ff\ue000-\u{10ffff}]/gu;

/** An upper bound for a text's size in JSON. */
function escapedBytesMax(text: string): number {
  return text === '' ? 0 : Buffer.byteLength(text) + text.length + 4 * (text.match(LONG_ESCAPE)?.length ?? 0);
}

/** Maximum number of finishes waiting to be proposed. Further ones are dropped, and their nodes resend them. */
const WAITING_MAX = 20_000;
/** The history of further jobs may overstate their running runs. */
const COUNTED_JOBS_MAX = 100;

/** Deduplicates the results of attempts on their way into the log, and remembers which node reported each. */
export class PendingFinishes {
  readonly #waiting = new Map<string, Finish>();
  /** By job uid, oldest first: finishes that `drain` omits until they are released. */
  readonly #held = new Map<string, { readonly sinceMs: number; readonly finishes: Finish[] }>();
  #heldCount = 0;
  /** The node that reported each waiting or proposed finish, or null if the leader created the finish. */
  readonly #reporters = new Map<string, string | null>();
  /** The number of waiting finishes by job uid. */
  readonly byJob = new Map<string, number>();

  get waiting(): number {
    return this.#waiting.size;
  }

  get held(): number {
    return this.#heldCount;
  }

  get heldSinceMs(): number | undefined {
    return this.#held.values().next().value?.sinceMs;
  }

  /** Whether the attempt's result is on its way into the log. */
  has(execution: string): boolean {
    return this.#reporters.has(execution);
  }

  take(node: string | null, finish: Finish, heldSinceMs?: number): void {
    if (this.has(finish.execution) || this.waiting + this.held >= WAITING_MAX) return;
    this.#reporters.set(finish.execution, node);
    const uid = uidOfAttempt(finish.execution);
    if (uid !== undefined && heldSinceMs !== undefined) {
      const held = this.#held.get(uid) ?? { sinceMs: heldSinceMs, finishes: [] };
      held.finishes.push(finish);
      this.#held.set(uid, held);
      this.#heldCount += 1;
      return;
    }
    // A job's status follows the result recorded last, so a failure must not overtake an earlier success.
    if (uid !== undefined) this.#release(uid);
    this.#add(uid, finish);
  }

  /** Releases the jobs whose finishes have been held since `latestMs` or longer. */
  releaseHeld(latestMs = Number.POSITIVE_INFINITY): void {
    for (const [uid, { sinceMs }] of this.#held) {
      if (sinceMs > latestMs) return;
      this.#release(uid);
    }
  }

  #release(uid: string): void {
    const held = this.#held.get(uid)?.finishes;
    if (held === undefined) return;
    this.#held.delete(uid);
    this.#heldCount -= held.length;
    for (const finish of held) this.#add(uid, finish);
  }

  #add(uid: string | undefined, finish: Finish): void {
    this.#waiting.set(finish.execution, withError(withReasonCode(finish)));
    if (uid !== undefined && (this.byJob.size < COUNTED_JOBS_MAX || this.byJob.has(uid)))
      this.byJob.set(uid, (this.byJob.get(uid) ?? 0) + 1);
  }

  /** Removes the waiting finishes and proposes them in batches, one per command. */
  drain(propose: (finishes: readonly Finish[]) => void): void {
    const batches = finishBatches(this.#waiting.values());
    this.#waiting.clear();
    for (const finishes of batches) propose(finishes);
    // Only now, because gathered requests are proposed just before the first batch.
    this.byJob.clear();
  }

  /** Marks a finish as applied. Returns the node to acknowledge it to. */
  applied(execution: string): string | null {
    const node = this.#reporters.get(execution) ?? null;
    this.#reporters.delete(execution);
    return node;
  }

  /** Forgets finishes whose proposal failed. Their nodes will resend them. */
  notAppended(finishes: readonly Finish[]): void {
    for (const { execution } of finishes) this.#reporters.delete(execution);
  }

  clear(): void {
    this.#held.clear();
    this.#heldCount = 0;
    this.#waiting.clear();
    this.#reporters.clear();
    this.byJob.clear();
  }
}
