/**
 * Reads a snapshot of the durable state as backup items, throttled to leave disk and CPU time for other work.
 *
 *   snapshot ──► head ──► rows, page by page ──► attempt outputs, if requested
 */

import { createHash } from 'node:crypto';
import { pipeline, Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import { type Clock, pauseOn } from '../base/clock.ts';
import { CodedError } from '../base/errors.ts';
import { HASH_KEY } from '../scheduler/state/core/overlay.ts';
import { isPartial } from '../scheduler/state/model/meta-fields.ts';
import { decodeRow, metaForBackup } from '../scheduler/state/model/row-bytes.ts';
import { keys, prefixOf } from '../scheduler/state/model/row-keys.ts';
import { KIND_NAMES, ROW_KINDS } from '../scheduler/state/model/row-kinds.ts';
import type { AttemptRow, MetaRow } from '../scheduler/state/model/rows.ts';
import type { RunRow } from '../scheduler/state/model/run-row.ts';
import { RowSum } from '../scheduler/storage/row-sum.ts';
import { scanPage, scanPages } from '../store/async-storage.ts';
import { endOfPrefix, type Row, type StorageSnapshot } from '../store/storage.ts';
import { type BackupHead, type BackupItem, type BackupOutput, writeItem } from './backup-format.ts';

export interface BackupScope {
  /** Only what can be imported into another cluster: no history, tokens or secrets. */
  readonly isJobsOnly: boolean;
  /** Include full outputs. The rows hold only the last 4 KiB. */
  readonly hasOutputs: boolean;
}

export interface StateSource extends BackupScope, Pick<BackupHead, 'uuid' | 'version'> {
  /** The snapshot is always closed, even on failure. */
  readonly takeSnapshot: (starts: readonly string[]) => StorageSnapshot;
  /** Null turns the throttle off. */
  readonly clock: Clock | null;
  /** Returns undefined if no server has the output. */
  readonly readOutput: (execution: string) => Promise<Uint8Array | undefined>;
}

/** Key prefixes, in key order. */
const ALL_ROWS = [''];
const JOBS_ONLY = KIND_NAMES.filter((kind) => ROW_KINDS[kind].backup === 'jobs-only')
  .map(prefixOf)
  .sort();
const WITH_ATTEMPTS = [prefixOf('execution'), prefixOf('run')];
const PAGE = { limit: 200, enoughBytes: 512 * 1024 } as const;
const OUTPUT_CONCURRENCY = 8;
/** The throttle's rate. A 1 GB backup then takes about a minute, and uses a quarter of a CPU core. */
const BYTES_PER_MS = 16 * 1024;

export async function* stateItems(source: StateSource): AsyncGenerator<readonly BackupItem[]> {
  const { isJobsOnly, hasOutputs } = source;
  const throttle = source.clock && new Throttle(source.clock);
  const prefixes = isJobsOnly ? JOBS_ONLY : ALL_ROWS;
  const snapshot = source.takeSnapshot([...prefixes, ...WITH_ATTEMPTS]);
  try {
    const head = await readHead(snapshot, source);
    yield [{ type: 'head', head }];
    const sum = new RowSum();
    for (const prefix of prefixes) {
      for await (const rows of pagesOf(snapshot, prefix)) {
        const kept = rows.filter(({ key }) => key !== HASH_KEY);
        sum.add(rows);
        yield kept.map(({ key, value }) => ({
          type: 'row',
          row: { key, value: key === keys.meta ? metaForBackup(value) : textOf(value) },
        }));
        await throttle?.rest(rows.reduce((bytes, { value }) => bytes + value.length, 0));
      }
    }
    const damage = isJobsOnly ? null : sum.damage(head.index);
    if (damage !== null) {
      snapshot.reportDamage?.(damage);
      throw damage;
    }
    if (!hasOutputs) return;
    for (const prefix of WITH_ATTEMPTS)
      for await (const rows of pagesOf(snapshot, prefix)) {
        for await (const outputs of readOutputs(source, rows)) {
          yield outputs.map((output) => ({ type: 'output', output }));
          await throttle?.rest(outputs.reduce((bytes, output) => bytes + (output.bytes?.length ?? 0), 0));
        }
      }
  } finally {
    snapshot.close();
  }
}

/** A backup taken during a restore would be incomplete. */
export function refusePartial(meta: Pick<MetaRow, 'restoring'>): void {
  if (isPartial(meta))
    throw new CodedError('conflict', 'a backup is being restored here: take another one once that is done');
}

async function readHead(snapshot: StorageSnapshot, source: StateSource): Promise<BackupHead> {
  const { isJobsOnly, hasOutputs, uuid, version } = source;
  const read = async (key: string) => (await scanPage(snapshot, { ...PAGE, from: key, to: `${key}\0` }))[0]?.value;
  const [meta, hash] = [await read(keys.meta), await read(HASH_KEY)];
  if (meta === undefined || hash === undefined) throw new CodedError('no-leader', 'this server has no state yet');
  const row = decodeRow<MetaRow>(meta);
  refusePartial(row);
  const { cluster, appliedIndex: index, loggedMs, featureLevel } = row;
  const rowHash = Number(textOf(hash));
  const origin = { cluster, uuid, index, loggedMs, rowHash, featureLevel, version };
  return { format: 1, dataFormat: 2, ...origin, isJobsOnly, hasOutputs };
}

/** Reads the full output of each attempt whose row holds only the end of it, a few at a time. */
async function* readOutputs(source: StateSource, rows: readonly Row[]): AsyncGenerator<readonly BackupOutput[]> {
  const executions = rows
    .map(({ value }) => decodeRow<AttemptRow | RunRow>(value))
    .flatMap((row) => (row.type === 'run' ? (row.attempt ?? []) : row))
    .filter(({ storedBytes, outputTail }) => storedBytes > Buffer.byteLength(outputTail))
    .map(({ id }) => id);
  for (let from = 0; from < executions.length; from += OUTPUT_CONCURRENCY) {
    const some = executions.slice(from, from + OUTPUT_CONCURRENCY);
    yield await Promise.all(
      some.map(async (execution) => ({ execution, bytes: (await source.readOutput(execution)) ?? null })),
    );
  }
}

function pagesOf(snapshot: StorageSnapshot, prefix: string): AsyncIterable<readonly Row[]> {
  return scanPages(snapshot, { ...PAGE, from: prefix, to: endOfPrefix(prefix) });
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8');
}

export class Throttle {
  readonly #clock: Clock;
  #dueMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sleeps for the time that `bytes` take at the rate limit. */
  async rest(bytes: number): Promise<void> {
    const nowMs = this.#clock.monotonic();
    this.#dueMs = Math.max(nowMs, this.#dueMs) + bytes / BYTES_PER_MS;
    const restMs = this.#dueMs - nowMs;
    if (restMs >= 1) await pauseOn(this.#clock, restMs);
  }
}

/** Twice as fast as the default level 6, for files 10% larger. */
const GZIP_LEVEL = 3;

/** Gzips `items` and an end item. An error from `items` fails the stream, so a partial file never looks complete. */
export async function* packBackup(items: AsyncIterable<readonly BackupItem[]>): AsyncGenerator<Uint8Array> {
  const gzip = createGzip({ level: GZIP_LEVEL, chunkSize: 64 * 1024 });
  pipeline(Readable.from(encodeItems(items), { highWaterMark: 1 }), gzip, () => {
    // The loop below receives the error.
  });
  for await (const chunk of gzip) yield chunk as Buffer;
}

async function* encodeItems(items: AsyncIterable<readonly BackupItem[]>): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  const seen = { rows: 0, outputs: 0, missing: 0 };
  for await (const batch of items) {
    for (const item of batch) {
      if (item.type === 'row') seen.rows += 1;
      else if (item.type === 'output') seen[item.output.bytes === null ? 'missing' : 'outputs'] += 1;
    }
    const text = Buffer.from(batch.map(writeItem).join(''));
    hash.update(text);
    if (text.length > 0) yield text;
  }
  yield Buffer.from(writeItem({ type: 'end', end: { ...seen, sha256: hash.digest('hex') } }));
}
