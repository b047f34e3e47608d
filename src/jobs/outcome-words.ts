/** Outcomes as people say them, for answers, the command line and the web page. */
import { BLACKOUT, NODE_STOPPED } from './execution.ts';
import type { FireReason } from './fire.ts';

/** Why a nominal time did not run; `it` is the job. */
export const FIRE_WORDS: Readonly<Record<FireReason, string>> = {
  '': 'nobody noted why',
  overlap: 'another run of the job was open, and its concurrency does not let two run at once',
  stopped: 'its run was stopped before it began',
  paused: 'the job was paused',
  disabled: 'the job was disabled',
  'not-yet': 'it lies before the starts_at of the job',
  calendar: 'one of its calendars is closed then',
  expired: 'it lies after the end of the schedule (expires_at, max_runs)',
  limit: 'too few units of a limit that it shares were free for it in time (start_within)',
  'window-passed': 'no server could decide, or no node could be told, until it was more than a minute late',
  parents: 'another job that it waits for (after) had not ended as it should in time',
  'no-target': 'no node had a free slot for it in time (start_within)',
  restored: 'it was due after the backup that the cluster was restored from, or its run was waiting then',
  quarantined: 'the job was quarantined after an internal error',
  shed: 'too many runs were waiting already, or the disks were nearly full',
};

/** What a pending run waits for, by its reason. Without one it waits for a node with a free slot. */
export const WAIT_WORDS = {
  overlap: 'for the other runs of the job to end',
  limit: 'for a limit that it shares with other runs',
  paused: 'until the pause of its job is over',
  disabled: 'until its job is enabled',
  blackout: 'for the end of a blackout, in which its job must not run',
  quarantined: 'until its job is released from quarantine',
} as const;

/** Behind "after each success of" the parent: why it starts no child now, by its status. */
export const PARENT_WORDS: Readonly<Record<string, string>> = {
  missing: ', and there is no such job',
  disabled: ', which is disabled',
  failed: ', whose last run failed',
  partially_failed: ', whose last run failed on some nodes',
};

/** An attempt as answers of the API have it. */
export interface Ending {
  /** Null while the attempt is open. */
  readonly outcome: string | null;
  readonly reason: string;
  readonly exit_code: number | null;
  readonly signal: string | null;
}

/** The attempt that says why a run failed: the last one of the first node on which the run did not succeed. */
export function tellingAttempt<Attempt extends { readonly attempt: number }>(
  attempts: readonly Attempt[],
  outcomeOf: (attempt: Attempt) => string | null,
): Attempt | undefined {
  return attempts.find((one, at) => outcomeOf(one) !== 'succeeded' && (attempts[at + 1]?.attempt ?? 1) === 1);
}

/** How an attempt ended, such as `exit code 3`. */
export function endingWords({ outcome, exit_code: code, signal, reason }: Ending): string {
  if (reason === NODE_STOPPED) return 'its node stopped';
  if (reason === BLACKOUT) return 'was ended, since its job must not run then (blackout)';
  switch (outcome) {
    case null:
      return 'runs';
    case 'succeeded':
      return 'succeeded';
    case 'lost':
      return hasLostNode(reason) ? 'its node died' : reason;
    case 'timed-out':
      return `took too long and was ended${/^time limit of \d+ ms(: .*)$/s.exec(reason)?.[1] ?? ''}`;
    case 'cancelled':
      return 'was stopped';
    case 'refused':
      return `was refused by the node${reason === '' ? '' : `: ${reason}`}`;
    default:
      // What Carillon knows of the cause says more than the exit.
      if (reason !== '' && !/^(?:exit status|signal) /.test(reason)) return reason;
      if (signal !== null) return `ended by ${signal}`;
      if (code !== null && code !== 0) return `exit code ${code}`;
      return reason === '' ? outcome : reason;
  }
}

/** Only work that lives elsewhere can be lost while its node lives; its executor says how. */
export function hasLostNode(reason: string): boolean {
  return !reason.startsWith('its ');
}

/** What keeps an attempt open after its first process has ended. */
export function holderWords({ name, pid }: { readonly name: string; readonly pid: number | null }): string {
  const holder = pid === null ? 'another process, which has left the run,' : `${name} (process ${pid})`;
  return `its first process has ended, but ${holder} still holds its output open`;
}

/** Nodes that a run on all nodes was not given to: their number, and the names of the first. */
export function leftOutWords({ nodes, count }: { readonly nodes: readonly string[]; readonly count: number }): string {
  const others = count > nodes.length ? ` and ${count - nodes.length} more` : '';
  return `left out, since an earlier run went on there: ${nodes.join(', ')}${others}`;
}

/** The reason of a run or a nominal time; one that is not in the table is a sentence already. */
export function reasonWords(reason: string): string {
  return Object.hasOwn(FIRE_WORDS, reason) ? FIRE_WORDS[reason as FireReason] : reason;
}
