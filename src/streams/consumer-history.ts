/** What this leader has seen of a job's consumer. It outlives readers, and explains later why something is missing. */
import type { ConsumerInfo } from '@nats-io/jetstream';
import type { StreamPosition } from '../jobs/runs/stream-cursor.ts';

/** A message that was seen waiting for the job's consumer. */
export interface BacklogSample extends StreamPosition {
  readonly subject: string;
}

export class ConsumerHistory {
  /** If the reader finds one of these messages missing, it was purged or deleted. */
  samples: readonly BacklogSample[] = [];
  /** The end of the stream when the consumer last had a backlog. */
  backlogEnd: StreamPosition | undefined;
  /** The stream was deleted while a pull was waiting for more messages. */
  wasDrained = false;
  /** The stream was replaced, and no reader has opened it since. */
  isReplaced = false;
  loggedWarnings: readonly string[] = [];
  #last: { readonly info: ConsumerInfo; readonly atMs: number } | undefined;
  #activeMs = 0;
  #missingMs: number | undefined;

  /** `askedMs` is when the request was sent. */
  notePresent(info: ConsumerInfo, askedMs: number): void {
    const last = this.#last;
    if (info.num_waiting > 0) this.noteActive(askedMs);
    else if (last && last.info.delivered.consumer_seq < info.delivered.consumer_seq) this.noteActive(last.atMs);
    this.#last = { info, atMs: askedMs };
    this.#missingMs = undefined;
  }

  noteOpened(info: ConsumerInfo, askedMs: number): void {
    this.notePresent(info, askedMs);
    this.wasDrained = false;
    this.isReplaced = false;
  }

  noteActive(atMs: number): void {
    this.#activeMs = Math.max(this.#activeMs, atMs);
  }

  noteMissing(nowMs: number): void {
    this.#missingMs ??= nowMs;
  }

  /** Sequence numbers now refer to other messages. */
  noteReplaced(): void {
    this.samples = [];
    this.backlogEnd = undefined;
    this.isReplaced = true;
  }

  /** Whether the missing consumer's `inactive_threshold` could have elapsed. `recorded` is what a new leader knows. */
  mayHaveExpired(recorded: { readonly inactiveMs: number; readonly activeMs: number }, nowMs: number): boolean {
    const inactiveMs = this.#last === undefined ? recorded.inactiveMs : inactiveMsOf(this.#last.info.config);
    return inactiveMs > 0 && (this.#missingMs ?? nowMs) - (this.#activeMs || recorded.activeMs) >= inactiveMs;
  }
}

/** 0 if the consumer never expires. */
export function inactiveMsOf(config: { readonly inactive_threshold?: number } | undefined): number {
  return Math.ceil((config?.inactive_threshold ?? 0) / 1e6);
}
