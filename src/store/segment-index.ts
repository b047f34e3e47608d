/** The journal's in-memory index: it maps each key to the location of its value in a segment (one journal file). */
import { crc32 } from 'node:zlib';
import { RECORD_HEADER_BYTES, type SegmentOperation, sizeOf } from './segment-record.ts';

export interface RowLocation {
  readonly segment: number;
  readonly offset: number;
  readonly length: number;
  readonly crc: number;
}

export class SegmentIndex {
  readonly #locations = new Map<string, RowLocation>();
  /** The live bytes of each segment. */
  readonly #bytes = new Map<number, number>();
  #liveBytes = 0;

  get liveBytes(): number {
    return this.#liveBytes;
  }

  get(key: string): RowLocation | undefined {
    return this.#locations.get(key);
  }

  keys(prefix: string): string[] {
    return [...this.#locations.keys()].filter((key) => key.startsWith(prefix)).sort();
  }

  liveBytesIn(segment: number): number {
    return this.#bytes.get(segment) ?? 0;
  }

  rowsIn(segment: number): [key: string, place: RowLocation][] {
    return [...this.#locations].filter(([, location]) => location.segment === segment);
  }

  apply(segment: number, start: number, operations: readonly SegmentOperation[]): void {
    let end = start + RECORD_HEADER_BYTES;
    for (const operation of operations) {
      end += sizeOf(operation);
      if (operation.type === 'put') {
        const { key, value } = operation;
        const length = value.byteLength;
        // Deleting and adding the same key with each write would slow down the map.
        this.#uncount(key);
        this.#locations.set(key, { segment, offset: end - length, length, crc: crc32(value) });
        this.#count(segment, key.length + length);
      } else if (operation.type === 'delete') {
        this.#delete(operation.key);
      } else if (operation.type === 'first') {
        this.#dropBelow(operation.segment);
      }
    }
  }

  /**
   * Forgets the segments below `segment`. Their live rows were copied before, so a row that is still indexed there was
   * deleted by a record whose own segment is already gone. It must not reappear.
   */
  #dropBelow(segment: number): void {
    for (const number of this.#bytes.keys()) {
      if (number >= segment) continue;
      if (this.liveBytesIn(number) > 0) for (const [key] of this.rowsIn(number)) this.#delete(key);
      this.#bytes.delete(number);
    }
  }

  #delete(key: string): void {
    this.#uncount(key);
    this.#locations.delete(key);
  }

  #uncount(key: string): void {
    const location = this.#locations.get(key);
    if (location === undefined) return;
    this.#count(location.segment, -(key.length + location.length));
  }

  #count(segment: number, bytes: number): void {
    this.#bytes.set(segment, this.liveBytesIn(segment) + bytes);
    this.#liveBytes += bytes;
  }
}
