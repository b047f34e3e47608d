/** `carillon job backfill`: runs jobs for their scheduled times in a past period. */

import type { Command } from 'commander';
import type { BackfillTimeJson } from '../../../api/backfills/schemas.ts';
import { past } from '../../../api/query-parsers.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { BACKFILL_PARALLEL_MAX, BACKFILL_TIMES_MAX } from '../../../jobs/runs/backfill.ts';
import type { Period } from '../../../jobs/runs/backfill-rules.ts';
import { type WallClock, writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { openZones } from '../../../jobs/schedule/time/system-zones.ts';
import { UTC } from '../../../jobs/schedule/time/zone.ts';
import { JOB_FAILED } from '../../exit-codes.ts';
import { pairs } from '../common/name-values.ts';
import { formatTime } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  collect,
  type Session,
  sessionAction,
  wholeNumber,
  withoutWarnings,
} from '../common/session.ts';
import { withRetries } from '../run/wait.ts';
import { type AllJobsFlags, backfillAll } from './backfill-all.ts';
import { backfillPeriod } from './backfill-period.ts';
import { backfillTimes, notAwaitedText, recordedTimes, scheduledTimes, stoppedText } from './backfill-runs.ts';
import { backfillMissing } from './backfill-schedules.ts';
import { checkBackfill, localWarnings, refuseUnknown } from './check-backfill.ts';
import { printTime } from './follow-backfill.ts';
import { addMissedOptions, excludedText, fetchMissed, fetchWithSchedules } from './missed-times.ts';

interface BackfillFlags extends ClientFlags, AllJobsFlags {
  readonly all?: boolean;
  readonly parallel?: string;
  readonly missing?: boolean;
  readonly refuseUnknown?: boolean;
  readonly detach?: boolean;
  readonly input?: readonly string[];
  readonly yes?: boolean;
}

export function addBackfill(job: Command): void {
  const backfill = job
    .command('backfill')
    .description('run jobs for their scheduled times in a past period, oldest first')
    .argument('[name]', 'job name')
    .option('--all', 'backfill all jobs')
    .option('--label <name=value>', 'backfill jobs with this label')
    .option(
      '--from <time>',
      'start of the period, inclusive: 24h (a day ago), yesterday or 18:00 (job time zone), or RFC 3339 (default with --missing: 24h)',
    )
    .option('--to <time>', 'end of the period, inclusive; a date alone means 00:00 (default: now)')
    .option(
      '--parallel <n>',
      `number of concurrent runs, 1 to ${BACKFILL_PARALLEL_MAX} (default: 1; with --all or --label: 10, each of a different job)`,
    )
    .option(
      '--missing',
      'backfill only scheduled times that were missed or lost in a node failure, as listed by carillon job missed',
    );
  addMissedOptions(backfill)
    .option(
      '--refuse-unknown',
      "fail if it is no longer known whether one of the job's own times has run; requires a job name and --missing",
    )
    .option('--wait-workflow', 'also wait for the jobs that depend on each run; --parallel then counts workflow runs')
    .option(
      '--input <name=value>',
      "set one of the job's inputs for every run (repeatable); requires a job name",
      collect,
    )
    .option('--detach', 'print the ID of the backfill and exit, while the cluster runs it; requires a job name')
    .option('--yes', 'with --all or --label but no --missing: do not ask for confirmation; required without a terminal')
    .option('--dry-run', 'show what would run without running it')
    .addHelpText(
      'after',
      `${HELP}\n\nExamples:\n  carillon job backfill report --from 72h --missing\n  carillon job backfill --all --missing --paused --from 22:00 --dry-run`,
    );
  sessionAction<BackfillFlags>(backfill, (session, flags, name) => runBackfill(withRetries(session), name, flags));
}

const HELP = `
Without --missing, every time in the job's current schedule is run, even if it has already succeeded. --paused,
--restored and --skipped apply to --missing; with a job name, --skipped also adds times before the job was created.

--missing also enqueues the missed times of queue schedules, however many, as ordinary runs, and does not wait for them.

With --all or --label, parents run first, and jobs that are paused or have an unmet dependency (after) are skipped.
Without --missing, they also skip disabled jobs, scheduled jobs with after, and times before a job was created.

Each run gets its time in CARILLON_SCHEDULED_AT and has the lowest priority. Ctrl-C or pausing the job stops further runs.
With --detach, a pause only suspends the backfill; see carillon backfill --help.
If other jobs depend on the job, each time starts a workflow run with that logical time.
Exits with status 1 if a run failed or was evicted (keep_runs) before its result was read, or if the job was paused.
One backfill covers at most ${BACKFILL_TIMES_MAX} times.`;

