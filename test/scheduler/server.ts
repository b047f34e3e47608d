/** A scheduler server for tests. `wishes` are notification subscriptions, and a `happening` is an event type. */
import assert from 'node:assert/strict';
import type { Actor, ActorRef, AskOutcome, Reply } from '../../src/actors/actor.ts';
import { ActorSystem } from '../../src/actors/system.ts';
import { seededRandom } from '../../src/base/random.ts';
import { type Log, noMetrics, silentLog } from '../../src/base/telemetry.ts';
import { createCallsActor } from '../../src/calls/calls-actor.ts';
import type { CallsAnswer, CallsMessage, SubmitAnswer, WaitAnswer } from '../../src/calls/calls-message.ts';
import { Forwarder, type ForwardFrame, type ForwardMessage } from '../../src/calls/forwards.ts';
import { decodeFrame } from '../../src/cluster/transport/json-frame.ts';
import { Dispatcher } from '../../src/dispatcher/dispatcher.ts';
import type { FromNode, ToNode } from '../../src/executors/protocol.ts';
import type { WorkerTypes } from '../../src/jobs/placement/worker-types.ts';
import type { Undelivered } from '../../src/messages/notification.ts';
import type {
  DeliveryRequest as Delivery,
  NotifierAnswer,
  NotifierMessage,
} from '../../src/messages/notifier-actor.ts';
import type { NotificationSubscription } from '../../src/messages/subscriptions.ts';
import type { Entry, ProposeAnswer, RaftAnswer, RaftEvent, RaftRequest } from '../../src/raft/model/raft-protocol.ts';
import { ClusterTime } from '../../src/scheduler/leader/cluster-time.ts';
import type { SchedulerMessage } from '../../src/scheduler/leader/leader.ts';
import type { Schedules } from '../../src/scheduler/leader/planning/schedules.ts';
import { createSchedulerActor } from '../../src/scheduler/leader/scheduler-actor.ts';
import { type Command, decodeCommand, encodeCommand } from '../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import { OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import type { CompleteAnswer, Intent, Submission, WriteCall } from '../../src/scheduler/state/model/intent.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../src/scheduler/state/model/rows.ts';
import { type ClusterSettings, DEFAULT_CLUSTER_SETTINGS } from '../../src/scheduler/state/model/settings.ts';
import type { StoredAnswer } from '../../src/scheduler/storage/flusher.ts';
import {
  createStateActor,
  type EventsMessage,
  type Progress,
  type StateMessage,
} from '../../src/scheduler/storage/state-actor.ts';
import { VirtualTurns } from '../actors/virtual-turns.ts';
import { Machine, makeJob, makeSubmission, SECOND_MS } from './machine.ts';

/** A single-node Raft stub that commits proposals immediately, unless the test holds or rejects them. */
class StubRaft implements Actor<RaftRequest, RaftAnswer> {
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  receive(message: RaftRequest, reply: Reply<RaftAnswer>): void {
    const server = this.#server;
    if (message.type === 'stored') server.storedIndex = message.index;
    if (message.type === 'applied') server.appliedIndexes.push(message.index);
    if (message.type === 'read') {
      if (server.holdsReads) server.readReplies.push(reply);
      else reply({ type: 'read', index: server.machine.state.meta.appliedIndex, leader: server.leader });
    }
    if (message.type !== 'propose') return;
    const command = decodeCommand(message.data);
    server.proposed.push(command);
    server.proposedAt.push(server.machine.state.meta.appliedIndex);
    server.proposedBytes.push(message.data.length);
    const code = server.refuse(command, message.data.length);
    if (code !== null) return reply({ type: 'refused', code, leader: null });
    const index = server.nextIndex();
    if (server.holdsReplies) server.replies.push(reply);
    else reply({ type: 'accepted', index, term: server.term });
    const entry: Entry = { index, term: server.term, kind: 'command', data: message.data };
    if (server.isHolding) server.held.push(entry);
    else server.state.send({ type: 'committed', entries: [entry], commitIndex: entry.index });
  }
}

