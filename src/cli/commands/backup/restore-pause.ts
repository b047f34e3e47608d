/** `carillon restore --job` pauses the job. This carries an operator's pause over into that one, so that it is not lost. */

import type { Pause as PauseJson } from '../../../api/common-schemas.ts';
import type { Backup } from '../../../backup/backup-file.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import { hasPauseEnded, PAUSE_REASON_MAX, type Pause, pausesOf, reasonSuffix } from '../../../jobs/pause.ts';
import { restoreOfPause } from '../../../jobs/stored-wording.ts';
import { statusRow } from '../../../scheduler/state/core/apply-context.ts';
import { RESTORE_PAUSE } from '../../../scheduler/state/model/job-restore.ts';
import { longestPause } from '../../../scheduler/state/model/reader.ts';
import { formatTime } from '../common/output.ts';
import type { Session } from '../common/session.ts';
import type { LostJob } from './restore-definition.ts';

/** Returns the longest of the job's pauses that the restore would replace or omit. */
export function findPause(
  { state, row, live, cause, deletions }: LostJob,
  backup: Backup,
  cluster: AnswerOf<'cluster'>,
): Pause | undefined {
  // In the same cluster, a shared pause is still in effect, or has been ended on purpose.
  const shared = backup.head.uuid === cluster.uuid && cause !== 'rollback' ? [] : (state.meta.pauses ?? []);
  const deletion = deletionAfter(backup, deletions);
  // After a purge, only the current pause matters.
  const lost =
    cause === 'purge'
      ? []
      : [...ownPause(deletion?.paused), ...pausesOf(row.job, statusRow(state, row.uid).paused, shared)];
  const pause = longestPause(
    [...ownPause(live?.paused), ...lost].filter(
      (one) => restoreOfPause(one)?.earlierReason !== null && !hasPauseEnded(one, Date.now()),
    ),
  );
  if (pause === null) return undefined;
  return { ...pause, reason: restoreOfPause(pause)?.earlierReason ?? pause.reason };
}

/** Returns the pauses of single types that were lost with the job. The record of its deletion is newer than the backup. */
export function findTypePauses({ state, row, cause, deletions }: LostJob, backup: Backup): readonly Pause[] {
  if (cause === 'purge') return [];
  const deletion = deletionAfter(backup, deletions);
  if (deletion === undefined) return statusRow(state, row.uid).typePauses ?? [];
  const { paused_types: types = [] } = deletion;
  return types.flatMap(({ type, pause }) => ownPause(pause).map((one) => ({ ...one, runType: type })));
}

function deletionAfter({ head }: Backup, deletions: LostJob['deletions']): LostJob['deletions'][number] | undefined {
  return deletions.findLast(({ deleted_at: at = '' }) => Date.parse(at) >= head.loggedMs);
}

function ownPause(paused: PauseJson | null | undefined): readonly Pause[] {
  if (!paused || paused.label !== undefined) return [];
  const { reason, since, until, restore } = paused;
  const fact = restore && { restore: { earlierReason: restore.earlier_reason } };
  return [{ reason, sinceMs: Date.parse(since), untilMs: until === null ? null : Date.parse(until), ...fact }];
}

/** Call it right after the first step, so that an interruption does not lose the pause. The hold stays. */
export async function keepPauseReason({ ask }: Session, name: string, pause: Pause | undefined): Promise<void> {
  if (pause === undefined) return;
  await ask({
    operation: 'pause',
    name,
    query: { reason: keptReason(pause), earlier_reason: pause.reason || NO_REASON },
  });
}

const NO_REASON = 'no reason given';

/** Servers below level 18 recognise the pause by this wording. */
function keptReason({ reason }: Pause): string {
  const text = `${RESTORE_PAUSE.reason}, and paused before: ${reason || NO_REASON}`;
  // The cut must not leave half of a surrogate pair.
  return text.slice(0, PAUSE_REASON_MAX).replace(/[\ud800-\udbff]$/, '');
}

/** The restore's pause has no end, so that no restored run starts before an operator has looked at it. */
export function noteResume({ note, warn, where }: Session, name: string, pause: Pause | undefined): void {
  const command = `carillon job resume ${name}${where}`;
  if (pause === undefined) return note(`to let it run: ${command}`);
  const until = pause.untilMs === null ? '' : ` until ${formatTime(pause.untilMs)}`;
  warn(
    `job ${name} was paused before the restore${reasonSuffix(pause.reason)}${until}, and now stays paused until resumed`,
  );
  const reason = `--reason ${shellQuote(keptReason(pause))}`;
  if (until !== '')
    note(`to let it run from that time: carillon job pause ${name} --${until.trim()} --replace ${reason}${where}`);
  note(`to end that pause too: ${command}`);
}
