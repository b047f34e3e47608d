import { gunzipSync } from 'node:zlib';
import type { Clock } from '../../src/base/clock.ts';
import type { Gunzip } from '../../src/executors/payload-unpacker.ts';

/** Takes 1 to 5 ms, depending on the size, so that payloads can finish out of order. */
export function virtualGunzip(clock: Clock): Gunzip {
  return (packed, options, done) =>
    clock.after(1 + (packed.length % 5), () => {
      let bytes: Buffer;
      try {
        bytes = gunzipSync(packed, options);
      } catch (error) {
        return done(error as Error, Buffer.alloc(0));
      }
      done(null, bytes);
    });
}
