/**
 * Checks the CRC-32C that LevelDB stores with each block of its files. classic-level reads tables without checking it, and
 * silently skips the log records that fail it. The formats are in LevelDB's `doc/table_format.md` and `doc/log_format.md`.
 */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32c } from './crc32c.ts';

const FOOTER_BYTES = 48;
const TABLE_MAGIC = Buffer.from('57fb808b247547db', 'hex');
const SNAPPY = 1;
const LOG_BLOCK_BYTES = 32 * 1024;
const RECORD_HEADER_BYTES = 7;
const NEW_TABLE_TAG = 7;
const LEVELS = [0, 1, 2, 3, 4, 5, 6];

/** See `Disk.hasBadBlocks`. */
export async function hasBadBlocks(directory: string): Promise<boolean> {
  try {
    const read = (name: string): Promise<Buffer> => readFile(join(directory, name));
    const manifest = checkedLog(await read((await read('CURRENT')).toString().trim()));
    for (const name of await readdir(directory)) {
      if (name.endsWith('.log')) checkedLog(await read(name));
      if (!name.endsWith('.ldb')) continue;
      const table = await read(name);
      if (table.subarray(-TABLE_MAGIC.length).equals(TABLE_MAGIC)) checkTable(table);
      else if (mayList(manifest, Number.parseInt(name, 10))) return true;
    }
    return false;
  } catch {
    // A wrong checksum, an offset beyond the file, or an I/O error, which LevelDB will report.
    return true;
  }
}

/** False for the unfinished table that closing leaves of a compaction. A match by accident only costs time. */
function mayList(manifest: Buffer, table: number): boolean {
  const varint = (rest: number): number[] => (rest < 128 ? [rest] : [128 + (rest % 128), ...varint(rest >>> 7)]);
  return LEVELS.some((level) => manifest.includes(Buffer.from([NEW_TABLE_TAG, level, ...varint(table)])));
}

/** The footer points to two index blocks, whose entries point to all other blocks. */
function checkTable(file: Buffer): void {
  const footer = new Cursor(file.subarray(-FOOTER_BYTES));
  for (const block of [checkedBlock(file, footer), checkedBlock(file, footer)]) {
    const content = block.subarray(0, -1);
    const index = block.at(-1) === SNAPPY ? uncompress(content) : content;
    const restarts = index.readUInt32LE(index.length - 4);
    for (const entries = new Cursor(index.subarray(0, -4 * (restarts + 1))); !entries.isAtEnd;) {
      const [_sharedBytes, keyBytes, _valueBytes] = [entries.varint(), entries.varint(), entries.varint()];
      entries.take(keyBytes);
      checkedBlock(file, entries);
    }
  }
}

/** Reads a block's offset and size from `handle`. Returns the block, followed by its type of compression. */
function checkedBlock(file: Buffer, handle: Cursor): Buffer {
  const start = handle.varint();
  const end = start + handle.varint() + 1;
  const block = file.subarray(start, end);
  check(block, file.readUInt32LE(end));
  return block;
}

/** Returns the content of all records. */
function checkedLog(file: Buffer): Buffer {
  const records: Buffer[] = [];
  for (let at = 0; at < file.length;) {
    const end = at + RECORD_HEADER_BYTES + file.readUInt16LE(at + 4);
    if (end > file.length) throw new Error('truncated record');
    // The checksum includes the header's last byte.
    check(file.subarray(at + RECORD_HEADER_BYTES - 1, end), file.readUInt32LE(at));
    records.push(file.subarray(at + RECORD_HEADER_BYTES, end));
    const leftBytes = LOG_BLOCK_BYTES - (end % LOG_BLOCK_BYTES);
    at = leftBytes < RECORD_HEADER_BYTES ? end + leftBytes : end;
  }
  return Buffer.concat(records);
}

function check(bytes: Uint8Array, masked: number): void {
  const crc = crc32c(bytes);
  if ((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0 !== masked) throw new Error('wrong checksum');
}

/** Decodes Snappy: the length, followed by literals and by copies of earlier output. */
function uncompress(compressed: Buffer): Buffer {
  const input = new Cursor(compressed);
  const output = Buffer.alloc(input.varint());
  for (let at = 0; !input.isAtEnd;) {
    const tag = input.integer(1);
    const [kind, size] = [tag & 3, tag >> 2];
    if (kind === 0) {
      at += input.take(1 + (size < 60 ? size : input.integer(size - 59))).copy(output, at);
      continue;
    }
    const distance = kind === 1 ? ((tag >> 5) << 8) + input.integer(1) : input.integer(kind === 2 ? 2 : 4);
    const end = at + (kind === 1 ? 4 + (size & 7) : 1 + size);
    for (; at < end; at += 1) output[at] = output[at - distance] as number;
  }
  return output;
}

class Cursor {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  take(length: number): Buffer {
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  integer(length: number): number {
    this.#at += length;
    return this.#bytes.readUIntLE(this.#at - length, length);
  }

  varint(): number {
    const byte = this.integer(1);
    return byte < 128 ? byte : byte - 128 + 128 * this.varint();
  }
}
