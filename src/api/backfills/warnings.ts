/** Warns about work that a backfill would omit or repeat. */

import { pluralize } from '../../base/text/pluralize.ts';
import { backfillWarnings } from '../../jobs/field-warnings.ts';
import { fullJob } from '../../jobs/job.ts';
import { RERUN_WARNING, UNKNOWN_RESULT_WARNING } from '../../jobs/runs/backfill.ts';
import type { Warning } from '../../jobs/warning.ts';
import type { BackfillRow } from '../../scheduler/state/model/backfill-rows.ts';
import type { BackfillRequest } from '../../scheduler/state/model/intent.ts';
import { hasForgottenTimes } from '../jobs/deletion-gap.ts';
import type { ApiContext } from '../request.ts';
import type { BackfillPlan } from './read-request.ts';
import type { Overlap, Reruns } from './reads.ts';

const NAMES_MAX = 3;

export async function planWarnings(
  context: ApiContext,
  { view, wanted, period, omissions }: BackfillPlan,
  reruns?: Reruns,
): Promise<readonly Warning[]> {
  const { name, times, parallel, waitsForWorkflows } = wanted;
  const warnings: Warning[] = [...backfillWarnings(fullJob(view.job), Math.min(parallel, times.length)), ...omissions];
  // Calendars do not apply to listed times.
  if (period !== undefined && times[0] !== undefined)
    warnings.push(...context.backend.schedules.calendarStartWarnings(fullJob(view.job), view.zone, times[0]));
  warnings.push(...(await rerunWarnings(context, wanted, reruns)));
  const isSerial = times.length <= 1 || (waitsForWorkflows && parallel === 1);
  const jobs = isSerial ? [] : await context.backend.backfills.skippingJobs(name);
  if (jobs.length === 0) return warnings;
  const names = jobs.filter((job) => job !== null).slice(0, NAMES_MAX);
  const which = names.length === 0 ? '' : ` (${names.join(', ')}${names.length < jobs.length ? ' and others' : ''})`;
  const advice = 'wait for each workflow run (--wait-workflow, or wait_workflow in the API), with parallel 1';
  return [
    ...warnings,
    `dependent jobs that allow no overlap${which} will not complete every time if they are busy: ${advice}`,
  ];
}

export async function rerunWarnings(
  context: ApiContext,
  wanted: BackfillRequest | BackfillRow,
  reruns?: Reruns,
): Promise<readonly Warning[]> {
  const { count, unknown, doneTimes } = reruns ?? (await context.backend.backfills.reruns(wanted));
  if (wanted.isMissingOnly) {
    const isUnknown = unknown > 0 || ('name' in wanted && (await hasForgottenTimes(context, wanted, doneTimes)));
    return isUnknown ? [UNKNOWN_RESULT_WARNING] : [];
  }
  return count === 0
    ? []
    : [
        {
          reason: 'backfill-repeats',
          message: `this backfill repeats ${pluralize(count, 'time')} that already ran or started: to skip those, use --missing (missing in the API)`,
        },
      ];
}

/** After a plain backfill was stored without a warning of repeats: another repair may have come in between. */
export async function raceWarnings({ backend }: ApiContext, id: string): Promise<readonly Warning[]> {
  const row = (await backend.backfills.get(id))?.row;
  if (row === undefined || row.isMissingOnly) return [];
  const { count } = await backend.backfills.reruns(row);
  return count > 0 || (await backend.backfills.get(id))?.row.hasRerun ? [RERUN_WARNING] : [];
}

export function overlapWarning({ id, count }: Overlap): string {
  return `backfill ${id} already covers ${pluralize(count, 'time')} of this one, which will run twice`;
}
