/** Ends the wait of `await-restore` without a full restore. The decision is recorded as the restore of no rows. */
import { setTimeout as pause } from 'node:timers/promises';
import { retrying } from '../../../client/retry.ts';
import { EMPTY_BACKUP } from '../../../scheduler/state/model/meta-fields.ts';
import { answerOf, type Session } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';

const POLL_MS = 100;

/** Returns false, and changes nothing, unless the cluster awaits a restore. */
export async function startEmpty(session: Session): Promise<boolean> {
  const ask: Ask = retrying(session.ask, session.retryPolicy);
  const { awaits_restore: isAwaiting, feature_level: level } = answerOf(await ask({ operation: 'cluster' }));
  if (isAwaiting !== true) return false;
  const send = async (step: object): Promise<boolean> =>
    answerOf(await ask({ operation: 'restore', body: JSON.stringify({ backup: EMPTY_BACKUP, ...step }) })).done;
  await send({ step: 'begin', level });
  while (!(await send({ step: 'end' }))) await pause(POLL_MS);
  return true;
}
