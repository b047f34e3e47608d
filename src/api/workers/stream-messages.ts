/** Messages between a stream's connection and the worker's lease. Plain data, since they may be on two servers. */
import type { WorkerAnswer, WorkerCall } from './worker-call.ts';

/** Returns the function that takes the stream's events. If the lease is gone, `reply` gets the end at once. */
export type AttachStream = (
  opening: StreamOpening,
  reply: (reply: StreamReply) => void,
) => (event: ConnectionEvent) => void;

/** A stream's first line, after it was applied and answered as a poll. */
export interface StreamOpening extends Pick<WorkerCall, 'worker' | 'place'> {
  readonly id: string;
  readonly isSocket: boolean;
  readonly seq: number;
  /** How long ago the line arrived. */
  readonly ageMs: number;
  readonly attempts: readonly (readonly [execution: string, state: 'running' | 'ended'])[];
  /** The `place` and `validMs` of the answer. */
  readonly lease: string;
  readonly validMs: number;
}

export interface StreamLine extends Pick<WorkerCall, 'runs' | 'isLeaving' | 'place'> {
  readonly type: 'line';
  readonly slots?: number;
  readonly seq: number;
}

export type ConnectionEvent =
  | StreamLine
  /** The jobs that the worker may serve have changed. */
  | { readonly type: 'jobs'; readonly jobs: readonly string[] }
  /** While this is on, the worker is not reading its answers. */
  | { readonly type: 'congestion'; readonly isOn: boolean }
  /** These attempts were not written to the connection. */
  | { readonly type: 'take-back'; readonly executions: readonly string[] }
  /** Asks for a last answer and a clean end. */
  | { readonly type: 'close' }
  /** The connection has broken. */
  | { readonly type: 'abort' };

export type StreamReply =
  | { readonly type: 'answer'; readonly seq: number; readonly answer: WorkerAnswer }
  /** May be repeated. Unless it is clean, the worker should try another server. */
  | { readonly type: 'end'; readonly isClean: boolean };

export interface RelayedStreamMessage {
  readonly type: 'worker-stream';
  /** The sender. */
  readonly server: string;
  readonly stream: string;
  readonly number: number;
  readonly content: { readonly type: 'open'; readonly opening: StreamOpening } | ConnectionEvent | StreamReply;
}
