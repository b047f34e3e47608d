/** The part of `carillon job backfill --missing` that enqueues the missed times of queue schedules. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MissedLine } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { isRequestError } from '../../../client/client.ts';
import { CLIENT_FAILED, JOB_FAILED } from '../../exit-codes.ts';
import { noteOpenFailures } from '../common/open-failures.ts';
import { oneLine } from '../common/output.ts';
import { answerOf, type Session } from '../common/session.ts';
import { skippedText } from './backfill-runs.ts';
import { excludedText, fetchWithSchedules, type MissedQuery, scheduleSelector } from './missed-times.ts';
import { noteUnlisted, type ScheduleMisses, scanScheduleMisses } from './schedule-misses.ts';

interface Flags extends MissedQuery {
  readonly detach?: boolean;
  readonly dryRun?: boolean;
  readonly parallel?: string;
  readonly input?: readonly string[];
  readonly waitWorkflow?: boolean;
}

const FULL_POLL_MS = 250;
/** The command gives up after this long without progress. */
const STALL_MS_MAX = 30_000;

/** Backfills the queue schedules, and then calls `backfillJobs` for the jobs' own schedules unless that is pointless. */
export async function backfillMissing(
  session: Session,
  flags: Flags,
  backfillJobs: () => Promise<number>,
): Promise<number> {
  const lines = await fetchWithSchedules(session, flags, 1);
  await noteOpenFailures(session, flags);
  let [exitCode, found] = [0, 0];
  for (const line of lines.filter(({ schedules }) => schedules !== undefined)) {
    try {
      const misses = await preview(session, line.job, flags);
      if (misses.count > 0 && flags.input !== undefined)
        throw new CodedError('invalid', '--input cannot be used for queue schedules, which have their own inputs');
      found += misses.count;
      if (misses.count === 0 || flags.dryRun === true) continue;
      if (line.paused !== null && flags.name === undefined)
        session.note(`${line.job} is paused and will be skipped: resume it, or backfill it by name`);
      else if (!(await enqueue(session, line, misses))) exitCode ||= JOB_FAILED;
    } catch (error) {
      if (flags.name !== undefined || !(error instanceof CodedError && isRequestError(error))) throw error;
      session.fail(error);
      exitCode = CLIENT_FAILED;
    }
  }
  const hasOwnTimes = flags.skipped === true || lines.some(({ count }) => count > 0) || excludedText(lines) !== '';
  if (flags.key !== undefined || (found > 0 && !hasOwnTimes)) return exitCode;
  return (await backfillJobs()) || exitCode;
}

async function preview(session: Session, job: string, flags: Flags): Promise<ScheduleMisses> {
  const { isJson, note, print, warn } = session;
  const misses = await scanScheduleMisses(session, job, scheduleSelector(flags), (items) => {
    for (const item of flags.dryRun === true ? items : []) {
      const times = item.count === 1 ? item.first : `${item.count} times from ${item.first} to ${item.last}`;
      print(
        `${isJson ? JSON.stringify({ job, ...item }) : `${job}  ${oneLine(item.key)}${item.type ? ` (${item.type})` : ''}  ${times}`}\n`,
      );
    }
  });
  const others = excludedText([misses]);
  if (!isJson && (misses.count > 0 || others !== '' || flags.key !== undefined))
    note(`to backfill: ${pluralize(misses.count, 'time')} of the schedules of ${job}${others && `; ${others}`}`);
  noteUnlisted(session, job, misses, '--from');
  if (misses.count > 0 && (flags.parallel !== undefined || flags.waitWorkflow === true))
    warn(`--parallel and --wait-workflow do not apply to the schedules of ${job}, whose runs are only enqueued`);
  if (misses.count > 0 && flags.detach === true)
    warn(`--detach does not apply to the schedules of ${job}: this command enqueues their runs, without a backfill ID`);
  return misses;
}

/** Returns false if times are left. */
async function enqueue(session: Session, { job, paused }: MissedLine, misses: ScheduleMisses): Promise<boolean> {
  const { ask, isJson, note, print } = session;
  let [enqueued, progressMs, query] = [0, performance.now(), misses.query];
  try {
    for (;;) {
      const reply = await ask({
        operation: 'queue-schedule-backfill',
        name: job,
        query,
        requestId: crypto.randomUUID(),
      });
      const step = answerOf(reply);
      enqueued += step.enqueued;
      if (step.next === null && enqueued < misses.count) note(skippedText(job, misses.count - enqueued));
      if (step.next === null) return true;
      if (step.enqueued > 0 || step.next !== query['cursor']) progressMs = performance.now();
      query = { ...query, cursor: step.next };
      if ((step.full !== null && paused !== null) || performance.now() - progressMs > STALL_MS_MAX) {
        note(`${step.full ?? `another backfill of ${job} is running`}; repeat the command to enqueue the rest`);
        return false;
      }
      if (step.full !== null) await sleep(FULL_POLL_MS);
    }
  } finally {
    print(`${isJson ? JSON.stringify({ job, enqueued }) : `${job}  ${pluralize(enqueued, 'run')} enqueued`}\n`);
  }
}
