/** Sends finishes to the leader in bounded batches, and resends each with backoff until it is acknowledged. */
import type { Finish, FromNode } from '../protocol.ts';
import { splitResult } from './result-parts.ts';

/** Initial and maximum resend delay, with exponential backoff. */
export const RESEND = { resendMs: 2_000, resendMsMax: 30_000 } as const;
/** Minimum interval between scans for finishes to resend. */
const RESEND_SCAN_MS = 100;
const MESSAGE_FINISHES_MAX = 200;
const MESSAGE_BYTES_MAX = 256 * 1024;
/** Messages per burst. The rest follow with the next acknowledgement or tick. */
const BURST_MESSAGES = 5;

export interface FinishSenderOptions {
  readonly node: string;
  readonly boot: number;
  readonly leader: () => string | null;
  readonly toLeader: (leader: string, message: FromNode) => void;
}

interface Entry {
  readonly finish: Finish;
  /** The node that the attempt was assigned to: the sender, or a worker that it hosts. */
  readonly assignee: string;
  nextMs: number;
  delayMs: number;
}

export class FinishSender {
  readonly #options: FinishSenderOptions;
  readonly #entries = new Map<string, Entry>();
  /** The entries to send next. Kept apart, since thousands of others may await their acknowledgement. */
  readonly #due = new Map<string, Entry>();
  /** No sent entry is due again before this time. */
  #resendMs = Number.POSITIVE_INFINITY;

  constructor(options: FinishSenderOptions) {
    this.#options = options;
  }

  has(execution: string): boolean {
    return this.#entries.has(execution);
  }

  /** Makes the finish due, also if it was sent before. */
  add(finish: Finish, assignee = this.#options.node): void {
    const delayMs = this.#entries.get(finish.execution)?.delayMs ?? RESEND.resendMs;
    const entry = { finish, assignee, nextMs: 0, delayMs };
    this.#entries.set(finish.execution, entry);
    this.#due.set(finish.execution, entry);
  }

  delete(execution: string): void {
    this.#entries.delete(execution);
    this.#due.delete(execution);
  }

  /** Makes all finishes due, for a new leader. */
  restart(): void {
    for (const entry of this.#entries.values()) Object.assign(entry, { nextMs: 0, delayMs: RESEND.resendMs });
    this.#resendMs = 0;
  }

  send(nowMs: number): void {
    const { node, boot, toLeader } = this.#options;
    const leader = this.#options.leader();
    if (leader === null) return;
    if (nowMs >= this.#resendMs) this.#queueResends(nowMs);
    for (let message = 0; message < BURST_MESSAGES; message += 1) {
      const finishes = this.#takeDue(nowMs).map((entry) => {
        const { finish, parts } = splitResult(entry.finish);
        for (const part of parts) toLeader(leader, { type: 'result-part', node: entry.assignee, boot, part });
        return finish;
      });
      if (finishes.length === 0) return;
      toLeader(leader, { type: 'finish', node, boot, finishes });
    }
  }

  #queueResends(nowMs: number): void {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const entry of this.#entries.values()) {
      if (entry.nextMs <= nowMs) this.#due.set(entry.finish.execution, entry);
      else nextMs = Math.min(nextMs, entry.nextMs);
    }
    this.#resendMs = Math.max(nextMs, nowMs + RESEND_SCAN_MS);
  }

  /** Returns one message's worth of due finishes (at least one if any is due) and marks them as sent. */
  #takeDue(nowMs: number): readonly Entry[] {
    const due: Entry[] = [];
    let bytes = 0;
    for (const entry of this.#due.values()) {
      bytes += approximateBytes(entry.finish);
      if (due.length === MESSAGE_FINISHES_MAX || (due.length > 0 && bytes > MESSAGE_BYTES_MAX)) break;
      due.push(entry);
    }
    for (const entry of due) {
      entry.nextMs = nowMs + entry.delayMs;
      entry.delayMs = Math.min(2 * entry.delayMs, RESEND.resendMsMax);
      this.#resendMs = Math.min(this.#resendMs, entry.nextMs);
      this.#due.delete(entry.finish.execution);
    }
    return due;
  }
}

/** Estimates the JSON size without serializing. Control characters expand sixfold but are rare in output. */
export function approximateBytes({ execution, reason, outputTail, result, error, fingerprint }: Finish): number {
  const textLength = outputTail.length + (error?.length ?? 0) + (fingerprint?.length ?? 0);
  return 256 + execution.length + reason.length + 2 * textLength + (result?.length ?? 0);
}
