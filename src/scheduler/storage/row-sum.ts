/** Compares all rows of a snapshot with the row hash among them. Unlike row checksums, this finds lost and outdated rows. */
import { DamageError } from '../../store/open-error.ts';
import type { Row } from '../../store/storage.ts';
import { HASH_KEY, readRowHash } from '../state/core/overlay.ts';
import { hashRow } from '../state/core/row-hash.ts';
import { keys } from '../state/model/row-keys.ts';

export class RowSum {
  #sum = 0;
  #rowHash = 0;

  add(rows: readonly Row[]): void {
    for (const { key, value } of rows) {
      if (key === HASH_KEY) this.#rowHash = readRowHash({ get: () => value });
      else if (key !== keys.meta) this.#sum = (this.#sum + hashRow(key, value)) >>> 0;
    }
  }

  /** Call it after the last row. `index` is the state's log index, for the message. */
  damage(index: number): DamageError | null {
    if (this.#sum === this.#rowHash) return null;
    return new DamageError(`its data does not match its checksum at log entry ${index}`);
  }
}
