/** Real worker registries on a virtual clock, with a scripted leader that accepts every session. */

import { setImmediate as turn } from 'node:timers/promises';
import type { StartedAttempt } from '../../../src/api/workers/worker-orders.ts';
import { WorkerRegistry, workerNodeId } from '../../../src/api/workers/worker-registry.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { decodeFrame } from '../../../src/cluster/transport/json-frame.ts';
import type { Transport } from '../../../src/cluster/transport/transport.ts';
import { PayloadUnpacker } from '../../../src/executors/payload-unpacker.ts';
import type { AttemptOrder, ForWorker, FromNode } from '../../../src/executors/protocol.ts';
import type { Finish } from '../../../src/jobs/execution.ts';
import { unpackFinish } from '../../../src/jobs/packed-finish.ts';
import type { Json } from '../../../src/jobs/values/field-types.ts';
import { KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import type { NodeRow } from '../../../src/scheduler/state/model/rows.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { virtualGunzip } from '../../executors/virtual-gunzip.ts';

export const WORKER = '0'.repeat(32);

export class WorkerServers {
  readonly clock: VirtualClock;
  readonly registries = new Map<string, WorkerRegistry>();
  /** The messages that the leader has received. */
  readonly received: FromNode[] = [];
  /** The started attempts that a server finds in the stored state when it takes over a worker. */
  readonly started: StartedAttempt[] = [];
  /** The message types that the leader ignores. */
  ignored: readonly FromNode['type'][] = [];
  /** Decides how many copies of a frame between servers arrive. */
  copies = (): number => 1;
  readonly rows = new Map<string, Pick<NodeRow, 'via' | 'boot' | 'session' | 'executors'>>();
  #index = 0;

  constructor(clock = new VirtualClock()) {
    this.clock = clock;
    for (const server of ['s1', 's2']) this.registries.set(server, this.#start(server));
    this.beacon();
  }

  on(server = 's1'): WorkerRegistry {
    return this.registries.get(server) as WorkerRegistry;
  }

  beacon(term = 1): void {
    for (const registry of this.registries.values()) registry.receive({ type: 'beacon', leader: 's3', term });
  }

  get finishes(): readonly Finish[] {
    return this.received.flatMap((message) => (message.type === 'finish' ? message.finishes : []));
  }

  get outcomes(): readonly string[] {
    return [...new Set(this.finishes.map(({ execution, outcome }) => `${execution} ${outcome}`))];
  }

  /** The first worker's presence in the latest report. */
  get presence(): string | undefined {
    return this.received.findLast((message) => message.type === 'leases')?.workers[0]?.[3];
  }

  /** Dispatches an attempt to the worker, and returns the dispatched item. */
  assign(execution: string, input: Json = 'private', node = workerNodeId(WORKER)): AttemptOrder {
    const { session = 0 } = this.rows.get(node) ?? {};
    const fields = { execution, run: 'r', job: 'resize', attempt: 1, fence: ++this.#index, scheduledAtMs: null };
    const times = { graceMs: 10_000, startByMs: Infinity, enqueuedMs: 1 };
    const item = { ...fields, ...times, executor: 'worker', config: { input }, session };
    this.sendToWorker({ type: 'execute', leader: 's3', items: [item] }, node);
    return item;
  }

  sendToWorker(message: ForWorker['message'], worker = workerNodeId(WORKER)): void {
    this.on(this.rows.get(worker)?.via).receive({ type: 'for-worker', worker, message });
  }

  async advance(ms: number): Promise<void> {
    await turn();
    for (let remainingMs = ms; remainingMs > 0; remainingMs -= 50) {
      this.clock.advance(Math.min(remainingMs, 50));
      await turn();
    }
  }

  #start(server: string): WorkerRegistry {
    const send = (to: string, _channel: string, frame: Uint8Array) => {
      for (let copies = this.copies(); copies > 0; copies -= 1)
        queueMicrotask(() => this.on(to).onRelay(decodeFrame(frame) as never));
    };
    return new WorkerRegistry({
      ...{ server, boot: 1, version: '1', knownLevel: KNOWN_LEVEL, clock: this.clock, leaseMs: 5_000, downMs: 7_000 },
      log: silentLog,
      unpacker: new PayloadUnpacker(virtualGunzip(this.clock)),
      turns: { schedule: queueMicrotask },
      transport: { send } as unknown as Transport,
      servers: () => ['s1', 's2', 's3'],
      toLeader: (_leader, message) => queueMicrotask(() => this.#replyAsLeader(server, message)),
      toServer() {},
      begun: async (_node, executions) => this.started.filter(({ execution }) => executions.includes(execution)),
      assignees: async () => new Set(),
      rowOf: (node) => this.rows.get(node),
      onStopProcess(error) {
        throw error;
      },
    });
  }

  #replyAsLeader(via: string, sent: FromNode): void {
    const message: FromNode =
      sent.type === 'packed-finish' ? { ...sent, type: 'finish', finishes: sent.finishes.map(unpackFinish) } : sent;
    this.received.push(message);
    if (this.ignored.includes(message.type)) return;
    const { node, boot } = message;
    const grant = { leader: 's3', boot, nowMs: this.clock.now(), keptMs: 7_000 };
    if (message.type === 'hello') {
      const existing = this.rows.get(node);
      const row = existing !== undefined && existing.boot >= boot ? existing : { via, boot, session: ++this.#index };
      this.rows.set(node, { ...row, executors: message.executors ?? [] });
      this.sendToWorker({ type: 'welcome', ...grant, session: row.session, echoMs: message.sentAtMs }, node);
    } else if (message.type === 'leases') {
      const declined = message.workers.flatMap(([worker, session], index) =>
        this.rows.get(worker)?.session === session ? [] : [index],
      );
      this.on(via).receive({ type: 'leases-renewed', ...grant, report: message.report, declined });
    } else if (message.type === 'finish')
      this.on(via).receive({ type: 'acknowledge', executions: message.finishes.map(({ execution }) => execution) });
  }
}
