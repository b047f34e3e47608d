/**
 * "Completes" a client's request (an intent) into a log command by adding what only the leader can decide: the time,
 * the outcomes of a changed job's overdue scheduled times (`closing`), its next scheduled time (`opening`) and the
 * nodes to run on. Refusals become commands too, so that no copy of the request can succeed later.
 */

import { noSuch, unreachable } from '../../base/errors.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import { describeRequirements } from '../../jobs/executor-kinds/executor-kinds.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { keptFieldsOf } from '../../jobs/migration.ts';
import { RUN_TARGETS_MAX } from '../../jobs/placement/placement.ts';
import { describeTypes } from '../../jobs/placement/worker-types.ts';
import type { JobOfRun } from '../../jobs/run.ts';
import { startsLater, withEnqueueDefaults } from '../../jobs/runs/enqueue-options.ts';
import { isRestoring, RESTORING_MESSAGE, whyUnconverted } from '../state/cluster/restore.ts';
import { jobNamed } from '../state/core/apply-context.ts';
import { REUSED_ID, storedResponse } from '../state/core/idempotency.ts';
import { isKnownWrite } from '../state/core/writes.ts';
import { isUnchanged } from '../state/jobs/apply-jobs.ts';
import type { ClientCommand, JobPut, Target } from '../state/model/command.ts';
import { hasFeature } from '../state/model/feature-level.ts';
import type {
  CompleteAnswer,
  DesiredJob,
  Intent,
  OneRun,
  RequestKey,
  Result,
  VersionCondition,
  WriteCall,
} from '../state/model/intent.ts';
import type { JobRow } from '../state/model/rows.ts';
import type { Roster } from './cache/roster.ts';
import type { CompletionContext } from './completion-context.ts';
import { placeNewRuns } from './placing.ts';
import {
  backfillPositionOf,
  closeChain,
  openChain,
  reopenChain,
  utcOffsetOf,
  withRecentTime,
} from './planning/chain.ts';
import { planPuts } from './planning/schedule-steps.ts';
import { refusedTypes } from './refused-types.ts';
import { retryPlaces } from './retry-places.ts';

export type Completed =
  | { readonly type: 'command'; readonly command: ClientCommand; readonly targets: readonly Target[] }
  | { readonly type: 'result'; readonly result: Result }
  | Extract<CompleteAnswer, { readonly type: 'later' }>;

const NAMES_MAX = 10;

