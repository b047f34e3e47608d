/**
 * Routes each frame (an encoded message from another node) to the actor that handles it. Every message type needs an
 * entry here, or this file does not compile. Types known only to newer builds are dropped and logged.
 */
import type { ActorSystem } from '../actors/system.ts';
import type { RelayedStreamMessage } from '../api/workers/stream-messages.ts';
import type { WorkerRelayMessage } from '../api/workers/worker-call.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import type { ForwardFrame } from '../calls/forwards.ts';
import { FragmentJoiner } from '../cluster/transport/fragments.ts';
import { decodeFrame } from '../cluster/transport/json-frame.ts';
import type { Arrival, Channel, Transport } from '../cluster/transport/transport.ts';
import type {
  ForWorker,
  FromNode,
  OutputChunk,
  OutputPeerMessage,
  OutputStored,
  PartRequest,
  PartResponse,
  ToNode,
} from '../executors/protocol.ts';
import type { StateNotesFrame } from '../scheduler/storage/comparison-actor.ts';
import type { RebuildFrame } from '../scheduler/storage/damage-actor.ts';
import { routeAgentFrame } from './agent-frames.ts';
import type { Consensus } from './consensus.ts';
import type { Work } from './work.ts';

/** `consensus` schedules jobs and `work` runs them. A side is null if the node lacks it or it is on another thread. */
export interface NodeSides {
  readonly consensus: Pick<Consensus, 'raft' | 'scheduler' | 'forwards' | 'comparison' | 'damage' | 'state'> | null;
  readonly work: Pick<Work, 'executor' | 'output' | 'workers'> | null;
}

const WARNINGS_PER_MINUTE = 1;

export function routeFrames(
  transport: Pick<Transport, 'onArrival' | 'onUnreachable'>,
  sides: NodeSides,
  { log, clock }: Pick<ActorSystem, 'log' | 'clock'>,
): void {
  const limitedLog = rateLimited(log, clock, WARNINGS_PER_MINUTE);
  const fragments = new FragmentJoiner();
  transport.onArrival((arrival) => {
    const { from, channel } = arrival;
    if (arrival.isUntrusted === true) {
      if (!routeAgentFrame(sides, arrival)) limitedLog.warn('dropped a message that its agent may not send', { from });
      return;
    }
    const body = channel === 'exec' ? fragments.take(from, arrival.body) : arrival.body;
    const unknown = body && route(sides, arrival, body);
    if (unknown === undefined) return;
    limitedLog.warn('dropped a message of a type unknown to this build', { type: unknown, from, channel });
  });
  // Only Raft uses these hints, and an agent with an identity may not subscribe to them.
  const { consensus } = sides;
  if (consensus !== null) transport.onUnreachable((node) => consensus.raft.send({ type: 'unreachable', node }));
}

/** Delivers a frame. Returns its message type if that type is unknown. */
function route(sides: NodeSides, { channel, from }: Arrival, body: Uint8Array): string | undefined {
  if (channel === 'raft' || channel === 'bulk') {
    sides.consensus?.raft.send({ type: 'frame', from, channel, body });
    return undefined;
  }
  const message = decodeFrame(body) as { readonly type?: unknown } | undefined;
  // Treat a corrupt frame as lost.
  if (typeof message?.type !== 'string') return undefined;
  const receive = HANDLERS[channel].get(message.type);
  if (receive === undefined) return message.type.slice(0, TYPE_LENGTH_MAX);
  receive(sides, message as never, from);
  return undefined;
}

const TYPE_LENGTH_MAX = 50;

type Handler<Message> = (sides: NodeSides, message: Message, from: string) => void;

type Handlers<Message extends { readonly type: string }> = {
  readonly [Type in Message['type']]: Handler<Extract<Message, { readonly type: Type }>>;
};

const toScheduler: Handler<FromNode> = ({ consensus }, message) =>
  consensus?.scheduler.send({ type: 'from-node', message });
const toForwards: Handler<ForwardFrame> = ({ consensus }, frame, from) => consensus?.forwards.receive(from, frame);
const toDamage: Handler<RebuildFrame> = ({ consensus }, frame, from) => consensus?.damage.send({ ...frame, from });
const toExecutor: Handler<ToNode | OutputStored | PartRequest | ForWorker> = ({ work }, message) =>
  work?.executor.send(message);
const toOutput: Handler<OutputPeerMessage> = ({ work }, message, from) =>
  work?.output?.send({ type: 'from-server', server: from, message });

const REPORTS: Handlers<FromNode> = {
  hello: toScheduler,
  heartbeat: toScheduler,
  leave: toScheduler,
  leases: toScheduler,
  'result-part': toScheduler,
  finish: toScheduler,
  'packed-finish': toScheduler,
};

const FORWARDS: Handlers<ForwardFrame | StateNotesFrame | RebuildFrame> = {
  writes: toForwards,
  'membership-request': toForwards,
  'membership-answer': toForwards,
  'rebuild-request': toDamage,
  'rebuild-answer': toDamage,
  'state-notes': ({ consensus }, { notes }, from) => consensus?.comparison.send({ type: 'told', from, notes }),
};

const WORK: Handlers<
  | ToNode
  | OutputStored
  | PartRequest
  | ForWorker
  | OutputPeerMessage
  | OutputChunk
  | PartResponse
  | WorkerRelayMessage
  | RelayedStreamMessage
> = {
  beacon: toExecutor,
  welcome: toExecutor,
  'leases-renewed': toExecutor,
  execute: toExecutor,
  cancel: toExecutor,
  reconcile: toExecutor,
  'jobs-deleted': toExecutor,
  left: toExecutor,
  'refused-upgrade-this-node': toExecutor,
  acknowledge: toExecutor,
  'output-stored': toExecutor,
  'part-wanted': toExecutor,
  'for-worker': toExecutor,
  'worker-call': ({ work }, message) => work?.workers?.onRelay(message),
  'worker-heard': ({ work }, message) => work?.workers?.onRelay(message),
  'worker-answer': ({ work }, message) => work?.workers?.onRelay(message),
  'worker-stream': ({ work }, message) => work?.workers?.onRelay(message),
  'output-wanted': toOutput,
  'output-missing': toOutput,
  'output-copy': toOutput,
  output: ({ work }, chunk, from) => work?.output?.send({ type: 'chunk', node: chunk.node ?? from, chunk }),
  part: ({ work }, answer) => work?.output?.send(answer),
};

/** Maps rather than objects, because the keys are untrusted input. */
const work = new Map<string, Handler<never>>(Object.entries(WORK));
const HANDLERS: Readonly<Record<Exclude<Channel, 'raft' | 'bulk'>, ReadonlyMap<string, Handler<never>>>> = {
  report: new Map(Object.entries(REPORTS)),
  forward: new Map(Object.entries(FORWARDS)),
  exec: work,
  leader: work,
  // Handled by discovery.
  alive: new Map(),
};
