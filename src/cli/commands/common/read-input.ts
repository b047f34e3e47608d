/** Reads a user's file, standard input or a download, up to the limit for its kind. */
import { closeSync, openSync, readSync } from 'node:fs';
import { CodedError, READ_ERRORS } from '../../../base/errors.ts';
import { decodeText } from '../../../base/text/decode.ts';
import { type InputKind, InputMeter } from './input-limits.ts';

const CHUNK_BYTES = 65_536;
const EMPTY_PIPE_WAIT_MS = 5;

/** `file` is `-` for standard input. `what` precedes it in errors. Files that share a meter share its limit. */
export function readText(file: string, what: string, limit: InputKind | InputMeter): string {
  const subject = `${what} ${file}`;
  try {
    return decodeText(readBytes(file === '-' ? 0 : file, subject, limit), subject);
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    const { code } = cause as NodeJS.ErrnoException;
    throw new CodedError('invalid', `${subject}: ${READ_ERRORS.get(code) ?? String(code)}`, { cause });
  }
}

/** Stops at the limit, because a pipe or device has no size and may never end. */
export function readBytes(file: string | 0, subject: string, limit: InputKind | InputMeter): Buffer {
  const meter = limit instanceof InputMeter ? limit : new InputMeter(limit);
  const descriptor = file === 0 ? file : openSync(file, 'r');
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  const chunks: Buffer[] = [];
  try {
    for (;;) {
      const chunk = buffer.subarray(0, readWaiting(descriptor, buffer));
      if (chunk.length === 0) return Buffer.concat(chunks);
      meter.require(chunk, subject);
      chunks.push(Buffer.from(chunk));
    }
  } finally {
    if (file !== 0) closeSync(descriptor);
  }
}

/** A pipe may be non-blocking, because `process.stdin` or another process has made it so. */
function readWaiting(descriptor: number, buffer: Buffer): number {
  for (;;)
    try {
      return readSync(descriptor, buffer);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, EMPTY_PIPE_WAIT_MS);
    }
}

export async function readBody({ body }: Pick<Response, 'body'>, subject: string, kind: InputKind): Promise<Buffer> {
  const meter = new InputMeter(kind);
  const chunks: Uint8Array[] = [];
  for await (const chunk of body ?? []) {
    meter.require(chunk, subject);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
