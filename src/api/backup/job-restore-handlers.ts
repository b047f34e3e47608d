/** The steps and the progress of `carillon restore --job`. */
import { levelOf } from '../../base/features.ts';
import { hasError, recordError } from '../../jobs/runs/fingerprint.ts';
import type { RestoredRun } from '../../scheduler/state/model/job-restore.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { restoreWarnings } from '../jobs/deletion-gap.ts';
import { checkBodySize, parseBody } from '../json.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, requireFeatureLevel, withWarnings } from '../request.ts';
import { requireJob } from '../require-job.ts';
import { expectResult, submit } from '../submit.ts';
import { readJobRestoreStep } from './job-restore-step.ts';

export const JOB_RESTORE_HANDLERS = { 'job-restores': listRestores, 'job-restore': applyStep };

/** A step must fit in one log entry. */
const STEP_BYTES_MAX = 480 * 1024;

async function listRestores(context: ApiContext, { name }: ApiRequest): Promise<ApiResponse> {
  const found = await requireJob(context, name);
  return restoresOf(found.job);
}

async function applyStep(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name, body } = request;
  checkBodySize(body, STEP_BYTES_MAX);
  const step = readJobRestoreStep(parseBody(body));
  if ('part' in step) {
    expectResult(await submit(context, request, { type: 'stage-payload', name, ...step.part }, { body }), 'noted');
    return restoresOf({});
  }
  const { runs, isLast, backupMs } = step.restore;
  if (runs.some(({ change: overrides }) => overrides?.isByOperator !== undefined))
    await requireFeatureLevel(context, "restoring an operator's overrides", levelOf('corrected-defaults'));
  if (runs[0]?.reusesPayload !== undefined)
    await requireFeatureLevel(context, "reusing a purged run's payload", levelOf('purged-payloads'));
  const intent = { type: 'restore-runs', name, ...step.restore, runs: runs.map(withRecordedError) } as const;
  const result = await submit(context, request, intent, { body });
  const { job } = expectResult(result, 'job');
  const undoesDeletion = isLast === true && backupMs < job.createdMs;
  return withWarnings(restoresOf(job), undoesDeletion ? await restoreWarnings(context, name, backupMs) : []);
}

/** A step has only an attempt's reason and output, and `apply` does not read those. */
function withRecordedError(run: RestoredRun): RestoredRun {
  const { attempt } = run;
  return attempt && hasError(attempt.state) ? { ...run, attempt: { ...attempt, ...recordError(attempt) } } : run;
}

function restoresOf({ restores = [], hasKeptPosition }: Pick<JobView, 'restores' | 'hasKeptPosition'>): ApiResponse {
  const items = restores.map(
    ({ source, runs, missed, skipped = 0, backupIndex, isMerged: merged, isDone: done, hasLatestPayloads }) => ({
      source,
      runs,
      missed,
      skipped,
      backup_index: backupIndex,
      latest_payloads: hasLatestPayloads,
      merged,
      done,
    }),
  );
  return { status: 200, headers: {}, body: { items, kept_position: hasKeptPosition } };
}
