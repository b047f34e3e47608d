/**
 * Writes the checkpoints of one attempt. Only the newest value is kept, and one request is in flight at a time.
 *
 *   stage ──5 s, `flush` or `close`──► request ──► durable
 *                 ▲                       │
 *                 └── temporary failure ──┘
 */
import type { Clock, Timer } from '../../base/clock.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { losslessJson } from '../../base/json/lossless-json.ts';
import { depthOfJson, JSON_DEPTH_MAX } from '../../base/text/json-depth.ts';
import { CHECKPOINT_BYTES_MAX } from '../../jobs/runs/checkpoint.ts';
import { isPermanent, RETRY_MS } from '../retry.ts';
import type { Warn } from '../warnings.ts';
import type { PendingSave } from './handler.ts';
import type { AttemptSpec, SendCheckpoint } from './port.ts';

export interface Checkpoints {
  stage(json: string): void;
  /** Resolves once what has been staged is durable. */
  flush(): Promise<void>;
  /**
   * Accepts no more saves, and has `waitMs` to write the last one. A later call can shorten the wait.
   * Returns undefined if there is nothing to wait for, and never rejects.
   */
  close(waitMs: number): Promise<void> | undefined;
  /** For a success, which needs no checkpoint. Whoever still waits for a save continues. */
  drop(): void;
}

export type OpenCheckpoints = (spec: Pick<AttemptSpec, 'execution' | 'fence'>, warn: Warn) => Checkpoints;

const COALESCE_MS = 5_000;
const REQUEST_MS = 5_000;
/** How long an awaited save is retried. */
const OUTAGE_MS = 300_000;

export class CheckpointWriter implements Checkpoints {
  readonly #spec: Pick<AttemptSpec, 'execution' | 'fence'>;
  readonly #send: SendCheckpoint;
  readonly #clock: Clock;
  readonly #warn: Warn;
  #json = '';
  #seq = 0;
  #durableSeq = 0;
  #isWriting = false;
  #timer: Timer | undefined;
  #failingSinceMs: number | undefined;
  /** By the `seq` that they wait for. */
  readonly #waiters = new Map<number, Waiter>();
  /** Set once it accepts no more saves. */
  #deadlines: Timer[] | undefined;
  /** Why nothing more is written. */
  #ending: Error | undefined;
  #hasIgnoredSave = false;

  constructor(spec: Pick<AttemptSpec, 'execution' | 'fence'>, send: SendCheckpoint, clock: Clock, warn: Warn) {
    this.#spec = spec;
    this.#send = send;
    this.#clock = clock;
    this.#warn = warn;
  }

