/**
 * Extracts messages from a program's stdout. A message is a line with a JSON object of one of the types below.
 * Everything else is passed through immediately as output.
 *
 *   {"type": "progress", "percent": 40, "text": "table orders"}
 *   {"type": "output", "text": "copied 3 tables"}
 *   {"type": "result", "value": {"tables": 3}}
 *   {"type": "error", "text": "no such customer", "retry": false}
 */
import { compactJson, membersOf } from '../../base/json/json-parts.ts';
import { tryParseJson } from '../../base/json/try-parse.ts';
import { REASON_CHARACTERS_MAX, type RetryHint } from '../../jobs/execution.ts';
import { progressOf, progressText, type WorkProgress } from '../../jobs/runs/progress.ts';
import { delayWarnings, RETRY_HINT_SYNTAX, readRetryHint } from '../../jobs/runs/retry.ts';
import { warningLines } from '../attempt-failure.ts';
import type { Ending } from '../executor.ts';
import { type KeptResult, keepResult, NO_RESULT, omittedResult } from '../result-limits.ts';

/** Longer lines are always treated as output. */
const LINE_BYTES_MAX = 2 * 1024 * 1024;
/** Recognises an overlong result line by its start. */
const LONG_RESULT = /^\{\s*"type"\s*:\s*"result"/;
const LONG_RESULT_BYTES = 100;
const LINE_END = 10;
const BRACE = 123;

interface Message {
  readonly type?: unknown;
  readonly text?: unknown;
  readonly percent?: unknown;
  readonly retry?: unknown;
}

export class ProgramMessages {
  readonly #write: (bytes: Uint8Array) => void;
  readonly #onProgress: (progress: WorkProgress) => void;
  #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;
  #isMidLine = false;
  #result: KeptResult = NO_RESULT;
  #error = '';
  #retryInMs: RetryHint | undefined;

  constructor(write: (bytes: Uint8Array) => void, onProgress: (progress: WorkProgress) => void) {
    this.#write = write;
    this.#onProgress = onProgress;
  }

  take(bytes: Uint8Array): void {
    let passFrom = 0;
    for (let from = 0; from < bytes.length;) {
      const end = bytes.indexOf(LINE_END, from);
      const to = end < 0 ? bytes.length : end + 1;
      const isBuffered = this.#bufferedBytes > 0 || (!this.#isMidLine && bytes[from] === BRACE);
      if (isBuffered) {
        if (from > passFrom) this.#write(bytes.subarray(passFrom, from));
        this.#buffer(bytes.subarray(from, to), end >= 0);
        passFrom = to;
      }
      this.#isMidLine = end < 0;
      from = to;
    }
    if (passFrom < bytes.length) this.#write(bytes.subarray(passFrom));
  }

  /** Returns what the program reported about its outcome. Call once its output has ended. */
  end(hasSucceeded: boolean): Partial<Ending> {
    // The last line may lack a newline.
    if (this.#bufferedBytes > 0) {
      this.#buffer(new Uint8Array(0), true);
      this.#isMidLine = false;
    }
    const retryInMs = this.#retryInMs;
    const retry = retryInMs === undefined ? {} : { retryInMs };
    if (this.#error !== '') return { outcome: 'failed', reason: this.#error, ...retry };
    if (!hasSucceeded) return {};
    const { note, why: _why, ...kept } = this.#result;
    if (note !== '') this.#writeLine(this.#isMidLine ? `\n${note}` : note);
    return kept;
  }

  #buffer(bytes: Uint8Array, isWhole: boolean): void {
    this.#buffered.push(bytes);
    this.#bufferedBytes += bytes.length;
    if (!isWhole && this.#bufferedBytes <= LINE_BYTES_MAX) return;
    const line = Buffer.concat(this.#buffered);
    this.#buffered = [];
    this.#bufferedBytes = 0;
    if (!isWhole && LONG_RESULT.test(line.toString('latin1', 0, LONG_RESULT_BYTES))) {
      this.#result = omittedResult('result too large', `its line has more than ${LINE_BYTES_MAX} bytes`);
    }
    if (!isWhole || !this.#handle(messageIn(line), line)) this.#write(line);
  }

  /** Returns false if the line is not a known message. */
  #handle({ type, text, percent, retry }: Message, line: Buffer): boolean {
    switch (type) {
      case 'progress': {
        const progress = progressOf(percent, textOf(text));
        this.#onProgress(progress);
        this.#writeLine(progressText({ ...progress, text: textOf(text) }));
        return true;
      }
      case 'output':
        this.#writeLine(textOf(text));
        return true;
      case 'result':
        // Keep the original text, because parsing would round large numbers.
        this.#result = keepResult(() => compactJson(membersOf(line.toString()).get('value') ?? 'null'));
        return true;
      case 'error':
        this.#writeLine(textOf(text));
        this.#error = textOf(text).trim().slice(0, REASON_CHARACTERS_MAX) || 'error';
        this.#retryInMs = readRetryHint(retry);
        if (retry !== undefined && this.#retryInMs === undefined)
          this.#writeLine(`carillon: retry must be ${RETRY_HINT_SYNTAX}`);
        this.#writeLine(warningLines(delayWarnings('retry', retry)));
        return true;
      default:
        return false;
    }
  }

  #writeLine(text: string): void {
    if (text !== '') this.#write(Buffer.from(text.endsWith('\n') ? text : `${text}\n`));
  }
}

/** Returns an empty object if the line is not JSON. */
function messageIn(line: Buffer): Message {
  // The line starts with a brace, so it is an object.
  return tryParseJson<Message>(line.toString()) ?? {};
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : value === undefined ? '' : JSON.stringify(value);
}