async function runBackfill(session: Session, name: string | undefined, flags: BackfillFlags): Promise<number> {
  const { label, all, missing, from, to } = flags;
  // --label may be combined with --all, and narrows it.
  if ([name, label ?? all].filter((one) => one !== undefined).length !== 1)
    throw new CodedError('invalid', 'specify either a job name, or --label or --all');
  const parallel = readParallel(flags.parallel);
  const [first, last] = [readTime('--from', from ?? (missing === true ? '24h' : '')), to && readTime('--to', to)];
  if (/^(\d{4}-\d\d-\d\d|yesterday|today)$/i.test(to ?? '') && !session.isJson)
    session.note(`--to ${to} means 00:00; to include that day, use --to '${to} 23:59'`);
  if (flags.key !== undefined && missing !== true) throw new CodedError('invalid', '--key requires --missing');
  if (flags.asScheduled && missing !== true) throw new CodedError('invalid', '--as-scheduled requires --missing');
  if (flags.refuseUnknown && (missing !== true || name === undefined))
    throw new CodedError('invalid', '--refuse-unknown requires a job name and --missing');
  const query = { ...flags, name, from: from ?? '24h' };
  const periodIn = (clock: WallClock): Period => {
    const [fromMs, endMs] = [first(clock), last ? last(clock) : clock.nowMs];
    if (endMs < fromMs) throw new CodedError('invalid', `--to ${to}: must not be before --from ${from}`);
    return { fromMs, toMs: Math.min(endMs, clock.nowMs) };
  };
  if (name === undefined) {
    if (flags.detach === true) throw new CodedError('invalid', '--detach requires a job name');
    if (flags.input !== undefined) throw new CodedError('invalid', '--input requires a job name');
    if (missing === true) return backfillMissing(session, query, () => backfillAll(session, flags, parallel ?? 10));
    return backfillPeriod(session, flags, periodIn, parallel ?? 10);
  }
  const ownTimes = (): Promise<number> => backfillJob(session, name, flags, { periodIn, parallel });
  return missing === true ? backfillMissing(session, query, ownTimes) : ownTimes();
}

interface ParsedFlags {
  readonly periodIn: (clock: WallClock) => Period;
  readonly parallel: number | undefined;
}

