/** Copies a container's log to the run's output, resuming after a disconnect without repeating any text. */

import { messageOf } from '../../../base/errors.ts';
import { retryWhileUnavailable } from './system-kubernetes-api.ts';

export class ContainerLog {
  /** Opens the log from a timestamp, or from the start if it is empty. Each line starts with its timestamp. */
  readonly #open: (after: string) => AsyncIterable<string>;
  readonly #write: (text: string) => void;
  readonly #signal: AbortSignal;
  #read: LogPosition = { time: '', length: 0 };
  #reading: Promise<void> | undefined;
  #isWhole = false;

  constructor(open: (after: string) => AsyncIterable<string>, write: (text: string) => void, signal: AbortSignal) {
    this.#open = open;
    this.#write = write;
    this.#signal = signal;
  }

  /** Call periodically. Resumes after a disconnect and once after the exit. Resolves when the stream ends. */
  async follow(isRunning: boolean): Promise<void> {
    if (this.#isWhole && !isRunning) return;
    this.#reading ??= retryWhileUnavailable(this.#signal, () => this.#copy()).then(
      () => {
        this.#reading = undefined;
        this.#isWhole = !isRunning;
      },
      // An unreadable log does not fail the work and is not requested again.
      (error) => {
        if (!this.#signal.aborted) this.#write(`carillon: the log cannot be read: ${messageOf(error)}\n`);
      },
    );
    await this.#reading;
  }

  async #copy(): Promise<void> {
    const lines = new TimedLines(this.#read);
    for await (const text of this.#open(this.#read.time)) {
      this.#write(lines.read(text));
      this.#read = lines.place;
    }
  }
}

/** A log position: `length` characters into the line with timestamp `time`. */
interface LogPosition {
  readonly time: string;
  readonly length: number;
}

/** Matches a Kubernetes timestamp such as `2026-12-21T03:00:00.123456789Z `. */
const TIME = /^(\d{4}-\S+) /;
const TIME_LENGTH_MAX = 40;

/** Strips timestamps from lines and skips the text up to `from`, which has already been read. */
export class TimedLines {
  readonly #from: LogPosition;
  place: LogPosition;
  /** Characters of the current line that have already been read. */
  #known = 0;
  #isWithinLine = false;
  /** The buffered start of a line whose timestamp is incomplete. */
  #rest = '';

  constructor(from: LogPosition) {
    this.#from = from;
    this.place = from;
  }

  read(text: string): string {
    const lines = `${this.#rest}${text}`.split(/(?<=\n)/);
    this.#rest = '';
    return lines.map((line) => this.#readLine(line)).join('');
  }

  #readLine(line: string): string {
    const isWhole = line.endsWith('\n');
    const [head = '', time] = (!this.#isWithinLine && TIME.exec(line)) || [];
    if (!this.#isWithinLine && time === undefined && !isWhole && line.length < TIME_LENGTH_MAX) {
      this.#rest = line;
      return '';
    }
    if (!this.#isWithinLine) this.#begin(time);
    this.#isWithinLine = !isWhole;
    const text = line.slice(head.length);
    const found = text.slice(this.#known);
    this.#known = Math.max(0, this.#known - text.length);
    this.place = { ...this.place, length: this.place.length + found.length };
    return found;
  }

  /** A line without a timestamp is a message from Kubernetes itself. */
  #begin(time = ''): void {
    const { time: fromTime, length } = this.#from;
    this.#known = time === '' || time > fromTime ? 0 : time === fromTime ? length : Number.POSITIVE_INFINITY;
    if (time > fromTime) this.place = { time, length: 0 };
  }
}
