/** Acknowledges a job's problem, so that other operators see that someone is working on it. */
import { noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { type Applied, type ApplyContext, jobRow, patchStatus, refused, statusRow } from '../core/apply-context.ts';
import { jobView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { NameRow } from '../model/rows.ts';

/** A null `untilMs` clears the acknowledgement. */
export function acknowledgeJob(
  { state, loggedMs, signature }: ApplyContext,
  { name, untilMs }: { readonly name: string; readonly untilMs: number | null },
): Applied {
  const uid = state.get<NameRow>(keys.name(name))?.uid;
  const row = uid === undefined ? undefined : jobRow(state, uid);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const { taken } = statusRow(state, row.uid);
  const own = taken !== null && taken.untilMs > loggedMs ? taken : null;
  if (untilMs !== null && own !== null && !isSameJson(own.by, signature.by))
    return refused('conflict', `somebody else is on job '${name}' already: ask them, or release the job first`);
  patchStatus(state, row.uid, {
    taken: untilMs === null ? null : { sinceMs: own?.sinceMs ?? loggedMs, untilMs, ...signature },
  });
  return {
    result: { type: 'job', job: jobView(state, row), isNew: false },
    answer: { type: 'job', uid: row.uid, name, isNew: false },
  };
}
