/**
 * Persists the highest boot number (count of process starts) seen from each other server. Even after a restart, this
 * server can then detect a peer whose directory was restored from an old copy and lacks entries that it has
 * acknowledged.
 */

import { ignoringStopped } from '../../base/errors.ts';
import { failsCrc, withCrc } from '../../base/json/checked-json.ts';
import type { IdentityFiles } from '../identity.ts';
import { isId } from '../transport/envelope.ts';

const FILE_NAME = 'heard-boots';
/** More than any real cluster has had. The oldest entries are evicted. */
const SERVERS_MAX = 1_000;

export class BootHistory {
  readonly #files: IdentityFiles;
  readonly #boots: Map<string, number>;
  readonly #onFailed: (error: unknown) => void;
  #isWriting = false;
  #isDirty = false;

  constructor(files: IdentityFiles, boots: Map<string, number>, onFailed: (error: unknown) => void) {
    this.#files = files;
    this.#boots = boots;
    this.#onFailed = onFailed;
  }

  of(nodeId: string): number {
    return this.#boots.get(nodeId) ?? 0;
  }

  /** Call only for running servers: a starting one may still be rejected. */
  record(nodeId: string, boot: number): void {
    if (boot <= this.of(nodeId)) return;
    this.#boots.delete(nodeId);
    this.#boots.set(nodeId, boot);
    for (const oldest of this.#boots.keys()) if (this.#boots.size > SERVERS_MAX) this.#boots.delete(oldest);
    this.#isDirty = true;
    // A stopping server closes its directory shortly before it stops listening to its peers.
    if (!this.#isWriting) this.#write().catch(ignoringStopped(this.#onFailed));
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    while (this.#isDirty) {
      this.#isDirty = false;
      await this.#files.replaceFile(FILE_NAME, Buffer.from(JSON.stringify(withCrc(Object.fromEntries(this.#boots)))));
    }
    this.#isWriting = false;
  }
}

/** A damaged file is treated as empty, since the other servers keep the same information. */
export async function openBootHistory(files: IdentityFiles, onFailed: (error: unknown) => void): Promise<BootHistory> {
  const content = await files.readFile(FILE_NAME);
  return new BootHistory(files, new Map(content === undefined ? [] : parse(content)), onFailed);
}

function parse(content: Uint8Array): [string, number][] {
  try {
    const boots = JSON.parse(Buffer.from(content).toString('utf8')) as Record<string, unknown>;
    // An altered number would stop a healthy server as rolled back.
    const entries = failsCrc(boots) ? [] : Object.entries(boots);
    return entries.filter((entry): entry is [string, number] => isId(entry[0]) && Number.isInteger(entry[1]));
  } catch {
    return [];
  }
}
