/** Decodes a server's system calls into what it stored and what it sent. */
import assert from 'node:assert/strict';
import { decodeEnvelope, ENVELOPE_BYTES } from '../../src/cluster/transport/envelope.ts';
import { decodeMessage } from '../../src/raft/actor/wire.ts';
import { readBallot, type Vote } from '../../src/raft/log/ballot.ts';
import { HEAD_KEY, type LogHead, readHead } from '../../src/raft/log/log-head.ts';
import { BlockEncoder, clusterHash } from '../../src/raft/model/log-record.ts';
import type { Message } from '../../src/raft/model/types.ts';
import { readRecord, type SegmentOperation } from '../../src/store/segment-record.ts';
import { type FileWrite, fileWrites } from './file-writes.ts';
import { type SystemCall, writtenBytes } from './strace.ts';

export interface Sent {
  readonly startUs: number;
}

interface LogRecord extends FileWrite {
  readonly head: LogHead;
  readonly operations: readonly SegmentOperation[];
}

interface StateBatch {
  readonly appliedIndex: number;
  readonly durableUs: number;
}

export interface History {
  readonly name: string;
  readonly records: readonly LogRecord[];
  readonly ballots: readonly (FileWrite & Vote)[];
  readonly stateBatches: readonly StateBatch[];
  readonly deletedSegments: readonly { readonly segment: number; readonly startUs: number }[];
  readonly messages: readonly (Message & Sent)[];
  /** Successful HTTP responses. */
  readonly responses: readonly (Sent & { readonly text: string })[];
}

const SEGMENT = /\/log\.journal\/(\d+)\.segment$/;
const STATE_LOG = /\/state[^/]*\/\d+\.log$/;
/** LevelDB's write-ahead log splits a batch into fragments: `u32 CRC │ u16 length │ u8 type │ data`. */
const WAL = { blockBytes: 32_768, headerBytes: 7, finalTypes: [1, 4] };

export function historyOf(name: string, calls: readonly SystemCall[], directory: string): History {
  const writes = fileWrites(calls, directory);
  const sent = calls
    .filter((call) => call.name === 'write' && call.path.startsWith('socket:'))
    .map((call) => ({ startUs: call.startUs, text: writtenBytes(call).toString('latin1') }));
  const stateLogs = new Set(writes.map(({ path }) => path).filter((path) => STATE_LOG.test(path)));
  return {
    name,
    records: writes.filter(({ path }) => SEGMENT.test(path)).flatMap(logRecords),
    ballots: writes
      .filter(({ path }) => path === `${directory}/ballot`)
      .map((write) => ({ ...write, ...decodeWith(readBallot, write.bytes) })),
    stateBatches: [...stateLogs].flatMap((log) => stateBatches(writes.filter(({ path }) => path === log))),
    deletedSegments: calls.flatMap((call) => {
      const match = call.name === 'unlink' ? SEGMENT.exec(String(call.strings[0])) : null;
      return match === null ? [] : { segment: Number(match[1]), startUs: call.startUs };
    }),
    messages: sent.flatMap(({ text, startUs }) => raftMessages(text).map((message) => ({ ...message, startUs }))),
    responses: sent.filter(({ text }) => text.startsWith('HTTP/1.1 2')),
  };
}

function logRecords(write: FileWrite): LogRecord[] {
  const operations = readRecord(write.bytes, 0)?.operations ?? [];
  return operations.flatMap((operation) =>
    operation.type === 'put' && operation.key === HEAD_KEY
      ? { ...write, operations, head: decodeWith(readHead, Buffer.from(operation.value)) }
      : [],
  );
}

/** Both the head and the ballot have the cluster's hash after their version. */
function decodeWith<Value>(read: (cluster: number, bytes: Buffer) => Value | null, bytes: Buffer): Value {
  return read(bytes.readUInt32BE(1), bytes) ?? assert.fail(`${read.name} rejects the written bytes`);
}

function stateBatches(writes: readonly FileWrite[]): StateBatch[] {
  const batches: StateBatch[] = [];
  let [file, offset, batch] = [Buffer.alloc(0), 0, ''];
  for (const { bytes, durableUs } of writes) {
    file = Buffer.concat([file, bytes]);
    while (offset + WAL.headerBytes <= file.length) {
      const end = offset + WAL.headerBytes + file.readUInt16LE(offset + 4);
      if (end > file.length) break;
      batch += file.toString('latin1', offset + WAL.headerBytes, end);
      if (WAL.finalTypes.includes(file.readUInt8(offset + 6))) {
        batches.push({ appliedIndex: Number(/"appliedIndex":(\d+)/.exec(batch)?.[1] ?? 0), durableUs });
        batch = '';
      }
      const padding = WAL.blockBytes - (end % WAL.blockBytes);
      offset = padding < WAL.headerBytes ? end + padding : end;
    }
  }
  return batches;
}

/** Finds the Raft messages in a write to NATS. */
function raftMessages(text: string): Message[] {
  return [...text.matchAll(/PUB \S+ (?:\S+ )?(\d+)\r\n/g)].flatMap((match) => {
    const start = match.index + match[0].length;
    const frame = Buffer.from(text.slice(start, start + Number(match[1])), 'latin1');
    if (frame.length < ENVELOPE_BYTES) return [];
    // Read the frame as its addressee would, but without a key.
    const addressee = { cluster: frame.toString('hex', 6, 22), nodeId: frame.toString('hex', 42, 58), boot: frame.readUInt32BE(58) };
    const decoded = decodeEnvelope(frame, 'raft', { ...addressee, key: Buffer.alloc(0), hasIdentity: true });
    if (decoded.type === 'refused') return [];
    const { body, from, to, cluster } = decoded.envelope;
    return decodeMessage(body, from, to, new BlockEncoder(clusterHash(cluster))) ?? assert.fail('malformed Raft message');
  });
}