export function complete(completing: CompletionContext, call: WriteCall): Completed {
  const { state, nowMs } = completing;
  const { request, intent } = call;
  const repeated = storedResponse(state, request, nowMs - (completing.jumpedMs ?? 0));
  if (repeated !== undefined) return { type: 'result', result: repeated };
  if ('isLookup' in intent) return { type: 'result', result: REUSED_ID };
  // During a restore `apply` refuses every command, so propose the one that is cheapest to build.
  if (isRestoring(state) && intent.type !== 'restore')
    return command({ type: 'refuse', nowMs, request, name: '', uid: null, message: RESTORING_MESSAGE });
  switch (intent.type) {
    case 'put-job':
      return hasStaleDefaults(completing, intent) ? STALE_DEFAULTS : completePut(completing, request, intent);
    case 'put-jobs': {
      if (intent.jobs.some((wanted) => hasStaleDefaults(completing, wanted))) return STALE_DEFAULTS;
      // A job listed twice runs only once, since both runs would get the same id.
      const names = new Set<string>();
      const puts = intent.jobs.map((wanted) => {
        const runOnCreate = wanted.runOnCreate && !names.has(wanted.job.name);
        names.add(wanted.job.name);
        return completeListItem(completing, { ...wanted, runOnCreate });
      });
      return command({ type: 'put-jobs', nowMs, request, puts });
    }
    case 'toggle-job':
      return withJob(completing, request, intent.name, (row) =>
        completeToggle(completing, request, row, { disabled: !row.job.disabled, ...intent }),
      );
    case 'delete-job':
      return withJob(completing, request, intent.name, (row) => command({ ...intent, nowMs, request, uid: row.uid }));
    case 'run-job':
      return withJob(completing, request, intent.name, (row) => completeRun(completing, call, row, intent));
    case 'run-jobs':
      return withJob(completing, request, intent.name, (row) => completeRunList(completing, call, row, intent));
    case 'start-backfill':
      return withJob(completing, request, intent.name, (row) => completeBackfill(completing, request, row, intent));
    case 'put-schedules':
    case 'remove-schedule':
      return withJob(completing, request, intent.name, (row) => completeSchedules(completing, request, row, intent));
    case 'stop-run':
      return command({ type: 'stop-run', nowMs, request, run: intent.run });
    case 'drain-node':
    case 'undrain-node':
      return completeDrain(completing, request, intent.name, intent.type === 'drain-node');
    case 'settle-failures':
    case 'act-on-runs':
    case 'retry-workflow':
      return command({ ...intent, nowMs, request, ...retryPlaces(completing.schedules, state, intent) });
    case 'change-agents': {
      if (intent.action === 'revoke') return command({ ...intent, nowMs, request, isRemembered: true });
      if (intent.action !== 'join') return command({ ...intent, nowMs, request });
      // `apply` cannot look nodes up by name. Revoked and retired nodes never block a name.
      const named = completing.roster.rows.filter(
        (row) => row.name === intent.name && row.revokedMs === undefined && !row.isRetired,
      );
      return command({ ...intent, nowMs, request, namesakes: named.slice(0, NAMES_MAX).map(({ node }) => node) });
    }
    case 'restore': {
      const message = whyUnconverted(state, intent);
      if (message === undefined) return command({ ...intent, nowMs, request });
      // Not logged: the level never decreases, so no copy of the request can succeed.
      return { type: 'result', result: { type: 'refused', code: 'conflict', message } };
    }
    case 'set-settings':
      return command({ type: 'set-settings', nowMs, request, settings: intent.settings });
    default:
      return isKnownWrite(intent) ? command({ ...intent, nowMs, request }) : unreachable(intent);
  }
}

function hasStaleDefaults({ state }: CompletionContext, { job, assumesDefaults, assumesKept }: DesiredJob): boolean {
  const stored = assumesDefaults || assumesKept !== undefined ? jobNamed(state, job.name)?.job : undefined;
  if (assumesKept !== undefined) return assumesKept !== keptFieldsOf(stored, state.meta.settings);
  return stored !== undefined && stored.defaults !== fullJob(job).defaults;
}

/** Not logged, so that a retry with the same request ID can succeed. */
const STALE_DEFAULTS: Completed = {
  type: 'result',
  result: {
    type: 'refused',
    code: 'overloaded',
    reason: 'stale-job',
    message: "this server has not seen the job's latest version yet: try again",
  },
};

function completePut(
  completing: CompletionContext,
  request: RequestKey,
  { job: short, runOnCreate, expectedIndex, anchorMs, remains, isByOperator }: DesiredJob,
): Completed {
  const { state, schedules, nowMs, roster, random } = completing;
  const job = fullJob(short);
  const { row, opening: next } = openingOf(completing, job, anchorMs);
  const closing = row === undefined ? null : closeChain(schedules, state, row, nowMs, job.disabled);
  if (closing === undefined) return { type: 'later', isCatchingUp: true };
  const opening = withRecentTime(schedules, state, job, { opening: next, closing, nowMs });
  const isBlackout = schedules.isBlackout({ job, zone: opening.zone }, nowMs);
  const placed =
    runOnCreate && (job.delayMs ?? 0) === 0 ? roster.place(job, state.meta.settings.defaultTargets, random) : undefined;
  const firstRun = !runOnCreate ? null : placed?.type === 'placed' && !isBlackout ? placed.targets : [];
  const expected = expectedIndex === undefined ? {} : { expectedIndex };
  const put = {
    job: short,
    closing,
    opening,
    firstRun,
    ...expected,
    ...(remains && { remains }),
    ...markOf(state, isByOperator),
  };
  return command({ type: 'put-job', nowMs, request, ...put }, firstRun ?? []);
}

