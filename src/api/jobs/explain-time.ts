/** The `why` operation: explains what happened at one scheduled time of a job, or why the job did not run. */

import { pluralize } from '../../base/text/pluralize.ts';
import { byCallerSuffix } from '../../jobs/caller.ts';
import { BLACKOUT } from '../../jobs/execution.ts';
import type { Job } from '../../jobs/job.ts';
import { hasPauseEnded, type Pause, pausedThroughMs, reasonSuffix } from '../../jobs/pause.ts';
import { CAUSE, isFinished, isRequestedCause } from '../../jobs/run.ts';
import { isHeldBy } from '../../jobs/runs/blockers.ts';
import {
  describeLoss,
  describeOutputHolder,
  FIRE_WORDS,
  PARENT_STATUS_SUFFIXES,
} from '../../jobs/runs/describe-outcome.ts';
import { rangesClause, streamWarningsClause } from '../../jobs/runs/describe-ranges.ts';
import { describeMiss, describeMissedRun, describeWait, type WaitContext } from '../../jobs/runs/describe-wait.ts';
import { describeExpiredRetry, describeLostRetry } from '../../jobs/runs/retry.ts';
import { withRunOptions } from '../../jobs/runs/run-options.ts';
import { parseSchedule } from '../../jobs/schedule/schedule.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { type WallClock, writeInstant, writeInstantIn } from '../../jobs/schedule/time/instant.ts';
import { describeParents, triggersOf } from '../../jobs/triggers.ts';
import type { FinishedRun } from '../../scheduler/state/model/intent.ts';
import { recentMisses } from '../../scheduler/state/model/schedule-misses.ts';
import type { AttemptView, JobView } from '../../scheduler/state/model/views.ts';
import type { KeyedSchedules } from '../fires/reads.ts';
import type { ScheduledTime } from '../fires/scheduled-time.ts';
import type { JsonOut } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  indexHeader,
  wallClockIn,
} from '../request.ts';
import { requireJob } from '../require-job.ts';
import { fetchLiveStatus } from '../runs/read-output.ts';
import { RunExplainer } from '../runs/run-explainer.ts';
import { stepsOf } from '../runs/run-steps.ts';
import { isOpen, writeInstantOrNull } from '../view-json.ts';
import { describeDeliveries, writeDeliveries } from '../webhooks/describe-deliveries.ts';
import type { RecentStep } from '../workflows/recent-steps.ts';
import { backfillText, describeDeletedTime, hasTimes, lastDeletion, UNTIMED_SCHEDULES } from './deletion-gap.ts';
import { upstreamFailureText, waitingStepsText } from './explain-steps.ts';

export async function explainTime(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  const { job: view } = await requireJob(context, request.name);
  const clock = wallClockIn(context, view.zone);
  const recent = triggersOf(view.job).isScheduled ? [] : await backend.workflows.recentSteps(request.name);
  const askedMs = readAskedTime(request, clock);
  const time = await backend.fires.at(request.name, askedMs);
  if (time === undefined) throw unknownJob(request.name);
  const timeAt = (atMs: number) => backend.fires.at(request.name, atMs);
  const subject = { view, clock, clusterMs: clusterNow(context), recent, timeAt };
  const run = time.run ?? (hasTimes(view.job) || askedMs !== null ? null : await newestRun(context, request.name));
  const explainer = new RunExplainer(context, [view]);
  const why = await writeWhy(context, subject, { ...time, run, askedMs }, explainer);
  const answer = [
    why.answer,
    keyedSchedulesText(request.name, time, clock.nowMs),
    view.natsProblem === undefined ? '' : `; ${view.natsProblem}`,
    rangesClause(request.name, view.streamLedger, clock.nowMs),
    streamWarningsClause(view.job.natsStream, view.streamLedger),
    await stuckRunText(context, request.name),
    await waitingRunText(context, { job: request.name, words: explainer, explainedId: run?.run.id }),
    describeDeliveries(view, clock.nowMs, (instantMs) => formatInJobZone(subject, instantMs)),
  ].join('');
  const body = { ...why, answer, ...writeDeliveries(view, clock.nowMs) };
  return { status: 200, headers: indexHeader(time.index), body };
}

/** Returns the latest scheduled time if a calendar has skipped it. Such times are recorded only with the job's next run. */
async function latestClosedMs({ view, clock, timeAt }: ExplainContext): Promise<number | null> {
  if (!view.job.calendars) return null;
  let time = await timeAt(Math.floor(clock.nowMs / 1_000) * 1_000);
  if (time?.outcome === 'not-due' && time.previousMs !== null) time = await timeAt(time.previousMs);
  return time?.outcome === 'undecided' && time.reason === 'calendar' ? time.atMs : null;
}