async function backfillJob(
  session: Session,
  name: string,
  flags: BackfillFlags,
  { periodIn, parallel }: ParsedFlags,
): Promise<number> {
  const { missing } = flags;
  const document = answerOf(await session.ask({ operation: 'get', name }));
  const { zone, created_at: created } = document;
  const nowMs = Date.now();
  const clock = { nowMs, zone: openZones().table(String(zone)) ?? UTC };
  const shown = (instantMs: number) => formatTime(instantMs, String(zone));
  const period = periodIn(clock);
  const { fromMs } = period;
  const periodText = `from ${shown(fromMs)} to ${shown(period.toMs)}`;
  const { times, others } =
    missing === true
      ? await missingTimes(session, name, flags, { ...period, createdMs: Date.parse(created) })
      : { times: await scheduledTimes(session, name, period), others: '' };
  const { waitWorkflow = false, detach = false, dryRun = false } = flags;
  const inputs = flags.input && pairs('--input', flags.input);
  const selection = missing === true ? { times } : { from: writeInstant(fromMs), to: writeInstant(period.toMs) };
  const options = {
    parallel: parallel ?? 1,
    wait_workflow: waitWorkflow,
    ...(inputs && { inputs }),
    ...(missing && { missing }),
  };
  const isEmpty = missing === true ? times.length === 0 : fromMs > nowMs;
  const check = isEmpty ? undefined : await checkBackfill(session, name, { ...selection, ...options });
  if (flags.refuseUnknown && !isEmpty) refuseUnknown(name, check);
  // Otherwise the server warns when it starts the backfill.
  if (!detach || dryRun || times.length === 0)
    for (const warning of check?.warnings ?? (await localWarnings(document, Math.min(options.parallel, times.length))))
      session.warn(warning);
  if (dryRun && check?.refusal && (detach || times.length > 1)) session.warn(check.refusal);
  if (times.length === 0 && others === '') {
    const none =
      missing === true ? `job ${name} has missed no time ${periodText}` : await noTimesText(session, name, periodText);
    if (!session.isJson) session.note(`nothing to backfill: ${none}`);
    return 0;
  }
  const left = others === '' ? '' : `; ${others}`;
  if (!session.isJson) session.note(`to backfill: ${pluralize(times.length, 'time')} of job ${name}${left}`);
  if (flags.dryRun === true) {
    for (const time of times) session.print(lineOf(session, { scheduled_at: time }, shown(Date.parse(time))));
    return 0;
  }
  if (times.length === 0) return 0;
  if (flags.detach === true) {
    const body = JSON.stringify({ ...(check?.total === times.length ? selection : { times }), ...options });
    const started = answerOf(
      await session.ask({ operation: 'backfill-start', name, body, requestId: crypto.randomUUID() }),
    );
    const { id } = started;
    session.print(lineOf(session, started, id));
    if (!session.isJson) session.note(`to watch it: carillon backfill wait ${id}${session.where}`);
    return 0;
  }
  let hasWorkflows = false;
  const onFinished = (result: BackfillTimeJson): void => {
    hasWorkflows ||= result.workflow !== undefined;
    printTime(session, result, String(zone));
  };
  const outcome = await backfillTimes(session, name, times, {
    parallel: parallel ?? 1,
    waitWorkflow,
    inputs,
    isMissingOnly: missing === true,
    onFinished,
  });
  if (hasWorkflows && !waitWorkflow && !session.isJson) session.note(notAwaitedText(session, name));
  if (outcome.left > 0) session.note(stoppedText(name, outcome));
  return outcome.failed + outcome.left === 0 ? 0 : JOB_FAILED;
}

function lineOf({ isJson }: Session, document: object, text: string): string {
  return `${isJson ? JSON.stringify(document) : text}\n`;
}

function readParallel(text: string | undefined): number | undefined {
  const parallel = text === undefined ? undefined : wholeNumber('--parallel', text);
  if (parallel !== undefined && (parallel < 1 || parallel > BACKFILL_PARALLEL_MAX))
    throw new CodedError('invalid', `--parallel ${text}: must be between 1 and ${BACKFILL_PARALLEL_MAX}`);
  return parallel;
}

function readTime(flag: string, text: string): (clock: WallClock) => number {
  // Reject a bare number: it would be read as a time in 1970 and backfill everything since.
  const time = /^\d*$/.test(text) ? undefined : past.read(text);
  if (time !== undefined) return time;
  throw new CodedError(
    'invalid',
    `${flag} ${text || 'is missing'}: write 24h for a day ago, now, yesterday, 18:00 (in the job's time zone), or 2026-12-01T00:00:00Z`,
  );
}

async function missingTimes(
  session: Session,
  name: string,
  flags: BackfillFlags,
  { fromMs, toMs, createdMs }: Period & { readonly createdMs: number },
): Promise<{ readonly times: readonly string[]; readonly others: string }> {
  const missedQuery = { ...flags, name, from: String(fromMs), to: String(toMs) };
  const [line] = await fetchMissed(session, missedQuery);
  const recorded = line === undefined ? [] : await recordedTimes(session, line, flags);
  const before = { fromMs, toMs: Math.min(toMs, createdMs - 1) };
  const earlier =
    flags.skipped === true && before.fromMs <= before.toMs ? await scheduledTimes(session, name, before) : [];
  return { times: [...earlier, ...recorded], others: line === undefined ? '' : excludedText([line]) };
}

async function noTimesText(session: Session, name: string, period: string): Promise<string> {
  const [line] = await fetchWithSchedules(session, { name, from: '24h' }, 1);
  if (line?.schedules !== undefined)
    return `job ${name} has no scheduled time of its own ${period}; to run the missed times of its queue schedules, add --missing`;
  // Listing the times has already printed the preview's warnings.
  const { meaning } = answerOf(await withoutWarnings(session)({ operation: 'preview', name }));
  return `job ${name} has no scheduled time ${period}; it runs ${cellText(meaning)}`;
}
