/** Confirmations before a command destroys work. */
import type { JobContents } from '../../../api/job-schemas.ts';
import type { WholeQueue } from '../../../api/queues/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { askIfFound } from './ask-if-found.ts';
import { isConfirmed } from './question.ts';
import { answerOf, type Session } from './session.ts';

export function isInteractive(): boolean {
  return process.stdin.isTTY === true && process.stderr.isTTY === true;
}

/** Asks on the terminal. Unless the answer is yes, throws an error with the message `undone`. */
export async function confirm(question: string, undone: string): Promise<void> {
  if (!(await isConfirmed(question))) throw new CodedError('invalid', undone);
}

/** Counts everything that goes with a deleted job. Undefined if the job does not exist. */
export async function readContents(session: Session, name: string): Promise<JobContents | undefined> {
  return askIfFound(session, { operation: 'job-contents', name, query: { consistent: 'true' } });
}

/** Returns a text such as `3 active runs, 1 schedule`, or '' if there is nothing. */
export function describeContents(contents: Partial<JobContents> = {}): string {
  const counts = [
    [contents.active_runs, 'active run'],
    [contents.finished_runs, 'finished run'],
    [contents.kept_failures, 'kept failure'],
    [contents.schedules, 'schedule'],
  ] as const;
  return counts.flatMap(([count, noun]) => (count ? [pluralize(count, noun)] : [])).join(', ');
}

/** Returns undefined if the job does not exist, or its runs cannot be counted. */
export async function readBacklog({ ask }: Pick<Session, 'ask'>, name: string): Promise<WholeQueue | undefined> {
  try {
    return answerOf(await ask({ operation: 'queue', name, query: { consistent: 'true' } }));
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}
