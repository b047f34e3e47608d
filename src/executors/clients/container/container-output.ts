import { StringDecoder } from 'node:string_decoder';

/** Demultiplexes Docker's output stream until it ends. Each frame has an 8-byte header that ends with its length. */
export async function copyOutput(stream: AsyncIterable<Buffer>, write: (text: string) => void): Promise<void> {
  const decoders = new Map<number, StringDecoder>();
  let rest: Buffer = Buffer.alloc(0);
  let [left, kind] = [0, 0];
  try {
    for await (const chunk of stream) {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      while (rest.length >= (left === 0 ? 8 : 1)) {
        if (left === 0) {
          [kind, left, rest] = [rest[0] ?? 0, rest.readUInt32BE(4), rest.subarray(8)];
          continue;
        }
        const part = rest.subarray(0, left);
        const decoder = decoders.get(kind) ?? new StringDecoder();
        decoders.set(kind, decoder);
        write(decoder.write(part));
        [left, rest] = [left - part.length, rest.subarray(part.length)];
      }
    }
  } catch {
    // The engine is gone. The wait for the container also fails and reports the cause.
  }
  for (const decoder of decoders.values()) write(decoder.end());
}
