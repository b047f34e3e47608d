/** Records when the cluster had a reason to miss a scheduled time. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Disturbance } from '../checks/check-misses.ts';
import { call } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';
import type { FaultKind } from './plan.ts';

interface Member {
  readonly Name: string;
  readonly is_drained: boolean;
  readonly slots: number;
  readonly slots_used: number;
}

const PROBE_MS = 200;
/** A start takes several round trips, and the most frequent job has one second for them. */
const STALL_MS = 250;
/** These affect only applications. */
const HARMLESS: readonly FaultKind[] = ['half-open', 'kill-worker'];

export class Disturbances {
  readonly records: Disturbance[] = [];
  #isStopped = false;

  /** Probes the servers in turn with a read that needs a quorum, until `stop`. */
  async watch(servers: readonly NodeProcess[], agents: readonly NodeProcess[]): Promise<void> {
    for (let turn = 0; !this.#isStopped; turn += 1) {
      const fromMs = Date.now();
      await pause(PROBE_MS);
      const reply = await call(servers[turn % servers.length] as NodeProcess, 'GET', '/v1/members?consistent=true');
      const toMs = Date.now();
      if (reply?.status !== 200 || toMs - fromMs > PROBE_MS + STALL_MS)
        this.records.push({ kind: 'stall', fromMs, toMs });
      if (reply?.status !== 200) continue;
      const own = (reply.json as readonly Member[]).filter(({ Name }) => agents.some(({ name }) => name === Name));
      if (own.every((agent) => agent.is_drained || agent.slots_used >= agent.slots))
        this.records.push({ kind: 'slots', fromMs, toMs: toMs + PROBE_MS });
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async during<Result>(fault: FaultKind | 'restarts', inject: () => Promise<Result>): Promise<Result> {
    const fromMs = Date.now();
    const result = await inject();
    const kind = fault === 'disk-low' || fault === 'disk-full' ? 'disk' : 'fault';
    if (!HARMLESS.some((harmless) => harmless === fault)) this.records.push({ kind, fromMs, toMs: Date.now() });
    return result;
  }
}
