/** Encodes the log's head (its term, vote and extent), and the marker that is written before installing a snapshot. */
import { CodedError } from '../../base/errors.ts';
import { ByteReader, ByteWriter } from '../model/bytes.ts';
import {
  decodeConfiguration,
  encodeConfiguration,
  type IndexedConfiguration,
  NO_CONFIGURATION,
} from '../model/configuration.ts';
import type { Configuration } from '../model/raft-protocol.ts';
import { type HardState, type LogPoint, type LogReset, UNKNOWN_CHAIN } from '../model/types.ts';

export const HEAD_KEY = 'head';
/** Holds the point of the snapshot being installed. Written before the installation and never removed. */
export const INSTALL_MARKER_KEY = 'installing';

/** Rewritten with every batch, so it is always as recent as the newest record. */
export interface LogHead extends HardState {
  /** The last compacted entry. */
  readonly base: LogPoint;
  /** The last durable entry. Entries missing below it are lost; entries above it were never acknowledged. */
  readonly durable: LogPoint;
  /** The configuration in effect at `base`. */
  readonly configuration: IndexedConfiguration;
  /** Describes the acknowledged entries that this log has lost, or is null if the log is intact. */
  readonly wound: string | null;
}

const ORIGIN: LogPoint = { index: 0, term: 0, chain: 0 };

export const EMPTY_HEAD: LogHead = {
  term: 0,
  vote: null,
  commit: 0,
  base: ORIGIN,
  durable: ORIGIN,
  configuration: NO_CONFIGURATION,
  wound: null,
};

/**
 * `u8 version │ u32 cluster │ u48 term │ u48 commit │ base │ durable │ u8 flags │ u16 vote │ u16 wound │ u48 index and
 * u16 length of the configuration │ vote │ wound │ configuration │ u32 CRC32`.
 */
export function encodeHead(cluster: number, head: LogHead): Buffer {
  const { base, durable } = head;
  const vote = Buffer.from(head.vote ?? '', 'utf8');
  const wound = Buffer.from((head.wound ?? '').slice(0, LOSS_TEXT_LENGTH_MAX), 'utf8');
  const configuration = bytesOf(head.configuration.configuration);
  const flags =
    (head.vote === null ? 0 : HAS_VOTE) |
    (head.wound === null ? 0 : HAS_LOSS) |
    (base.chain === UNKNOWN_CHAIN ? BASE_CHAIN_UNKNOWN : 0) |
    (durable.chain === UNKNOWN_CHAIN ? DURABLE_CHAIN_UNKNOWN : 0);
  const writer = new ByteWriter(HEAD_BYTES).u8(VERSION).u32(cluster).u48(head.term).u48(head.commit);
  writeLogPoint(writer, base);
  writeLogPoint(writer, durable);
  writer.u8(flags).u16(vote.length).u16(wound.length).u48(head.configuration.index).u16(configuration.length);
  return writer.put(vote).put(wound).put(configuration).seal();
}

/** Returns null if the head is missing or corrupt. */
export function readHead(cluster: number, bytes: Uint8Array | undefined): LogHead | null {
  const reader = bytes && ByteReader.unseal(bytes);
  if (reader === undefined || reader.u8() !== VERSION) return null;
  if (reader.u32() !== cluster) throw foreignLogError();
  const term = reader.u48();
  const commit = reader.u48();
  const base = readLogPoint(reader);
  const durable = readLogPoint(reader);
  const flags = reader.u8();
  const voteLength = reader.u16();
  const lossLength = reader.u16();
  const index = reader.u48();
  const configurationLength = reader.u16();
  const vote = reader.text(voteLength);
  const wound = reader.text(lossLength);
  const configuration = decodeConfiguration(reader.take(configurationLength));
  if (configuration === undefined || !reader.isAtEnd) return null;
  return {
    term,
    vote: (flags & HAS_VOTE) === 0 ? null : vote,
    commit,
    base: (flags & BASE_CHAIN_UNKNOWN) === 0 ? base : { ...base, chain: UNKNOWN_CHAIN },
    durable: (flags & DURABLE_CHAIN_UNKNOWN) === 0 ? durable : { ...durable, chain: UNKNOWN_CHAIN },
    configuration: { configuration, index },
    wound: (flags & HAS_LOSS) === 0 ? null : wound,
  };
}

export function foreignLogError(): CodedError {
  return new CodedError('foreign-directory', 'raft log: belongs to another cluster; use another data directory');
}

/** `u8 version │ point │ u48 index of the configuration │ configuration │ u32 CRC32`. */
export function encodeInstallMarker({ point, configuration }: LogReset): Buffer {
  const writer = new ByteWriter().u8(VERSION);
  writeLogPoint(writer, point);
  return writer.u48(configuration.index).put(encodeConfiguration(configuration.configuration)).seal();
}

export function decodeInstallMarker(bytes: Uint8Array): LogReset | undefined {
  const reader = ByteReader.unseal(bytes);
  if (reader?.u8() !== VERSION) return undefined;
  const [point, index] = [readLogPoint(reader), reader.u48()];
  const configuration = decodeConfiguration(reader.take());
  return configuration && { point, configuration: { configuration, index } };
}

/** `u48 index │ u48 term │ u32 chain hash (a running checksum of the log)` */
export function writeLogPoint(writer: ByteWriter, { index, term, chain }: LogPoint): ByteWriter {
  return writer
    .u48(index)
    .u48(term)
    .u32(chain === UNKNOWN_CHAIN ? 0 : chain);
}

export function readLogPoint(reader: ByteReader): LogPoint {
  return { index: reader.u48(), term: reader.u48(), chain: reader.u32() };
}

/** Cached: the head is written with every batch, but its configuration rarely changes. */
function bytesOf(configuration: Configuration): Uint8Array {
  const known = ENCODED.get(configuration);
  if (known !== undefined) return known;
  const bytes = encodeConfiguration(configuration);
  ENCODED.set(configuration, bytes);
  return bytes;
}

const ENCODED = new WeakMap<Configuration, Uint8Array>();
const VERSION = 2;
const HAS_VOTE = 1;
const HAS_LOSS = 2;
const BASE_CHAIN_UNKNOWN = 4;
const DURABLE_CHAIN_UNKNOWN = 8;
/** Typical size, used as the initial buffer capacity. */
const HEAD_BYTES = 256;
const LOSS_TEXT_LENGTH_MAX = 1_000;
