/** The operations that the benchmarks need from a queue, whichever system provides it. */

export interface Payload {
  /** Also serves as the run's sequence number. */
  readonly customer: number;
  readonly template: string;
  /** A timestamp from `nowMs`. */
  readonly submittedMs: number;
  readonly items?: readonly object[];
}

export type Handler = (payload: Payload, signal?: AbortSignal) => void | Promise<void>;

export interface Queue {
  /** Resolves once the run is stored durably. */
  submit(payload: Payload): Promise<unknown>;
  /** Submits all runs in one call. Delayed runs are due after `DELAY_MS`. */
  submitMany(payloads: readonly Payload[], due: 'now' | 'delayed'): Promise<unknown>;
  /** How many of the `finished` runs are still stored. Absent if the system cannot limit results by number. */
  countResults?(finished: number): Promise<number>;
  /** Implemented only for Carillon. */
  status?(): Promise<QueueStatus>;
}

export interface QueueStatus {
  readonly workers: number;
  /** Runs that have not finished. */
  readonly active: number;
}

/** An instance of a client library, with its own connections. */
export interface Client {
  /** Creates the queue unless it exists. Without `keptResults`, the system's default retention applies. */
  create(name: string, keptResults?: number): Promise<Queue>;
  /** Starts a worker for an existing queue. It runs until the process exits. */
  work(name: string, handler: Handler, slots: number): Promise<void>;
  close(): Promise<void>;
}

export type Kind = 'carillon' | 'bullmq' | 'pg-boss' | 'jetstream';
export type Role = 'producer' | 'worker';

export interface Endpoint {
  readonly kind: Kind;
  readonly urls: readonly string[];
  /** The path of another Carillon build's client library. */
  readonly library?: string | undefined;
}

export const DELAY_MS = 3 * 86_400_000;

/** The same clock in all processes of this machine. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

export function payloadOf(customer: number, template = 'reminder'): Payload {
  return { customer, template, submittedMs: nowMs() };
}
