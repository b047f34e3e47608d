/**
 * The only place that reads Carillon's own wording. Stored data, and servers below feature level 18, have only a text
 * where newer ones record a fact. These texts are theirs, and must not follow later changes of wording.
 */
import type { ErrorFacts, Explanation } from '../base/errors.ts';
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

/** Whether the reason of a successful attempt says that its result was not kept. */
export function isOmissionReason(reason: string): boolean {
  return reason.startsWith('result ');
}
