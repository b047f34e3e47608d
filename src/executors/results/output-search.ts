/** Fetches an attempt's output for a reader: its stored tail (last part) from servers, or live output from its node. */

import { unreachable } from '../../base/errors.ts';
import type { OutputPart, OutputRange } from '../executor.ts';
import { isIntact, type OutputPeerMessage, outputMessage, type PartRequest, type PartResponse } from '../protocol.ts';

export interface OutputSearchOptions {
  /** Reads a tail on this server, whether or not it is durable yet. */
  readonly read: (execution: string) => Uint8Array | undefined;
  readonly others: () => readonly string[];
  /** Delivery is not guaranteed. */
  readonly toServer: (server: string, message: OutputPeerMessage) => void;
  readonly after: (delayMs: number, run: () => void) => void;
}

export interface OutputRequest {
  readonly execution: string;
  /** How long to wait for the tail to arrive from its node. `forMs` limits the wait for other servers. */
  readonly waitMs: number;
  readonly forMs: number;
}

type Done = (bytes: Uint8Array | null) => void;

/** A pending request, local or from another server, for a tail that this server does not have. */
interface Wait {
  readonly execution: string;
  /** Servers that were asked and have not yet reported the tail missing. */
  readonly asked: Set<string>;
  /** The tail is no longer expected from its node. */
  isLate: boolean;
  readonly done: Done;
}

const WAITS_MAX = 1_000;
/** Maximum wait on behalf of another server. */
const WAIT_MS_MAX = 1_000;

/** Finds a full tail for a reader, locally or else by asking all other servers at once. The first copy wins. */
export class OutputSearch {
  readonly #options: OutputSearchOptions;
  readonly #waits = new Set<Wait>();

  constructor(options: OutputSearchOptions) {
    this.#options = options;
  }

  /** `done` receives null if no server that responds in time has the tail. */
  find(question: OutputRequest, done: Done): void {
    this.#search(question, this.#options.others(), done);
  }

  receive(server: string, message: OutputPeerMessage): void {
    const { execution } = message;
    switch (message.type) {
      case 'output-wanted': {
        const waitMs = Math.min(message.waitMs, WAIT_MS_MAX);
        return this.#search({ execution, waitMs, forMs: 0 }, [], (bytes) => this.#respond(server, execution, bytes));
      }
      case 'output-missing':
        for (const wait of this.#waits) {
          if (wait.execution === execution && wait.asked.delete(server)) this.#endIfExhausted(wait);
        }
        return;
      case 'output-copy':
        if (isIntact(message)) this.arrived(execution, message.bytes);
        return;
      default:
        return unreachable(message);
    }
  }

  arrived(execution: string, bytes: Uint8Array): void {
    for (const wait of this.#waits) if (wait.execution === execution) this.#end(wait, bytes);
  }

  #search({ execution, waitMs, forMs }: OutputRequest, others: readonly string[], done: Done): void {
    const { read, toServer, after } = this.#options;
    const bytes = read(execution);
    const isExhausted = others.length === 0 && waitMs <= 0;
    if (bytes !== undefined || isExhausted || this.#waits.size >= WAITS_MAX) return done(bytes ?? null);
    const wait = { execution, asked: new Set(others), isLate: waitMs <= 0, done };
    this.#waits.add(wait);
    after(waitMs, () => {
      wait.isLate = true;
      this.#endIfExhausted(wait);
    });
    after(Math.max(waitMs, forMs), () => this.#end(wait, null));
    for (const server of others) toServer(server, { type: 'output-wanted', execution, waitMs });
  }

  #respond(server: string, execution: string, bytes: Uint8Array | null): void {
    const answer: OutputPeerMessage =
      bytes === null
        ? { type: 'output-missing', execution }
        : { ...outputMessage(execution, bytes), type: 'output-copy' };
    this.#options.toServer(server, answer);
  }

  #endIfExhausted(wait: Wait): void {
    if (wait.isLate && wait.asked.size === 0) this.#end(wait, null);
  }

  #end(wait: Wait, bytes: Uint8Array | null): void {
    if (this.#waits.delete(wait)) wait.done(bytes);
  }
}

export interface PartRequestsOptions {
  readonly server: string;
  /** Delivery is not guaranteed. */
  readonly toNode: (node: string, message: PartRequest) => void;
  readonly after: (delayMs: number, run: () => void) => void;
}

/** Allowance for the round trip, on top of the time that the node may wait. */
const LATE_MS = 2_000;
const OPEN_MAX = 10_000;

/** Requests ranges of live output from nodes. A timeout counts as no output. */
export class PartRequests {
  readonly #options: PartRequestsOptions;
  readonly #open = new Map<number, { readonly node: string; readonly done: (part: OutputPart | null) => void }>();
  #last = 0;

  constructor(options: PartRequestsOptions) {
    this.#options = options;
  }

  ask(node: string, wanted: OutputRange, done: (part: OutputPart | null) => void): void {
    if (this.#open.size >= OPEN_MAX) return done(null);
    const { server, toNode, after } = this.#options;
    const question = ++this.#last;
    this.#open.set(question, { node, done });
    after(wanted.waitMs + LATE_MS, () => this.#end(question, null));
    toNode(node, { type: 'part-wanted', server, question, ...wanted });
  }

  /** `agent` is the sender if it is not trusted, and may thus answer only its own requests. */
  receive({ type: _type, question, isThere, ...part }: PartResponse, agent?: string): void {
    if (agent !== undefined && agent !== this.#open.get(question)?.node) return;
    this.#end(question, isThere ? part : null);
  }

  #end(question: number, part: OutputPart | null): void {
    const request = this.#open.get(question);
    this.#open.delete(question);
    request?.done(part);
  }
}
