/** The `why` operation: explains what happened at one scheduled time of a job, or why the job did not run. */
import { byWhom } from '../jobs/caller.ts';
import { formatDuration } from '../jobs/duration.ts';
import { BLACKOUT } from '../jobs/execution.ts';
import { type WallClock, writeInstant, writeInstantIn } from '../jobs/instant.ts';
import type { Job } from '../jobs/job.ts';
import { type Lacking, missWords, waitWords } from '../jobs/lack-words.ts';
import { FIRE_WORDS, hasLostNode, holderWords, PARENT_WORDS } from '../jobs/outcome-words.ts';
import { heldUntilMs, isOver, type Pause } from '../jobs/pause.ts';
import { lostWords } from '../jobs/retry.ts';
import { CAUSE, isAskedFor, isFinished } from '../jobs/run.ts';
import { parentWords, startsBy } from '../jobs/starts-by.ts';
import type { FinishedRun } from '../scheduler/state/intent.ts';
import type { ExecutionView, JobView } from '../scheduler/state/views.ts';
import { askOpen } from './ask-open.ts';
import type { NominalTime } from './backend/nominal-time.ts';
import { type Answer, type ApiContext, type Call, clockIn, indexHeader } from './call.ts';
import type { JsonOut } from './json-text.ts';
import { OPERATIONS } from './operation-table.ts';
import { unknownJob } from './problem.ts';
import { readFields } from './query.ts';
import { inBrackets, stepsOf } from './run-steps.ts';
import { RunWords } from './run-words.ts';
import { isOpen } from './views-json.ts';

export async function explainTime(context: ApiContext, call: Call): Promise<Answer> {
  const { backend } = context;
  const view = (await backend.job(call.name))?.job;
  if (view === undefined) throw unknownJob(call.name);
  const clock = clockIn(context, view.zone);
  const asked = { view, clock };
  const askedMs = readFields(OPERATIONS.why.query, call.query).time?.(clock) ?? null;
  // Scheduled times are displayed and queried in whole seconds.
  const time = await backend.nominalTime(call.name, askedMs && Math.floor(askedMs / 1_000) * 1_000);
  if (time === undefined) throw unknownJob(call.name);
  const { atMs, outcome, reason, previousMs, nextMs, isMadeUp = false } = time;
  const run = time.run ?? (hasTimes(view.job) || askedMs !== null ? null : await newestRun(context, call.name));
  const inTheWay = reason === 'overlap' && atMs !== null ? await runInTheWay(context, asked, atMs) : '';
  const words = new RunWords(context, [view]);
  const lacking = await words.lacking(run?.run ?? { job: call.name, state: 'missed', reason });
  const steps = run === null ? [] : stepsOf(run, lacking);
  const body: JsonOut = {
    job: call.name,
    time: atMs === null ? null : writeInstant(atMs),
    zone: view.zone,
    outcome,
    reason,
    ...(isMadeUp ? { made_up: true } : {}),
    answer: [
      answerOf(asked, { ...time, run }, lacking),
      await nextTry(context, asked, run, words),
      inTheWay,
      isMadeUp ? '; it has since been backfilled' : '',
      askedMs === null ? stateNow(asked, time) : '',
      quarantineText(asked),
      await heldRun(context, call.name),
      await waitingRun(context, { job: call.name, words, told: run?.run.id }),
    ].join(''),
    steps: steps.map((step) => ({
      at: writeInstant(step.atMs),
      text: step.text,
      ...(step.isWait ? { is_wait: true } : {}),
    })),
    run: run?.run.id ?? null,
    previous: previousMs === null ? null : writeInstant(previousMs),
    next: nextMs === null ? null : writeInstant(nextMs),
  };
  return { status: 200, headers: indexHeader(time.index), body };
}

const TIMELESS: ReadonlySet<string> = new Set(['@manually', '@reboot']);

function quarantineText(asked: Asked): string {
  const { quarantine } = asked.view;
  if (quarantine === undefined) return '';
  return `; the job has been quarantined since an internal error at ${onClock(asked, quarantine.sinceMs)}, and starts no runs until carillon job unquarantine releases it`;
}

function hasTimes(job: Job): boolean {
  return startsBy(job).isScheduled && !TIMELESS.has(job.schedule);
}

/** Used for jobs without scheduled times. Returns null if no run is retained. */
async function newestRun({ backend }: ApiContext, job: string): Promise<FinishedRun | null> {
  const [newest] = (await backend.runs(job))?.items ?? [];
  return (newest && (await backend.run(newest.id))) ?? null;
}

const OPEN_RUNS_MAX = 10;

/** Describes a run that is stuck because a process keeps its output open. It may be blocking other runs. */
async function heldRun(context: ApiContext, job: string): Promise<string> {
  const { backend } = context;
  const open = ((await backend.runs(job))?.items ?? []).filter(({ state }) => state === 'running');
  const runs = await Promise.all(open.slice(0, OPEN_RUNS_MAX).map(({ id }) => backend.run(id)));
  const executions = runs.flatMap((run) => run?.executions ?? []);
  const said = [...(await askOpen(context, executions))];
  const [id, { waitsFor: holder } = {}] = said.find(([, { waitsFor }]) => waitsFor !== undefined) ?? [];
  const held = executions.find((execution) => execution.id === id);
  return holder && held ? `; run ${held.run} goes on at ${held.nodeName}: ${holderWords(holder)}` : '';
}

