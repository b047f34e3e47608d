/** `carillon job backfill --all --missing`: backfills the missed times of many jobs and reports one outcome per job. */

import type { BackfillTimeJson } from '../../../api/backfills/schemas.ts';
import type { MissedLine } from '../../../api/job-schemas.ts';
import { aboutJob, CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { isRequestError } from '../../../client/client.ts';
import { CLIENT_FAILED, JOB_FAILED } from '../../exit-codes.ts';
import { relativeTime, table } from '../common/output.ts';
import type { Session } from '../common/session.ts';
import { backfillTimes, checkTimesLimit, notAwaitedText, recordedTimes, stoppedText } from './backfill-runs.ts';
import { checkBackfill } from './check-backfill.ts';
import { unmetParents, unmetParentsText, wavesOf } from './dependency-order.ts';
import { excludedText, fetchMissed, type MissedFlags, whyText } from './missed-times.ts';

export interface AllJobsFlags extends MissedFlags {
  readonly from?: string;
  readonly to?: string;
  readonly dryRun?: boolean;
  readonly waitWorkflow?: boolean;
}

/** Backfills up to `parallel` jobs at once, one run per job at a time. */
export async function backfillAll(session: Session, flags: AllJobsFlags, parallel: number): Promise<number> {
  const { isJson, note, print } = session;
  const found = await fetchMissed(session, { ...flags, from: flags.from ?? '24h' });
  const lines = found.filter(({ count }) => count > 0);
  const count = lines.reduce((sum, line) => sum + line.count, 0);
  checkTimesLimit(count, `${lines.length} jobs have`);
  const others = excludedText(found);
  const what =
    count === 0
      ? 'nothing to backfill'
      : `to backfill: ${pluralize(count, 'time')} of ${pluralize(lines.length, 'job')}`;
  if (!isJson) note(`${what}${others === '' ? '' : `; ${others}`}`);
  if (flags.dryRun === true) {
    if (isJson)
      for (const { job, count, first, last, paused, lacking_parents } of lines)
        print(`${JSON.stringify({ job, count, first, last, paused, lacking_parents })}\n`);
    else if (count > 0) print(plannedText(lines));
    return 0;
  }
  const reportSkipped = ({ job, count: left }: MissedLine): void => {
    if (isJson) print(`${JSON.stringify({ job, succeeded: 0, failed: 0, left })}\n`);
  };
  const pausedJobs = lines.filter(({ paused }) => paused !== null);
  pausedJobs.forEach(reportSkipped);
  if (pausedJobs.length > 0) {
    const advice = 'resume them (carillon job resume) and repeat the command, or backfill them by name';
    note(`${pausedJobs.length} of these jobs are paused and will be skipped: ${advice}`);
  }
  const waves = wavesOf(lines.filter((line) => !pausedJobs.includes(line)));
  const options = { parallel, waitWorkflow: flags.waitWorkflow ?? false, isMissingOnly: true };
  return backfillWaves(session, waves, options, async (line) => {
    const lacking = await unmetParents(session, line, flags);
    if (lacking.length === 0) return recordedTimes(session, line, flags);
    reportSkipped(line);
    note(unmetParentsText(line.job, lacking));
    return undefined;
  });
}

interface WaveOptions {
  readonly parallel: number;
  readonly waitWorkflow: boolean;
  readonly isMissingOnly: boolean;
}

/** Finishes each wave of jobs before it starts the next. `timesOf` returns undefined to skip a job. */
export async function backfillWaves<Line extends { readonly job: string }>(
  session: Session,
  waves: readonly (readonly Line[])[],
  { parallel, waitWorkflow, isMissingOnly }: WaveOptions,
  timesOf: (line: Line) => Promise<readonly string[] | undefined>,
): Promise<number> {
  const { isJson, note, print } = session;
  let exitCode = 0;
  let hasWorkflows = false;
  const onFinished = ({ workflow }: BackfillTimeJson): void => {
    hasWorkflows ||= workflow !== undefined;
  };
  const backfillJob = async (line: Line): Promise<void> => {
    const { job: name } = line;
    try {
      const times = await timesOf(line);
      if (times === undefined) return;
      const check =
        times.length > 1
          ? await checkBackfill(session, name, { times, missing: isMissingOnly, wait_workflow: waitWorkflow })
          : undefined;
      // Each repeated time gets a shorter warning, which is printed once.
      for (const [index, warning] of (check?.warnings ?? []).entries())
        if (check?.warning_reasons?.[index] !== 'backfill-repeats') session.warn(`job ${name}: ${warning}`);
      const outcome = await backfillTimes(session, name, times, {
        parallel: 1,
        waitWorkflow,
        isMissingOnly,
        onFinished,
      });
      const { succeeded, failed, left, waiting } = outcome;
      if (failed + left > 0) exitCode ||= JOB_FAILED;
      const text = [
        `${succeeded} succeeded`,
        ...(failed > 0 ? [`${failed} failed`] : []),
        ...(waiting === undefined ? [] : [`${waiting} waiting for other parents`]),
      ].join(', ');
      print(
        isJson
          ? `${JSON.stringify({ job: name, ...outcome })}\n`
          : `${name}  ${times.length === 0 ? 'already backfilled' : text}\n`,
      );
      if (left > 0) note(stoppedText(name, outcome, isMissingOnly ? undefined : 'backfill them by name'));
    } catch (error) {
      if (!(error instanceof CodedError && isRequestError(error))) throw error;
      session.fail(aboutJob(name, error));
      exitCode = CLIENT_FAILED;
    }
  };
  for (const wave of waves) {
    const next = wave.values();
    const worker = async (): Promise<void> => {
      for (const line of next) await backfillJob(line);
    };
    await Promise.all(Array.from({ length: parallel }, worker));
  }
  if (hasWorkflows && !waitWorkflow && !isJson) note(notAwaitedText(session));
  return exitCode;
}

function plannedText(lines: readonly MissedLine[]): string {
  const nowMs = Date.now();
  const rows = lines.map(({ job, count, first, last, stretches, paused, lacking_parents: lacking }) => [
    job,
    String(count),
    relativeTime(first, nowMs),
    last === first ? '-' : relativeTime(last, nowMs),
    [
      [...new Set(stretches.map(whyText))].join(', '),
      ...(paused === null ? [] : ['skipped while it is paused']),
      ...(lacking.length === 0 ? [] : [`skipped while it waits for ${lacking.join(' and ')}`]),
    ].join('; '),
  ]);
  return table(['JOB', 'TIMES', 'FIRST', 'LAST', 'WHY'], rows, '');
}
