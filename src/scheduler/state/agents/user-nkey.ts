import { fromPublic } from '@nats-io/nkeys';

/** Validates a public user NKey. One invalid key would make `nats-server` reject its whole configuration. */
export function isUserNkey(text: string): boolean {
  // The library checks the prefix byte and the checksum, but accepts any length and any kind of public key.
  if (!/^U[A-Z2-7]{55}$/.test(text)) return false;
  try {
    fromPublic(text);
    return true;
  } catch {
    return false;
  }
}
