/** Maps the times and IDs of the "false future", from the true time up to logged time, back to the present. */
import { orderedRunIdOf, partsOfRun } from '../../jobs/ids.ts';
import type { Pause } from '../../jobs/pause.ts';
import { CAUSE } from '../../jobs/run.ts';
import { NEVER_MS } from '../state/model/rows.ts';

const setOf = (names: string): ReadonlySet<string> => new Set(names.split(/\s+/));

/** Fields that record when something happened. */
const TIMESTAMPS = setOf(`anchorMs applyFailedMs assignedMs atMs calledMs closedMs createdMs cursorMs delayFromMs
  droppedUntilMs endedMs exitCodesSinceMs failuresSinceMs finishedMs firstMs forMs fullSinceMs joinedMs lastErrorMs
  lastDroppedMs lastExpiredMs
  lastMs lastSeenMs lastSuccessMs linedUpMs logicalMs modifiedMs natsProblemMs needsSinceMs openedMs recordedMs
  renewedMs resumedMs revokedMs sinceMs startedMs triedMs changedMs goneMs toldMs acknowledgedUntilMs backupMs
  expiryFromMs`);
/** The times of timers whose handlers work out what is due, and set the timer again. */
const RECHECKS = setOf('deadlineMs retentionMs timerMs');
const RUN_REFERENCES = setOf('execution id queued retriedAs run runs supersededBy turns');
/** What users have written, with field names of their choice. */
const OPAQUE = setOf('after before by change job labels of options tags terms timing value');

/** A scheduled run's key, its ID, or the ID of one of its attempts. */
const SCHEDULED = /^(\w+-\w+-)?s(\d{13,16})(-\d+-\d+)?$/;

export class FalseFuture {
  readonly nowMs: number;
  readonly #loggedMs: number;

  constructor(nowMs: number, loggedMs: number) {
    this.nowMs = nowMs;
    this.#loggedMs = loggedMs;
  }

  /** Moves the timestamps in a row to the present, and renames the runs that it refers to. */
  rewound<Value>(value: Value, field = ''): Value {
    if (typeof value === 'string') return (RUN_REFERENCES.has(field) ? this.renamed(value) : value) as Value;
    if (typeof value === 'number' && value > this.nowMs && (TIMESTAMPS.has(field) || RECHECKS.has(field)))
      return (field === 'anchorMs' ? this.nowMs - (this.nowMs % 1_000) : this.nowMs) as Value;
    if (typeof value !== 'object' || value === null || OPAQUE.has(field)) return value;
    if (Array.isArray(value)) return value.map((item) => this.rewound(item, field)) as Value;
    return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, this.rewound(item, name)])) as Value;
  }

  /** A scheduled run's ID is its time. One that came early gets the ID of a manual run, so that its time can run again. */
  renamed(id: string): string {
    const [, uid = '', scheduledMs = 0, attempt = ''] = SCHEDULED.exec(id) ?? [];
    if (Number(scheduledMs) <= this.nowMs) return id;
    const order = { createdMs: Number(scheduledMs), ordinal: 0, index: this.nowMs };
    return `${uid}${partsOfRun(orderedRunIdOf('0-0', CAUSE.hand, order))[1]}${attempt}`;
  }

  /** The end of a period that began in the false future keeps its remaining time. `setMs` defaults to such a start. */
  deadline(untilMs: number, setMs = untilMs): number {
    // An end before its start was computed from a correct clock.
    if (setMs <= this.nowMs || untilMs < setMs || untilMs >= NEVER_MS) return untilMs;
    return this.nowMs + Math.max(0, untilMs - this.#loggedMs);
  }

  /** Rows do not record whether the user gave a date. A whole second is taken for one, and the command says so. */
  period<Period extends Pick<Pause, 'sinceMs' | 'untilMs'>>(period: Period): Period {
    const { sinceMs, untilMs } = period;
    return {
      ...period,
      sinceMs: Math.min(sinceMs, this.nowMs),
      untilMs: untilMs && (untilMs % 1_000 === 0 && sinceMs % 1_000 !== 0 ? untilMs : this.deadline(untilMs, sinceMs)),
    };
  }
}
