/**
 * The binary encoding of messages between raft actors: `u8 version │ u16 group │ u8 type │ u48 term │ …`. The envelope
 * (cluster/) handles addressing, integrity and authentication. Decoders return undefined for an unknown version or
 * type, a wrong length or a corrupt block.
 */
import { crc32 } from 'node:zlib';
import { readIndexedConfiguration, writeIndexedConfiguration } from '../log/ballot.ts';
import { readLogPoint, writeLogPoint } from '../log/log-head.ts';
import { ByteReader, ByteWriter } from '../model/bytes.ts';
import type { IndexedConfiguration } from '../model/configuration.ts';
import type { BlockEncoder } from '../model/log-record.ts';
import type { LogPoint, Message } from '../model/types.ts';

/** `offset` is in bytes from the start of the snapshot. */
export interface SnapshotChunk {
  readonly type: 'snapshot-chunk';
  readonly term: number;
  readonly point: LogPoint;
  /** Distinguishes this transfer from the sender's earlier ones. */
  readonly transfer: number;
  readonly offset: number;
  readonly isLast: boolean;
  /** The configuration in effect at `point`; only in the first chunk. */
  readonly configuration: IndexedConfiguration | null;
  readonly data: Uint8Array;
}

/** `next`: continue from `offset`. `done`: installed or not needed. `failed`: abandon this transfer. */
export interface SnapshotAnswer {
  readonly type: 'snapshot-answer';
  readonly term: number;
  readonly index: number;
  readonly transfer: number;
  readonly offset: number;
  readonly outcome: 'next' | 'done' | 'failed';
}

/** Sent to the leader by a follower that has an intact log but has lost its state. */
export interface SnapshotRequest {
  readonly type: 'snapshot-request';
  readonly term: number;
}

export type Transfer = SnapshotChunk | SnapshotAnswer | SnapshotRequest;

export function encodeMessage(message: Message, blocks: BlockEncoder): Buffer {
  const { term } = message;
  switch (message.type) {
    case 'append': {
      const { previous, entries, commit, isCommitOnly } = message;
      const block = entries.length === 0 ? NOTHING : blocks.encode(previous.chain, entries);
      const writer = start(isCommitOnly ? TYPE.commitOnly : TYPE.append, term, APPEND_BYTES + block.length);
      return writeLogPoint(writer, previous).u48(commit).put(block).end();
    }
    case 'append-answer': {
      const { index, hint, isRejected, isWounded } = message;
      const flags = (isRejected ? REJECTED : 0) | (isWounded ? RECOVERING : 0);
      return start(TYPE.appendAnswer, term).u8(flags).u48(index).u48(hint.index).u48(hint.term).end();
    }
    case 'vote-request': {
      const { last, isPreVote, isTransfer } = message;
      const flags = isPreVote ? 1 : isTransfer ? 2 : 0;
      return start(TYPE.voteRequest, term).u8(flags).u48(last.index).u48(last.term).end();
    }
    case 'vote-answer': {
      const flags = (message.isPreVote ? 1 : 0) | (message.isGranted ? 2 : 0);
      return start(TYPE.voteAnswer, term).u8(flags).end();
    }
    case 'heartbeat': {
      const { commit, position } = message;
      if (position === 0) return start(TYPE.heartbeat, term).u48(commit).end();
      return start(TYPE.roundHeartbeat, term).u48(commit).u48(position).end();
    }
    case 'heartbeat-answer': {
      const { position, isWounded } = message;
      if (position === 0 && !isWounded) return start(TYPE.heartbeatAnswer, term).end();
      return start(TYPE.roundHeartbeatAnswer, term)
        .u8(isWounded ? RECOVERING : 0)
        .u48(position)
        .end();
    }
    case 'read-request':
      return start(TYPE.readRequest, term)
        .u8(message.isWounded ? RECOVERING : 0)
        .u48(message.id)
        .end();
    case 'read-answer':
      return start(TYPE.readAnswer, term).u48(message.id).u48(message.index).end();
    case 'timeout-now':
      return start(TYPE.timeoutNow, term).end();
    case 'probe': {
      // Encoded as an append response for term 0, which no real response has.
      const { held, heard, isIdle } = message;
      return start(TYPE.appendAnswer, NO_TERM)
        .u8(isIdle ? IDLE : 0)
        .u48(held)
        .u48(heard)
        .u48(term)
        .end();
    }
  }
}

