/**
 * The ballot file: a second copy of the term, vote and configurations, rewritten only when one of them changes. With
 * two copies, damage to one cannot make a server vote twice in a term or count the wrong voters.
 *
 *   u8 version │ u32 cluster │ u48 term │ u8 1 if there is a vote │ u16 length │ vote │ u16 count │ configurations
 *   u32 CRC32 of all before it            configuration: u48 index │ u16 length │ bytes as in its entry
 */
import { CodedError } from '../../base/errors.ts';
import type { Disk } from '../../store/disk.ts';
import { ByteReader, ByteWriter } from '../model/bytes.ts';
import { decodeConfiguration, encodeConfiguration, type IndexedConfiguration } from '../model/configuration.ts';
import { foreignLogError } from './log-head.ts';

export interface Vote {
  readonly term: number;
  readonly vote: string | null;
}

export interface Ballot extends Vote {
  /** The log's configurations in index order. The first was in effect at the last compacted entry, or earlier. */
  readonly configurations: readonly IndexedConfiguration[];
}

/** `replace` is atomic, and durable before `done(null)`. */
export interface BallotFile {
  read(): Promise<Uint8Array | undefined>;
  replace(content: Uint8Array, done: (error: Error | null) => void): void;
}

export function ballotFileOn(disk: Pick<Disk, 'readFile' | 'replaceFile'>): BallotFile {
  return {
    read: () => disk.readFile(FILE_NAME),
    replace: (content, done) => {
      disk.replaceFile(FILE_NAME, content).then(
        () => done(null),
        (error: unknown) => done(error instanceof Error ? error : new Error(String(error))),
      );
    },
  };
}

export function encodeBallot(cluster: number, { term, vote, configurations }: Ballot): Buffer {
  const name = Buffer.from(vote ?? '', 'utf8');
  const writer = new ByteWriter().u8(VERSION).u32(cluster).u48(term);
  writer
    .u8(vote === null ? 0 : 1)
    .u16(name.length)
    .put(name)
    .u16(configurations.length);
  for (const placed of configurations) writeIndexedConfiguration(writer, placed);
  return writer.seal();
}

/** Returns null if the file is missing or corrupt. */
export function readBallot(cluster: number, bytes: Uint8Array | undefined): Ballot | null {
  const reader = bytes && ByteReader.unseal(bytes);
  if (reader === undefined || reader.u8() !== VERSION) return null;
  if (reader.u32() !== cluster) throw foreignLogError();
  const [term, hasVote, name] = [reader.u48(), reader.u8() === 1, reader.text(reader.u16())];
  const configurations: IndexedConfiguration[] = [];
  for (let count = reader.u16(); count > 0; count -= 1) {
    const placed = readIndexedConfiguration(reader);
    if (placed === undefined) return null;
    configurations.push(placed);
  }
  return { term, vote: hasVote ? name : null, configurations };
}

/** `u48 index │ u16 length │ configuration` */
export function writeIndexedConfiguration(
  writer: ByteWriter,
  { index, configuration }: IndexedConfiguration,
): ByteWriter {
  const content = encodeConfiguration(configuration);
  return writer.u48(index).u16(content.length).put(content);
}

export function readIndexedConfiguration(reader: ByteReader): IndexedConfiguration | undefined {
  const index = reader.u48();
  const configuration = decodeConfiguration(reader.take(reader.u16()));
  return configuration && { configuration, index };
}

/** A vote is cast once per term and never withdrawn, so within a term the copy that has a vote is newer. */
export function newerVote(left: Vote, right: Vote): Vote {
  if (left.term !== right.term) return left.term > right.term ? left : right;
  if (left.vote !== null && right.vote !== null && left.vote !== right.vote) {
    throw new CodedError(
      'directory-unusable',
      `raft log: two votes in term ${left.term}, ${left.vote} and ${right.vote}; replace this server (carillon cluster replace)`,
    );
  }
  return left.vote === null ? right : left;
}

const FILE_NAME = 'ballot';
const VERSION = 1;
