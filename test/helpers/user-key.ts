import { createHash } from 'node:crypto';
import { Codec } from '@nats-io/nkeys/lib/codec.js';
import { nkeys } from 'nats';

/** A public user NKey, encoded by NATS's own library. The same number gives the same key. */
export function userKey(number: number): string {
  const key = createHash('sha256').update(String(number)).digest();
  return Buffer.from(Codec.encode(nkeys.Prefix.User, key)).toString();
}
