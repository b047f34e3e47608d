/**
 * The Raft host's state machine. It counts commands, and responds to each proposal once it is committed and applied.
 * The count is persisted periodically, so that the log is compacted as on a real server.
 */
import { type Histogram, monitorEventLoopDelay } from 'node:perf_hooks';
import type { Actor, ActorContext, ActorRef, AskOutcome } from '../../src/actors/actor.ts';
import type { RaftMessage } from '../../src/raft/actor/driver.ts';
import type { RaftAnswer, RaftEvent, SnapshotMeta } from '../../src/raft/model/raft-protocol.ts';
import type { Storage } from '../../src/store/storage.ts';

/** A proposal and its reply callback. */
export interface ServedRequest {
  readonly data: Uint8Array;
  respond(answer: Uint8Array): unknown;
}

/** A status request from the main thread. `resetDelays` resets the delay histogram after the response. */
export interface StatusRequest {
  readonly type: 'status';
  readonly resetDelays: boolean;
}

export interface HostStatus {
  readonly role: 'follower' | 'candidate' | 'leader';
  /** The host is the leader, and has applied all entries of earlier terms. */
  readonly isReady: boolean;
  readonly term: number;
  readonly count: number;
  /** Log writes since the host started. */
  readonly writes: number;
  readonly loopDelayP999Ms: number;
  readonly loopDelayMaxMs: number;
}

export type CounterMessage =
  | RaftEvent
  | StatusRequest
  | { readonly type: 'request'; readonly request: ServedRequest }
  | { readonly type: 'proposed'; readonly request: ServedRequest; readonly outcome: AskOutcome<RaftAnswer> }
  | { readonly type: 'stored'; readonly index: number; readonly error: Error | null };

export interface CounterState extends SnapshotMeta {
  readonly count: number;
}

/** The first byte of an error response. */
export const ERROR_PREFIX = 0x21;

export function readCounterState(storage: Storage): CounterState {
  const bytes = storage.get(COUNT_KEY);
  if (bytes === undefined) return { index: 0, term: 0, count: 0 };
  return JSON.parse(Buffer.from(bytes).toString('utf8')) as CounterState;
}

export function createCounter(options: {
  readonly storage: Storage;
  readonly counted: CounterState;
  readonly writes: () => number;
  readonly raft: () => ActorRef<RaftMessage, RaftAnswer>;
}): (context: ActorContext<CounterMessage, HostStatus>) => Actor<CounterMessage, HostStatus> {
  return (context) => {
    const { storage, writes, raft } = options;
    const delay = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
    delay.enable();
    const pending = new Map<number, { readonly term: number; readonly request: ServedRequest }>();
    let { index, term, count } = options.counted;
    let storedIndex = index;
    let isStoring = false;
    let role: HostStatus['role'] = 'follower';
    let roleTerm = 0;
    let isReady = false;

    const store = (): void => {
      isStoring = true;
      const indexToStore = index;
      const value = Buffer.from(JSON.stringify({ index, term, count } satisfies CounterState));
      storage.write([{ type: 'put', key: COUNT_KEY, value }], (error) =>
        context.self.send({ type: 'stored', index: indexToStore, error }),
      );
    };

    return {
      receive(message, reply) {
        switch (message.type) {
          case 'request': {
            const { request } = message;
            if (pending.size >= PENDING_MAX) return void request.respond(errorResponse('overloaded'));
            const proposal = { type: 'propose', data: request.data, class: 'client' } as const;
            context.ask(raft(), proposal, PROPOSE_MS, (outcome) => ({ type: 'proposed', request, outcome }));
            return;
          }
          case 'proposed': {
            const { request, outcome } = message;
            if (outcome.type === 'failed') return void request.respond(errorResponse(outcome.code));
            const { answer } = outcome;
            if (answer.type === 'accepted') pending.set(answer.index, { term: answer.term, request });
            else request.respond(errorResponse(answer.type === 'refused' ? answer.code : answer.type));
            return;
          }
          case 'committed': {
            for (const entry of message.entries) {
              ({ index, term } = entry);
              if (entry.kind === 'command') count += 1;
              const proposed = pending.get(entry.index);
              if (proposed === undefined) continue;
              pending.delete(entry.index);
              proposed.request.respond(
                proposed.term === entry.term ? Buffer.from(String(count)) : errorResponse('replaced'),
              );
            }
            raft().send({ type: 'applied', index });
            if (!isStoring && index - storedIndex >= STORE_EVERY) store();
            return;
          }
          case 'stored':
            if (message.error !== null) throw message.error;
            isStoring = false;
            storedIndex = message.index;
            raft().send({ type: 'stored', index: storedIndex });
            return;
          case 'role':
            ({ role, term: roleTerm, isReady } = message);
            return;
          case 'installed':
            throw new Error('the benchmark does not send snapshots');
          case 'configuration':
            return;
          case 'status':
            reply({ role, term: roleTerm, isReady, count, writes: writes(), ...readDelay(delay) });
            if (message.resetDelays) delay.reset();
            return;
        }
      },
      stop() {
        delay.disable();
      },
    };
  };
}

const COUNT_KEY = 'count';
const STORE_EVERY = 4_096;
const PROPOSE_MS = 10_000;
const PENDING_MAX = 20_000;
/** Each sample wakes the thread. Only long delays matter, so a coarse resolution is enough. */
const RESOLUTION_MS = 20;

/** Subtracts the timer interval, which the histogram includes. */
function readDelay(delay: Histogram): Pick<HostStatus, 'loopDelayP999Ms' | 'loopDelayMaxMs'> {
  const delayMs = (nanoseconds: number) => Math.max(0, nanoseconds / 1e6 - RESOLUTION_MS);
  return { loopDelayP999Ms: delayMs(delay.percentile(99.9)), loopDelayMaxMs: delayMs(delay.max) };
}

function errorResponse(code: string): Uint8Array {
  return Buffer.from(`${String.fromCharCode(ERROR_PREFIX)}${code}`);
}
