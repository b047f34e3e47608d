import { createHash } from 'node:crypto';
import { nkeys } from 'nats';

// The library does not export its codec.
const { Codec } = await import(new URL('codec.js', import.meta.resolve('@nats-io/nkeys')).href);

/** A public user NKey, encoded by NATS's own library. The same number gives the same key. */
export function userKey(number: number): string {
  const key = createHash('sha256').update(String(number)).digest();
  return Buffer.from(Codec.encode(nkeys.Prefix.User, key)).toString();
}