/** Describes the newest manual or enqueued run that is being held back, which the schedule does not account for. */
async function waitingRun(
  { backend }: ApiContext,
  { job, words, told }: { readonly job: string; readonly words: RunWords; readonly told: string | undefined },
): Promise<string> {
  const runs = (await backend.runs(job))?.items ?? [];
  const run = runs.find(({ id, state, cause }) => state === 'pending' && isAskedFor(cause) && id !== told);
  const lacking = run && (await words.lacking(run));
  return lacking?.heldBy === undefined ? '' : `; run ${run?.id} waits ${waitWords('', lacking)}`;
}

/** Describes the run that caused a scheduled time to be skipped for overlap. */
async function runInTheWay({ backend }: ApiContext, asked: Asked, atMs: number): Promise<string> {
  const runs = (await backend.runs(asked.view.job.name))?.items ?? [];
  const open = runs.find(
    ({ cause, createdMs, finishedMs }) => cause !== CAUSE.backfill && createdMs <= atMs && (finishedMs ?? atMs) >= atMs,
  );
  if (open === undefined) return '';
  const { id, createdMs, finishedMs } = open;
  return `: run ${id}, from ${onClock(asked, createdMs)} ${finishedMs === null ? 'on' : `to ${onClock(asked, finishedMs)}`}`;
}

interface Asked {
  readonly view: JobView;
  /** In the job's time zone. */
  readonly clock: WallClock;
}

/** Formats a time in the job's zone, so that it can be compared with the schedule. */
function onClock({ clock: { zone } }: Pick<Asked, 'clock'>, instantMs: number): string {
  return zone.zone === 'UTC' ? writeInstant(instantMs) : writeInstantIn(instantMs, zone);
}

function answerOf(asked: Asked, time: NominalTime, lacking: Lacking): string {
  const { atMs, outcome, reason, run } = time;
  const { job, createdMs, paused } = asked.view;
  const { nowMs } = asked.clock;
  if (!startsBy(job).isScheduled) {
    const rule = `it has no schedule of its own: it runs after ${parentWords(job)}`;
    return `${rule}${arrivedText(asked)}${whyNoChild(asked)}${triggersWithoutRun(asked)}${newestText(asked, run, lacking)}`;
  }
  if (TIMELESS.has(job.schedule))
    return `it has no scheduled times: its schedule is ${job.schedule}${newestText(asked, run, lacking)}`;
  if (atMs === null) return `it has not been due yet${holdOf(asked)}${nearest(asked, time)}`;
  switch (outcome) {
    case 'not-due': {
      const put = atMs < createdMs ? `: it was created at ${onClock(asked, createdMs)}` : '';
      const is = atMs > nowMs ? 'will not be' : 'was not';
      return `it ${is} due then${put}${movedText(job)}${nearest(asked, time)}`;
    }
    case 'undecided':
      if (reason !== '') return `it ${atMs > nowMs ? 'will' : 'does'} not run: ${FIRE_WORDS[reason]}`;
      return `${atMs > nowMs ? `it is due in ${formatDuration(Math.ceil((atMs - nowMs) / 1_000) * 1_000)}` : 'it is due'}${holdOf(asked)}`;
    case 'skipped':
    case 'missed':
      if (reason === 'paused' && paused && paused.sinceMs <= atMs && !isOver(paused, atMs))
        return `it did not run: ${pauseText(asked, paused)}`;
      return `it did not run: ${missWords(reason, lacking)}`;
    case 'open':
    case 'ran':
      if (run === null) return 'it ran, but the result is unknown because its run is no longer retained (keep_runs)';
      return runText(job, run, lacking);
  }
}

/** A time that a calendar has moved no longer counts as a scheduled time. */
function movedText({ calendars, onClosed }: Job): string {
  if (!calendars || onClosed === 'skip') return '';
  return `; times of days that are closed by ${calendars.join(', ')} move to the ${onClosed} business day`;
}

function runText(job: Job, found: FinishedRun, lacking: Lacking): string {
  const { run, executions } = found;
  if (run.state === 'missed') return `it did not run: ${missWords(run.reason, lacking)}`;
  if (run.state === 'cancelled' && executions.length === 0) return 'it did not run: it was cancelled before it started';
  if (isFinished(run.state)) return `it ran: ${run.state}${blackoutText(found) || lostText(job, found)}`;
  if (run.state === 'running') return runningText(executions);
  if (run.state === 'delayed' && run.beginsMs !== undefined) return `it waits until ${writeInstant(run.beginsMs)}`;
  return `it waits ${waitWords(run.reason, lacking)}`;
}

function newestText(asked: Asked, run: FinishedRun | null, lacking: Lacking): string {
  if (run === null) return '';
  return `; the latest run is from ${onClock(asked, run.run.createdMs)}: ${runText(asked.view.job, run, lacking)}`;
}

