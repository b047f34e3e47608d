/** Human-readable descriptions of outcomes, shared by the API, the command line and the web UI. */

import type { ReasonCode } from '../execution.ts';
import { BLACKOUT, NODE_STOPPED, SNOOZED } from '../execution.ts';
import type { FireReason } from '../fire.ts';
import { timeLimitOf } from '../stored-wording.ts';
import { reasonCodeOf } from './reason-code.ts';

/** Why a scheduled time did not run. */
export const FIRE_WORDS: Readonly<Record<FireReason, string>> = {
  '': 'no reason was recorded',
  overlap: 'another run of the job was active, and its concurrency setting forbids overlaps',
  stopped: 'its run was cancelled before it started',
  paused: 'the job was paused',
  disabled: 'the job was disabled',
  'not-yet': 'it is before the start of the schedule (starts_at)',
  calendar: 'one of its calendars excludes that time',
  expired: 'it is after the end of the schedule (expires_at, max_runs)',
  'upstream-failed': 'a job that it depends on failed, was missed or was cancelled in the same workflow run',
  limit: 'a shared limit did not have enough free units in time (start_within)',
  'window-passed':
    'there was no leader, or no node was reachable, until it was more than a minute late; or the clock jumped past it',
  parents: 'a job that it depends on (after) did not finish with the required outcome in time',
  'no-target': 'no node had a free slot for it in time (start_within)',
  restored: 'a restore or recovery left its outcome unknown, so it may have run',
  quarantined: 'the job was quarantined after an internal error',
  shed: 'too many runs were waiting, or disk space was low',
};

/** What a pending run is waiting for, by reason. A run without a reason is waiting for a free slot. */
export const WAIT_DESCRIPTIONS = {
  overlap: 'for other runs of the job to finish',
  limit: 'for a shared limit',
  paused: 'until the pause of its job is over',
  disabled: 'until its job is enabled',
  blackout: 'for a blackout to end',
  quarantined: 'until its job is released from quarantine',
} as const;

/** Explains why a parent job triggers no runs, by its status. Each text is appended to "after each success of X". */
export const PARENT_STATUS_SUFFIXES: Readonly<Record<string, string>> = {
  missing: ', and there is no such job',
  disabled: ', which is disabled',
  failed: ', whose last run failed',
  partially_failed: ', whose last run failed on some nodes',
};

/** The outcome of an attempt, as it appears in API responses. */
export interface AttemptEnding {
  /** Null while the attempt is active. */
  readonly outcome: string | null;
  readonly reason: string;
  /** If absent, `reasonCodeOf` infers it from the reason. */
  readonly reason_code?: ReasonCode | undefined;
  readonly exit_code: number | null;
  readonly signal: string | null;
}

/** Returns the attempt that explains a failed run: the last one on the first node where the run did not succeed. */
export function decisiveAttempt<Attempt extends { readonly attempt: number }>(
  attempts: readonly Attempt[],
  outcomeOf: (attempt: Attempt) => string | null,
): Attempt | undefined {
  return attempts.find((one, at) => outcomeOf(one) !== 'succeeded' && (attempts[at + 1]?.attempt ?? 1) === 1);
}

/** Describes how an attempt ended, such as `exit code 3`. */
export function describeEnding({ outcome, exit_code: code, signal, reason, reason_code }: AttemptEnding): string {
  const reasonCode = reasonCodeOf({ outcome, reason, reasonCode: reason_code });
  if (reasonCode === NODE_STOPPED) return 'its node stopped';
  if (reasonCode === BLACKOUT) return 'was terminated by a blackout';
  switch (outcome) {
    case null:
      return 'runs';
    case 'succeeded':
      return 'succeeded';
    case 'lost':
      return describeLoss(reasonCode, reason, 'its node died');
    case 'timed-out':
      return `timed out${timeLimitOf(reason)?.detail ?? ''}`;
    case 'cancelled':
      return reasonCode === SNOOZED ? 'was snoozed' : 'was stopped';
    case 'refused':
      if (reasonCode === 'undelivered') return 'was not started by its worker';
      return `was refused by the node${reason === '' ? '' : `: ${reason}`}`;
    default:
      // A specific reason is more informative than the exit status.
      if (reason !== '' && reasonCode !== 'exit-status') return reason;
      if (signal !== null) return `ended by ${signal}`;
      if (code !== null && code !== 0) return `exit code ${code}`;
      return reason === '' ? outcome : reason;
  }
}

/** Says why an attempt was lost. Unless its code gives another cause, that is `nodeDied`. */
export function describeLoss(reasonCode: ReasonCode | undefined, reason: string, nodeDied: string): string {
  if (reasonCode === 'restored') return 'a restore or recovery interrupted it';
  return reasonCode === 'work-lost' ? reason : nodeDied;
}

/** Describes the process that keeps an attempt running after its main process has exited. */
export function describeOutputHolder({ name, pid }: { readonly name: string; readonly pid: number | null }): string {
  const holder = pid === null ? 'another process, which has left the run,' : `${name} (process ${pid})`;
  return `its main process has exited, but ${holder} still holds its output open`;
}

/** Describes the nodes that a run on all nodes skipped. `nodes` may list only the first few of `count`. */
export function describeSkippedNodes({
  nodes,
  count,
}: {
  readonly nodes: readonly string[];
  readonly count: number;
}): string {
  const others = count > nodes.length ? ` and ${count - nodes.length} more` : '';
  return `skipped on nodes where an earlier run was still active: ${nodes.join(', ')}${others}`;
}

/** Describes why a run or a scheduled time did not succeed. A reason that is not a known code is returned as is. */
export function describeReason(reason: string): string {
  return Object.hasOwn(FIRE_WORDS, reason) ? FIRE_WORDS[reason as FireReason] : reason;
}