function completeListItem(
  completing: CompletionContext,
  { job: short, runOnCreate, expectedIndex, anchorMs, isByOperator }: DesiredJob,
): JobPut {
  const { state, schedules, nowMs } = completing;
  const job = fullJob(short);
  const { row, opening: next } = openingOf(completing, job, anchorMs);
  // If too many times are overdue to record in one entry, `closing` is null and `apply` answers `later`.
  const closing =
    row === undefined || (isUnchanged(row, job, next, isByOperator) && row.anchorMs === next.anchorMs)
      ? null
      : (closeChain(schedules, state, row, nowMs, job.disabled) ?? null);
  const opening = withRecentTime(schedules, state, job, { opening: next, closing, nowMs });
  // In a bulk request, first runs are not assigned to nodes here; they wait for free slots.
  const expected = expectedIndex === undefined ? {} : { expectedIndex };
  return {
    job: short,
    closing,
    opening,
    firstRun: runOnCreate ? [] : null,
    ...expected,
    ...markOf(state, isByOperator),
  };
}

function markOf(state: CompletionContext['state'], isByOperator: true | undefined): Pick<JobPut, 'isByOperator'> {
  return isByOperator && hasFeature(state, 'corrected-defaults') ? { isByOperator } : {};
}

function openingOf({ state, schedules, nowMs }: CompletionContext, job: Job, anchorMs: number | undefined) {
  const row = jobNamed(state, job.name);
  const { defaultZone } = state.meta.settings;
  const opening =
    row === undefined
      ? openChain(schedules, job, { nowMs, anchorMs, defaultZone })
      : reopenChain(schedules, state, { ...row, anchorMs: anchorMs ?? row.anchorMs }, job, { nowMs, defaultZone });
  return { row, opening };
}

function completeToggle(
  completing: CompletionContext,
  request: RequestKey,
  row: JobRow,
  { disabled, expectedIndex }: { readonly disabled: boolean } & VersionCondition,
): Completed {
  const { state, schedules, nowMs } = completing;
  const closing = closeChain(schedules, state, row, nowMs, disabled);
  if (closing === undefined) return { type: 'later', isCatchingUp: true };
  const job = { ...row.job, disabled };
  const { defaultZone } = state.meta.settings;
  const opening = reopenChain(schedules, state, row, job, { nowMs, defaultZone });
  const expected = expectedIndex === undefined ? {} : { expectedIndex };
  return command({ type: 'toggle-job', nowMs, request, name: job.name, disabled, ...expected, closing, opening });
}

