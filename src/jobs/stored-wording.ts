/**
 * The only place that reads Carillon's own wording. Stored rows, and servers below feature level 18, have some facts only
 * as text. The texts here are theirs: a later wording must be added, and must not replace them.
 */
import type { ErrorFacts, Explanation } from '../base/errors.ts';
import { BLACKOUT, type Finish, NODE_STOPPED, REFUSAL_REASONS, type ReasonCode, SNOOZED } from './execution.ts';
import type { Pause } from './pause.ts';

/** The reason and subject of a refusal by the leader or the state machine. */
export function factsOfRefusal({ message, reason, subject }: Explanation): ErrorFacts {
  if (reason !== undefined || subject !== undefined) return { reason, subject };
  const [, run] = /^run (\S+) was made, and is no longer kept/.exec(message) ?? [];
  if (run !== undefined) return { reason: 'expired', subject: { kind: 'run', name: run } };
  const [, kind, name] = /^there is no ([a-z ]+) '(.*)'$/.exec(message) ?? [];
  if (kind !== undefined && name !== undefined) return { reason: 'unknown-name', subject: { kind, name } };
  if (message.startsWith('the time is no longer missing')) return { reason: 'time-not-missing' };
  if (/^the cluster has (?:had )?jobs/.test(message)) return { reason: 'cluster-not-new' };
  return message.startsWith("this server has not seen the job's latest version") ? { reason: 'stale-job' } : {};
}

/** Returns undefined unless the restore of a job has set the pause. */
export function restoreOfPause({ restore, reason }: Pick<Pause, 'restore' | 'reason'>): Pause['restore'] {
  if (restore !== undefined) return restore;
  const match = /^restored from a backup(?:, and paused before: (.*))?$/s.exec(reason);
  return match === null ? undefined : { earlierReason: match[1] ?? null };
}

/** Whether an attempt returned a result that is not in `result`: it was omitted, or is stored in parts. */
export function isResultOmitted(
  attempt: (Pick<Finish, 'result' | 'reason' | 'resultParts'> & { readonly state: string }) | undefined,
): boolean {
  if (attempt?.state !== 'succeeded' || attempt.result !== null) return false;
  return attempt.resultParts !== undefined || attempt.reason.startsWith('result ');
}

/** Classifies the reason of an attempt that was stored without a code. */
export function codeOfText(outcome: string | null, reason: string): ReasonCode {
  if (outcome === 'succeeded') return 'other';
  if (outcome === 'refused') return REFUSAL_REASONS.find((known) => known === reason) ?? 'other';
  if (reason === NODE_STOPPED || reason === SNOOZED) return reason;
  if (outcome === 'timed-out') return reason === BLACKOUT ? BLACKOUT : 'time-limit';
  if (outcome === 'lost') return reason === 'restored' ? reason : reason.startsWith('its ') ? 'work-lost' : 'node-lost';
  if (outcome === 'cancelled') return reason === 'the node was silent for too long' ? 'node-lost' : 'other';
  if (/^(?:exit status|signal) /.test(reason)) return 'exit-status';
  if (/^(?:memory limit|out of memory: the kernel ended a process)$/.test(reason)) return 'memory-limit';
  return /^(?:run host died|run host replaced|thread failed)$/.test(reason) ? 'host-failed' : 'other';
}

/** Reads the reason of a timed-out attempt. `detail` is empty, or starts with a colon. */
export function timeLimitOf(reason: string): { readonly limitMs: number; readonly detail: string } | undefined {
  const match = /^time limit of (\d+) ms(: .*)?$/s.exec(reason);
  return match === null ? undefined : { limitMs: Number(match[1]), detail: match[2] ?? '' };
}

/** Returns what `withListedRetry` has added to an attempt's reason, or ''. */
export function noRetrySuffix(reason: string): string {
  return /, not retried because of \w+$/.exec(reason)?.[0] ?? '';
}

/** Returns what `describeRedirect` has added to a reason or cause, or ''. */
export function redirectSuffix(reason: string): string {
  return /^exit (?:status|code) \d+(, output redirected to .*?)(?:, not retried .*)?$/.exec(reason)?.[1] ?? '';
}

/** Classifies the error of a failure group if it only says how the runs ended. Otherwise returns undefined. */
export function endingOfCause(cause: string): 'exit-code' | 'timed-out' | 'other' | undefined {
  if (/^exit code -?\d+$/.test(cause)) return 'exit-code';
  if (cause === 'timed out') return 'timed-out';
  return /^(?:|ended by \S+|failed|not started|missed(?:: \S+)?|other errors)$/.test(cause) ? 'other' : undefined;
}

export function isNodeDeath(cause: string): boolean {
  return cause === 'its node died';
}

export function isMiss(cause: string): boolean {
  return cause.startsWith('missed: ');
}

/** Finds the error of a missed run, such as `missed: no-target`, in a text. */
export function missIn(text: string): { readonly error: string; readonly code: string } | undefined {
  const [error, code] = /\bmissed: ([a-z-]+)/.exec(text) ?? [];
  return error === undefined || code === undefined ? undefined : { error, code };
}

/** Whether the display name is the one that a job has until its restore has finished (`placeholderName`). */
export function isRestorePlaceholder(displayName: string): boolean {
  return displayName.startsWith('unfinished restore of ');
}
