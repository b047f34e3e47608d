/** Produces real rows of old feature levels, with the frozen server's `apply`. */
import { packageFile } from '../../src/base/process/system-package.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import type { Command } from '../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import { FORMAT_2_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import type { Intent, Result } from '../../src/scheduler/state/model/intent.ts';
import { NEVER_MS, type StateRow } from '../../src/scheduler/state/model/rows.ts';
import { Machine } from './machine.ts';

const { loadStateMachine } = await import(packageFile('dist/format-1/server.js'));
const frozen = await loadStateMachine();

/** After `upgrade`, it applies commands with the current code. It cannot replay its log. */
export class FrozenMachine extends Machine {
  /** Below level 10, run IDs derive from it. */
  #requestId = '';

  constructor(level: number) {
    super();
    this.state = new frozen.State(this.state.storage);
    this.#applyFrozen({ type: 'raise-level', level, version: '' });
  }

  override apply(command: Command): readonly StateEvent[] {
    if (this.state.meta.featureLevel >= FORMAT_2_LEVEL) return super.apply(command);
    return this.#applyFrozen({ ...command, requestId: this.#requestId });
  }

  override submit(intent: Intent, requestId = this.nextRequest(), callId = requestId, again?: string): Result {
    this.#requestId = requestId;
    return super.submit(intent, requestId, callId, again);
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

  /** Applies what the frozen leader proposes before the switch, and opens the stored rows with the current code. */
  upgrade(): void {
    const rows = [...this.rows().values()];
    const waits = rows.filter((row) => row.type === 'wait').sort((left, right) => right.fromMs - left.fromMs);
    const ids = rows.flatMap((row) => (row.type === 'run' && row.beginsMs === NEVER_MS ? [row.id] : []));
    this.#applyFrozen({ type: 'raise-level', level: 10, version: '' });
    this.#applyFrozen({ type: 'index-waits', waits });
    this.#applyFrozen({ type: 'index-waits', waits: [] });
    this.#applyFrozen({ type: 'end-delays', ids });
    this.flush();
    this.state = new State(this.state.storage);
    this.state.meta = { ...this.state.meta, featureLevel: FORMAT_2_LEVEL };
  }

  #applyFrozen(command: object): readonly StateEvent[] {
    const entry = { index: this.state.meta.appliedIndex + 1, term: 1 };
    this.events = frozen.apply(this.state, entry, { nowMs: this.nowMs, ...command });
    this.checkFailures(this.events);
    return this.events;
  }
}
