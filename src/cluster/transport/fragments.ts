/**
 * Cuts a frame body that exceeds the NATS payload limit into fragments, and joins them again. A body of which one
 * fragment is lost is lost.
 *
 *     marker u8 · SHA-256 of the body, first 16 bytes · index u16 · count u16 · bytes
 */
import { createHash } from 'node:crypto';

/** In place of the version byte of `json-frame.ts`. */
const MARKER = 0xff;
const ID_END = 17;
const HEADER_BYTES = ID_END + 4;
const FRAGMENT_BYTES = 512 * 1024;
/** Beyond this, the oldest incomplete bodies are dropped. */
const HELD_BYTES_MAX = 32 * 1024 * 1024;

/** Returns a body that is small enough unchanged. */
export function fragmentsOf(body: Uint8Array): readonly Uint8Array[] {
  const count = Math.ceil(body.length / FRAGMENT_BYTES);
  if (count <= 1) return [body];
  const header = Buffer.alloc(HEADER_BYTES, MARKER);
  createHash('sha256')
    .update(body)
    .digest()
    .copy(header, 1, 0, ID_END - 1);
  header.writeUInt16BE(count, ID_END + 2);
  return Array.from({ length: count }, (_, index) => {
    header.writeUInt16BE(index, ID_END);
    return Buffer.concat([header, body.subarray(index * FRAGMENT_BYTES, (index + 1) * FRAGMENT_BYTES)]);
  });
}

export class FragmentJoiner {
  /** By sender and body, oldest first: the fragments by index. */
  readonly #held = new Map<string, Map<number, Uint8Array>>();
  #fragments = 0;

  /** Returns the whole body, or undefined while fragments are missing. */
  take(from: string, body: Uint8Array): Uint8Array | undefined {
    if (body[0] !== MARKER || body.length < HEADER_BYTES) return body;
    const frame = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
    const key = `${from} ${frame.toString('hex', 1, ID_END)}`;
    const fragments = this.#held.get(key) ?? new Map<number, Uint8Array>();
    const index = frame.readUInt16BE(ID_END);
    if (!fragments.has(index)) this.#fragments += 1;
    this.#held.set(key, fragments.set(index, frame.subarray(HEADER_BYTES)));
    if (fragments.size === frame.readUInt16BE(ID_END + 2)) {
      this.#drop(key);
      return Buffer.concat([...fragments].sort(([left], [right]) => left - right).map(([, bytes]) => bytes));
    }
    for (const oldest of this.#held.keys()) if (this.#fragments * FRAGMENT_BYTES > HELD_BYTES_MAX) this.#drop(oldest);
    return undefined;
  }

  #drop(key: string): void {
    this.#fragments -= this.#held.get(key)?.size ?? 0;
    this.#held.delete(key);
  }
}
