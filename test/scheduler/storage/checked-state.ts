import { State } from '../../../src/scheduler/state/core/state.ts';
import { OLDEST_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { CheckedStorage } from '../../../src/scheduler/storage/checked-storage.ts';
import type { StateDamage } from '../../../src/store/damage.ts';
import type { Storage } from '../../../src/store/storage.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { MemoryDatabase } from '../../store/memory-storage.ts';

/** A state below this level is written without row checksums. */
export const CHECKED_LEVEL: number = OLDEST_LEVEL;

/** A flushed state with the rows `finished/N`. `raw` bypasses the checksums. */
export class CheckedState {
  readonly clock: VirtualClock;
  readonly raw: Storage;
  readonly storage: CheckedStorage;
  readonly state: State;
  readonly reports: StateDamage[] = [];

  constructor({ rows = 3, featureLevel = CHECKED_LEVEL, clock = new VirtualClock() } = {}) {
    this.clock = clock;
    this.raw = new MemoryDatabase({ label: 'state', clock }).open();
    this.storage = new CheckedStorage(this.raw);
    this.storage.onDamage = (damage) => this.reports.push(damage);
    this.state = new State(this.storage);
    for (let number = 0; number < rows; number += 1) this.put(number, 'first');
    this.flush(featureLevel);
  }

  put(number: number, run: string): void {
    this.state.put(`finished/${number}`, { type: 'finished', run });
  }

  flush(featureLevel = this.state.meta.featureLevel): void {
    this.state.meta = { ...this.state.meta, featureLevel, appliedIndex: this.state.meta.appliedIndex + 1 };
    this.state.flush(() => {});
    this.clock.advance(0);
  }

  overwrite(key: string, value: Uint8Array | undefined): void {
    this.raw.write([value === undefined ? { type: 'delete', key } : { type: 'put', key, value }], () => {});
    this.clock.advance(0);
  }

  /** By default, changes a letter of `run`. */
  flip(key: string, at = -4, bit = 0): void {
    const bytes = Buffer.from(this.raw.get(key) as Uint8Array);
    bytes[(at + bytes.length) % bytes.length] = (bytes.at(at) as number) ^ (1 << bit);
    this.overwrite(key, bytes);
  }
}