function keyedSchedulesText(name: string, { keyed }: KeyedSchedules, nowMs: number): string {
  if (keyed === undefined) return '';
  const text = `; it has ${pluralize(keyed.count, 'queue schedule')} (carillon job why ${name} --key KEY)`;
  const missed = recentMisses(keyed.misses, nowMs);
  if (missed === undefined) return text;
  return `${text}, which missed ${pluralize(missed.count, 'time')}: carillon job missed ${name} --since ${writeInstant(missed.firstMs)}`;
}

/** Scheduled times are displayed and queried in whole seconds. Null asks for the latest. */
export function readAskedTime({ query }: ApiRequest, clock: WallClock): number | null {
  const askedMs = readFields(OPERATIONS.why.query, query).time?.(clock) ?? null;
  return askedMs && Math.floor(askedMs / 1_000) * 1_000;
}

/** The part of the response that concerns the scheduled time, whether of a job or of a queue's schedule. */
export async function writeWhy(
  context: ApiContext,
  subject: ExplainContext,
  time: ScheduledTime & { readonly askedMs: number | null },
  explainer: RunExplainer,
): Promise<Readonly<Record<string, JsonOut>> & { readonly answer: string }> {
  const { job, zone } = subject.view;
  const { askedMs, atMs, outcome, reason, run, previousMs, nextMs, isMadeUp = false } = time;
  const overlapping = reason === 'overlap' && atMs !== null ? await overlappingRunText(context, subject, atMs) : '';
  const lacking = await explainer.lacking(run?.run ?? { job: job.name, state: 'missed', reason });
  const steps = run === null ? [] : stepsOf(run, lacking);
  const closedMs = askedMs === null ? await latestClosedMs(subject) : null;
  return {
    job: job.name,
    time: atMs === null ? null : writeInstant(atMs),
    zone,
    outcome,
    reason,
    ...(isMadeUp ? { made_up: true } : {}),
    answer: [
      (outcome === 'not-due' && (await deletionText(context, subject, atMs))) ||
        describeOutcome(subject, { ...time, closedMs }, lacking),
      await retryText(context, subject, run, explainer),
      overlapping,
      isMadeUp ? '; it has since been backfilled' : '',
      askedMs === null ? stateNow(subject, time) : '',
      quarantineText(subject),
      closedMs === null
        ? ''
        : `; its latest scheduled time, ${formatInJobZone(subject, closedMs)}, was skipped: ${FIRE_WORDS.calendar}`,
    ].join(''),
    steps: steps.map((step) => ({
      at: writeInstant(step.atMs),
      text: step.text,
      ...(step.isWait ? { is_wait: true } : {}),
    })),
    run: run?.run.id ?? null,
    previous: writeInstantOrNull(previousMs),
    next: writeInstantOrNull(nextMs),
  };
}

const SAMPLE = { end: null, isSample: true };

function quarantineText(subject: ExplainContext): string {
  const { quarantine } = subject.view;
  if (quarantine === undefined) return '';
  return `; the job has been quarantined since an internal error at ${formatInJobZone(subject, quarantine.sinceMs)}, and starts no runs until carillon job unquarantine releases it`;
}

/** Explains a time before the creation of a job that had been deleted. */
async function deletionText(context: ApiContext, subject: ExplainContext, atMs: number | null): Promise<string> {
  const { job, createdMs } = subject.view;
  if (atMs === null || atMs >= createdMs || subject.scheduleKey !== undefined || !hasTimes(job)) return '';
  const deletion = await lastDeletion(context, job.name);
  if (deletion === undefined) return '';
  const what = describeDeletedTime(deletion, atMs);
  const repair = await backfillText(context, job.name, atMs);
  return `${what}: it was deleted at ${formatInJobZone(subject, deletion.atMs)}, and created again at ${formatInJobZone(subject, createdMs)}${repair}`;
}

/** Used for jobs without scheduled times. Returns null if no run is retained. */
async function newestRun({ backend }: ApiContext, job: string): Promise<FinishedRun | null> {
  const [newest] = (await backend.runs.ofJob(job, { ...SAMPLE, end: 1 }))?.items ?? [];
  return (newest && (await backend.runs.get(newest.id))) ?? null;
}

const OPEN_RUNS_MAX = 10;

