/**
 * The node's local store, which survives a restart. It holds a start record for each running attempt, each finish
 * (report of how an attempt ended) until the leader acknowledges it, and each tail (last part of an output) until the
 * servers have it. Rows are written up to 100 ms late, or never if they are obsolete by then.
 *
 *  started/<execution>   { version, fence, startedAtMs, job, run, item? }   while the attempt runs
 *  outbox/<execution>    { version, finish }                                written as the start record is deleted
 *  tail/<execution>      bytes                                              only if the finish lacks part of it
 */
import { CodedError } from '../../base/errors.ts';
import { failsCrc, withCrc } from '../../base/json/checked-json.ts';
import { tryParseJson } from '../../base/json/try-parse.ts';
import { scanPages } from '../../store/async-storage.ts';
import { endOfPrefix, type PutWrite, type Storage } from '../../store/storage.ts';
import type { AttemptOrder, Finish } from '../protocol.ts';

export interface StartRecord {
  readonly execution: string;
  readonly fence: number;
  /** Null if the row was corrupt and only the attempt ID is known. */
  readonly startedAtMs: number | null;
  readonly job: string;
  readonly run: string;
  /** Set for remote work, so that the node can resume it after a restart. Its secrets are encrypted. */
  readonly item?: AttemptOrder;
}

export interface NodeStoreState {
  /** The start records of attempts without a result. Unless they can be resumed, they are lost. */
  readonly marks: readonly StartRecord[];
  readonly finishes: readonly Finish[];
}

const ROW_VERSION = 1;
const SCAN_ROWS = 1_000;

export const startRecordKey = (execution: string): string => `started/${execution}`;
export const finishKey = (execution: string): string => `outbox/${execution}`;
export const tailKey = (execution: string): string => `tail/${execution}`;
export const attemptOfKey = (key: string): string => key.slice(key.indexOf('/') + 1);

export function putStartRecord({ execution, ...rest }: StartRecord): PutWrite {
  return new LazyPut(startRecordKey(execution), rest);
}

export function putFinish(finish: Finish): PutWrite {
  return new LazyPut(finishKey(finish.execution), { finish });
}

/** Encodes its row on first use, since most rows are obsolete before they are written. */
class LazyPut implements PutWrite {
  readonly type = 'put';
  readonly key: string;
  readonly #content: object;
  #bytes: Uint8Array | undefined;

  constructor(key: string, content: object) {
    this.key = key;
    this.#content = content;
  }

  get value(): Uint8Array {
    this.#bytes ??= encode(this.#content);
    return this.#bytes;
  }
}

/**
 * Reads the whole store before the executor actor is created. A corrupt row counts as an attempt without a result,
 * because refusing to start would lose all the other results too.
 */
export async function openNodeStore(storage: Storage): Promise<NodeStoreState> {
  const finishes: Finish[] = [];
  const marks: StartRecord[] = [];
  for (const { execution, content } of await readAll<{ finish: Finish }>(storage, finishKey(''))) {
    if (content?.finish?.execution === execution) finishes.push(content.finish);
    else marks.push(corruptStartRecord(execution));
  }
  const finished = new Set([...finishes, ...marks].map(({ execution }) => execution));
  for (const { execution, content } of await readAll<StartRecord>(storage, startRecordKey(''))) {
    if (finished.has(execution)) continue;
    const isWhole = content?.run !== undefined && (content.item?.execution ?? execution) === execution;
    marks.push(isWhole ? { ...(content as StartRecord), execution } : corruptStartRecord(execution));
  }
  return { marks, finishes };
}

function corruptStartRecord(execution: string): StartRecord {
  return { execution, fence: 0, startedAtMs: null, job: '', run: '' };
}

function encode(content: object): Uint8Array {
  return Buffer.from(JSON.stringify(withCrc({ version: ROW_VERSION, ...content })), 'utf8');
}

interface Found<Content> {
  readonly execution: string;
  /** Undefined if the row is unreadable. */
  readonly content: Partial<Content> | undefined;
}

async function readAll<Content>(storage: Storage, prefix: string): Promise<readonly Found<Content>[]> {
  const pages = await Array.fromAsync(scanPages(storage, { from: prefix, to: endOfPrefix(prefix), limit: SCAN_ROWS }));
  return pages.flat().map(({ key, value }) => {
    const execution = key.slice(prefix.length);
    const row = tryParseJson<Record<string, unknown>>(Buffer.from(value).toString('utf8'));
    if (row === undefined || failsCrc(row)) return { execution, content: undefined };
    const { version, crc: _crc, ...content } = row;
    if (version !== ROW_VERSION) {
      const message = `row ${key} has version ${version}, this build knows ${ROW_VERSION}; start a newer one`;
      throw new CodedError('newer-directory', `node store: ${message}`);
    }
    return { execution, content: content as Partial<Content> };
  });
}
