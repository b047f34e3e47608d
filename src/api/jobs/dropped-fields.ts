/** Warnings about job fields that are dropped because the cluster has not reached their feature level. */

import type { Field } from '../../jobs/fields/field.ts';
import { fullJob, type Job, type ShortJob } from '../../jobs/job.ts';
import { JOB_FIELDS } from '../../jobs/job-fields.ts';
import type { Warning } from '../../jobs/warning.ts';
import { type ApiContext, hasFeatureLevel, untilLevel } from '../request.ts';

const GATED_FIELDS = (Object.entries(JOB_FIELDS) as [keyof Job, Field<unknown>][]).flatMap(([key, { json, level }]) =>
  level === undefined ? [] : [{ key, json, level }],
);

/** For a job that has been saved. The level may have risen since, for example if the request is a retry. */
export function droppedFieldWarnings(context: ApiContext, wanted: Job, saved: ShortJob): Warning[] {
  const stored = fullJob(saved);
  const dropped = GATED_FIELDS.filter(({ key }) => JSON.stringify(wanted[key]) !== JSON.stringify(stored[key]));
  return dropped.map(({ json, level }) => ({
    reason: 'field-not-stored',
    message: notStoredWarning(context, json, level),
  }));
}

/** For a dry run. */
export async function gatedFieldWarnings(context: ApiContext, wanted: ShortJob): Promise<string[]> {
  const warnings: string[] = [];
  for (const { key, json, level } of GATED_FIELDS)
    if (key in wanted && !(await hasFeatureLevel(context, level)))
      warnings.push(notStoredWarning(context, json, level));
  return warnings;
}

function notStoredWarning(context: ApiContext, field: string, level: number): string {
  return `${field} is not stored ${untilLevel(context, level)}; save the job again after the upgrade`;
}
