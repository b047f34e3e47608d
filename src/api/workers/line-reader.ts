/** Splits a worker's stream into lines. It pauses after the first line, until that line has been answered. */
import { CodedError } from '../../base/errors.ts';
import { LARGE_BODY_BYTES_MAX } from '../json.ts';
import type { LineChannel } from '../request.ts';
import { readLaterLine } from './read-call.ts';
import type { StreamSession } from './stream-session.ts';

const NEWLINE = 0x0a;

export class LineReader {
  readonly #channel: LineChannel;
  #session: StreamSession | null = null;
  /** Lines and events that arrive after the first line but before `passTo`. */
  readonly #backlog: ((session: StreamSession) => void)[] = [];
  /** Null once the first line has arrived. */
  #onFirst: ((line: Uint8Array) => void) | null = null;
  #onNoFirst: ((error: unknown) => void) | null = null;
  #parts: Uint8Array[] = [];
  #partBytes = 0;
  #hasFailed = false;

  constructor(channel: LineChannel) {
    this.#channel = channel;
  }

  /** Starts reading. */
  first(): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      this.#onFirst = resolve;
      this.#onNoFirst = reject;
      this.#listen(this.#channel);
    });
  }

  #listen(channel: LineChannel): void {
    channel.listen({
      onData: (chunk) => this.#read(chunk, channel.isSocket),
      onEnd: () => {
        this.#read(new Uint8Array(0), true);
        this.#onNoFirst?.(new CodedError('invalid', 'the body is empty: write a JSON object on each line'));
        this.#pass((session) => session.close());
      },
      onShutdown: () => {
        this.#onNoFirst?.(new CodedError('stopped', 'this server is shutting down: try another one'));
        this.#pass((session) => session.close());
      },
      onDrain: () => this.#session?.drained(),
      onClose: () => this.#fail(new CodedError('conflict', 'the worker has closed its connection')),
    });
  }

  passTo(session: StreamSession): void {
    this.#session = session;
    for (const deliver of this.#backlog.splice(0)) deliver(session);
    this.#channel.resume();
  }

  #pass(deliver: (session: StreamSession) => void): void {
    if (this.#session === null) this.#backlog.push(deliver);
    else deliver(this.#session);
  }

  #fail(error: unknown): void {
    this.#hasFailed = true;
    this.#onNoFirst?.(error);
    this.#pass((session) => session.fail(error));
  }

  /** With `isWhole`, the chunk's last line needs no newline. */
  #read(chunk: Uint8Array, isWhole: boolean): void {
    if (this.#hasFailed) return;
    try {
      let from = 0;
      for (let to = chunk.indexOf(NEWLINE); to !== -1; to = chunk.indexOf(NEWLINE, from)) {
        this.#onLine(this.#takeLine(chunk.subarray(from, to)));
        from = to + 1;
      }
      if (from < chunk.byteLength) this.#keep(chunk.subarray(from));
      if (isWhole && this.#partBytes > 0) this.#onLine(this.#takeLine(new Uint8Array(0)));
    } catch (error) {
      this.#fail(error);
    }
  }

  #onLine(bytes: Uint8Array): void {
    if (bytes.byteLength === 0) return;
    if (this.#onFirst === null) {
      const line = readLaterLine(bytes);
      return this.#pass((session) => session.receive(line));
    }
    this.#channel.pause();
    this.#onFirst(bytes);
    // The promise would keep the line's buffer alive.
    this.#onFirst = null;
    this.#onNoFirst = null;
  }

  #takeLine(last: Uint8Array): Uint8Array {
    if (this.#partBytes === 0) return last;
    const line = Buffer.concat([...this.#parts, last]);
    this.#parts = [];
    this.#partBytes = 0;
    return line;
  }

  #keep(part: Uint8Array): void {
    this.#parts.push(part);
    this.#partBytes += part.byteLength;
    if (this.#partBytes > LARGE_BODY_BYTES_MAX)
      throw new CodedError('too-large', `a line exceeds ${LARGE_BODY_BYTES_MAX} bytes`);
  }
}