/** Describes a run that is stuck because a process keeps its output open. It may be blocking other runs. */
async function stuckRunText(context: ApiContext, job: string): Promise<string> {
  const { backend } = context;
  const open = ((await backend.runs.ofJob(job, SAMPLE))?.items ?? []).filter(({ state }) => state === 'running');
  const runs = await Promise.all(open.slice(0, OPEN_RUNS_MAX).map(({ id }) => backend.runs.get(id)));
  const attempts = runs.flatMap((run) => run?.executions ?? []);
  const said = [...(await fetchLiveStatus(context, attempts))];
  const [id, { waitsFor: holder } = {}] = said.find(([, { waitsFor }]) => waitsFor !== undefined) ?? [];
  const held = attempts.find((attempt) => attempt.id === id);
  return holder && held
    ? `; run ${held.run} is still running on ${held.nodeName}: ${describeOutputHolder(holder)}`
    : '';
}

/** Describes the newest manual or enqueued run that is being held back, which the schedule does not account for. */
async function waitingRunText(
  { backend }: ApiContext,
  {
    job,
    words: explainer,
    explainedId,
  }: { readonly job: string; readonly words: RunExplainer; readonly explainedId: string | undefined },
): Promise<string> {
  const runs = (await backend.runs.ofJob(job, SAMPLE))?.items ?? [];
  const run = runs.find(({ id, state, cause }) => state === 'pending' && isRequestedCause(cause) && id !== explainedId);
  const lacking = run && (await explainer.lacking(run));
  return lacking === undefined || !isHeldBy(lacking.blocker)
    ? ''
    : `; run ${run?.id} waits ${describeWait('', lacking)}`;
}

async function overlappingRunText({ backend }: ApiContext, subject: ExplainContext, atMs: number): Promise<string> {
  const runs = (await backend.runs.ofJob(subject.view.job.name, { end: null }))?.items ?? [];
  const open = runs.find(
    ({ cause, schedule, createdMs, finishedMs }) =>
      (subject.scheduleKey ?? schedule) === schedule &&
      cause !== CAUSE.backfill &&
      createdMs <= atMs &&
      (finishedMs ?? atMs) >= atMs,
  );
  if (open === undefined) return '';
  const { id, createdMs, finishedMs } = open;
  const start = formatInJobZone(subject, createdMs);
  return `: run ${id}, ${finishedMs === null ? `since ${start}` : `from ${start} to ${formatInJobZone(subject, finishedMs)}`}`;
}

interface ExplainContext {
  /** Set if the times are those of a queue schedule, which overlaps only with its own runs. */
  readonly scheduleKey?: string;
  readonly view: JobView;
  /** In the job's time zone. */
  readonly clock: WallClock;
  /** Decides whether a pause has ended. */
  readonly clusterMs: number;
  readonly recent: readonly RecentStep[];
  readonly timeAt: (atMs: number) => Promise<ScheduledTime | undefined>;
}

/** Formats a time in the job's zone, so that it can be compared with the schedule. */
function formatInJobZone({ clock: { zone } }: Pick<ExplainContext, 'clock'>, instantMs: number): string {
  return zone.zone === 'UTC' ? writeInstant(instantMs) : writeInstantIn(instantMs, zone);
}

/** Shows the filter, because a typo within the stream's wildcards cannot be detected. */
function streamText({ natsStream, natsSubjects }: ExplainContext['view']['job']): string {
  if (!natsStream) return '';
  const filter = natsSubjects?.length ? ` whose subject matches ${natsSubjects.join(' or ')}` : '';
  return `; it runs for each message in stream ${natsStream}${filter}`;
}

