/** Checks that a node's lease expires before its session is closed, so that it starts no attempt of a closed session. */
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { check } from './violation.ts';

export class LeaseChecks {
  /** By attempt: the node and the session that it was assigned to. */
  readonly #sessions = new Map<string, string>();
  readonly #closed = new Set<string>();

  record(event: StateEvent): void {
    if (event.type === 'assigned') this.#sessions.set(event.execution, `${event.node} ${event.session}`);
    if (event.type === 'session-closed') this.#closed.add(`${event.node} ${event.session}`);
  }

  /** Not for workers, whose session can be closed while an order is on its way to them. */
  started(name: string, execution: string): void {
    const session = this.#sessions.get(execution) ?? '';
    check(!this.#closed.has(session), () => `${name} starts ${execution} after its session was closed`);
  }
}
