/** Writes a conversion's rows in batches. Each batch has its own `State`, so no cache outlives it. */
import { State } from '../scheduler/state/core/state.ts';
import type { OldRow } from '../scheduler/state/format-1/old-rows.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import { decodeRow } from '../scheduler/state/model/row-bytes.ts';
import type { Storage } from '../store/storage.ts';
import type { OldState } from './contract.ts';
import type { Syncing } from './sync-rows.ts';

/** These bound the memory, and the time for which a batch holds up the frozen server's thread. */
const BATCH = { oldBytes: 1024 * 1024, newRows: 2_000 } as const;

export class BatchWriter implements Syncing {
  state: State;
  /** Discarded: the first leader reads the whole state. */
  events: StateEvent[] = [];
  readonly #old: Pick<OldState, 'get'>;
  #oldBytes = 0;

  constructor(old: Pick<OldState, 'get'>, storage: Storage) {
    this.#old = old;
    this.state = new State(storage);
  }

  readonly read = <Row extends OldRow>(key: string): Row | undefined => {
    const value = this.#old.get(key);
    return value && (this.decode(value) as Row);
  };

  decode(value: Uint8Array): OldRow {
    this.#oldBytes += value.length;
    return decodeRow(value) as OldRow;
  }

  get isFull(): boolean {
    return this.#oldBytes >= BATCH.oldBytes || this.state.unflushed >= BATCH.newRows;
  }

  async flush(): Promise<void> {
    const error = await new Promise<Error | null>((resolve) => this.state.flush(resolve));
    if (error !== null) throw error;
    this.state = new State(this.state.storage);
    this.events = [];
    this.#oldBytes = 0;
  }
}