function describeOutcome(
  subject: ExplainContext,
  time: ScheduledTime & KeyedSchedules & { readonly closedMs: number | null },
  lacking: WaitContext,
): string {
  const { atMs, outcome, reason, run } = time;
  const { job, createdMs, paused } = subject.view;
  const { nowMs } = subject.clock;
  if (!triggersOf(job).isScheduled) {
    const rule = `it has no schedule of its own: it runs after ${describeParents(job)}`;
    const joins = waitingStepsText(subject.recent, (ms) => formatInJobZone(subject, ms));
    return `${rule}${arrivedText(subject)}${whyNoChild(subject)}${triggersWithoutRun(subject)}${joins}${newestText(subject, run, lacking)}`;
  }
  if (UNTIMED_SCHEDULES.has(job.schedule))
    return `${time.keyed ? 'its own' : 'it has no scheduled times: its'} schedule is ${job.schedule}${streamText(job)}${newestText(subject, run, lacking)}`;
  if (atMs === null && time.nextMs === null && wasCreatedTooLate(subject.view))
    return `it will not run: its time (${job.schedule}) had already passed when the job was created`;
  if (atMs === null)
    return `it has ${time.closedMs === null ? 'not been due' : 'had no scheduled run'} yet${blockedText(subject)}${nearest(subject, time)}`;
  switch (outcome) {
    case 'not-due': {
      if (atMs < createdMs)
        return `it has no record of that time: it was created at ${formatInJobZone(subject, createdMs)}${nearest(subject, time)}`;
      const is = atMs > nowMs ? 'will not be' : 'was not';
      return `it ${is} due then${movedText(job)}${nearest(subject, time)}`;
    }
    case 'undecided':
      if (reason !== '') return `it ${atMs > nowMs ? 'will' : 'does'} not run: ${FIRE_WORDS[reason]}`;
      return `${atMs > nowMs ? `it is due in ${formatDuration(Math.ceil((atMs - nowMs) / 1_000) * 1_000)}` : 'it is due'}${blockedText(subject)}`;
    case 'skipped':
    case 'missed':
      if (reason === 'paused' && paused && paused.sinceMs <= atMs && !hasPauseEnded(paused, atMs))
        return `it did not run: ${pauseText(subject, paused)}`;
      if (reason === 'expired' && subject.scheduleKey !== undefined)
        return run === null
          ? `it did not run: ${FIRE_WORDS.expired}, or its run expired (start_within or expires_in)`
          : runText(job, run, lacking);
      return notRunText(reason, describeMiss(reason, lacking));
    case 'open':
    case 'ran':
      if (run !== null) return runText(job, run, lacking);
      return outcome === 'ran' && subject.scheduleKey !== undefined
        ? 'it enqueued a run, whose result is unknown: only the latest times link to their runs, while these are retained'
        : 'it ran, but the result is unknown because its run is no longer retained (keep_runs)';
  }
}

function wasCreatedTooLate({ job, createdMs }: JobView): boolean {
  const parsed = parseSchedule(job.schedule);
  return parsed.type === 'schedule' && parsed.schedule.type === 'at' && parsed.schedule.atMs <= createdMs;
}

/** Mentions that the job's calendars move times off closed days, which may be why the job was not due. */
function movedText({ calendars, onClosed }: Job): string {
  if (!calendars || onClosed === 'skip') return '';
  return `; times on days excluded by ${calendars.join(', ')} move to the ${onClosed} business day`;
}

function notRunText(reason: string, why: string): string {
  return reason === 'restored' ? why : `it did not run: ${why}`;
}

function runText(job: Job, found: FinishedRun, lacking: WaitContext): string {
  const { run, executions: attempts } = found;
  if (run.state === 'missed') {
    const why = describeMissedRun(run, lacking);
    return attempts.some(({ startedMs }) => startedMs !== null) ? `it ran, but ${why}` : notRunText(run.reason, why);
  }
  if (run.state === 'cancelled' && attempts.length === 0) return 'it did not run: it was cancelled before it started';
  if (isFinished(run.state))
    return `it ran: ${run.state}${blackoutText(found) || lostText(job, found)}${describeExpiredRetry(run)}`;
  if (run.state === 'running') return runningText(attempts);
  if (run.state === 'delayed' && run.beginsMs !== undefined) return `it waits until ${writeInstant(run.beginsMs)}`;
  return `it waits ${describeWait(run.reason, lacking)}`;
}

function newestText(subject: ExplainContext, run: FinishedRun | null, lacking: WaitContext): string {
  if (run === null) return '';
  return `; the latest run is from ${formatInJobZone(subject, run.run.createdMs)}: ${runText(subject.view.job, run, lacking)}`;
}

function blackoutText({ run, executions: attempts }: FinishedRun): string {
  const isEnded = run.state !== 'succeeded' && attempts.some(({ reasonCode }) => reasonCode === BLACKOUT);
  return isEnded ? ', because a blackout began' : '';
}

function lostText(job: Job, { run, executions: attempts }: FinishedRun): string {
  const wordsOf = ({ state, attempt }: AttemptView): string =>
    describeLostRetry(withRunOptions(job, run.options), { outcome: state, attempt });
  const lost = attempts.find((attempt) => wordsOf(attempt) !== '');
  if (lost === undefined || run.state === 'cancelled') return '';
  return `, since ${describeLoss(lost.reasonCode, lost.reason, 'a node died')}${wordsOf(lost)}`;
}

