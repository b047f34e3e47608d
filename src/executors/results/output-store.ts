/**
 * Stores the tail (last part) of each attempt's output on a server, outside the replicated state. Rows:
 *
 *   meta/<execution>                        { version, uid, storedAtMs, totalBytes, crc, chunks: 1 }
 *   bytes/<execution>/000000                the tail
 *   order/<uid>/<stored at>/<execution>     nothing; oldest first, for the byte budget of the job
 *   job/<uid>                               { version, bytes }
 */
import { crc32Of } from '../../base/hash.ts';
import type { Storage, Write } from '../../store/storage.ts';

/** One row for each job that has tails here. */
export const JOB_PREFIX = 'job/';
export const ORDER_PREFIX = 'order/';
export const OUTPUT_PREFIX = 'bytes/';
const ROW_VERSION = 1;

interface Meta {
  readonly totalBytes: number;
  readonly crc: number;
}

/** Returns the stored tail, or undefined if it is missing or corrupt. */
export function readOutput(storage: Storage, execution: string): Uint8Array | undefined {
  const meta = readRow<Meta>(storage, metaKey(execution));
  const bytes = meta === undefined ? undefined : storage.get(bytesKey(execution));
  if (meta === undefined || bytes === undefined) return undefined;
  return bytes.length === meta.totalBytes && crc32Of(bytes) === meta.crc ? bytes : undefined;
}

export function hasOutput(storage: Storage, execution: string): boolean {
  return storage.get(metaKey(execution)) !== undefined;
}

/** Extracts the job's uid from an attempt ID: `<uid>-<cause and key>-<target ordinal>-<attempt>`. */
export function uidOfAttempt(execution: string): string {
  return execution.split('-').slice(0, -3).join('-');
}

export function jobOutputBytes(storage: Storage, uid: string): number {
  return readRow<{ readonly bytes: number }>(storage, JOB_PREFIX + uid)?.bytes ?? 0;
}

export function putJobOutputBytes(uid: string, bytes: number): Write {
  return bytes <= 0 ? { type: 'delete', key: JOB_PREFIX + uid } : putRow(JOB_PREFIX + uid, { bytes });
}

export function putOutput(execution: string, bytes: Uint8Array, storedAtMs: number): readonly Write[] {
  const uid = uidOfAttempt(execution);
  const meta = { uid, storedAtMs, totalBytes: bytes.length, crc: crc32Of(bytes), chunks: 1 };
  const orderKey = `${orderPrefix(uid)}${String(storedAtMs).padStart(15, '0')}/${execution}`;
  return [
    putRow(metaKey(execution), meta),
    { type: 'put', key: orderKey, value: new Uint8Array(0) },
    { type: 'put', key: bytesKey(execution), value: bytes },
  ];
}

/** Prefix of the rows that list a job's stored tails, oldest first. */
export function orderPrefix(uid: string): string {
  return `${ORDER_PREFIX}${uid}/`;
}

export function partsOfOrderKey(orderKey: string): { readonly execution: string; readonly storedAtMs: number } {
  const [, , storedAt, execution = ''] = orderKey.split('/');
  return { execution, storedAtMs: Number(storedAt) };
}

/** Returns the writes that delete the tail of an `order/` row, and the number of bytes freed. */
export function deleteOutput(storage: Storage, orderKey: string): { writes: readonly Write[]; freedBytes: number } {
  const execution = orderKey.slice(orderKey.lastIndexOf('/') + 1);
  const writes = [orderKey, metaKey(execution), bytesKey(execution)].map((key) => ({ type: 'delete', key }) as const);
  return { writes, freedBytes: readRow<Meta>(storage, metaKey(execution))?.totalBytes ?? 0 };
}

/** Returns the writes that give the tail of an `order/` row its new ID, and date it no later than `nowMs`. */
export function moveOutput(
  storage: Storage,
  orderKey: string,
  renamed: (execution: string) => string,
  nowMs: number,
): readonly Write[] {
  const { execution, storedAtMs } = partsOfOrderKey(orderKey);
  const isMoved = storedAtMs > nowMs || renamed(execution) !== execution;
  const bytes = isMoved ? readOutput(storage, execution) : undefined;
  if (bytes === undefined) return [];
  return [
    ...deleteOutput(storage, orderKey).writes,
    ...putOutput(renamed(execution), bytes, Math.min(storedAtMs, nowMs)),
  ];
}

function metaKey(execution: string): string {
  return `meta/${execution}`;
}

function bytesKey(execution: string): string {
  return `${OUTPUT_PREFIX}${execution}/000000`;
}

function putRow(key: string, content: object): Write {
  return { type: 'put', key, value: Buffer.from(JSON.stringify({ version: ROW_VERSION, ...content })) };
}

function readRow<Content>(storage: Storage, key: string): Content | undefined {
  const value = storage.get(key);
  try {
    return value && (JSON.parse(Buffer.from(value).toString('utf8')) as Content);
  } catch {
    // A corrupt row counts as missing, like a corrupt tail.
    return undefined;
  }
}
