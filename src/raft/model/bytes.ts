/** Big-endian binary writer and reader for frames, the log head and the ballot file. */
import { crc32 } from 'node:zlib';

export class ByteWriter {
  #bytes: Buffer;
  #length = 0;

  /** `capacity` is the initial size; the buffer grows as needed. */
  constructor(capacity = 128) {
    this.#bytes = Buffer.allocUnsafe(capacity);
  }

  u8(value: number): this {
    return this.#number(value, 1);
  }

  u16(value: number): this {
    return this.#number(value, 2);
  }

  u32(value: number): this {
    return this.#number(value, 4);
  }

  u48(value: number): this {
    return this.#number(value, 6);
  }

  put(bytes: Uint8Array): this {
    const start = this.#grow(bytes.length);
    this.#bytes.set(bytes, start);
    return this;
  }

  end(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Appends the CRC32 of the contents and returns the buffer. */
  seal(): Buffer {
    return this.u32(crc32(this.end())).end();
  }

  #number(value: number, width: number): this {
    const start = this.#grow(width);
    this.#bytes.writeUIntBE(value, start, width);
    return this;
  }

  #grow(count: number): number {
    const start = this.#length;
    this.#length += count;
    if (this.#length > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(2 * this.#length);
      larger.set(this.#bytes.subarray(0, start));
      this.#bytes = larger;
    }
    return start;
  }
}

/** Reading past the end yields zeros and leaves `isAtEnd` false, so one check after the last read is enough. */
export class ByteReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  /** Returns undefined if the trailing CRC32 does not match. */
  static unseal(bytes: Uint8Array): ByteReader | undefined {
    const reader = new ByteReader(bytes);
    const end = bytes.length - 4;
    const isIntact = end > 0 && crc32(bytes.subarray(0, end)) === reader.#bytes.readUInt32BE(end);
    return isIntact ? new ByteReader(bytes.subarray(0, end)) : undefined;
  }

  /** True if exactly all bytes have been read. */
  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  u8(): number {
    return this.#number(1);
  }

  u16(): number {
    return this.#number(2);
  }

  u32(): number {
    return this.#number(4);
  }

  u48(): number {
    return this.#number(6);
  }

  /** Returns a view, which is shorter than `count` if the input ends first. */
  take(count = Math.max(0, this.#bytes.length - this.#offset)): Buffer {
    const start = this.#offset;
    this.#offset += count;
    return this.#bytes.subarray(start, this.#offset);
  }

  text(count: number): string {
    return this.take(count).toString('utf8');
  }

  #number(width: number): number {
    const start = this.#offset;
    this.#offset += width;
    return this.#offset > this.#bytes.length ? 0 : this.#bytes.readUIntBE(start, width);
  }
}
