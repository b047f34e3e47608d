/** Starts a purge and waits for it, for `queue purge` and `job stop`. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Purge } from '../../../api/queues/purge-definitions.ts';
import { definedFields } from '../../../base/defined-fields.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { retrying } from '../../../client/retry.ts';
import type { PurgedKind } from '../../../jobs/runs/queue-purge.ts';
import { answerOf, type Session } from './session.ts';
import { printProgress } from './terminal.ts';
import type { Ask } from './typed-calls.ts';

const POLL_MS = 500;

export async function startPurge(
  { ask }: Session,
  name: string,
  only: PurgedKind | null,
  deletesPayloads = false,
  type?: string,
): Promise<Purge> {
  const query = {
    ...(only !== null && { only }),
    ...definedFields({ type }),
    ...(deletesPayloads && { delete_payloads: 'true' }),
  };
  return answerOf(await ask({ operation: 'queue-purge', name, query }));
}

/** Waits through failovers, and shows the progress on a terminal. */
export async function awaitPurge(session: Session, started: Purge): Promise<Purge> {
  const { name } = started;
  const ask: Ask = retrying(session.ask, session.retryPolicy);
  const showsProgress = !started.done && !session.isJson && process.stderr.isTTY === true;
  let last = started;
  try {
    while (!last.done) {
      if (showsProgress) printProgress(`${last.runs - last.remaining} of ${last.runs} runs cancelled`);
      await delay(POLL_MS);
      last = answerOf(await ask({ operation: 'queue-purge-get', name, query: { consistent: 'true' } }));
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    // The job has been deleted, and its runs with it.
    if (error.code !== 'not-found') throw new CodedError(error.code, `${error.message}\nthe purge continues`);
  } finally {
    if (showsProgress) printProgress('');
  }
  const { finished_at, earlier_payloads } = last;
  // The count of one type is exact only at the end. A later purge may have replaced this one.
  const runs = last.started_at === started.started_at ? last.runs : started.runs;
  return { ...started, runs, ...definedFields({ finished_at, earlier_payloads }), remaining: 0, done: true };
}

export function purgeText({ name, type, runs, done, earlier_payloads: earlier }: Purge): string {
  const deleted = earlier === undefined ? '' : `, and deleted ${pluralize(earlier, 'payload')} of earlier purges`;
  return `${done ? 'cancelled' : 'cancelling'} ${pluralize(runs, 'run')} of ${type === undefined ? '' : `type ${type} of `}job ${name}${deleted}\n`;
}
