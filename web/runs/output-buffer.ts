/** Buffers the streamed output of one attempt as lines. */
import { PLAIN, plainText, segmentsOf, type TextStyle } from './ansi.ts';

export interface OutputLine {
  readonly number: number;
  /** Includes escape sequences. */
  readonly raw: string;
  /** Without escape sequences, for searching. */
  readonly text: string;
  /** The style carried over from the previous line. */
  readonly style: TextStyle;
  /** Set if the line is a placeholder for output that the server did not keep. */
  readonly missingBytes?: number;
}

export interface OutputSnapshot {
  readonly lines: readonly OutputLine[];
  /** The number of characters dropped from the start to limit memory use. */
  readonly droppedCharacters: number;
}

/** Per attempt. */
const CHARACTERS_MAX = 32_000_000;
/** An unterminated line is broken once it exceeds this length. */
const LINE_MAX = 1_000_000;

export class OutputBuffer {
  #lines: OutputLine[] = [];
  #partial = '';
  #style = PLAIN;
  #count = 0;
  #characters = 0;
  #dropped = 0;

  add(text: string): void {
    const lines = (this.#partial + text).split('\n');
    this.#partial = withoutOverwritten(lines.pop() ?? '');
    for (const line of lines) this.#push(withoutOverwritten(line.replace(/\r$/, '')));
    if (this.#partial.length > LINE_MAX) this.#endLine();
    this.#trim();
  }

  miss(bytes: number): void {
    if (this.#partial !== '') this.#endLine();
    this.#lines.push({ number: 0, raw: '', text: '', style: PLAIN, missingBytes: bytes });
  }

  /** Returns a snapshot that later output does not change. */
  get now(): OutputSnapshot {
    const lines = [...this.#lines];
    if (this.#partial !== '') lines.push(this.#lineOf(this.#partial));
    return { lines, droppedCharacters: this.#dropped };
  }

  #endLine(): void {
    this.#push(this.#partial);
    this.#partial = '';
  }

  #push(raw: string): void {
    this.#lines.push(this.#lineOf(raw));
    this.#count += 1;
    this.#characters += raw.length + 1;
    if (raw.includes('\u001b')) this.#style = segmentsOf(raw, this.#style).end;
  }

  #lineOf(raw: string): OutputLine {
    return { number: this.#count + 1, raw, text: plainText(raw), style: this.#style };
  }

  /** Drops a tenth of the limit at a time, so that trimming is rare. */
  #trim(): void {
    if (this.#characters <= CHARACTERS_MAX) return;
    let [at, gone] = [0, 0];
    while (at < this.#lines.length && gone < CHARACTERS_MAX / 10) gone += (this.#lines[at++]?.raw.length ?? 0) + 1;
    this.#lines = this.#lines.slice(at);
    this.#characters -= gone;
    this.#dropped += gone;
  }
}

/** Keeps only the text after the last carriage return, as for a progress bar. A trailing CR may be half of a CRLF. */
function withoutOverwritten(line: string): string {
  return line.slice(line.lastIndexOf('\r', line.length - 2) + 1);
}
