/** Writes a backup as a stream, with backpressure. */
import { createHash } from 'node:crypto';
import { pipeline, Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import { type BackupItem, writeItem } from './backup-format.ts';

/** Twice as fast as the default level 6, for files 10% larger. */
const GZIP_LEVEL = 3;

/** Appends the end item. An error from `items` fails the stream, so that a partial file never looks complete. */
export async function* packBackup(items: AsyncIterable<readonly BackupItem[]>): AsyncGenerator<Uint8Array> {
  const gzip = createGzip({ level: GZIP_LEVEL, chunkSize: 64 * 1024 });
  pipeline(Readable.from(textOf(items), { highWaterMark: 1 }), gzip, () => {
    // The loop below receives the error.
  });
  for await (const chunk of gzip) yield chunk as Buffer;
}

async function* textOf(items: AsyncIterable<readonly BackupItem[]>): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  const seen = { rows: 0, outputs: 0, missing: 0 };
  for await (const batch of items) {
    for (const item of batch) {
      if (item.type === 'row') seen.rows += 1;
      else if (item.type === 'output') seen[item.output.bytes === null ? 'missing' : 'outputs'] += 1;
    }
    const text = Buffer.from(batch.map(writeItem).join(''));
    hash.update(text);
    if (text.length > 0) yield text;
  }
  yield Buffer.from(writeItem({ type: 'end', end: { ...seen, sha256: hash.digest('hex') } }));
}