function completeRun(completing: CompletionContext, { request }: WriteCall, row: JobRow, intent: OneRun): Completed {
  const { state, roster, random, nowMs, isSettled } = completing;
  const { change: overrides, terms: options, scheduledAtMs, isEvent, headers, checkedIndex, isMissingOnly } = intent;
  const job = { ...row.job, ...overrides, ...(options?.type && { runType: options.type }) };
  const { name } = job;
  const given = {
    ...(overrides === undefined ? {} : { change: overrides }),
    ...(options === undefined ? {} : { terms: options }),
    ...refusedTypes(completing, row, [intent]),
    ...(headers === undefined ? {} : { headers }),
    ...(checkedIndex === undefined ? {} : { checkedIndex }),
    ...utcOffsetOf(completing.schedules, state, row, scheduledAtMs ?? options?.atMs ?? nowMs),
  };
  // An event would not be resent, so its run always waits for a slot instead of being refused. So does a delayed run.
  if (isEvent === true || (scheduledAtMs === undefined && startsLater(withEnqueueDefaults(row.job, options), nowMs))) {
    const run = { name, uid: row.uid, targets: [], ...(isEvent === true ? { isEvent } : {}), ...given };
    return command({ type: 'run-job', nowMs, request, ...run });
  }
  const placed = roster.place(job, state.meta.settings.defaultTargets, random);
  if (placed.type === 'no-target' && !isSettled && !awaitsWorker(job)) return { type: 'later' };
  const message = whyUnplaceable(job, placed, roster);
  if (message !== undefined) return command({ type: 'refuse', nowMs, request, name, uid: row.uid, message });
  const isBackfill = scheduledAtMs !== undefined;
  // A backfill waits behind all other runs. A run also waits if older runs are waiting for the same shared limit.
  const isBlackout = completing.schedules.isBlackout(row, nowMs);
  const mayStart =
    placed.type === 'placed' &&
    !isBackfill &&
    !isBlackout &&
    roster.hasUnitsLeft(state.limits, job, nowMs, placed.targets.length);
  const targets = mayStart ? placed.targets : [];
  // A run with overrides does not count as backfilling the time.
  const coversTime = isBackfill && overrides === undefined;
  const place = coversTime ? backfillPositionOf(completing.schedules, state, row, scheduledAtMs) : undefined;
  const own = {
    ...given,
    ...(isBackfill ? { scheduledAtMs } : {}),
    ...(isMissingOnly && { isMissingOnly }),
    ...(place === undefined ? {} : { place }),
  };
  return command({ type: 'run-job', nowMs, request, name, uid: row.uid, targets, ...own }, targets);
}

/** The runs of a batch wait for a node. Gathered calls are assigned or refused as single runs would be. */
function completeRunList(
  completing: CompletionContext,
  { request }: WriteCall,
  row: JobRow,
  intent: Extract<Intent, { type: 'run-jobs' }>,
): Completed {
  const { state, roster, random, nowMs, isSettled } = completing;
  const { job, uid } = row;
  const list = Object.assign({ nowMs, request, uid }, intent, utcOffsetOf(completing.schedules, state, row, nowMs));
  Object.assign(list, refusedTypes(completing, row, intent.runs));
  if (intent.isUnbatched !== true) return command(list);
  const targets = placeNewRuns(completing, row, intent.runs);
  if (targets.length > 0) return command(Object.assign(list, { targets }), targets.flat());
  if (
    awaitsWorker(job) ||
    intent.runs.every(({ terms: options }) => startsLater(withEnqueueDefaults(job, options), nowMs))
  )
    return command(list);
  const placed = roster.place(job, state.meta.settings.defaultTargets, random);
  if (placed.type === 'no-target' && !isSettled) return { type: 'later' };
  const unplaceable = whyUnplaceable(job, placed, roster);
  return command(unplaceable === undefined ? list : { ...list, unplaceable });
}

/** A backfill is refused if its first run would be. */
function completeBackfill(
  { state, roster, random, nowMs, isSettled }: CompletionContext,
  request: RequestKey,
  { job, uid }: JobRow,
  intent: Extract<Intent, { type: 'start-backfill' }>,
): Completed {
  const placed = roster.place(job, state.meta.settings.defaultTargets, random);
  if (placed.type === 'no-target' && !isSettled && !awaitsWorker(job)) return { type: 'later' };
  const message = whyUnplaceable(job, placed, roster);
  if (message !== undefined) return command({ type: 'refuse', nowMs, request, name: job.name, uid, message });
  return command({ ...intent, nowMs, request, uid });
}