/** `from` and `to` come from the envelope. */
export function decodeMessage(bytes: Uint8Array, from: string, to: string, blocks: BlockEncoder): Message | undefined {
  const reader = open(bytes);
  const message = reader && read(reader, from, to, blocks);
  return reader?.isAtEnd ? message : undefined;
}

/** A truncated message reads as zeros; `decodeMessage` detects that. */
function read(reader: ByteReader, from: string, to: string, blocks: BlockEncoder): Message | undefined {
  const [type, term] = [reader.u8(), reader.u48()];
  switch (type) {
    case TYPE.append: {
      const [previous, commit] = [readLogPoint(reader), reader.u48()];
      if (reader.isAtEnd) return { type: 'append', from, to, term, previous, entries: [], commit };
      const block = blocks.decode(reader.take());
      if (block?.entries[0]?.index !== previous.index + 1 || block.chainBefore !== previous.chain) return undefined;
      return { type: 'append', from, to, term, previous, entries: block.entries, commit };
    }
    case TYPE.commitOnly: {
      const previous = readLogPoint(reader);
      return { type: 'append', from, to, term, previous, entries: [], commit: reader.u48(), isCommitOnly: true };
    }
    case TYPE.appendAnswer: {
      const [flags, index] = [reader.u8(), reader.u48()];
      if (flags > (REJECTED | RECOVERING)) return undefined;
      const hint = { index: reader.u48(), term: reader.u48() };
      if (term === NO_TERM) {
        const probe = { type: 'probe', from, to, term: hint.term, held: index, heard: hint.index } as const;
        return (flags & IDLE) === 0 ? probe : { ...probe, isIdle: true };
      }
      const isRejected = (flags & REJECTED) !== 0;
      return { type: 'append-answer', from, to, term, index, isRejected, hint, ...recoveryFlagOf(flags) };
    }
    case TYPE.voteRequest: {
      const flags = reader.u8();
      if (flags > 2) return undefined;
      const last = { index: reader.u48(), term: reader.u48() };
      const request = { type: 'vote-request', from, to, term, isPreVote: flags === 1, last } as const;
      return flags === 2 ? { ...request, isTransfer: true } : request;
    }
    case TYPE.voteAnswer: {
      const flags = reader.u8();
      if (flags > 3) return undefined;
      return { type: 'vote-answer', from, to, term, isPreVote: (flags & 1) === 1, isGranted: (flags & 2) === 2 };
    }
    case TYPE.heartbeat:
      return { type: 'heartbeat', from, to, term, commit: reader.u48(), position: 0 };
    case TYPE.roundHeartbeat:
      return { type: 'heartbeat', from, to, term, commit: reader.u48(), position: reader.u48() };
    case TYPE.heartbeatAnswer:
      return { type: 'heartbeat-answer', from, to, term, position: 0 };
    case TYPE.roundHeartbeatAnswer: {
      const flags = reader.u8();
      if (flags !== 0 && flags !== RECOVERING) return undefined;
      return { type: 'heartbeat-answer', from, to, term, position: reader.u48(), ...recoveryFlagOf(flags) };
    }
    case TYPE.readRequest: {
      const flags = reader.u8();
      if (flags !== 0 && flags !== RECOVERING) return undefined;
      return { type: 'read-request', from, to, term, id: reader.u48(), ...recoveryFlagOf(flags) };
    }
    case TYPE.readAnswer:
      return { type: 'read-answer', from, to, term, id: reader.u48(), index: reader.u48() };
    case TYPE.timeoutNow:
      return { type: 'timeout-now', from, to, term };
    case TYPE.probe:
      return { type: 'probe', from, to, term, held: 0, heard: 0 };
    default:
      return undefined;
  }
}