/** A server's state, scheduler, dispatcher and calls actors, on virtual time and with a Raft stub. */
export class Server {
  readonly machine = new Machine();
  readonly turns = new VirtualTurns();
  readonly system: ActorSystem;
  readonly state: ActorRef<StateMessage, StoredAnswer>;
  readonly scheduler: ActorRef<SchedulerMessage<FromNode>, CompleteAnswer>;
  readonly calls: ActorRef<CallsMessage, CallsAnswer>;
  readonly forwards: Forwarder;
  /** The progress reports that the backend received. */
  readonly progress: Progress[] = [];
  /** The proposed commands, in order. */
  readonly proposed: Command[] = [];
  readonly proposedBytes: number[] = [];
  /** The applied index at the time of each proposal. */
  readonly proposedAt: number[] = [];
  /** The receivers of every notification; '' stands for all subscribers. */
  recipients: readonly string[] = [''];
  deliveryMs = 0;
  holdsReads = false;
  /** The leader that Raft reports as having confirmed a read. */
  leader = 's1';
  /** Read index requests held by `holdsReads`, for the test to answer. */
  readonly readReplies: Reply<RaftAnswer>[] = [];
  /** The applied index after each slice of entries. */
  readonly appliedIndexes: number[] = [];
  readonly toNodes: { readonly node: string; readonly message: ToNode }[] = [];
  readonly broadcasts: ToNode[] = [];
  /** Nodes whose process has exited: messages to them are undeliverable. */
  readonly exitedNodes = new Set<string>();
  readonly toServers: { readonly server: string; readonly message: ForwardMessage }[] = [];
  readonly events: StateEvent[] = [];
  readonly failures: unknown[] = [];
  /** Entries that are appended and not committed. */
  readonly held: Entry[] = [];
  readonly replies: Reply<ProposeAnswer>[] = [];
  /** While true, entries are appended but not committed until `release`. */
  isHolding = false;
  /** While true, entries are appended without a reply to the proposer. */
  holdsReplies = false;
  refuse: (command: Command, bytes: number) => Extract<ProposeAnswer, { type: 'refused' }>['code'] | null = () => null;
  onApplied: () => void = () => {};
  /** This server's notification subscriptions. */
  subscriptions: readonly NotificationSubscription[] = [];
  /** The messages passed to the notifier. */
  readonly deliveries: Delivery[] = [];
  /** Returns the failed deliveries, or null to simulate a notifier that does not reply. */
  deliver: (delivery: Delivery) => readonly Undelivered[] | null = () => [];
  storedIndex = 0;
  storageName = 'state';
  term = 1;
  /** The servers in the Raft configuration. */
  readonly servers = new Set<string>();
  /** True while a membership change is uncommitted. */
  isConfiguring = false;
  #lastIndex = 0;

  constructor(
    options: {
      readonly settings?: Partial<ClusterSettings>;
      readonly voters?: readonly string[];
      readonly schedules?: Schedules;
      readonly log?: Log;
      readonly firstLevel?: number;
    } = {},
  ) {
    const { machine } = this;
    this.system = new ActorSystem({
      thread: 'main',
      clock: machine.clock,
      random: seededRandom(1),
      log: options.log ?? this.#strictLog(),
      metrics: noMetrics,
      turns: this.turns,
      onStopProcess: (error) => this.failures.push(error),
    });
    const raft = this.system.spawn<RaftRequest, RaftAnswer>({
      name: 'raft',
      create: () => new StubRaft(this),
    });
    const backend = this.system.spawn<EventsMessage | Progress>({
      name: 'backend',
      create: () => ({ receive: (message) => message.type === 'progress' && this.progress.push(message) }),
    });
    this.state = this.system.spawn<StateMessage, StoredAnswer>({
      name: 'state',
      create: createStateActor({
        state: machine.state,
        storageName: () => this.storageName,
        raft: () => raft,
        leader: () => this.scheduler,
        backend: () => backend,
        calls: () => this.calls,
        onConfiguration: () => {},
        onNoted: () => {},
        onApplied: (_, events) => {
          machine.checkFailures(events);
          this.events.push(...events);
          this.onApplied();
        },
      }),
    });
    const { clock } = machine;
    const { voters = ['s1'] } = options;
    const time = new ClusterTime({ node: 's1', voters, clock, log: silentLog, metrics: noMetrics });
    const notifier = this.system.spawn<NotifierMessage, NotifierAnswer>({
      name: 'messenger',
      create: () => ({
        receive: (message, reply) => {
          if (message.type === 'wishes') return reply({ type: 'wishes', wishes: this.subscriptions });
          if (message.type === 'route')
            return reply({ type: 'routed', recipients: message.messages.map(() => this.recipients) });
          this.deliveries.push(message);
          const undelivered = this.deliver(message);
          if (undelivered === null) return;
          if (this.deliveryMs === 0) reply({ type: 'sent', undelivered });
          else clock.after(this.deliveryMs, () => reply({ type: 'sent', undelivered }));
        },
      }),
    });
    this.scheduler = this.system.spawn<SchedulerMessage<FromNode>, CompleteAnswer>({
      name: 'scheduler',
      create: createSchedulerActor({
        state: machine.state,
        schedules: options.schedules ?? machine.schedules,
        raft,
        time,
        messenger: notifier,
        downMs: 7_000,
        genesis: {
          cluster: 'test',
          settings: { ...DEFAULT_CLUSTER_SETTINGS, ...options.settings },
          firstLevel: { level: options.firstLevel ?? OLDEST_LEVEL, version: '0.2.0' },
        },
        dispatcher: (leader, dependencies) =>
          new Dispatcher({
            ...dependencies,
            node: 's1',
            state: machine.state,
            time,
            leader,
            toNode: (node, message, onUndeliverable) => {
              if (this.exitedNodes.has(node)) return onUndeliverable?.();
              this.toNodes.push({ node, message });
            },
            toAllNodes: (message) => void this.broadcasts.push(message),
            servers: () => (this.isConfiguring ? null : [...this.servers]),
            voters: () => voters,
            leaseMs: 5_000,
            marginMs: 2_000,
          }),
      }),
    });
    this.forwards = new Forwarder({
      scheduler: this.scheduler,
      calls: () => this.calls,
      send: (server, bytes) => {
        const frame = decodeFrame(bytes) as ForwardFrame;
        const messages = frame.type === 'writes' ? frame.messages : [frame];
        for (const message of messages) this.toServers.push({ server, message });
      },
      atTurnEnd: (run) => this.system.atTurnEnd(run),
    });
    this.calls = this.system.spawn<CallsMessage, CallsAnswer>({
      name: 'calls',
      create: createCallsActor({
        node: 's1',
        state: machine.state,
        scheduler: this.scheduler,
        raft,
        onAttended: (isAttended) => this.state.send({ type: 'attended', isAttended }),
        toServer: (server, message) => this.forwards.send(server, message),
        nameOf: (node) => node,
        removeGoneAfterMs: 0,
      }),
    });
  }

