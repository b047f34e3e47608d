/**
 * An operator who requests leadership transfers at random moments, and shuts nodes down gracefully with a drain
 * deadline that running jobs may miss. The nodes restart. No guarantee may be violated.
 */

import { parseAttemptId, parseRunId } from '../../../src/jobs/ids.ts';
import { check } from '../checks/violation.ts';
import { between, pick, STREAMS } from '../draw.ts';
import { Participant } from '../runtime/participant.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';

export interface OperatorCounts {
  /** Requested leadership transfers. */
  transfers: number;
  /** Transfers after which another server was leader. */
  transferred: number;
  stops: number;
  /** Shutdowns in which all attempts finished and all results were acknowledged. */
  drained: number;
}

/** The transfer timeout of `carillon server`. */
const TRANSFER_MS = 2_000;

export class Operator extends Participant {
  readonly counts: OperatorCounts = { transfers: 0, transferred: 0, stops: 0, drained: 0 };

  constructor(world: World) {
    super(world, STREAMS.operator);
  }

  start(): void {
    const { plan } = this.world;
    this.repeat(plan.transferEveryMs, () => this.#requestTransfer());
    this.repeat(plan.stopEveryMs, () => this.#stop());
  }

  /** Transfers leadership away from `node`. `done` receives the new leader, or null if the transfer failed. */
  transfer(node: SimNode, done: (leader: string | null) => void = () => {}): void {
    this.counts.transfers += 1;
    this.world.trace.add(node.name, 'is asked to transfer leadership');
    node.transfer(TRANSFER_MS, (leader) => {
      const hasTransferred = leader !== null && leader !== node.id;
      if (hasTransferred) this.counts.transferred += 1;
      this.world.trace.add(node.name, `has ${hasTransferred ? '' : 'not '}transferred leadership`);
      this.world.guard(() => check(leader !== node.id, () => `${node.name} reported a leadership transfer to itself`));
      done(leader);
    });
  }

  #requestTransfer(): void {
    const leaders = this.world.servers.filter((node) => node.running?.progress()?.role === 'leader');
    if (leaders.length > 0) this.transfer(pick(this.random, leaders));
  }

  #stop(): void {
    this.stop(pick(this.random, this.world.nodes));
  }

  /** Shuts a running node down gracefully, as a signal would. */
  stop(node: SimNode): void {
    const { plan, trace } = this.world;
    if (node.running === undefined || node.isStopping) return;
    this.counts.stops += 1;
    const drainMs = between(this.random, 0, plan.drainMsMax);
    trace.add(node.name, `is asked to stop, with a drain timeout of ${Math.round(drainMs)} ms`);
    node.stop({ transferMs: TRANSFER_MS, drainMs }, () => {
      this.counts.drained += 1;
      trace.add(node.name, 'is drained');
      this.world.guard(() => this.#checkDrained(node));
    });
  }

  /** When a node reports that it is drained, every attempt of its incarnation must have an outcome in the log. */
  #checkDrained({ name, incarnations }: SimNode): void {
    const { starts, finished, lateFinishes, deletedJobs } = this.world.invariants;
    for (const [execution, start] of starts) {
      if (start.node !== name || start.incarnation !== incarnations) continue;
      const uid = parseRunId(parseAttemptId(execution)?.run ?? '')?.uid;
      const hasOutcome = finished.has(execution) || lateFinishes.has(execution);
      check(
        hasOutcome || (uid !== undefined && deletedJobs.has(uid)),
        () => `${name} reported being drained, but ${execution} has no outcome`,
      );
    }
  }
}
