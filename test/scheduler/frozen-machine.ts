/** Produces real rows of data format 1 (feature levels 1 to 10), with the pinned state machine of that format. */
import { type Format1State, loadFormat1Replayer, SWITCH_LEVEL } from '../../src/migrations/replayers.ts';
import { HASH_KEY } from '../../src/scheduler/state/core/overlay.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import type { Command } from '../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import type { Intent, Result } from '../../src/scheduler/state/model/intent.ts';
import { NEVER_MS } from '../../src/scheduler/state/model/rows.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import { Machine } from './machine.ts';
import { level17 } from './released-machine.ts';

const format1 = loadFormat1Replayer();

/** After `upgrade`, it applies commands with today's code. It cannot replay its log. */
export class FrozenMachine extends Machine {
  /** Below level 10, run IDs derive from it. */
  #requestId = '';

  constructor(level: number) {
    super();
    this.state = format1.openState(this.state.storage) as unknown as State;
    this.#applyFrozen({ type: 'raise-level', level, version: '' });
  }

  override apply(command: Command): readonly StateEvent[] {
    if (this.state.meta.featureLevel >= SWITCH_LEVEL) return super.apply(command);
    return this.#applyFrozen({ ...command, requestId: this.#requestId });
  }

  override submit(intent: Intent, requestId = this.nextRequest(), callId = requestId, retryOf?: string): Result {
    this.#requestId = requestId;
    return super.submit(intent, requestId, callId, retryOf);
  }

  /** Decodes the stored rows with the current code, whose encoder recognises only its own default values. */
  override rows(): Map<string, StateRow> {
    const { state } = this;
    this.flush();
    this.state = new State(state.storage);
    const rows = super.rows();
    this.state = state;
    return rows;
  }

  /** Applies what a migration applies before the conversion. */
  raiseToLevel10(): void {
    const rows = [...this.rows().values()];
    const waits = rows.filter((row) => row.type === 'wait').sort((left, right) => right.fromMs - left.fromMs);
    const ids = rows.flatMap((row) => (row.type === 'run' && row.beginsMs === NEVER_MS ? [row.id] : []));
    this.#applyFrozen({ type: 'raise-level', level: 10, version: '' });
    this.#applyFrozen({ type: 'index-waits', waits });
    this.#applyFrozen({ type: 'index-waits', waits: [] });
    this.#applyFrozen({ type: 'end-delays', ids });
  }

  /** The stored bytes of all rows, in key order, including `meta` and the row hash. */
  stored(): Map<string, Uint8Array> {
    const stored = new Map<string, Uint8Array>();
    this.flush();
    this.state.storage.scan({ from: '', to: '\x7f', limit: 10_000_000 }, (_, rows) => {
      for (const { key, value } of rows) stored.set(key, value);
    });
    this.clock.advance(0);
    return stored;
  }

  upgrade(): void {
    this.raiseToLevel10();
    this.convert();
  }

  /** Like `convertFormat1`, but synchronous, and by default in place. Raising the level to 17 changes no row. */
  convert(destination: Machine = this, level = 17): void {
    const [oldRows, { storage }] = [this.stored(), destination.state];
    storage.write(
      [...oldRows.keys()].map((key) => ({ type: 'delete', key })),
      () => {},
    );
    destination.clock.advance(0);
    oldRows.delete(HASH_KEY);
    const writer = level17.openWriter(oldRows, storage);
    for (const [key, value] of oldRows)
      if (level17.ownersOf(key).includes(key)) level17.syncRow(writer, key, writer.decode(value));
    for (const key of oldRows.keys()) if (key.startsWith('line/')) Array.from(level17.settleKey(writer, key));
    destination.state = writer.state;
    destination.state.meta = { ...destination.state.meta, featureLevel: level };
    destination.flush();
    destination.state = new State(storage);
  }

  #applyFrozen<Fields extends { readonly type: string }>(command: Fields): readonly StateEvent[] {
    const entry = { index: this.state.meta.appliedIndex + 1, term: 1 };
    this.events = format1.apply(this.state as unknown as Format1State, entry, { nowMs: this.nowMs, ...command });
    this.checkFailures(this.events);
    return this.events;
  }
}

/** Returns the machine, or a converted copy if it is still in format 1, so that the current code can read and check it. */
export function inFormat2(machine: Machine): Machine {
  if (!(machine instanceof FrozenMachine) || machine.state.meta.featureLevel >= SWITCH_LEVEL) return machine;
  const copy = new Machine();
  machine.convert(copy);
  return copy;
}
