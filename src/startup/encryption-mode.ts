/** A node without the `encryption` setting keeps the mode of its last start. With an empty directory, it requires TLS. */
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ENCRYPTION_MODES, type Encryption } from '../cluster/tls/cluster-ca.ts';
import type { Disk } from '../store/disk.ts';
import { isUsedDirectory } from './directories.ts';
import type { NodeSettings } from './settings/table.ts';

const MODE_FILE = 'encryption';
/** Exists while routes are encrypted, so that a server with `optional` restarts in the same mode as its peers. */
export const ROUTES_FILE = 'nats-routes-encrypted';

export function withStoredEncryption(settings: Partial<NodeSettings>): Partial<NodeSettings> {
  const { given, natsPeers = [], dataDir = '' } = settings;
  if (given?.has('encryption') || natsPeers.length === 0 || !isUsedDirectory(dataDir)) return settings;
  return { ...settings, encryption: storedMode(dataDir) };
}

/** Call before the node's identity is created, which marks the directory as used. */
export async function storeEncryption(disk: Disk, { natsPeers, encryption }: NodeSettings): Promise<void> {
  if (natsPeers.length === 0 || new TextDecoder().decode(await disk.readFile(MODE_FILE)) === encryption) return;
  await disk.replaceFile(MODE_FILE, Buffer.from(encryption));
}

/** The file is absent in directories that were last used before 0.18. */
function storedMode(dataDir: string): Encryption {
  const file = resolve(dataDir, MODE_FILE);
  if (!existsSync(file)) return existsSync(resolve(dataDir, ROUTES_FILE)) ? 'required' : 'off';
  const text = readFileSync(file, 'latin1');
  // A damaged file must not turn encryption off.
  return ENCRYPTION_MODES.find((mode) => mode === text) ?? 'required';
}
