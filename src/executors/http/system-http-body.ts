/** Reads an HTTP job's response body: decompresses it, and matches its start against `expectBody`. */

import type { IncomingMessage } from 'node:http';
import { type Context, createContext, Script } from 'node:vm';
import { createBrotliDecompress, createGunzip, createInflate } from 'node:zlib';
import type { Pattern } from '../../jobs/options/go-regexp.ts';

export interface BodyReader {
  readonly onBytes: (bytes: Buffer) => void;
  readonly onEnd: () => void;
  /** Called if decompression fails. Connection errors are reported on the request instead. */
  readonly onUnreadable: (error: Error) => void;
}

export function readBody(response: IncomingMessage, { onBytes, onEnd, onUnreadable }: BodyReader): void {
  const decompressor = DECOMPRESSORS.get(response.headers['content-encoding']?.toLowerCase() ?? '')?.();
  if (decompressor === undefined) {
    response.on('data', onBytes).on('end', onEnd);
    return;
  }
  let isEmpty = true;
  response.once('data', () => {
    isEmpty = false;
  });
  // A response without a body, such as one to HEAD, may still declare an encoding.
  decompressor.on('error', (error) => (isEmpty ? onEnd() : onUnreadable(error)));
  response.pipe(decompressor).on('data', onBytes).on('end', onEnd);
}

/** Like Go, we request only gzip by default. A job may request the others. */
const DECOMPRESSORS = new Map([
  ['gzip', createGunzip],
  ['x-gzip', createGunzip],
  ['deflate', createInflate],
  ['br', createBrotliDecompress],
]);

/** Keeps the start of a body for pattern matching and discards the rest. */
export class BodyStart {
  readonly #bytesMax: number;
  readonly #parts: Uint8Array[] = [];
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  write(bytes: Uint8Array): void {
    const freeBytes = this.#bytesMax - this.#bytes;
    if (freeBytes <= 0) return;
    // Copy a truncated chunk so that the rest of it can be freed.
    const part = bytes.length <= freeBytes ? bytes : Uint8Array.from(bytes.subarray(0, freeBytes));
    this.#parts.push(part);
    this.#bytes += part.length;
  }

  /** Omits a truncated final character. */
  text(): string {
    const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
    return decoder.decode(Buffer.concat(this.#parts), { stream: true });
  }
}

export const BODY_START_BYTES = 64 * 1024;

/** Timeout for a match. It runs on the node's own thread, where catastrophic backtracking would block heartbeats. */
const MATCH_MS = 50;

const script = new Script('new RegExp(source, flags).test(body)');
/** Shared, because each context costs a millisecond and its own heap. Jobs pass only strings into it. */
let realm: Context | undefined;

/** Returns whether the body matches, or `too-slow` if matching was aborted. */
export function matchesBody(pattern: Pattern, body: string): boolean | 'too-slow' {
  realm ??= createContext({ source: '', flags: '', body: '' });
  Object.assign(realm, pattern, { body });
  try {
    return match(realm);
  } finally {
    realm['body'] = '';
  }
}

/** The timeout is wall-clock time, so retry if the process was mostly waiting for a CPU. */
function match(context: Context): boolean | 'too-slow' {
  const began = process.cpuUsage();
  for (;;) {
    try {
      return script.runInContext(context, { timeout: MATCH_MS }) === true;
    } catch (error) {
      const { user, system } = process.cpuUsage(began);
      const hasHadItsTime = user + system > (1_000 * MATCH_MS) / 2;
      // An expression too large for the engine is also reported as too slow.
      if (hasHadItsTime || (error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') return 'too-slow';
    }
  }
}