export function encodeTransfer(message: Transfer): Buffer {
  const { term } = message;
  if (message.type === 'snapshot-request') return start(TYPE.snapshotRequest, term).end();
  if (message.type === 'snapshot-answer') {
    const { index, transfer, offset, outcome } = message;
    const writer = start(TYPE.snapshotAnswer, term).u48(index).u48(transfer).u48(offset);
    return writer.u8(OUTCOMES.indexOf(outcome)).end();
  }
  const { point, transfer, offset, isLast, configuration, data } = message;
  const configurationBytes =
    configuration === null ? NOTHING : writeIndexedConfiguration(new ByteWriter(), configuration).end();
  const configurationFlag = configurationBytes.length > 0 ? HAS_CONFIGURATION : 0;
  const writer = writeLogPoint(
    start(TYPE.snapshotChunk, term, CHUNK_BYTES + configurationBytes.length + data.length),
    point,
  );
  writer
    .u48(transfer)
    .u48(offset)
    .u8((isLast ? LAST : 0) | configurationFlag);
  // The checksum also covers the flag that says whether there is a configuration.
  return writer
    .u32(crc32(data, crc32(configurationBytes, configurationFlag)))
    .put(configurationBytes)
    .put(data)
    .end();
}

export function decodeTransfer(bytes: Uint8Array): Transfer | undefined {
  const reader = open(bytes);
  const transfer = reader && readTransfer(reader);
  return reader?.isAtEnd ? transfer : undefined;
}

function readTransfer(reader: ByteReader): Transfer | undefined {
  const [type, term] = [reader.u8(), reader.u48()];
  if (type === TYPE.snapshotRequest) return { type: 'snapshot-request', term };
  if (type === TYPE.snapshotAnswer) {
    const [index, transfer, offset, outcome] = [reader.u48(), reader.u48(), reader.u48(), OUTCOMES[reader.u8()]];
    return outcome && { type: 'snapshot-answer', term, index, transfer, offset, outcome };
  }
  if (type !== TYPE.snapshotChunk) return undefined;
  const [point, transfer, offset, flags, crc] = [
    readLogPoint(reader),
    reader.u48(),
    reader.u48(),
    reader.u8(),
    reader.u32(),
  ];
  const body = reader.take();
  if (flags > (LAST | HAS_CONFIGURATION) || crc32(body, flags & HAS_CONFIGURATION) !== crc) return undefined;
  const content = new ByteReader(body);
  const configuration = (flags & HAS_CONFIGURATION) === 0 ? null : readIndexedConfiguration(content);
  if (configuration === undefined) return undefined;
  const isLast = (flags & LAST) !== 0;
  return { type: 'snapshot-chunk', term, point, transfer, offset, isLast, configuration, data: content.take() };
}

function recoveryFlagOf(flags: number): { isWounded?: true } {
  return (flags & RECOVERING) === 0 ? {} : { isWounded: true };
}

function start(type: number, term: number, capacity = SHORT_BYTES): ByteWriter {
  return new ByteWriter(capacity).u8(VERSION).u16(GROUP).u8(type).u48(term);
}

function open(bytes: Uint8Array): ByteReader | undefined {
  const reader = new ByteReader(bytes);
  return reader.u8() === VERSION && reader.u16() === GROUP ? reader : undefined;
}

const VERSION = 1;
const GROUP = 0;
/** Maximum message sizes, excluding entries and data. */
const SHORT_BYTES = 32;
const APPEND_BYTES = 32;
const CHUNK_BYTES = 43;
const NOTHING = new Uint8Array(0);
/** No leader ever has term 0. */
const NO_TERM = 0;
/** A probe flag. */
const IDLE = 1;
const REJECTED = 1;
const RECOVERING = 2;
const LAST = 1;
const HAS_CONFIGURATION = 2;
const OUTCOMES = ['next', 'done', 'failed'] as const;
const TYPE = {
  append: 1,
  appendAnswer: 2,
  voteRequest: 3,
  voteAnswer: 4,
  heartbeat: 5,
  heartbeatAnswer: 6,
  snapshotChunk: 7,
  snapshotAnswer: 8,
  timeoutNow: 9,
  probe: 10,
  readRequest: 11,
  readAnswer: 12,
  roundHeartbeat: 13,
  roundHeartbeatAnswer: 14,
  commitOnly: 15,
  snapshotRequest: 16,
} as const;
