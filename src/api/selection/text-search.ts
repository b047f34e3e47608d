/** Finds a selector's text in one run: first in the run's row, then in its attempts, and last in their stored output. */

import type { Clock } from '../../base/clock.ts';
import { decodeOutput } from '../../base/text/decode.ts';
import { type Excerpt, type TextMatcher, textMatcher } from '../../base/text/text-matcher.ts';
import { FINISH_TAIL_BYTES } from '../../executors/results/finishes.ts';
import { attemptView } from '../../scheduler/state/model/reader.ts';
import type { AttemptRow } from '../../scheduler/state/model/rows.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { withStoredResult } from '../../scheduler/state/model/stored-result.ts';
import { endingLine } from '../runs/output-text.ts';
import { keyOf, type Visibility } from '../runs/run-fields.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { TEXT_FIELDS } from './schemas.ts';

export interface ScanSources {
  readonly reader: DiskReader;
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Reads stored output, and queries the other servers for up to `forMs`. */
  readonly readOutput: (execution: string, forMs: number) => Promise<Uint8Array | undefined>;
}

export interface TextHit {
  readonly field: (typeof TEXT_FIELDS)[number];
  readonly attempt?: number;
  readonly excerpt: Excerpt;
}

/** A shorter text, such as an order number, would match the random digits of trace contexts by chance. */
const SPAN_ID_LENGTH = 16;
const OUTPUT_WAIT_MS = 500;
/** While a server is down, each expired output costs a full wait. After this many, only local output of the job is read. */
const TIMEOUTS_MAX = 3;

export class TextSearch {
  skippedPayloads = 0;
  partialOutputs = 0;
  /** See `ScanCursor`. */
  timeouts = 0;
  readonly #sources: ScanSources;
  readonly #match: TextMatcher;
  readonly #visible: Visibility;
  readonly #searchesTraces: boolean;

  constructor(sources: ScanSources, text: string, visible: Visibility) {
    this.#sources = sources;
    this.#match = textMatcher(text);
    this.#visible = visible;
    this.#searchesTraces = text.length >= SPAN_ID_LENGTH;
  }

  inRequest(row: RunRow): TextHit | undefined {
    let hit =
      this.#find('key', keyOf(row)) ??
      this.#find('concurrency_key', row.line) ??
      this.#find('payload', this.#visible.payload(row)) ??
      this.#find('schedule_key', row.schedule);
    for (const [name, value] of Object.entries(row.options?.headers ?? {}))
      if (this.#searchesTraces || name.toLowerCase() !== 'traceparent')
        hit ??= this.#find('header', `${name}: ${this.#visible.header(name, value)}`);
    if (hit === undefined && row.change?.storedPayload !== undefined) this.skippedPayloads += 1;
    return hit;
  }

  async inAttempt(row: RunRow, attempt: AttemptRow): Promise<TextHit | undefined> {
    const { id, state, reason, outputTail, outputBytes, storedBytes } = attempt;
    // Responses show an error in both forms, which differ for a timeout.
    const inRows =
      this.#find('error', endingLine({ outcome: state, reason }) + reason) ??
      this.#find('output', outputTail) ??
      this.#inResult(row, attempt);
    if (inRows !== undefined || outputBytes <= Math.min(FINISH_TAIL_BYTES, Buffer.byteLength(outputTail)))
      return inRows;
    const stored = storedBytes === 0 ? undefined : await this.#readOutput(id);
    const hit = this.#find('output', stored && decodeOutput(stored));
    if (hit === undefined && (stored?.length ?? 0) < outputBytes) this.partialOutputs += 1;
    return hit;
  }

  #inResult(row: RunRow, attempt: AttemptRow): TextHit | undefined {
    const { result } = withStoredResult(this.#sources.reader, row, attemptView(row, attempt));
    return result === null ? undefined : this.#find('result', this.#visible.result(result));
  }

  async #readOutput(execution: string): Promise<Uint8Array | undefined> {
    const { clock, readOutput } = this.#sources;
    if (this.timeouts >= TIMEOUTS_MAX) return readOutput(execution, 0);
    const askedMs = clock.monotonic();
    const bytes = await readOutput(execution, OUTPUT_WAIT_MS);
    // A timer may fire slightly early.
    if (bytes === undefined && clock.monotonic() - askedMs > 0.9 * OUTPUT_WAIT_MS) this.timeouts += 1;
    return bytes;
  }

  #find(field: TextHit['field'], text: string | undefined): TextHit | undefined {
    const excerpt = text ? this.#match(text) : undefined;
    return excerpt && { field, excerpt };
  }
}
