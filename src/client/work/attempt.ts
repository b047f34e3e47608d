/** One attempt of a worker: calls the handler, and buffers its output, progress and end until they are sent. */

import { format } from 'node:util';
import type { HandBack } from '../../api/workers/definitions.ts';
import { messageOf } from '../../base/errors.ts';
import { losslessJson } from '../../base/json/lossless-json.ts';
import { type AttemptFailure, failWork, isAttemptFailure, snoozeWork } from '../../executors/attempt-failure.ts';
import { keepResult, NO_RESULT, omittedResult } from '../../executors/result-limits.ts';
import { REASON_CHARACTERS_MAX } from '../../jobs/execution.ts';
import { progressOf, type WorkProgress } from '../../jobs/runs/progress.ts';
import { ATTRIBUTE_NAMES } from '../../jobs/runs/run-attributes.ts';
import { oncePerKind, type Warn, type Warning, warnOfProgress } from '../warnings.ts';
import { type AbortReason, AttemptAbortedError } from './attempt-aborted-error.ts';
import { type Checkpoints, type OpenCheckpoints, saveCheckpoint } from './checkpoints.ts';
import { describeError } from './describe-error.ts';
import { HANDED_BACK } from './final-failure.ts';
import type { Handler, HandlerContext } from './handler.ts';
import type { AttemptSpec } from './port.ts';

/** Runs attempts in other processes. It sets their `onStop`, and calls their `update`. */
export interface Launcher {
  launch(attempt: Attempt, spec: AttemptSpec): void;
}

export type StopKind = HandBack | 'stop';
export type AttemptUpdate = Partial<Pick<Attempt, 'output' | 'progress' | 'end'>> & {
  /** JSON text. */
  readonly checkpoint?: string | undefined;
};

/** Servers keep no more output than this. */
const OUTPUT_CHARACTERS_MAX = 256_000;
const DROPPED: Warning = {
  kind: 'dropped output',
  text: `earlier output was dropped, because only the last ${OUTPUT_CHARACTERS_MAX} characters are kept`,
};
const SUCCEEDED = '"ended":true';
const WITH_RESULT = `${SUCCEEDED},"result":`;
const RESULT_OMITTED = `${SUCCEEDED},"result_omitted":true,"omission":`;
/** How long an unsuccessful attempt waits for its last save. A closing worker has five seconds to hand it back. */
const LAST_SAVE_MS = 10_000;
const HAND_BACK_SAVE_MS = 3_000;
const OWNER = Symbol('attempt');

export class Attempt {
  readonly execution: string;
  /** It is retried elsewhere if its lease expires, so it must stop then. */
  readonly isRetriedIfLost: boolean;
  /** The job's `lease`, or 0. */
  readonly leaseMs: number;
  /** It was aborted because its lease expired. */
  hasExpired = false;
  output = '';
  /** Null if there is no unreported progress. */
  progress: WorkProgress | null = null;
  /** The JSON members that report its end, so that a result is serialised once. Null while it is running. */
  end: string | null = null;
  /** Set by a launcher, which ends the attempt only once its handler has stopped. */
  onStop: ((why: StopKind, reason: AbortReason) => void) | undefined;
  readonly #onChange: (attempt: Attempt) => void;
  readonly #job: string;
  readonly #fence: number;
  readonly #openCheckpoints: OpenCheckpoints | undefined;
  /** Created on first use. */
  #checkpoints: Checkpoints | undefined;
  /** Its end is decided, but `end` may still wait for its last save. */
  #isOver = false;
  #lastSaveMs = LAST_SAVE_MS;
  /** The end that it gets whatever its handler does, while that may still save a checkpoint. */
  #handBack: string | undefined;
  readonly #onWarning: Warn | undefined;
  #printWarning: Warn | undefined;
  /** Created on first use, since it costs more than the rest of an attempt. */
  #controller: AbortController | undefined;

  constructor(
    { execution, job, fence, again, lease_ms: leaseMs }: AttemptSpec,
    onChange: (attempt: Attempt) => void,
    onWarning?: Warn,
    openCheckpoints?: OpenCheckpoints,
  ) {
    this.#job = job;
    this.#fence = fence;
    this.#openCheckpoints = openCheckpoints;
    this.#onWarning = onWarning;
    this.execution = execution;
    this.isRetriedIfLost = again;
    this.leaseMs = leaseMs ?? 0;
    this.#onChange = onChange;
  }