function completeSchedules(
  { state, schedules, nowMs }: CompletionContext,
  request: RequestKey,
  queue: JobRow,
  intent: Extract<Intent, { type: 'put-schedules' | 'remove-schedule' }>,
): Completed {
  const { uid } = queue;
  if (intent.type === 'remove-schedule') return command({ ...intent, nowMs, request });
  const { schedules: wanted, ...rest } = intent;
  const puts = planPuts({ state, schedules, queue, nowMs }, wanted);
  if (puts.length === 0 && wanted.length > 0) return { type: 'later', isCatchingUp: true };
  return command({ ...rest, nowMs, request, uid, puts });
}

/** Workers connect and disconnect with their applications, so a run waits for one instead of being refused. */
function awaitsWorker({ executor, node }: JobOfRun): boolean {
  return executor === 'worker' && node === undefined;
}

/** Returns the message with which a run that is due now is refused, or undefined if it can start or wait. */
function whyUnplaceable(job: JobOfRun, placed: ReturnType<Roster['place']>, roster: Roster): string | undefined {
  if (placed.type === 'no-target' && !awaitsWorker(job)) return `job '${job.name}': ${whyNoTarget(job, roster)}`;
  if (placed.type !== 'too-many') return undefined;
  return `job '${job.name}': a run has at most ${RUN_TARGETS_MAX} targets, and more nodes match: set tags or targets`;
}

function completeDrain(
  completing: CompletionContext,
  request: RequestKey,
  name: string,
  isDrained: boolean,
): Completed {
  const { roster, nowMs, isSettled } = completing;
  const found = roster.find(name);
  if (found !== undefined) return command({ type: 'drain-node', nowMs, request, node: found.node, isDrained });
  if (!isSettled) return { type: 'later' };
  const message = noSuchNode(name, roster);
  // `apply` checks that the named job is unchanged. No job has the empty name, so this refusal always passes.
  return command({ type: 'refuse', nowMs, request, name: '', uid: null, message });
}

function noSuchNode(name: string, roster: Roster): string {
  const names = [...new Set(roster.rows.map((row) => row.name))].sort();
  const nearest = nearestName(name, names);
  const suggestion = nearest === undefined ? '' : `; did you mean ${nearest}?`;
  return `there is no node '${name}'${suggestion || `; there are: ${listed(names)}`}`;
}

function listed(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return `${names.slice(0, NAMES_MAX).join(', ')}${more}`;
}

function whyNoTarget(job: JobOfRun, roster: Roster): string {
  const { node } = job;
  if (node !== undefined) {
    const row = roster.find(node);
    if (row === undefined) return noSuchNode(node, roster);
    if (!row.isOpen) return `node '${node}' is away`;
  }
  const full = roster.fullFor(job);
  if (full.length > 0)
    return `the live nodes that match take no work, since their disks are nearly full: make room on ${listed(full)}`;
  const drained = roster.drainedFor(job);
  if (drained.length > 0)
    return `the nodes that match are drained: ${listed(drained)} (carillon node undrain lets one take work again)`;
  const { tags, executor } = job;
  const { matching, incapable = 0, runType } = roster.lackFor(job);
  if (runType !== undefined) return `no worker that matches takes ${describeTypes([runType])}`;
  if (incapable > 0 && incapable === matching)
    return `no node that matches has the executor '${executor}'${describeRequirements(executor)}`;
  if (tags === null || Object.keys(tags).length === 0) return 'no node that takes work is alive: start an agent';
  const named = Object.entries(tags)
    .map(([tag, value]) => `${tag}=${value}`)
    .join(', ');
  return `${node === undefined ? 'no live node matches' : `node '${node}' does not match`} its tags ${named}`;
}

function withJob(
  { state, nowMs }: CompletionContext,
  request: RequestKey,
  name: string,
  then: (row: JobRow) => Completed,
): Completed {
  const row = jobNamed(state, name);
  if (row !== undefined) return then(row);
  return command({ type: 'refuse', nowMs, request, name, uid: null, message: noSuch('job', name).message });
}

function command(command: ClientCommand, targets: readonly Target[] = []): Completed {
  return { type: 'command', command, targets };
}
