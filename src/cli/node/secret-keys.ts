/** Provides the key that encrypts job secrets. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { SecretKey } from '../../api/call.ts';
import { SecretBox } from '../../cluster/secret-box.ts';
import type { Disk } from '../../store/disk.ts';
import type { Secrets } from './secrets.ts';

/** Returns undefined if the node has no cluster key. */
export function clusterSecrets({ clusterKey, otherClusterKey }: Secrets): SecretKey | undefined {
  if (clusterKey.length === 0) return undefined;
  return {
    box: new SecretBox([clusterKey, ...(otherClusterKey === undefined ? [] : [otherClusterKey])]),
    warnings: [],
  };
}

const FILE = 'secrets.key';

/** `dev` has no cluster key, so it generates a key and stores it next to the encrypted data, with a warning. */
export async function ownSecrets(disk: Disk): Promise<SecretKey> {
  const found = await disk.readFile(FILE);
  const key = found ?? randomBytes(32);
  if (found === undefined) await disk.replaceFile(FILE, key);
  const place = join(disk.label, FILE);
  return {
    box: new SecretBox([key]),
    warnings: [`the key that encrypts it lies beside it, in ${place}: who can read this directory can read the secret`],
  };
}
