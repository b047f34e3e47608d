/** Turns the raw output of attempts into text. `OutputText` decodes chunks without splitting a character. */

import { stripVTControlCharacters } from 'node:util';
import { continuationBytes, decodeOutput, unfinishedBytes } from '../../base/text/decode.ts';
import type { StreamName } from '../../executors/streams.ts';
import { exceptionMessage } from '../../jobs/runs/exception-message.ts';
import { type FailedAttempt, failureCause } from '../../jobs/runs/failure-cause.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { timeLimitOf } from '../../jobs/stored-wording.ts';
import { shorten } from '../json.ts';

const NO_BYTES = new Uint8Array(0);

export class OutputText {
  next: number;
  /** The leading bytes of an incomplete character. */
  #partial: Uint8Array = NO_BYTES;

  constructor(from: number) {
    this.next = from;
  }

  /** The offset at which a client resumes after reading everything emitted so far. */
  get read(): number {
    return this.next - this.#partial.length;
  }

  /** Skips bytes that were already seen. `isLast` flushes an incomplete character. */
  take(from: number, bytes: Uint8Array, isLast = false, stream: StreamName = 'both'): readonly (Gap | OutputPiece)[] {
    const pieces: (Gap | OutputPiece)[] = [];
    let fresh = bytes.subarray(Math.max(0, this.next - from));
    if (from > this.next) {
      const cut = continuationBytes(fresh);
      pieces.push({ type: 'gap', offset: this.read, bytes: from + cut - this.read });
      this.#partial = NO_BYTES;
      this.next = from + cut;
      fresh = fresh.subarray(cut);
    }
    const all = this.#partial.length === 0 ? fresh : Buffer.concat([this.#partial, fresh]);
    const offset = this.read;
    const whole = isLast ? all.length : all.length - unfinishedBytes(all);
    this.next += fresh.length;
    this.#partial = all.slice(whole);
    if (whole > 0) pieces.push({ type: 'output', stream, offset, text: decodeOutput(all.subarray(0, whole)) });
    return pieces;
  }
}

interface Printed {
  readonly execution: string;
  readonly node_name: string;
  readonly text: string;
}

/** An unterminated line is flushed once it exceeds this length. */
const LINE_MAX = 64 * 1024;

/** Formats a run's output for people. With several nodes, each line is prefixed with its node. */
export class OutputLines {
  readonly #isShared: boolean;
  /** The unterminated line of each attempt, if there are several nodes. */
  readonly #partial = new Map<string, string>();
  /** The attempt that wrote last, and whether it ended with a newline. */
  #last = { execution: '', isEnded: true };

  constructor(isShared: boolean) {
    this.#isShared = isShared;
  }

  /** Output from a single node is unchanged, except that each attempt starts on a new line. */
  take({ execution, node_name: node, text }: Printed): string {
    if (!this.#isShared) {
      const isCut = execution !== this.#last.execution && !this.#last.isEnded;
      this.#last = { execution, isEnded: text.endsWith('\n') };
      return isCut ? `\n${text}` : text;
    }
    const lines = ((this.#partial.get(execution) ?? '') + text).split('\n');
    const last = lines.pop() ?? '';
    const isLong = last.length > LINE_MAX;
    this.#partial.set(execution, isLong ? '' : last);
    return [...lines, ...(isLong ? [last] : [])].map((line) => `${node} | ${line}\n`).join('');
  }

  /** Flushes the unterminated line of a finished attempt. */
  rest({ execution, node_name: node }: Omit<Printed, 'text'>): string {
    const partial = this.#partial.get(execution) ?? '';
    this.#partial.delete(execution);
    return partial === '' ? '' : `${node} | ${partial}\n`;
  }
}

export function gapText({ bytes }: { readonly bytes: number }): string {
  return `${bytes} bytes of output are missing`;
}

/** Execution fields, as they appear in responses. */
export interface Ended {
  /** Null while the attempt is active. */
  readonly outcome?: unknown;
  readonly reason?: unknown;
}

/**
 * Appends the failure reason as a last line, because Dkron clients look only at the output. The line is not stored, and
 * `output_bytes` does not include it.
 */
export function withEndingLine(output: string, ended: Ended): string {
  const line = endingLine(ended);
  const separator = line === '' || output === '' || output.endsWith('\n') ? '' : '\n';
  return `${output}${separator}${line}`;
}

export function withoutEndingLine(output: string, ended: Ended): string {
  const line = endingLine(ended);
  return output.endsWith(line) ? output.slice(0, output.length - line.length) : output;
}

/** Returns '' for an active or successful attempt. */
export function endingLine({ outcome, reason }: Ended): string {
  if (typeof outcome !== 'string' || outcome === 'succeeded') return '';
  const why = typeof reason === 'string' ? reason : '';
  const limit = timeLimitOf(why);
  if (limit?.detail === '') return `timed out after ${formatDuration(limit.limitMs)}\n`;
  if (why === '') return `${outcome}\n`;
  return outcome === 'failed' ? `${why}\n` : `${outcome}: ${why}\n`;
}

/** The response fields that quote the output of an attempt that did not succeed. There are none without output. */
export function writeErrorLines(attempt?: FailedAttempt | null): {
  last_line?: string;
  exception?: string;
  error_line?: string;
} {
  const last = lastLine(attempt?.outputTail ?? '');
  if (!attempt || last === '') return {};
  const thrown =
    attempt.state === 'failed' ? exceptionMessage(stripVTControlCharacters(attempt.outputTail), true) : undefined;
  const line = failureCause(attempt, attempt).line ?? thrown;
  return {
    last_line: last,
    ...(thrown !== undefined && { exception: lastLine(thrown) }),
    error_line: lastLine(line ?? '') || last,
  };
}

/** Returns the last non-empty line without colour codes. A redrawn line (a progress bar) yields its final state. */
export function lastLine(output: string): string {
  // Scan backwards: run lists call this for many outputs.
  for (let end = output.length; end > 0;) {
    const start = output.lastIndexOf('\n', end - 1) + 1;
    const line = stripVTControlCharacters(output.slice(start, end)).trimEnd();
    if (line !== '') return shorten(line.slice(line.lastIndexOf('\r') + 1).trim(), LAST_LINE_MAX);
    end = start - 1;
  }
  return '';
}

const LAST_LINE_MAX = 300;

export type OutputPiece = {
  readonly type: 'output';
  /** `out` or `err` for a job with `streams: split`. */
  readonly stream: StreamName;
  /** Byte offset within the attempt's whole output. */
  readonly offset: number;
  readonly text: string;
};

export type Gap = { readonly type: 'gap'; readonly offset: number; readonly bytes: number };