/** A run stays `running` between attempts, although nothing is executing. */
function runningText(attempts: readonly AttemptView[]): string {
  const last = attempts.toSorted((left, right) => left.assignedMs - right.assignedMs).at(-1);
  if (last === undefined || attempts.some(({ state }) => isOpen(state))) return 'it is running now';
  return `attempt ${last.attempt} ended as ${last.state}, and will be retried`;
}

async function retryText(
  { backend }: ApiContext,
  subject: ExplainContext,
  found: FinishedRun | null,
  explainer: RunExplainer,
) {
  if (found?.run.state !== 'running' || found.executions.some(({ state }) => isOpen(state))) return '';
  const nextMs = (await backend.runs.get(found.run.id))?.nextTryMs ?? null;
  if (nextMs === null) return '';
  if (nextMs > subject.clock.nowMs) return ` at ${formatInJobZone(subject, nextMs)}`;
  const { needsSinceMs: _, ...run } = found.run;
  return `; it waits ${describeWait('', await explainer.lacking({ ...run, state: 'pending' }))}`;
}

function arrivedText(subject: ExplainContext): string {
  const { job, arrived = [] } = subject.view;
  const { parents, isOneEnough } = triggersOf(job);
  const left = parents.filter((parent) => !arrived.some((arrival) => arrival.job === parent));
  if (isOneEnough || left.length === parents.length) return '';
  const there = arrived.map((arrival) => `${arrival.job} (${formatInJobZone(subject, arrival.atMs)})`);
  return `; ${there.join(' and ')} ${there.length === 1 ? 'has' : 'have'} finished as required since its last run, and it waits for ${left.join(' and ')}`;
}

function whyNoChild(subject: ExplainContext): string {
  const { job, parentStatus = '' } = subject.view;
  return job.disabled ? '; the job is disabled' : pausedNow(subject) || (PARENT_STATUS_SUFFIXES[parentStatus] ?? '');
}

function triggersWithoutRun(subject: ExplainContext): string {
  const { triggered } = subject.view;
  if (triggered?.outcome !== 'skipped' && triggered?.outcome !== 'missed') return '';
  const { firstMs, lastMs, count, reason } = triggered;
  const [first, last] = [formatInJobZone(subject, firstMs), formatInJobZone(subject, lastMs)];
  const which = count === 1 ? `the last one, at ${last},` : `the last ${count}, from ${first} to ${last},`;
  // The history may be a few milliseconds ahead of the step.
  const upstream = reason === 'upstream-failed' ? upstreamFailureText(subject.recent, lastMs - 1_000) : undefined;
  return `; ${which} started no run: ${upstream ?? FIRE_WORDS[reason]}`;
}

/** Notes that the job is now disabled or paused, which may be why its latest time is so old. */
function stateNow(subject: ExplainContext, { atMs, outcome, reason }: ScheduledTime): string {
  const { job } = subject.view;
  if (!triggersOf(job).isScheduled || atMs === null || reason === 'paused') return '';
  if (outcome === 'undecided' || outcome === 'not-due') return '';
  return job.disabled ? '; the job is disabled now' : pausedNow(subject);
}

function blockedText(subject: ExplainContext): string {
  return subject.view.job.disabled
    ? '; the job is disabled: this time is skipped unless the job is enabled first'
    : pausedNow(subject);
}

function pausedNow(subject: ExplainContext): string {
  const { paused } = subject.view;
  return !paused || hasPauseEnded(paused, subject.clusterMs) ? '' : `; ${pauseText(subject, paused)}`;
}

function pauseText(subject: ExplainContext, pause: Pause): string {
  const end = pause.untilMs === null ? 'it is resumed' : formatInJobZone(subject, pause.untilMs);
  const is = hasPauseEnded(pause, subject.clusterMs) ? 'was' : 'is';
  return `the job ${is} paused${byCallerSuffix(pause.by)} until ${end}${reasonSuffix(pause.reason)}`;
}

function nearest(subject: ExplainContext, { previousMs, nextMs }: ScheduledTime): string {
  const { paused } = subject.view;
  const isPaused = nextMs !== null && nextMs > subject.clock.nowMs && nextMs <= pausedThroughMs(paused ? [paused] : []);
  const times = [
    ...(previousMs === null ? [] : [`the previous time is ${formatInJobZone(subject, previousMs)}`]),
    ...(nextMs === null
      ? []
      : [`the next one is ${formatInJobZone(subject, nextMs)}${isPaused ? ', which the pause skips' : ''}`]),
  ];
  return times.length === 0 ? '' : `; ${times.join(', ')}`;
}
