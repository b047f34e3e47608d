/**
 * Tracks the steps that an overlap skips or cancels in backfilled workflow runs. Nothing makes up for them, so they are
 * recorded with their backfill, to be listed, and with the root job, to get attention. A retry or a mark clears both.
 */

import { sha256Hex } from '../../../base/hash.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { SKIPPED_STEPS_MAX } from '../../../jobs/runs/backfill.ts';
import { logicalDateOf } from '../../../jobs/workflows/workflow.ts';
import { type ApplyContext, jobRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { backfillsOf, findBackfill, keyOfPart } from '../model/backfill-lookup.ts';
import {
  type BackfillPartRow,
  type BackfillRow,
  type BackfillTime,
  isRecent,
  resultCount,
  TIMES_PER_PART,
} from '../model/backfill-rows.ts';
import { keys } from '../model/row-keys.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';
import { countedKindOf } from '../model/workflow-branches.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { noteLoss } from '../notifications/subscribers.ts';

/** Further times are only counted, so a later backfill cannot clear them. */
export const HASHES_MAX = 500;
const HASH_LENGTH = 10;

type Step = Omit<StepRow, 'type' | 'older'>;

/** Call when a step changes. Returns the workflow run to store. */
export function trackSkip(applying: ApplyContext, row: WorkflowRow, before: Step | undefined, step: Step): WorkflowRow {
  const { state } = applying;
  if (!tracksSkips(row) || isSkipped(before) === isSkipped(step)) return row;
  const { overlaps = { count: 0, jobs: [] }, ...rest } = row;
  const isNew = isSkipped(step);
  const count = overlaps.count + (isNew ? 1 : -1);
  // A skipped step stored before level 13 is not in the count.
  if (count < 0) return row;
  const others = overlaps.jobs.filter((job) => job !== step.job);
  const jobs = isNew ? [...others, step.job].slice(0, SKIPPED_STEPS_MAX) : others;
  const changed: WorkflowRow = count === 0 ? rest : { ...rest, overlaps: { count, jobs } };
  if (jobRow(state, partsOfRun(row.id)[0]) === undefined) return changed;
  if (overlaps.count === 0) addIncompleteTime(applying, row);
  if (count === 0) removeIncompleteTime(state, row);
  if (count === 0 || jobs.length !== overlaps.jobs.length) copyToBackfill(state, changed);
  return changed;
}

/** Call before `concurrency: replace` cancels a run. Its step keeps the reason when it ends, and is tracked then. */
export function noteReplacement(state: State, run: RunRow): void {
  if (run.workflow === undefined || run.isStopped || hasEnded(run)) return;
  if (!tracksSkips(state.get(keys.workflow(run.workflow.id)) ?? run.workflow)) return;
  const key = keys.step(run.workflow.id, run.job, run.workflow.branch);
  const step = state.get(key);
  if (step?.run === run.id) state.put(key, { ...step, reason: 'overlap' });
}

/** Call with each run that the backfill of a queue schedule has enqueued. */
export function noteScheduleBackfill(state: State, { workflow }: Pick<RunRow, 'workflow'>): void {
  const row = workflow && state.get(keys.workflow(workflow.id));
  if (row) state.put(keys.workflow(row.id), { ...row, isScheduleBackfill: true });
}

function tracksSkips(row: Pick<WorkflowRow, 'isBackfill' | 'isScheduleBackfill'>): boolean {
  return row.isBackfill ?? row.isScheduleBackfill ?? false;
}

function isSkipped(step: Step | undefined): boolean {
  return step?.reason === 'overlap' && ['skipped', 'cancelled'].includes(countedKindOf(step));
}

function addIncompleteTime(applying: ApplyContext, workflow: WorkflowRow): void {
  const { state, loggedMs } = applying;
  const [uid] = partsOfRun(workflow.id);
  const list = backfillsOf(state, uid);
  const known = list.incomplete && isRecent(list.incomplete, loggedMs) ? list.incomplete : undefined;
  const hashes = [...new Set(known?.hashes).add(hashOf(workflow))];
  const date = logicalDateOf(workflow);
  const [first, last] = known?.dates ?? [date, date];
  const dates: [string, string] = date < first ? [date, last] : date > last ? [first, date] : [first, last];
  const incomplete = {
    hashes: hashes.slice(0, HASHES_MAX),
    omitted: (known?.omitted ?? 0) + Number(hashes.length > HASHES_MAX),
    dates,
    sinceMs: known?.sinceMs ?? loggedMs,
    recordedMs: loggedMs,
  };
  state.put(keys.backfills(uid), { ...list, incomplete });
  noteLoss(applying, uid, 'incomplete-backfill', known?.recordedMs);
}

/** Call with a workflow run whose last skipped step is being repaired, or with one that has succeeded. */
export function removeIncompleteTime(state: State, workflow: WorkflowRow): void {
  const [uid] = partsOfRun(workflow.id);
  const { incomplete: known, ...list } = backfillsOf(state, uid);
  if (known === undefined) return;
  const hash = hashOf(workflow);
  const isListed = known.hashes.includes(hash);
  if (!isListed && (workflow.overlaps === undefined || known.omitted === 0)) return;
  const [hashes, omitted] = [known.hashes.filter((one) => one !== hash), known.omitted - Number(!isListed)];
  if (hashes.length + omitted > 0)
    state.put(keys.backfills(uid), { ...list, incomplete: { ...known, hashes, omitted } });
  else if (list.active.length + list.ended.length > 0) state.put(keys.backfills(uid), list);
  else state.delete(keys.backfills(uid));
}

function hashOf({ id, isScheduleBackfill, logicalMs, inputs = {} }: WorkflowRow): string {
  // Queue schedules can share a time, and each backfills it only once.
  if (isScheduleBackfill) return sha256Hex(id).slice(0, HASH_LENGTH);
  // A sum does not depend on the order of the inputs.
  const sum = Object.entries(inputs).reduce(
    (total, input) => total + BigInt(`0x${sha256Hex(JSON.stringify(input))}`),
    0n,
  );
  return sha256Hex(`${logicalMs} ${sum}`).slice(0, HASH_LENGTH);
}

function copyToBackfill(state: State, { id, logicalMs, createdMs, overlaps }: WorkflowRow): void {
  const { active, ended } = backfillsOf(state, partsOfRun(id)[0]);
  for (const row of [...active, ...ended].flatMap((one) => findBackfill(state, one) ?? [])) {
    if (logicalMs < row.firstMs || logicalMs > row.lastMs || createdMs > (row.endedMs ?? createdMs)) continue;
    const found = findTime(state, row, id);
    if (found === undefined) continue;
    const { skippedSteps, ...time } = found.time;
    const replace = (one: BackfillTime): BackfillTime =>
      one.run === time.run ? { ...time, ...(overlaps && { skippedSteps: overlaps.jobs }) } : one;
    if (found.part !== undefined) state.put(found.key, { ...found.part, results: found.part.results.map(replace) });
    const incomplete = (row.incomplete ?? 0) + Number(overlaps !== undefined) - Number(skippedSteps !== undefined);
    return state.put(keys.backfill(row.id), { ...row, active: row.active.map(replace), incomplete });
  }
}

/** Searches the newest results first, because a step usually follows its root closely. */
function findTime(state: State, row: BackfillRow, workflow: string) {
  const active = row.active.find((time) => time.workflow === workflow);
  if (active !== undefined) return { time: active };
  for (let at = resultCount(row) - 1; at >= 0; at -= TIMES_PER_PART) {
    const key = keyOfPart(row.id, at);
    const part = state.get(key) as BackfillPartRow;
    const time = part.results.find((one) => one.workflow === workflow);
    if (time !== undefined) return { time, key, part };
  }
  return undefined;
}
