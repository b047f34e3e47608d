/** Buffers the leader's messages to nodes, and sends them in batches. */
import type { AttemptOrder, ToNode } from '../executors/protocol.ts';
import { uidOfAttempt } from '../jobs/ids.ts';
import type { LeaderQuarantine } from '../scheduler/leader/leader-quarantine.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { alikeOrders } from './alike-orders.ts';
import { ACKNOWLEDGES_PER_MESSAGE, add, chunks, executeBatches } from './batches.ts';
import { attemptOrder, type Orders, orderWithPayload, rowsOf } from './orders.ts';

export interface OutgoingOptions {
  /** The leader's node id. */
  readonly node: string;
  readonly state: State;
  readonly orders: Orders;
  readonly quarantine: Pick<LeaderQuarantine, 'contain'>;
  /** Best-effort delivery. For `onUnheard`, see `Transport`. */
  readonly toNode: (node: string, message: ToNode, onUnheard?: () => void) => void;
}

/** Stored payloads sent per beat of the dispatcher. A burst of them must not fill the NATS connection's window. */
const PAYLOAD_BYTES_PER_BEAT = 8 * 1024 * 1024;

export class Outgoing {
  readonly #options: OutgoingOptions;
  /** Attempts by node. */
  readonly #executes = new Map<string, string[]>();
  readonly #cancels = new Map<string, string[]>();
  readonly #acknowledges = new Map<string, string[]>();

  /** The nodes of the attempts whose orders have a stored payload and wait for their turn. */
  readonly #deferred = new Map<string, string>();
  #payloadBytes = 0;

  constructor(options: OutgoingOptions) {
    this.#options = options;
  }

  execute(node: string, execution: string): void {
    add(this.#executes, node, execution);
  }

  /** Terminates the attempt or prevents its start. Must be repeated until the attempt has finished. */
  cancel(node: string, execution: string): void {
    add(this.#cancels, node, execution);
  }

  acknowledge(node: string, execution: string): void {
    add(this.#acknowledges, node, execution);
  }

  /** Sends all buffered messages. `onUnheard` creates the callback for an order that reaches no subscriber. */
  send(onUnheard: (node: string, executions: readonly string[]) => () => void): void {
    const { node: leader, orders, toNode } = this.#options;
    for (const [node, wanted] of this.#executes) {
      const built = this.#buildAll(node, orders.send(wanted));
      for (const { execution, payload } of built) if (payload !== undefined) this.#deferred.set(execution, node);
      for (const part of executeBatches(built.filter(({ payload }) => payload === undefined))) {
        const executions = part.flatMap(({ execution, alike = [] }) => [execution, ...alike.map(([other]) => other)]);
        toNode(node, { type: 'execute', leader, items: part }, onUnheard(node, executions));
      }
    }
    for (const [execution, node] of this.#deferred) {
      if (this.#payloadBytes >= PAYLOAD_BYTES_PER_BEAT) break;
      this.#deferred.delete(execution);
      const order = orders.isUndelivered(execution) ? undefined : this.#build(node, execution, orderWithPayload);
      if (order?.payload === undefined) continue;
      this.#payloadBytes += order.payload.parts.reduce((sum, part) => sum + part.length, 0);
      toNode(node, { type: 'execute', leader, items: [order] }, onUnheard(node, [execution]));
    }
    for (const [node, executions] of this.#cancels) {
      for (const execution of executions) this.#sendCancel(node, execution);
    }
    for (const [node, executions] of this.#acknowledges) {
      for (const part of chunks(executions, ACKNOWLEDGES_PER_MESSAGE)) {
        toNode(node, { type: 'acknowledge', executions: part });
      }
    }
    this.#clearSent();
  }

  /** Renews the allowance for stored payloads. Returns true if orders are waiting for it. */
  beat(): boolean {
    this.#payloadBytes = 0;
    return this.#deferred.size > 0;
  }

  clear(): void {
    this.#deferred.clear();
    this.#clearSent();
  }

  #clearSent(): void {
    this.#executes.clear();
    this.#cancels.clear();
    this.#acknowledges.clear();
  }

  #buildAll(node: string, executions: readonly string[]): readonly AttemptOrder[] {
    const { state } = this.#options;
    const build = (execution: string): AttemptOrder | undefined => this.#build(node, execution, attemptOrder);
    if (executions.length > 1 && state.get(keys.node(node))?.via !== undefined)
      return alikeOrders(state, executions, build);
    return executions.flatMap((execution) => build(execution) ?? []);
  }

  /**
   * If building the order throws, sends `reconcile` instead. A node that has an earlier copy of the order continues.
   * Otherwise it refuses the attempt, which frees the slot and returns the run to its queue.
   */
  #build(node: string, execution: string, orderOf: typeof attemptOrder): AttemptOrder | undefined {
    const { state, quarantine, toNode } = this.#options;
    const order = quarantine.contain(uidOfAttempt(execution), 'dispatch', () => orderOf(state, execution) ?? null);
    const session = order === undefined ? rowsOf(state, execution)?.row.session : undefined;
    if (session !== undefined) toNode(node, { type: 'reconcile', executions: [{ execution, session }] });
    return order ?? undefined;
  }

  /** Sends `reconcile` first: a node that never received the order reports that, and rejects the order from then on. */
  #sendCancel(node: string, execution: string): void {
    const { state, toNode } = this.#options;
    const found = rowsOf(state, execution);
    if (found === undefined) return;
    toNode(node, { type: 'reconcile', executions: [{ execution, session: found.row.session }] });
    const isBlackout = found.run.isStopped === true ? {} : { isBlackout: true as const };
    toNode(node, { type: 'cancel', executions: [execution], graceMs: found.job.job.graceMs, ...isBlackout });
  }
}
