/** Confirmations before a command destroys work. */
import { createInterface } from 'node:readline/promises';
import type { WholeQueue } from '../../../api/queues/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseReply } from '../../../client/client.ts';
import { describeBacklog } from '../../../jobs/runs/queue-purge.ts';
import type { Session } from './session.ts';
import { escapeControls } from './terminal.ts';

export function isInteractive(): boolean {
  return process.stdin.isTTY === true && process.stderr.isTTY === true;
}

/** Asks on the terminal. Unless the answer is yes, throws an error with the message `undone`. */
export async function confirm(question: string, undone: string): Promise<void> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-D closes the interface without an answer.
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  const answer = await Promise.race([terminal.question(`${escapeControls(question)} [y/N] `).catch(() => ''), closed]);
  terminal.close();
  if (!/^\s*y(?:es)?\s*$/i.test(answer)) throw new CodedError('invalid', undone);
}

/** Describes the runs and schedules that deleting a job cancels; empty if there are none. */
export function describeCancelled(queue: WholeQueue | undefined): string {
  if (queue === undefined) return '';
  const schedules = queue.schedules ? pluralize(queue.schedules, 'schedule') : '';
  return [describeBacklog(queue), schedules].filter((text) => text !== '').join(', and ');
}

/** Returns undefined if the job does not exist, or the server is too old to count its runs. */
export async function readBacklog({ ask }: Pick<Session, 'ask'>, name: string): Promise<WholeQueue | undefined> {
  try {
    return parseReply(await ask({ operation: 'queue', name, query: { consistent: 'true' } })) as WholeQueue;
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}