function blackoutText({ run, executions }: FinishedRun): string {
  const isEnded = run.state !== 'succeeded' && executions.some(({ reason }) => reason === BLACKOUT);
  return isEnded ? ', since a blackout began, in which it must not run' : '';
}

function lostText(job: Job, { run, executions }: FinishedRun): string {
  const wordsOf = ({ state, attempt }: ExecutionView): string => lostWords(job, { outcome: state, attempt });
  const lost = executions.find((execution) => wordsOf(execution) !== '');
  if (lost === undefined || run.state === 'cancelled') return '';
  return `, since ${hasLostNode(lost.reason) ? 'a node died' : lost.reason}${wordsOf(lost)}`;
}

/** A run stays `running` between attempts, although nothing is executing. */
function runningText(executions: readonly ExecutionView[]): string {
  const last = executions.toSorted((left, right) => left.assignedMs - right.assignedMs).at(-1);
  if (last === undefined || executions.some(({ state }) => isOpen(state))) return 'it is running now';
  return `attempt ${last.attempt} ended as ${last.state}, and will be retried`;
}

/** Describes the pending retry: when it is due or, if it is overdue, what it is waiting for. */
async function nextTry({ backend }: ApiContext, asked: Asked, found: FinishedRun | null, words: RunWords) {
  if (found?.run.state !== 'running' || found.executions.some(({ state }) => isOpen(state))) return '';
  const nextMs = (await backend.run(found.run.id))?.nextTryMs ?? null;
  if (nextMs === null) return '';
  if (nextMs > asked.clock.nowMs) return ` at ${onClock(asked, nextMs)}`;
  const { needsSinceMs: _, ...run } = found.run;
  return `; it waits ${waitWords('', await words.lacking({ ...run, state: 'pending' }))}`;
}

/** For a job with several parents, lists those that its next run is still waiting for. */
function arrivedText(asked: Asked): string {
  const { job, arrived = [] } = asked.view;
  const { parents, isOneEnough } = startsBy(job);
  const left = parents.filter((parent) => !arrived.some((arrival) => arrival.job === parent));
  if (isOneEnough || left.length === parents.length) return '';
  const there = arrived.map((arrival) => `${arrival.job} (${onClock(asked, arrival.atMs)})`);
  return `; ${there.join(' and ')} ${there.length === 1 ? 'has' : 'have'} ended so since its last run, and it waits for ${left.join(' and ')}`;
}

/** Describes what currently prevents a dependent job from running. */
function whyNoChild(asked: Asked): string {
  const { job, parentStatus = '' } = asked.view;
  return job.disabled ? '; the job is disabled' : pausedNow(asked) || (PARENT_WORDS[parentStatus] ?? '');
}

/** Describes the latest parent completions, if they started no run. */
function triggersWithoutRun(asked: Asked): string {
  const { triggered } = asked.view;
  if (triggered?.outcome !== 'skipped' && triggered?.outcome !== 'missed') return '';
  const { firstMs, lastMs, count, reason } = triggered;
  const [first, last] = [onClock(asked, firstMs), onClock(asked, lastMs)];
  const which = count === 1 ? `the last one, at ${last},` : `the last ${count}, from ${first} to ${last},`;
  return `; ${which} started no run: ${FIRE_WORDS[reason]}`;
}

/** Notes that the job is now disabled or paused, which may be why its latest time is so old. */
function stateNow(asked: Asked, { atMs, outcome, reason }: NominalTime): string {
  const { job } = asked.view;
  if (!startsBy(job).isScheduled || atMs === null || reason === 'paused') return '';
  if (outcome === 'undecided' || outcome === 'not-due') return '';
  return job.disabled ? '; the job is disabled now' : pausedNow(asked);
}

function holdOf(asked: Asked): string {
  return asked.view.job.disabled
    ? '; the job is disabled: this time is skipped unless the job is enabled first'
    : pausedNow(asked);
}

function pausedNow(asked: Asked): string {
  const { paused } = asked.view;
  return !paused || isOver(paused, asked.clock.nowMs) ? '' : `; ${pauseText(asked, paused)}`;
}

function pauseText(asked: Asked, pause: Pause): string {
  const end = pause.untilMs === null ? 'somebody resumes it' : onClock(asked, pause.untilMs);
  const is = isOver(pause, asked.clock.nowMs) ? 'was' : 'is';
  return `the job ${is} paused${byWhom(pause.by)} until ${end}${inBrackets(pause.reason)}`;
}

function nearest(asked: Asked, { previousMs, nextMs }: NominalTime): string {
  const { paused } = asked.view;
  const isHeld = nextMs !== null && nextMs > asked.clock.nowMs && nextMs <= heldUntilMs(paused ? [paused] : []);
  const times = [
    ...(previousMs === null ? [] : [`the previous time is ${onClock(asked, previousMs)}`]),
    ...(nextMs === null ? [] : [`the next one is ${onClock(asked, nextMs)}${isHeld ? ', which the pause skips' : ''}`]),
  ];
  return times.length === 0 ? '' : `; ${times.join(', ')}`;
}
