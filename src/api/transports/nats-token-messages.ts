/**
 * Starts jobs for the messages that a token publishes. Of the jobs whose `nats_subjects` match, only those in the token's
 * scope get a run, so a subject or wildcard can be shared between teams.
 */

import { CodedError } from '../../base/errors.ts';
import { isAtLeast } from '../../jobs/role.ts';
import { isSubjectWithin } from '../../jobs/subjects.ts';
import { withToken } from '../access/authenticate.ts';
import { insufficientRole } from '../access/authorize.ts';
import { coversJob } from '../access/scope.ts';
import { scopedBackend } from '../access/scoped-backend.ts';
import type { Token } from '../access/token-cache.ts';
import { shorten } from '../json.ts';
import { problemOf, unknownJob } from '../problem.ts';
import type { ApiContext, ApiResponse } from '../request.ts';
import { acceptedEvent, startByEvents } from '../runs/start-by-event.ts';
import { type DropReason, Drops, type JobMessage } from './nats-buffer.ts';
import type { NatsRequest } from './nats-events.ts';
import { jobMessageOf } from './nats-message.ts';

export interface MessageSink {
  add(job: string, message: JobMessage): void;
}

/** Returns the jobs that a message on the subject starts. */
type Router = (subject: string) => ReadonlySet<string>;

/** Limits the memory of the messages that are not in the buffer. Further ones are refused. */
const PENDING_BYTES_MAX = 64 * 1024 * 1024;
const OVERHEAD_BYTES = 1_024;

export class TokenMessages {
  readonly #context: ApiContext;
  readonly #sink: MessageSink;
  readonly #isValid: (token: Token) => boolean;
  readonly #drops: Drops;
  readonly #routers = new WeakMap<Token, { readonly index: number; readonly router: Promise<Router> }>();
  #catchingUp: Promise<void> | undefined;
  #pendingBytes = 0;

  constructor(context: ApiContext, sink: MessageSink, isValid: (token: Token) => boolean) {
    this.#context = context;
    this.#sink = sink;
    this.#isValid = isValid;
    this.#drops = new Drops(context);
  }

  /** Never rejects. Responds once for each job, or once with an error. */
  async start(token: Token, request: NatsRequest, respond: (answer: ApiResponse) => void): Promise<void> {
    const rights = { role: token.value.role, hasToken: true, token } as const;
    const read = jobMessageOf(this.#context, request);
    const mayRun: JobMessage['mayRun'] = (job) => this.#isValid(token) && coversJob(token.value.limits ?? {}, job);
    const message = { ...read, by: withToken(read.by, rights), mayRun, respond };
    const shown = shorten(message.subject, 100);
    const bytes = message.body.byteLength + OVERHEAD_BYTES;
    if (this.#pendingBytes + bytes > PENDING_BYTES_MAX) return this.#drop('', message, FULL, 'buffer-full');
    this.#pendingBytes += bytes;
    try {
      if (!isAtLeast(rights.role, 'runner')) throw insufficientRole(rights, `a message on ${shown}`, 'runner');
      let jobs = (await this.#routerOf(token))(message.subject);
      if (jobs.size === 0) {
        // The job may have just been saved through another server.
        await this.#catchUp();
        jobs = (await this.#routerOf(token))(message.subject);
      }
      // The same for a subject of other teams as for an unused one.
      if (jobs.size === 0)
        throw new CodedError('forbidden', `token ${token.name} may run no job whose nats_subjects match ${shown}`);
      if (token.value.limits?.maxWaiting === undefined) for (const job of jobs) this.#sink.add(job, message);
      else await Promise.all([...jobs].map((job) => this.#startCapped(token, job, message)));
    } catch (error) {
      if (error instanceof CodedError && error.code === 'forbidden')
        this.#context.refused({ by: withToken({ door: 'nats' }, rights), operation: 'hook', about: shown });
      this.#drop('', message, error);
    } finally {
      this.#pendingBytes -= bytes;
    }
  }

  /** Bypasses the buffer, where a token at its cap would hold up the job's other publishers. */
  async #startCapped({ name, value }: Token, job: string, message: JobMessage): Promise<void> {
    const forbid = (what: string): CodedError => new CodedError('forbidden', `token ${name} may not access ${what}`);
    const backend = scopedBackend(this.#context.backend, value.limits ?? {}, forbid);
    try {
      const found = await backend.jobs.toRun(job, false);
      if (found === undefined) throw unknownJob(job);
      const [outcome] = await startByEvents({ ...this.#context, backend }, found.job, [message]);
      if (outcome === undefined || outcome.type === 'failed') throw outcome?.error;
      message.respond?.(acceptedEvent(outcome));
    } catch (error) {
      this.#drop(job, message, error);
    }
  }

  #drop(job: string, { subject, respond }: JobMessage, error: unknown, reason: DropReason = 'refused'): void {
    const answer = problemOf(error, this.#context.log, 'a NATS message failed', { job });
    this.#drops.add({ job, reason, subject, error: (answer.body as { readonly detail: string }).detail });
    respond?.(answer);
  }

  #routerOf(token: Token): Promise<Router> {
    const { backend } = this.#context;
    const index = backend.jobs.subjectsIndex();
    const known = this.#routers.get(token);
    if (known?.index === index) return known.router;
    // Resolves after the previous router, which keeps the messages in order.
    const router = Promise.allSettled([known?.router])
      .then(() => backend.jobs.subjects((job) => coversJob(token.value.limits ?? {}, job)))
      .then(routerOf);
    this.#routers.set(token, { index, router });
    router.catch(() => this.#routers.delete(token));
    return router;
  }

  #catchUp(): Promise<void> {
    this.#catchingUp ??= this.#context.backend.catchUp().finally(() => {
      this.#catchingUp = undefined;
    });
    return this.#catchingUp;
  }
}

const FULL = new CodedError('overloaded', 'too many NATS messages are in flight: publish the message again later');

function routerOf(jobs: ReadonlyMap<string, readonly string[]>): Router {
  const wildcards = [...jobs.keys()].filter((pattern) => /[*>]/.test(pattern));
  return (subject) => {
    const matching = [subject, ...wildcards.filter((pattern) => isSubjectWithin(subject, pattern))];
    return new Set(matching.flatMap((pattern) => jobs.get(pattern) ?? []));
  };
}
