/**
 * Carries client requests from the server that received them to the leader, and the responses back. Writes go straight
 * to the leader's scheduler. Writes queued for the same server in one event loop turn share a network message (a
 * "frame"), because signing, sending and verifying a frame costs more than handling a request.
 */
import type { ActorRef, AskOutcome } from '../actors/actor.ts';
import { encodeFrame } from '../cluster/transport/json-frame.ts';
import type { CompleteMessage } from '../scheduler/leader/leader.ts';
import type { CompleteAnswer, WriteCall } from '../scheduler/state/model/intent.ts';
import type { MembershipAnswer, MembershipRequest } from './membership-requests.ts';

export type LeaderRequest =
  | { readonly type: 'forward'; readonly call: WriteCall }
  | { readonly type: 'membership-request'; readonly id: number; readonly request: MembershipRequest };

export type LeaderResponse =
  | {
      readonly type: 'forward-answer';
      readonly scope: string;
      readonly callId: string;
      /** `proposed` is never sent: the requester assumes it by default. */
      readonly answer: Exclude<CompleteAnswer, { readonly type: 'proposed' }>;
    }
  | { readonly type: 'membership-answer'; readonly id: number; readonly answer: MembershipAnswer };

export type ForwardMessage = LeaderRequest | LeaderResponse;

type WriteMessage = Extract<ForwardMessage, { readonly type: 'forward' | 'forward-answer' }>;

/** Membership messages are not batched. */
export type ForwardFrame =
  { readonly type: 'writes'; readonly messages: readonly WriteMessage[] } | Exclude<ForwardMessage, WriteMessage>;

export interface ForwardedMessage {
  readonly type: 'forwarded';
  readonly from: string;
  readonly message: Exclude<ForwardMessage, { readonly type: 'forward' }>;
}

export interface ForwarderOptions {
  readonly scheduler: ActorRef<CompleteMessage, CompleteAnswer>;
  readonly calls: () => ActorRef<ForwardedMessage, unknown>;
  /** Best effort: the frame may be lost. */
  readonly send: (server: string, frame: Uint8Array) => void;
  /** Calls `run` once, after the messages that are being handled now. */
  readonly atTurnEnd: (run: () => void) => void;
}

/** How long to wait for the scheduler's reply. After a timeout, it may still propose the request. */
export const COMPLETE_MS = 10_000;
/** A quarter of the default NATS `max_payload`. A frame with a single message may be larger. */
const FRAME_BYTES_MAX = 256 * 1024;

export class Forwarder {
  readonly #options: ForwarderOptions;
  /** This turn's messages, by server. */
  readonly #waiting = new Map<string, WriteMessage[]>();

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  receive(from: string, frame: ForwardFrame): void {
    if (frame.type !== 'writes') return this.#options.calls().send({ type: 'forwarded', from, message: frame });
    for (const message of frame.messages) {
      if (message.type === 'forward') this.#complete(from, message.call);
      else this.#options.calls().send({ type: 'forwarded', from, message });
    }
  }

  #complete(from: string, call: WriteCall): void {
    const { scope, callId } = call.request;
    this.#options.scheduler.ask({ type: 'complete', call }, COMPLETE_MS, (outcome) => {
      const answer = completionOf(outcome);
      if (answer.type !== 'proposed') this.send(from, { type: 'forward-answer', scope, callId, answer });
    });
  }

  send(server: string, message: ForwardMessage): void {
    if (message.type === 'membership-request' || message.type === 'membership-answer') {
      return this.#options.send(server, encodeFrame(message));
    }
    const waiting = this.#waiting.get(server);
    if (waiting !== undefined) {
      waiting.push(message);
      return;
    }
    if (this.#waiting.size === 0) this.#options.atTurnEnd(() => this.#sendAll());
    this.#waiting.set(server, [message]);
  }

  #sendAll(): void {
    for (const [server, messages] of this.#waiting) this.#sendFrame(server, messages);
    this.#waiting.clear();
  }

  #sendFrame(server: string, messages: readonly WriteMessage[]): void {
    const content: ForwardFrame = { type: 'writes', messages };
    const frame = encodeFrame(content);
    if (messages.length === 1 || frame.byteLength <= FRAME_BYTES_MAX) return this.#options.send(server, frame);
    const half = messages.length >> 1;
    this.#sendFrame(server, messages.slice(0, half));
    this.#sendFrame(server, messages.slice(half));
  }
}

/** A request that timed out may still have been received, so treat it as proposed. */
export function completionOf(outcome: AskOutcome<CompleteAnswer>): CompleteAnswer {
  if (outcome.type === 'answer') return outcome.answer;
  return outcome.code === 'mailbox-full' ? { type: 'refused', code: 'overloaded' } : { type: 'proposed' };
}
