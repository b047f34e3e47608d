/** The connection's end of a worker's stream: writes what the lease answers, as long as the worker's token allows it. */

import type { Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { permissionsOf } from '../access/authorize.ts';
import { writeJson } from '../json.ts';
import { problemOf } from '../problem.ts';
import type { ApiContext, LineChannel } from '../request.ts';
import { deregisterIfRejected, workersOf, writeAnswerLine } from './handlers.ts';
import type { ServedJobs } from './served-jobs.ts';
import type { ConnectionEvent, StreamLine, StreamOpening, StreamReply } from './stream-messages.ts';
import type { WorkerAnswer, WorkerAttemptSpec, WorkerCall } from './worker-call.ts';

export interface SessionOptions {
  readonly context: ApiContext;
  readonly channel: LineChannel;
  readonly jobs: ServedJobs;
  /** The first line, without its attempts. */
  readonly call: WorkerCall;
  /** Identifies the token if it has a scope, and is empty otherwise. */
  readonly scope: string;
  /** Set if the worker uses the token of `--api-token-file`, which may be rotated. */
  readonly authorization: string | undefined;
}

/** With the time for the first answer, this keeps a chunked request below the server's timeout of 30 s. */
const LIFETIME_MS = 20_000;
const CHECK_MS = 4_500;
/** With this many buffered replies the lease stops answering, as it does for a full connection. */
const REPLIES_MAX = 8;

export class StreamSession {
  readonly #options: SessionOptions;
  #toLease: (event: ConnectionEvent) => void = () => {};
  /** Replies that wait for the permission check of the first one. */
  readonly #replies: StreamReply[] = [];
  #attempts = 0;
  #checkedMs: number;
  #isChannelFull = false;
  #isCongested = false;
  #hasEnded = false;
  #lifetime: Timer | undefined;
  #stopWatchingToken: (() => void) | undefined;

  constructor(options: SessionOptions) {
    this.#options = options;
    this.#checkedMs = options.context.clock.monotonic();
  }

  open(opening: StreamOpening, first: WorkerAnswer): void {
    const { context, channel } = this.#options;
    if (!channel.isSocket)
      this.#lifetime = context.clock.after(Math.max(0, LIFETIME_MS - opening.ageMs), () => this.close());
    context
      .unlessRevoked?.(new Promise<void>((resolve) => (this.#stopWatchingToken = resolve)))
      .catch((error: unknown) => this.fail(error));
    this.#attempts = opening.attempts.length;
    this.#write(opening.seq, first);
    this.#toLease = workersOf(context).attach(opening, (reply) => this.#onReply(reply));
    if (this.#isCongested) this.#toLease({ type: 'congestion', isOn: true });
  }

  receive(line: StreamLine): void {
    if (this.#hasEnded) return;
    const nowMs = this.#options.context.clock.monotonic();
    this.#toLease(line);
    if (nowMs - this.#checkedMs < CHECK_MS) return;
    this.#checkedMs = nowMs;
    this.#checkJobs().catch((error: unknown) => this.fail(error));
  }

  drained(): void {
    this.#isChannelFull = false;
    this.#reportCongestion();
  }

  /** Ends the stream after a last answer. */
  close(): void {
    if (!this.#hasEnded) this.#toLease({ type: 'close' });
  }

  /** Ends the stream at once. The worker is away until it connects again. */
  fail(error: unknown): void {
    if (this.#hasEnded) return;
    const { context, channel, call, jobs } = this.#options;
    endWithProblem(context, channel, error);
    this.#end();
    void deregisterIfRejected(workersOf(context), { ...call, jobs: jobs.names }, error);
  }

  #end(): void {
    this.#hasEnded = true;
    this.#lifetime?.cancel();
    this.#stopWatchingToken?.();
    this.#toLease({ type: 'abort' });
  }

  #onReply(reply: StreamReply): void {
    const needsCheck = this.#hasToken && tasksOf(reply).length > 0;
    if (!needsCheck && this.#replies.length === 0) this.#deliver(reply, true);
    else if (this.#replies.push(reply) === 1) void this.#deliverChecked();
    this.#reportCongestion();
  }

  async #deliverChecked(): Promise<void> {
    for (let [reply] = this.#replies; reply !== undefined; [reply] = this.#replies) {
      const isAllowed = await this.#mayReceive(tasksOf(reply)).catch((error: unknown) => this.fail(error));
      this.#deliver(reply, isAllowed === true);
      this.#replies.shift();
      this.#reportCongestion();
    }
  }

  /** The token may have been revoked or rotated, or a job may have left its scope. */
  async #mayReceive(specs: readonly WorkerAttemptSpec[]): Promise<boolean> {
    const { jobs, scope } = this.#options;
    await this.#checkToken();
    if (scope === '' || (await jobs.allows(specs, this.#attempts > 0))) return true;
    this.#toLease({ type: 'jobs', jobs: jobs.names });
    return false;
  }

  get #hasToken(): boolean {
    return (this.#options.context.unlessRevoked ?? this.#options.authorization) !== undefined;
  }

  async #checkToken(): Promise<void> {
    const { context, authorization } = this.#options;
    if (authorization !== undefined) await permissionsOf(context, 'http', { authorization });
    await context.unlessRevoked?.(Promise.resolve());
  }

  async #checkJobs(): Promise<void> {
    const { context, jobs, scope } = this.#options;
    const { names } = jobs;
    if (this.#hasToken) await this.#checkToken();
    await jobs.refreshShared(workersOf(context), scope, this.#checkedMs, this.#attempts > 0);
    if (jobs.names !== names) this.#toLease({ type: 'jobs', jobs: jobs.names });
  }

  #deliver(reply: StreamReply, isAllowed: boolean): void {
    const unsent = isAllowed && !this.#hasEnded ? [] : tasksOf(reply);
    if (unsent.length > 0) this.#toLease({ type: 'take-back', executions: unsent.map(({ execution }) => execution) });
    if (this.#hasEnded) return;
    if (reply.type === 'answer') this.#write(reply.seq, isAllowed ? reply.answer : { ...reply.answer, start: [] });
    else if (reply.isClean) {
      this.#options.channel.end();
      this.#end();
    } else this.fail(new CodedError('no-leader', "this server cannot renew the worker's lease: try another server"));
  }

  #write(seq: number, answer: WorkerAnswer): void {
    this.#attempts = Math.max(0, this.#attempts + answer.start.length - answer.done.length);
    if (this.#options.channel.write(writeAnswerLine(seq, answer, this.#options.jobs.unservedIn(answer)))) return;
    this.#isChannelFull = true;
    this.#reportCongestion();
  }

  #reportCongestion(): void {
    const isOn = this.#isChannelFull || this.#replies.length >= REPLIES_MAX;
    if (isOn === this.#isCongested) return;
    this.#isCongested = isOn;
    this.#toLease({ type: 'congestion', isOn });
  }
}

export function endWithProblem({ log }: ApiContext, channel: LineChannel, error: unknown): void {
  channel.write(`${writeJson({ problem: problemOf(error, log, 'a stream failed').body })}\n`);
  channel.end();
}

function tasksOf(reply: StreamReply): readonly WorkerAttemptSpec[] {
  return reply.type === 'answer' ? reply.answer.start : [];
}
