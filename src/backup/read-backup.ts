/** Reads and verifies a backup as a stream. */
import { createHash } from 'node:crypto';
import { pipeline, Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { CodedError } from '../base/errors.ts';
import { isPartial, PARTIAL_BACKUP_MESSAGE } from '../scheduler/state/model/meta-fields.ts';
import { decodeRow } from '../scheduler/state/model/row-bytes.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../scheduler/state/model/rows.ts';
import { type BackupEnd, type BackupItem, type BackupRow, readItem } from './backup-format.ts';

/** Far longer than any line of a valid backup. */
export const LINE_BYTES_MAX = 64 * 1024 * 1024;
const NEWLINE = 0x0a;

/** Yields items in batches. Throws `invalid` on any problem; checksum and counts are verified only at the end. */
export async function* readBackup(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<readonly BackupItem[]> {
  const hash = createHash('sha256');
  const seen = { rows: 0, outputs: 0, missing: 0 };
  let hasHead = false;
  let isEnded = false;
  for await (const lines of linesOf(decompressed(bytes))) {
    const items: BackupItem[] = [];
    for (const line of lines) {
      const item = readItem(line.toString('utf8'));
      if (!hasHead && item?.type !== 'head') throw notABackup();
      if (item === undefined || isEnded || (hasHead && item.type === 'head')) throw damaged();
      hasHead = true;
      if (item.type === 'end') {
        isEnded = true;
        check(item.end, { ...seen, sha256: hash.digest('hex') });
      } else {
        hash.update(line).update('\n');
        if (item.type === 'row') seen.rows += 1;
        else if (item.type === 'output') seen[item.output.bytes === null ? 'missing' : 'outputs'] += 1;
        if (item.type === 'row') checkWhole(item.row);
      }
      items.push(item);
    }
    yield items;
  }
  if (!hasHead) throw notABackup();
  if (!isEnded) throw truncated();
}

function check(written: BackupEnd, found: BackupEnd): void {
  const isRight = (['rows', 'outputs', 'missing', 'sha256'] as const).every((name) => written[name] === found[name]);
  if (!isRight) throw damaged();
}

/** A backup from before 0.9.0 may hold an unfinished restore. */
function checkWhole({ key, value }: BackupRow): void {
  if (key === keys.meta && isPartial(decodeRow<MetaRow>(Buffer.from(value))))
    throw new CodedError('invalid', PARTIAL_BACKUP_MESSAGE);
}

const notABackup = () => new CodedError('invalid', 'it is not a Carillon backup');
const damaged = (cause?: unknown) =>
  new CodedError('invalid', 'it is damaged or was changed: its content does not match its checksum', { cause });
const truncated = (cause?: unknown) =>
  new CodedError('invalid', 'it is cut off: its end is missing, as after a copy that was interrupted', { cause });

/** Also accepts a file that is already decompressed. */
async function* decompressed(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const source = bytes[Symbol.asyncIterator]();
  try {
    const first = await source.next();
    if (first.done === true || first.value.length === 0) throw new CodedError('invalid', 'it is empty');
    const all = { [Symbol.asyncIterator]: () => startingWith(first.value, source) };
    if (first.value[0] === 0x1f) yield* gunzipped(all);
    else yield* all;
  } finally {
    await source.return?.();
  }
}

async function* startingWith(
  first: Uint8Array,
  rest: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array, undefined> {
  yield first;
  for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
  return undefined;
}

async function* gunzipped(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const gunzip = createGunzip();
  pipeline(Readable.from(bytes), gunzip, () => {
    // The loop below receives the error.
  });
  try {
    for await (const chunk of gunzip) yield chunk as Buffer;
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === 'Z_BUF_ERROR') throw truncated(cause);
    throw code?.startsWith('Z_') === true ? damaged(cause) : cause;
  }
}

async function* linesOf(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Buffer[]> {
  let parts: Buffer[] = [];
  let waiting = 0;
  for await (const bytesRead of bytes) {
    const chunk = Buffer.from(bytesRead.buffer, bytesRead.byteOffset, bytesRead.byteLength);
    const lines: Buffer[] = [];
    let from = 0;
    for (let to = chunk.indexOf(NEWLINE); to >= 0; to = chunk.indexOf(NEWLINE, from)) {
      const end = chunk.subarray(from, to);
      lines.push(parts.length === 0 ? end : Buffer.concat([...parts, end]));
      parts = [];
      waiting = 0;
      from = to + 1;
    }
    if (from < chunk.length) {
      parts.push(chunk.subarray(from));
      waiting += chunk.length - from;
      if (waiting > LINE_BYTES_MAX) throw notABackup();
    }
    if (lines.length > 0) yield lines;
  }
  if (waiting > 0) yield [Buffer.concat(parts)];
}