  /** Fails the test if the leader catches an internal error, which quarantine would otherwise hide. */
  #strictLog(): Log {
    const log: Log = {
      ...silentLog,
      with: () => log,
      error: (message, fields) => {
        if (message.startsWith('internal error: the leader')) this.failures.push(new Error(String(fields?.['stack'])));
      },
    };
    return log;
  }

  nextIndex(): number {
    this.#lastIndex = Math.max(this.#lastIndex, this.machine.state.meta.appliedIndex) + 1;
    return this.#lastIndex;
  }

  role(role: Partial<Extract<RaftEvent, { type: 'role' }>>): void {
    this.state.send({ type: 'role', role: 'follower', leader: null, isReady: false, term: this.term, ...role });
    this.settle();
  }

  /** Makes this server the leader of a new term. */
  lead(): void {
    this.term += 1;
    this.role({ role: 'leader', leader: 's1', isReady: true });
    this.advance(0);
  }

  /** Commits all held entries. */
  release(): void {
    this.isHolding = false;
    this.releaseSome(this.held.length);
  }

  /** Commits the oldest `count` held entries. */
  releaseSome(count: number): void {
    const entries = this.held.splice(0, count);
    const commitIndex = entries.at(-1)?.index;
    if (commitIndex !== undefined) this.state.send({ type: 'committed', entries, commitIndex });
    this.settle();
  }

  /** Discards the held entries, as if another leader had overwritten them. */
  discardHeld(): void {
    this.isHolding = false;
    this.#lastIndex -= this.held.splice(0).length;
  }

  /** Applies everything that the other server has proposed. */
  follow({ proposed, term }: Pick<Server, 'proposed' | 'term'>): void {
    const entries = proposed.map((command): Entry => {
      return { index: this.nextIndex(), term, kind: 'command', data: encodeCommand(command) };
    });
    this.state.send({ type: 'committed', entries, commitIndex: this.#lastIndex });
    this.settle();
  }

  settle(): void {
    this.turns.runAll();
    const [failure] = this.failures;
    if (failure !== undefined) throw failure;
  }

  /** Advances time. The `liveNodes` send a heartbeat every half second. */
  advance(delayMs: number, liveNodes: readonly string[] = []): void {
    const { clock } = this.machine;
    const untilMs = clock.monotonic() + delayMs;
    let heartbeatMs = clock.monotonic();
    this.settle();
    for (;;) {
      const nextMs = Math.min(
        clock.nextDueMs ?? Number.POSITIVE_INFINITY,
        liveNodes.length > 0 ? heartbeatMs : Number.POSITIVE_INFINITY,
      );
      if (nextMs > untilMs) break;
      if (liveNodes.length > 0 && nextMs === heartbeatMs) {
        clock.advance(Math.max(0, heartbeatMs - clock.monotonic()));
        for (const node of liveNodes) this.heartbeat(node);
        heartbeatMs += 500;
      } else clock.runNext();
      this.settle();
    }
    clock.advance(untilMs - clock.monotonic());
    this.settle();
  }

  /** Connects a node, as its `hello` message does at startup. */
  hello(
    node: string,
    changes: {
      readonly name?: string;
      readonly boot?: number;
      readonly slots?: number;
      readonly tags?: Record<string, string>;
      readonly isServer?: boolean;
      readonly knownLevel?: number;
      readonly isDraining?: boolean;
      readonly executors?: readonly string[];
      readonly outlivedMs?: number;
      readonly via?: string;
      readonly types?: WorkerTypes;
    } = {},
  ): void {
    const defaults = { name: node, boot: 1, slots: 8, tags: {}, isServer: false, isDraining: false };
    const nodeFields = { node, version: '0.2.0', knownLevel: OLDEST_LEVEL, address: '', ...defaults, ...changes };
    this.from({ type: 'hello', ...nodeFields, ...this.times() });
    this.advance(0);
  }

  times(): { readonly sentAtMs: number; readonly wallMs: number } {
    const { clock } = this.machine;
    return { sentAtMs: clock.monotonic(), wallMs: clock.now() };
  }

  /** Sends a heartbeat. Boot and session default to those in the node's row. */
  heartbeat(node: string, changes: Partial<Extract<FromNode, { readonly type: 'heartbeat' }>> = {}): void {
    const row = this.node(node);
    if (row === undefined) return;
    const { boot, session } = row;
    const load = { held: 0, outbox: 0, isDraining: false };
    this.from({ type: 'heartbeat', node, boot, session, ...load, ...this.times(), ...changes });
  }

  /** Announces a graceful shutdown of the node's current session. */
  leave(node: string): void {
    const row = this.node(node);
    if (row !== undefined) this.from({ type: 'leave', node, boot: row.boot, session: row.session });
  }

  /** Delivers a message from a node to the scheduler. */
  from(message: FromNode): void {
    this.scheduler.send({ type: 'from-node', message });
    this.settle();
  }

  /** Delivers a request forwarded by another server. */
  forward(call: WriteCall): void {
    this.forwards.receive('s2', { type: 'writes', messages: [{ type: 'forward', call }] });
    this.settle();
  }

  node(node: string): NodeRow | undefined {
    return this.machine.state.get(keys.node(node));
  }

  /** Submits a request, and returns an array that receives its response. */
  submit(
    intent: Intent,
    requestId = this.machine.nextRequest(),
    changes: Partial<Submission> = {},
    waitMs?: number,
  ): SubmitAnswer[] {
    const responses: SubmitAnswer[] = [];
    const submission = makeSubmission(intent, requestId, changes);
    const waitOption = waitMs === undefined ? {} : { waitMs };
    this.calls.ask({ type: 'submit', submission, ...waitOption }, 60_000, collectInto(responses as CallsAnswer[]));
    this.settle();
    return responses;
  }

  awaitRun(run: string, waitMs: number): WaitAnswer[] {
    const responses: WaitAnswer[] = [];
    this.calls.ask({ type: 'await-run', run, waitMs }, 60_000, collectInto(responses as CallsAnswer[]));
    this.settle();
    return responses;
  }

  commands<Type extends Command['type']>(type: Type): Extract<Command, { type: Type }>[] {
    return this.proposed.filter((command): command is Extract<Command, { type: Type }> => command.type === type);
  }

  /** The messages of one type that were sent to a node. */
  sentTo<Type extends ToNode['type']>(node: string, type: Type): Extract<ToNode, { type: Type }>[] {
    return this.toNodes.flatMap((sent) =>
      sent.node === node && sent.message.type === type ? [sent.message as Extract<ToNode, { type: Type }>] : [],
    );
  }
}

function collectInto<Answer>(responses: Answer[]): (outcome: AskOutcome<Answer>) => void {
  return (outcome) => {
    if (outcome.type === 'answer') responses.push(outcome.answer);
  };
}

/** A leader with one live node, n1. */
export function leadingServer(slots = 8): Server {
  const server = new Server();
  server.lead();
  server.hello('n1', { slots });
  server.advance(2 * SECOND_MS, ['n1']);
  return server;
}

/** Saves a job and returns its uid. */
export function put(server: Server, changes: Parameters<typeof makeJob>[0]): string {
  const responses = server.submit({ type: 'put-job', job: makeJob(changes), runOnCreate: false });
  server.advance(0);
  const [response] = responses;
  assert.ok(response?.type === 'done' && response.result.type === 'job', JSON.stringify(response));
  return response.result.job.uid;
}
