/**
 * The jobs whose runs a worker may take: those in its list that exist, have the `worker` executor and are in its token's
 * scope. A new worker is rejected unless all of them qualify; with `partial`, unless one does and all are in the scope.
 * Later, an edit only changes the list, and the worker is rejected once it has neither a job nor an attempt left, so
 * that no edit costs it a result.
 */
import { CodedError, noSuch } from '../../base/errors.ts';
import { lruSet } from '../../base/lru-map.ts';
import type { Backend } from '../backend.ts';
import { shorten } from '../json.ts';
import type { WorkerAnswer, WorkerAttemptSpec, WorkerCall } from './worker-call.ts';

type Standing = 'new' | 'idle' | 'busy';

/** By server: when a list of jobs was last found to qualify for a scope. */
const confirmations = new WeakMap<object, Map<string, number>>();
const CONFIRMED_MS = 1_000;
const CONFIRMATIONS_MAX = 10_000;

export class ServedJobs {
  /** As of the last check that passed. */
  names: readonly string[] = [];
  /** Why each of the other jobs is not served. */
  warnings: readonly string[] = [];
  readonly #backend: Backend;
  readonly #wanted: readonly string[];
  readonly #isPartial: boolean;

  private constructor(backend: Backend, wanted: readonly string[], isPartial: boolean) {
    this.#backend = backend;
    this.#wanted = wanted;
    this.#isPartial = isPartial;
  }

  /** Throws if the worker is rejected. */
  static async of(backend: Backend, { jobs, place, runs, isHeartbeat, isPartial }: WorkerCall): Promise<ServedJobs> {
    const served = new ServedJobs(backend, jobs, isPartial === true);
    await served.#check(place === null ? 'new' : runs.length > 0 || isHeartbeat === true ? 'busy' : 'idle', false);
    return served;
  }

  /** The warnings for a response. Attempts may fill a response, and a worker with no job left is rejected instead. */
  unservedIn({ start }: WorkerAnswer): readonly string[] | undefined {
    return start.length === 0 && this.names.length > 0 && this.warnings.length > 0 ? this.warnings : undefined;
  }

  /** Returns false, and narrows the list, if an attempt's job has left the scope. Throws if the worker is rejected. */
  async allows(specs: readonly WorkerAttemptSpec[], hasAttempts: boolean): Promise<boolean> {
    for (const job of new Set(specs.map((spec) => spec.job))) {
      try {
        await this.#backend.jobs.toRun(job, false);
      } catch (error) {
        // An attempt that is offered although its job is not served would be offered again without end.
        if (!isForbidden(error) || !this.names.includes(job)) throw error;
        await this.#refresh(hasAttempts);
        return false;
      }
    }
    return true;
  }

  /** Checks the list again, unless the same check has just passed for another worker. Throws if this one is rejected. */
  async refreshShared(server: object, scope: string, nowMs: number, hasAttempts: boolean): Promise<void> {
    const confirmed = confirmations.get(server) ?? new Map<string, number>();
    const key = `${scope} ${this.#wanted.join()}`;
    if (this.warnings.length === 0 && nowMs - (confirmed.get(key) ?? Number.NEGATIVE_INFINITY) < CONFIRMED_MS) return;
    confirmations.set(server, confirmed);
    await this.#refresh(hasAttempts);
    if (this.warnings.length === 0) lruSet(confirmed, key, nowMs, CONFIRMATIONS_MAX);
  }

  #refresh(hasAttempts: boolean): Promise<void> {
    return this.#check(hasAttempts ? 'busy' : 'idle', false);
  }

  async #check(standing: Standing, isNewest: boolean): Promise<void> {
    const names: string[] = [];
    const errors: CodedError[] = [];
    for (const name of this.#wanted) {
      // Catching up once covers all the jobs.
      const error = await this.#errorOf(name, isNewest && name === this.#wanted[0]);
      if (error === undefined) names.push(name);
      else errors.push(error);
    }
    if (errors.length > 0 && (standing === 'new' || (standing === 'idle' && names.length === 0))) {
      // Catch up first: the job may have just been saved elsewhere.
      if (!isNewest) return this.#check(standing, true);
      const rejection = this.#isPartial && names.length > 0 ? errors.find(isForbidden) : errors[0];
      if (rejection !== undefined) throw rejection;
    }
    this.names = names;
    this.warnings = errors.map(({ message }) => message);
  }

  async #errorOf(name: string, isNewest: boolean): Promise<CodedError | undefined> {
    try {
      const job = (await this.#backend.jobs.toRun(name, isNewest))?.job;
      if (job === undefined) return new CodedError('not-found', noSuch('job', shorten(name, 78)));
      if (job.executor === 'worker') return undefined;
      const advice = 'set its executor to worker, so that workers can process it';
      return new CodedError('conflict', `job ${name} has the executor ${job.executor}: ${advice}`);
    } catch (error) {
      if (isForbidden(error)) return error;
      throw error;
    }
  }
}

function isForbidden(error: unknown): error is CodedError {
  return error instanceof CodedError && error.code === 'forbidden';
}
