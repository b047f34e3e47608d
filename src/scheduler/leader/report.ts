/** Metrics and log lines for state machine events. `Report` runs on the leader, `OutcomeCounter` on every server. */
import type { Clock } from '../../base/clock.ts';
import { stackOf } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { ATTEMPT_OUTCOMES } from '../../jobs/execution.ts';
import { MISS_REASONS, SKIP_REASONS } from '../../jobs/fire.ts';
import { causeOfRun, parseAttemptId, parseRunId } from '../../jobs/ids.ts';
import { isFinished, isRequestedCause, RUN_STATE_NAMES } from '../../jobs/run.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { StateEvent } from '../state/model/event.ts';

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
  /** Rate-limited separately, so that those bursts cannot drown out lost attempts. */
  readonly #losses: Pick<Log, 'warn'>;
  readonly #errors: Pick<Log, 'error'>;

  constructor(options: ReportOptions) {
    const { clock, log, metrics } = options;
    this.#options = options;
    this.#noisy = rateLimited(log, clock, NOISY_LINES_PER_MINUTE);
    this.#losses = rateLimited(log, clock, NOISY_LINES_PER_MINUTE);
    this.#errors = rateLimited(log, clock, NOISY_LINES_PER_MINUTE, 'error');
    // Initialise to 0 so that `increase()` sees the first occurrence.
    for (const outcome of ATTEMPT_OUTCOMES) metrics.count('carillon_executions_total', { outcome }, 0);
    metrics.count('carillon_late_finishes_total', {}, 0);
    this.#outcomes = new OutcomeCounter(metrics, { fires: 'carillon_fires_total', runs: 'carillon_runs_total' });
  }

  onEvent(event: StateEvent): void {
    const { metrics } = this.#options;
    this.#outcomes.count(event);
    switch (event.type) {
      case 'finished':
        metrics.count('carillon_executions_total', { outcome: event.outcome });
        if (event.latenessMs !== null) metrics.observe('carillon_lateness_seconds', event.latenessMs / 1000);
        if (event.outcome === 'lost') this.#logLoss(event);
        return;
      case 'fired':
      case 'schedule-fired':
        return this.#logFire(event);
      case 'run-ended':
        return this.#logEnd(event);
      case 'follow-up-refused':
        return this.#losses.warn(`follow-up refused: ${event.message}`, { job: event.job, batch: event.batch });
      case 'payload-evicted':
        return this.#losses.warn("payload evicted: the job's quota is full, and this failed run has lost its payload", {
          job: event.job,
          run: event.run,
        });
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

  failedStep(error: unknown, step: string, uid: string | undefined): void {
    this.#options.metrics.count('carillon_internal_errors_total');
    const job = uid === undefined ? null : this.#options.jobName(uid);
    const consequence = job === null ? 'skipped a step' : 'quarantined a job';
    this.#errors.error(`internal error: the leader ${consequence}`, { job, step, stack: stackOf(error) });
  }

  #logFire(event: Extract<StateEvent, { type: 'fired' | 'schedule-fired' }>): void {
    const { uid, outcome, reason, count, firstMs } = event;
    if (outcome === 'open') return;
    // An operator disabled or paused the child, and needs no warning for each parent run.
    const isDeliberate = 'isTrigger' in event && (reason === 'disabled' || reason === 'paused');
    if (outcome === 'ran' || isDeliberate) return;
    this.#noisy.warn(`${outcome}: ${reason}`, {
      job: this.#options.jobName(uid),
      ...('key' in event && { schedule: event.key }),
      count,
      scheduled_at: writeInstant(firstMs),
    });
  }

  #logLoss({ execution, node, reason }: Extract<StateEvent, { type: 'finished' }>): void {
    const uid = parseRunId(parseAttemptId(execution)?.run ?? '')?.uid;
    const job = uid === undefined ? null : this.#options.jobName(uid);
    this.#losses.warn(`lost: ${reason}`, { job, execution, peer: this.#options.nodeName(node) });
  }

  #logEnd({ run, job, state, reason }: Extract<StateEvent, { type: 'run-ended' }>): void {
    if (state === 'succeeded') return this.#options.log.debug('run succeeded', { job, run });
    if (reason === 'expired') return this.#options.log.info('run expired', { job, run });
    if (state !== 'missed') return this.#options.log.info(`run ${state}`, { job, run });
    // Missed scheduled runs and child runs are logged by `#logFire` instead.
    const cause = causeOfRun(run);
    if (isRequestedCause(cause)) this.#noisy.warn(`missed: ${reason}`, { job, run });
  }
}

/** An entry older than this counts as replayed. Longer than replication takes, and shorter than an alert's window. */
const OLD_MS = 60_000;
const REASONS = { ran: [''], skipped: SKIP_REASONS, missed: MISS_REASONS } as const;
const RUN_OUTCOMES = RUN_STATE_NAMES.filter(isFinished);

export interface OutcomeNames {
  readonly fires: string;
  readonly runs: string;
}

export class OutcomeCounter {
  readonly #metrics: Metrics;
  readonly #names: OutcomeNames;

  constructor(metrics: Metrics, names: OutcomeNames) {
    this.#metrics = metrics;
    this.#names = names;
    // Initialise to 0 so that `increase()` sees the first occurrence.
    for (const [outcome, reasons] of Object.entries(REASONS)) {
      for (const reason of reasons) metrics.count(names.fires, { outcome, reason }, 0);
    }
    for (const outcome of RUN_OUTCOMES) metrics.count(names.runs, { outcome }, 0);
  }

  count(event: StateEvent): void {
    const { fires, runs } = this.#names;
    if (event.type === 'run-ended') this.#metrics.count(runs, { outcome: event.state });
    if ((event.type !== 'fired' && event.type !== 'schedule-fired') || event.outcome === 'open') return;
    this.#metrics.count(fires, { outcome: event.outcome, reason: event.reason }, event.count);
  }

  /** Counts an entry's events unless it is old, since entries replayed after a restart would be counted again. */
  countEntry(events: readonly StateEvent[], ageMs: number): void {
    if (ageMs <= OLD_MS) for (const event of events) this.count(event);
  }
}
