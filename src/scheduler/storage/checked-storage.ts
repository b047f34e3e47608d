/**
 * The state's storage, which verifies every row that it returns, because classic-level verifies none (decision 0061). A damaged
 * row fails the read, so nothing acts on it or writes it back.
 */
import type { StateDamage } from '../../store/damage.ts';
import type { Disk } from '../../store/disk.ts';
import { DamageError, isCorruptionError } from '../../store/open-error.ts';
import type { Row, ScanRange, Storage, StorageSnapshot, Write } from '../../store/storage.ts';
import { HASH_KEY } from '../state/core/overlay.ts';
import { OLDEST_LEVEL } from '../state/model/feature-level.ts';
import { decodeRow } from '../state/model/row-bytes.ts';
import { keys } from '../state/model/row-keys.ts';
import type { MetaRow } from '../state/model/rows.ts';
import { isPlainRow, metaWithChecksum, verifiedMeta, verifiedRow, withChecksum } from './row-checksum.ts';

type Finder = StateDamage['foundBy'];
type ScanCallback = (error: Error | null, rows: readonly Row[]) => void;

const KEY_SHOWN_MAX = 200;

export async function openChecked(disk: Disk, name: string): Promise<CheckedStorage> {
  return new CheckedStorage(await disk.openStorage(name));
}

export class CheckedStorage implements Storage {
  /** Called for the first damage found through this handle, before the read fails. */
  onDamage: (damage: StateDamage) => void = () => {};
  /** How often a row without a checksum was read. */
  plainReads = 0;
  readonly #storage: Storage;
  /** The batches that `get` may not see yet. */
  readonly #writing = new Set<readonly Write[]>();
  #writesChecksums: boolean;
  #lastMeta: { readonly stored: Uint8Array; readonly row: Uint8Array | null } | null = null;
  #damage: DamageError | null = null;

  constructor(storage: Storage, writesChecksums = false) {
    this.#writesChecksums = writesChecksums;
    this.#storage = storage;
  }

  /** True once this handle has written the meta row of a cluster that has its level. */
  get writesChecksums(): boolean {
    return this.#writesChecksums;
  }

  get damage(): DamageError | null {
    return this.#damage;
  }

  /** Takes over `onDamage`: damage to a state that a snapshot has replaced no longer matters. */
  replacing(old: CheckedStorage): this {
    this.onDamage = old.onDamage;
    old.onDamage = () => {};
    return this;
  }

  get(key: string): Uint8Array | undefined {
    try {
      const stored = this.#storage.get(key);
      return stored && this.#verified(key, stored);
    } catch (error) {
      throw this.#reported(error as Error, 'read');
    }
  }

  scan(range: ScanRange, done: ScanCallback): void {
    this.#storage.scan(range, this.#verifying(done, 'read'));
  }

  snapshot(starts?: readonly string[], foundBy: Finder = 'read'): StorageSnapshot {
    const snapshot = this.#storage.snapshot(starts);
    return {
      scan: (range, done) => snapshot.scan(range, this.#verifying(done, foundBy)),
      reportDamage: (error) => void this.#reported(error, foundBy),
      close: () => snapshot.close(),
    };
  }

  write(batch: readonly Write[], done: (error: Error | null) => void): void {
    this.#writesChecksums ||= batch.some(enablesChecksums);
    this.#writing.add(batch);
    this.#storage.write(
      batch.map((write) =>
        write.type === 'put' ? { type: 'put', key: write.key, value: this.#stored(write) } : write,
      ),
      (error) => {
        this.#writing.delete(batch);
        done(error);
      },
    );
  }

  /** Writes those of the rows again that still have no checksum. Call it only after the row hash has confirmed them. */
  addChecksums(rowKeys: readonly string[], done: (error: Error | null) => void): void {
    const settled = new Set(rowKeys);
    settled.delete(keys.meta);
    for (const batch of this.#writing) for (const { key } of batch) settled.delete(key);
    const batch = [...settled].flatMap((key): Write[] => {
      const value = this.#storage.get(key);
      return value !== undefined && isPlainRow(value) ? [{ type: 'put', key, value }] : [];
    });
    if (batch.length === 0) done(null);
    else this.write(batch, done);
  }

  async fileBytes(from: string, to: string): Promise<number> {
    return this.#storage.fileBytes?.(from, to) ?? 0;
  }

  startReclaiming(): void {
    this.#storage.startReclaiming?.();
  }

  close(): Promise<void> {
    return this.#storage.close();
  }

  #stored({ key, value }: Row): Uint8Array {
    if (key === keys.meta) return metaWithChecksum(value, this.#writesChecksums);
    return this.#writesChecksums && key !== HASH_KEY ? withChecksum(key, value) : value;
  }

  #verified(key: string, stored: Uint8Array): Uint8Array {
    // The other rows verify the row hash.
    if (key === HASH_KEY) return stored;
    const row = key === keys.meta ? this.#verifiedMeta(stored) : verifiedRow(key, stored);
    if (row === null)
      throw new DamageError(`row ${JSON.stringify(key.slice(0, KEY_SHOWN_MAX))} does not match its checksum`);
    if (row === stored) this.plainReads += 1;
    return row;
  }

  /** Most requests read this row, which changes only with a flush. */
  #verifiedMeta(stored: Uint8Array): Uint8Array | null {
    if (this.#lastMeta === null || Buffer.compare(this.#lastMeta.stored, stored) !== 0)
      this.#lastMeta = { stored, row: verifiedMeta(stored) };
    return this.#lastMeta.row;
  }

  #verifying(done: ScanCallback, foundBy: Finder): ScanCallback {
    return (error, stored) => {
      if (error !== null) return done(this.#reported(error, foundBy), []);
      let rows: readonly Row[];
      try {
        rows = stored.map(({ key, value }) => ({ key, value: this.#verified(key, value) }));
      } catch (damage) {
        return done(this.#reported(damage as Error, foundBy), []);
      }
      done(null, rows);
    };
  }

  /** Returns the error to fail with. Only damage is reported, not an I/O error or a closed store. */
  #reported(error: Error, foundBy: Finder): Error {
    if (!isCorruptionError(error)) return error;
    const damage = error instanceof DamageError ? error : new DamageError(error.message);
    if (this.#damage !== null) return damage;
    this.#damage = damage;
    this.onDamage({ cause: damage.finding, foundBy });
    return damage;
  }
}

function enablesChecksums(write: Write): boolean {
  if (write.type !== 'put' || write.key !== keys.meta) return false;
  return decodeRow<MetaRow>(write.value).featureLevel >= OLDEST_LEVEL;
}
