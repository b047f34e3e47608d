/** A worker's I/O interface, implemented by `client-port.ts` and by the simulator. */
import type { WrittenWorkerAnswer, WrittenWorkerCall } from '../../api/workers/definitions.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import type { ConnectLimit } from './connect-limit.ts';

export type AttemptSpec = WrittenWorkerAnswer['start'][number];
export type Identity = Pick<
  WrittenWorkerCall,
  'worker' | 'jobs' | 'name' | 'slots' | 'tags' | 'ordered' | 'weights' | 'kills' | 'partial' | 'types'
>;

/** `body` is that of `work-checkpoint`. Throws a `CodedError`. */
export type SendCheckpoint = (body: string, timeoutMs: number) => Promise<void>;

export interface WorkerPort {
  /** Throws a `CodedError`. */
  readonly call: (body: WrittenWorkerCall, timeoutMs: number) => Promise<WrittenWorkerAnswer>;
  /** Without it, saving a checkpoint fails. */
  readonly sendCheckpoint?: SendCheckpoint;
  readonly note: (text: string) => void;
  /** For what the user should always see. Default: `note`. */
  readonly warn?: (text: string) => void;
  /** For the exceptions of handlers. Without it, they are only in the output of their runs. */
  readonly logError?: (text: string) => void;
  /** Without these two, the worker only polls, and only from its main thread. */
  readonly streams?: StreamPort;
  readonly heartbeat?: Heartbeat;
  /** The simulator supplies these two. Default: the system clock, and 32 random hex digits. */
  readonly clock?: Clock;
  readonly id?: string;
}

export interface StreamPort {
  /** Calls the listener only asynchronously. */
  open(listener: StreamListener): LineStream;
  /** Calls `run` once the current turn of the event loop has ended. */
  soon(run: () => void): void;
  readonly random: Random;
  /** Shared by the workers of a client. `starts` applies to a worker's first stream, and to the first after polling. */
  readonly starts?: ConnectLimit;
  readonly reconnections?: ConnectLimit;
  /** Polls work, but streams do not. */
  onFallback?(reason: string): void;
}

/** The HTTP response to a handshake that failed. */
export interface HandshakeResponse {
  readonly status?: number;
  readonly retryAfterMs?: number;
}

export interface StreamListener {
  /** Nothing is written before this. */
  onOpen(): void;
  onLine(line: string): void;
  /** Another request has failed at this stream's server. */
  onSuspect(): void;
  /** `unavailable`: the connection or the server has failed. `refused`: any other error response. */
  onEnd(how: 'clean' | 'refused' | 'unavailable', response?: HandshakeResponse): void;
}

export interface LineStream {
  /** Whether the client now prefers another address. */
  readonly isOutdated: boolean;
  /** Starts a search for the leader, which the client then prefers. */
  findLeader?(): void;
  write(line: string): void;
  /** Ends the worker's side. The server's lines continue. */
  end(): void;
  destroy(): void;
  /** Makes the client use its next address. */
  failOver(): void;
}

/** Renews the lease while the worker's thread is blocked. */
export interface Heartbeat {
  /** Starts it. Called with every response, before its specs start. `fence` is the highest among all specs so far. */
  update(identity: Identity, place: string, hasAttempts: boolean, fence: number): void;
  /** Makes it hand the attempts back once the thread has been blocked for this long. Call it before `update`. */
  handBackAfter?(blockedMs: number): void;
  /** The latest renewal: how long ago its request was sent, and for how long from then it is valid. */
  lastRenewal(): { readonly ageMs: number; readonly validMs: number } | null;
  stop(): void;
}
