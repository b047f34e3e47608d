/** Produces real rows of feature levels 11 to 17, with the pinned state machine of 0.17. */
import { loadLevel17Replayer, SWITCH_LEVEL } from '../../src/migrations/replayers.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import { type Command, encodeCommand } from '../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import { Machine, NEXT_LEVEL } from './machine.ts';

export const level17 = loadLevel17Replayer();

/** Commands are built by today's leader. After `upgrade`, today's `apply` takes over. It cannot replay its log. */
export class ReleasedMachine extends Machine {
  #isUpgraded = false;

  constructor(level: number) {
    super();
    this.state = level17.openState(this.state.storage);
    this.state.meta = { ...this.state.meta, featureLevel: Math.max(level, SWITCH_LEVEL) };
  }

  override apply(command: Command): readonly StateEvent[] {
    if (this.#isUpgraded) return super.apply(command);
    const entry = { index: this.state.meta.appliedIndex + 1, term: this.term };
    const data = encodeCommand(command);
    this.log[entry.index - 1] = data;
    this.events = level17.apply(this.state, entry, level17.decodeCommand(data));
    this.checkFailures(this.events);
    return this.events;
  }

  /** Decodes the stored rows with today's code, whose encoder recognises only its own default values. */
  override rows(): Map<string, StateRow> {
    if (this.#isUpgraded) return super.rows();
    const { state } = this;
    this.flush();
    this.state = new State(state.storage, NEXT_LEVEL);
    const rows = super.rows();
    this.state = state;
    return rows;
  }

  /** Raises the level to 17 as 0.17 does, and then to `level` with today's `apply`. */
  upgrade(level = 17): void {
    this.apply({ type: 'raise-level', nowMs: this.nowMs, level: 17, version: '0.17.0' });
    this.openWithCurrentRules();
    if (level > 17) this.apply({ type: 'raise-level', nowMs: this.nowMs, level, version: '' });
  }

  openWithCurrentRules(): void {
    this.flush();
    this.state = new State(this.state.storage, NEXT_LEVEL);
    this.#isUpgraded = true;
  }
}
