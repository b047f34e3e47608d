/** The leader's metrics and log lines for state machine events. */

import type { Clock } from '../../base/clock.ts';
import { stackOf } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { EXECUTION_OUTCOMES } from '../../jobs/execution.ts';
import { causeOfRun, parseExecutionId, parseRunId } from '../../jobs/ids.ts';
import { isRequestedCause } from '../../jobs/run.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { StateEvent } from '../state/model/event.ts';
import { OutcomeCounter } from './count-outcomes.ts';

const NOISY_LINES_PER_MINUTE = 20;

export interface ReportOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly jobName: (uid: string) => string;
  readonly nodeName: (node: string) => string;
}

export class Report {
  readonly #options: ReportOptions;
  readonly #outcomes: OutcomeCounter;
  /** Rate-limited, because missed and skipped times come in bursts. */
  readonly #noisy: Pick<Log, 'warn'>;
  /** Rate-limited separately, so that those bursts cannot drown out lost executions. */
  readonly #losses: Pick<Log, 'warn'>;
  readonly #errors: Pick<Log, 'error'>;

  constructor(options: ReportOptions) {
    const { clock, log, metrics } = options;
    this.#options = options;
    this.#noisy = rateLimited(log, clock, NOISY_LINES_PER_MINUTE);
    this.#losses = rateLimited(log, clock, NOISY_LINES_PER_MINUTE);
    this.#errors = rateLimited(log, clock, NOISY_LINES_PER_MINUTE, 'error');
    // Initialise to 0 so that `increase()` sees the first occurrence.
    for (const outcome of EXECUTION_OUTCOMES) metrics.count('carillon_executions_total', { outcome }, 0);
    metrics.count('carillon_late_finishes_total', {}, 0);
    this.#outcomes = new OutcomeCounter(metrics, { fires: 'carillon_fires_total', runs: 'carillon_runs_total' });
  }

  hear(event: StateEvent): void {
    const { metrics } = this.#options;
    this.#outcomes.count(event);
    switch (event.type) {
      case 'finished':
        metrics.count('carillon_executions_total', { outcome: event.outcome });
        if (event.latenessMs !== null) metrics.observe('carillon_lateness_seconds', event.latenessMs / 1000);
        if (event.outcome === 'lost') this.#logLoss(event);
        return;
      case 'fired':
        return this.#logFire(event);
      case 'run-ended':
        return this.#logEnd(event);
      case 'late-finish':
        return metrics.count('carillon_late_finishes_total');
      default:
        return;
    }
  }

  failedRequest(error: unknown, command: string): void {
    this.#options.metrics.count('carillon_internal_errors_total');
    this.#errors.error('internal error: a request was refused', { command, stack: stackOf(error) });
  }

  #logFire(event: Extract<StateEvent, { type: 'fired' }>): void {
    const { uid, outcome, reason, count, firstMs, isTrigger } = event;
    if (outcome === 'open') return;
    // An operator disabled or paused the child, and needs no warning for each parent run.
    const isDeliberate = isTrigger === true && (reason === 'disabled' || reason === 'paused');
    if (outcome === 'ran' || isDeliberate) return;
    this.#noisy.warn(`${outcome}: ${reason}`, {
      job: this.#options.jobName(uid),
      count,
      scheduled_at: writeInstant(firstMs),
    });
  }

  #logLoss({ execution, node, reason }: Extract<StateEvent, { type: 'finished' }>): void {
    const uid = parseRunId(parseExecutionId(execution)?.run ?? '')?.uid;
    const job = uid === undefined ? null : this.#options.jobName(uid);
    this.#losses.warn(`lost: ${reason}`, { job, execution, peer: this.#options.nodeName(node) });
  }

  #logEnd({ run, job, state, reason }: Extract<StateEvent, { type: 'run-ended' }>): void {
    if (state === 'succeeded') return this.#options.log.debug('run succeeded', { job, run });
    if (state !== 'missed') return this.#options.log.info(`run ${state}`, { job, run });
    // Missed scheduled and child runs are logged through their fires.
    const cause = causeOfRun(run);
    if (isRequestedCause(cause)) this.#noisy.warn(`missed: ${reason}`, { job, run });
  }
}