  /** Never rejects. `onException` gets a report of what the handler throws, unless it was deliberate or follows an abort. */
  async run(work: Handler, spec: AttemptSpec, onException?: (text: string) => void): Promise<void> {
    let end: string;
    try {
      const returned = await work(spec.input ?? undefined, this.#contextOf(spec));
      const { result, note, why } =
        returned === undefined ? NO_RESULT : keepResult(() => losslessJson(returned, 'result'), spec.max_result_bytes);
      this.#print(note);
      end = result !== null ? WITH_RESULT + result : why === undefined ? SUCCEEDED : omittedEnd(why);
    } catch (error) {
      // After a hand-back, the error is no news.
      if (this.#isOver) return;
      end =
        this.#handBack ??
        this.#failureOf(error, (description) => {
          if (this.#controller?.signal.aborted !== true)
            onException?.(`attempt ${spec.attempt} of run ${spec.run} of ${spec.job} failed: ${description}`);
        });
    }
    return this.#finish(this.#handBack ?? end);
  }

  update({ output = '', progress = null, end = null, checkpoint }: AttemptUpdate): void {
    this.#print(output);
    this.progress = progress ?? this.progress;
    if (checkpoint !== undefined) this.checkpoints.stage(checkpoint);
    if (end === null) this.#onChange(this);
    else void this.#finish(end);
  }

  get checkpoints(): Checkpoints {
    if (this.#checkpoints !== undefined) return this.#checkpoints;
    if (this.#openCheckpoints === undefined) throw new Error('this worker cannot save checkpoints');
    this.#checkpoints = this.#openCheckpoints({ execution: this.execution, fence: this.#fence }, this.#warn);
    if (this.#isOver || this.hasExpired) void this.#checkpoints.close(0);
    return this.#checkpoints;
  }

  /** Does nothing once it has ended. The handler sees the first reason. */
  abort(reason: AbortReason, isHandedBack = false): void {
    if (this.#isOver) return;
    if (isHandedBack) Object.defineProperty(this.#control().signal, HANDED_BACK, { value: true });
    if (this.onStop === undefined) this.#control().abort(new AttemptAbortedError(reason));
    else this.onStop(this.hasExpired ? 'lease-expired' : 'stop', reason);
  }

  expire(): void {
    this.hasExpired = true;
    this.abort('lease-expired', true);
    // A handler that awaits a save must not wait for the cluster to return.
    void this.#checkpoints?.close(HAND_BACK_SAVE_MS);
  }

  /** For when its worker has ended, so that nothing more is reported. */
  abandon(): void {
    this.abort('shutdown', true);
    this.#isOver = true;
    void this.#checkpoints?.close(0);
  }

  /** Starts a shutdown's hand-back. If the handler watches its signal, waits for its end or for `endInterruption`. */
  interrupt(): void {
    const mayReact = this.#controller !== undefined && this.onStop === undefined && !this.#isOver;
    if (!mayReact) return this.handBack('shutdown');
    this.#lastSaveMs = HAND_BACK_SAVE_MS;
    this.#handBack = handBack('shutdown');
    this.abort('shutdown', true);
  }

  /** Ends the wait of `interrupt`. */
  endInterruption(): void {
    if (this.#handBack !== undefined && !this.#isOver) void this.#finish(this.#handBack);
  }

  handBack(why: HandBack): void {
    this.#lastSaveMs = HAND_BACK_SAVE_MS;
    if (this.#isOver) return void this.#checkpoints?.close(HAND_BACK_SAVE_MS);
    const reason = why === 'lease-expired' ? why : 'shutdown';
    if (this.onStop !== undefined) return this.onStop(why, reason);
    this.abort(reason, true);
    void this.#finish(handBack(why));
  }

  /** For a result that a server or proxy has refused. */
  omitResult(why: string): void {
    if (this.end?.startsWith(WITH_RESULT) !== true) return;
    this.#print(omittedResult('result refused', why).note);
    this.end = omittedEnd(why);
    this.#onChange(this);
  }

  /** The first end counts. Unless it is a success, it follows the last save, which the cluster would refuse afterwards. */
  #finish(end: string): Promise<void> | undefined {
    if (this.#isOver) return void this.#onChange(this);
    this.#isOver = true;
    const report = (): void => {
      this.end = end;
      this.#onChange(this);
    };
    if (this.#checkpoints !== undefined && isSuccess(end)) this.#checkpoints.drop();
    const saving = this.#checkpoints?.close(this.#lastSaveMs);
    return saving === undefined ? void report() : saving.then(report);
  }

  #control(): AbortController {
    this.#controller ??= new AbortController();
    return this.#controller;
  }

  /** Shared, because an object literal with a getter of its own is slower to create. */
  static readonly #signal: PropertyDescriptor = {
    configurable: true,
    enumerable: true,
    get(this: { readonly [OWNER]: Attempt }) {
      return this[OWNER].#control().signal;
    },
  };

  #contextOf(spec: AttemptSpec): HandlerContext {
    const { execution, run, job, attempt, fence, scheduled_at, event, parents, workflow, batch, headers } = spec;
    const context: { -readonly [Name in keyof HandlerContext]?: HandlerContext[Name] } = {
      execution,
      run,
      job,
      attempt,
      fence,
      scheduled_at,
      parents,
      timeout: spec.timeout_ms,
      isLastAttempt: spec.last_attempt === true,
      retriesUsed: spec.retries_used ?? 0,
      enqueuedAt: new Date(spec.enqueued_ms),
      log: (...values) => {
        this.#print(`${format(...values)}\n`);
        this.#onChange(this);
      },
      progress: (percent, text) => {
        warnOfProgress(percent, text, this.#warn);
        this.progress = progressOf(percent, text);
        this.#onChange(this);
      },
      save: (value) => saveCheckpoint(value, () => this.checkpoints),
      fail: failWork,
      snooze: snoozeWork,
    };
    for (const name of ATTRIBUTE_NAMES) if (spec[name] !== undefined) context[name] = spec[name];
    if (spec.checkpoint !== undefined) context.checkpoint = spec.checkpoint;
    if (event !== undefined) context.event = event;
    if (workflow !== undefined) context.workflow = workflow;
    if (batch !== undefined) context.batch = batch;
    if (spec.schedule_key !== undefined) context.schedule_key = spec.schedule_key;
    if (headers !== undefined) context.headers = headers;
    if (spec.retries !== undefined) context.retries = spec.retries;
    const traceparent = spec.traceparent ?? headers?.['traceparent'];
    if (traceparent !== undefined) context.traceparent = traceparent;
    Object.defineProperty(context, OWNER, { value: this });
    return Object.defineProperty(context, 'signal', Attempt.#signal) as HandlerContext;
  }

  /** Drops the oldest output if it is produced faster than it can be sent. */
  #print(text: string): void {
    this.output += text;
    if (this.output.length <= 2 * OUTPUT_CHARACTERS_MAX) return;
    this.output = `\ncarillon: ${DROPPED.text}\n${this.output.slice(-OUTPUT_CHARACTERS_MAX)}`;
    this.#report(DROPPED);
  }

  /** Warns in the output, and through the worker. */
  readonly #warn: Warn = (warning) => {
    this.#printWarning ??= oncePerKind((text) => this.#print(`carillon: ${text}\n`));
    this.#printWarning(warning);
    this.#report(warning);
  };

  #report({ kind, text }: Warning): void {
    this.#onWarning?.({ kind, text: `a handler of ${this.#job}: ${text}` });
  }

  #failureOf(error: unknown, log: (description: string) => void): string {
    try {
      if (isAttemptFailure(error)) {
        for (const text of error.warnings ?? [])
          this.#warn({ kind: text.includes('shortened') ? 'long delay' : 'capital M', text });
        // The reason is shortened, so the output gets the whole text.
        if (error.message.length > REASON_CHARACTERS_MAX) this.#print(`${error.message}\n`);
        return deliberateFailure(error);
      }
      const description = describeError(error);
      this.#print(`${description}\n`);
      log(description);
      if (this.hasExpired) return handBack('lease-expired');
      // A thrown object would be `[object Object]`, which would put all such failures into one error group.
      const message = error instanceof Error ? messageOf(error) : format(error).replaceAll(/\s*\n\s*/g, ' ');
      return endWith({ error: String(message).slice(0, REASON_CHARACTERS_MAX) || 'error' });
    } catch {
      // Such as an error with a getter that throws.
      return endWith({ error: 'the handler threw a value that cannot be printed' });
    }
  }
}

function omittedEnd(why: string): string {
  return RESULT_OMITTED + JSON.stringify(why.slice(0, REASON_CHARACTERS_MAX));
}

function isSuccess(end: string): boolean {
  return end === SUCCEEDED || end.startsWith(RESULT_OMITTED) || end.startsWith(WITH_RESULT);
}

function deliberateFailure({ reason, how, retryInMs, isExact }: AttemptFailure): string {
  return endWith({
    error: reason,
    ...(isExact && { exact: true }),
    ...(how === 'snoozed' ? { snooze: `${retryInMs}ms` } : {}),
    ...(retryInMs === undefined ? {} : { retry: retryInMs === null ? false : `${retryInMs}ms` }),
  });
}

export function handBack(why: HandBack): string {
  return endWith({ hand_back: why });
}

export function endWith(fields: object): string {
  return JSON.stringify({ ended: true, ...fields }).slice(1, -1);
}