  stage(json: string): void {
    this.#hasIgnoredSave = this.#deadlines !== undefined;
    if (this.#hasIgnoredSave) return this.#warnOf(new Error('the attempt has ended'));
    this.#json = json;
    this.#seq += 1;
    if (!this.#isWriting) this.#timer ??= this.#clock.after(COALESCE_MS, () => this.#write());
  }

  flush(): Promise<void> {
    if (this.#hasIgnoredSave) return Promise.reject(this.#ending ?? attemptEnded());
    if (this.#durableSeq === this.#seq) return Promise.resolve();
    return this.#ending === undefined ? this.#awaitNewest() : Promise.reject(this.#ending);
  }

  close(waitMs: number): Promise<void> | undefined {
    this.#deadlines ??= [];
    if (this.#ending !== undefined || waitMs === 0 || this.#durableSeq === this.#seq) return void this.#end();
    const late = new CodedError('deadline', `the cluster did not confirm the checkpoint within ${waitMs / 1_000} s`);
    this.#deadlines.push(this.#clock.after(waitMs, () => this.#giveUp(late)));
    return this.#awaitNewest().catch(() => {});
  }

  drop(): void {
    this.#settle(this.#seq);
    this.#end();
  }

  #awaitNewest(): Promise<void> {
    const waiter = this.#waiters.get(this.#seq) ?? newWaiter();
    const isBackingOff = this.#waiters.size > 0;
    this.#waiters.set(this.#seq, waiter);
    if (!this.#isWriting && !isBackingOff) this.#write();
    return waiter.promise;
  }

  #write(): void {
    const { execution, fence } = this.#spec;
    const seq = this.#seq;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isWriting = true;
    const body = `${JSON.stringify({ execution, fence, seq }).slice(0, -1)},"checkpoint":${this.#json}}`;
    this.#send(body, REQUEST_MS).then(
      () => this.#onResponse(seq, undefined),
      (error: Error) => this.#onResponse(seq, error),
    );
  }

  #onResponse(seq: number, error: Error | undefined): void {
    this.#isWriting = false;
    if (this.#ending !== undefined) return;
    if (error !== undefined) return this.#onFailure(error);
    this.#durableSeq = seq;
    this.#failingSinceMs = undefined;
    this.#settle(seq);
    if (this.#waiters.size > 0) this.#write();
    else if (this.#deadlines !== undefined) this.#end();
    else if (seq < this.#seq) this.#timer = this.#clock.after(COALESCE_MS, () => this.#write());
  }

  #onFailure(error: Error): void {
    const isLost = error instanceof CodedError && error.reason === 'attempt-ended';
    if (isLost || (this.#deadlines !== undefined && isPermanent(error))) return this.#giveUp(error);
    const nowMs = this.#clock.monotonic();
    if (this.#waiters.size === 0) this.#warnOf(error);
    else this.#failingSinceMs ??= nowMs;
    if (isPermanent(error) || nowMs - (this.#failingSinceMs ?? nowMs) >= OUTAGE_MS) {
      this.#failingSinceMs = undefined;
      this.#settle(this.#seq, error);
    }
    this.#timer = this.#clock.after(this.#waiters.size > 0 ? RETRY_MS : COALESCE_MS, () => this.#write());
  }

  #giveUp(error: Error): void {
    this.#warnOf(error);
    this.#end(error);
  }

  #end(error?: Error): void {
    this.#ending ??= error ?? attemptEnded();
    this.#deadlines ??= [];
    for (const timer of [this.#timer, ...this.#deadlines]) timer?.cancel();
    this.#settle(this.#seq, this.#ending);
  }

  #settle(untilSeq: number, error?: Error): void {
    for (const [seq, { resolve, reject }] of this.#waiters) {
      if (seq > untilSeq) return;
      this.#waiters.delete(seq);
      if (error === undefined) resolve();
      else reject(error);
    }
  }

  #warnOf(error: Error): void {
    this.#warn({ kind: 'unsaved checkpoint', text: `a checkpoint could not be saved: ${messageOf(error)}` });
  }
}

/** Implements a context's `save`. `open` is called only for a valid value. */
export function saveCheckpoint(value: unknown, open: () => Checkpoints): PendingSave {
  const json = checkpointText(value);
  const checkpoints = open();
  checkpoints.stage(json);
  // Create the promise only when the caller awaits it, to avoid an unhandled rejection.
  let flushed: Promise<void> | undefined;
  const flush = (): Promise<void> => {
    flushed ??= checkpoints.flush();
    return flushed;
  };
  return {
    // biome-ignore lint/suspicious/noThenProperty: awaiting it is what starts the write.
    then: (onSaved, onFailed) => flush().then(onSaved, onFailed),
    catch: (onFailed) => flush().catch(onFailed),
    finally: (onSettled) => flush().finally(onSettled),
  };
}

function checkpointText(value: unknown): string {
  const json: string | undefined = losslessJson(value, 'checkpoint');
  if (json === undefined)
    throw new TypeError(`save() needs a JSON value, or null to delete the checkpoint, but got ${typeof value}`);
  const bytes = Buffer.byteLength(json);
  if (bytes > CHECKPOINT_BYTES_MAX)
    throw new CodedError(
      'invalid',
      `the checkpoint has ${bytes} bytes of JSON, but the limit is ${CHECKPOINT_BYTES_MAX}`,
    );
  if (depthOfJson(json) > JSON_DEPTH_MAX)
    throw new CodedError('invalid', `the checkpoint is nested deeper than ${JSON_DEPTH_MAX} levels`);
  return json;
}

export function attemptEnded(): CodedError {
  return new CodedError('conflict', 'the checkpoint was not saved: the attempt has ended', { reason: 'attempt-ended' });
}

export interface Waiter {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export function newWaiter(): Waiter {
  let settle: Omit<Waiter, 'promise'> = { resolve: () => {}, reject: () => {} };
  const promise = new Promise<void>((resolve, reject) => {
    settle = { resolve, reject };
  });
  return { promise, ...settle };
}
