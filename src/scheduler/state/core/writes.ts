/**
 * Declares each write that a client can request. The API applies the intent's rules before it forwards a request, and
 * `apply` the command's rules. The handlers are listed in `apply.ts`, so that the API's thread does not load them.
 */

import { parseRunId, uidOfAttempt } from '../../../jobs/ids.ts';
import type { ClientCommand } from '../model/command.ts';
import type { DesiredJob, Intent } from '../model/intent.ts';
import type { RecordKind } from '../model/record-rows.ts';
import { jobNamed } from './apply-context.ts';
import type { State } from './state.ts';

/** A scoped token may send it if the job `name` is in its scope, never, or after a check in `scoped-writes.ts`. */
type Scope = 'job' | 'cluster' | 'custom';

interface IntentRules<Write> {
  readonly scope: Scope;
  /** How many runs it may add. With 0, it is exempt from the token's `max_waiting`. */
  readonly addedRuns: (intent: Write) => number;
  /** Whether it is refused while disk space is low. */
  readonly needsSpace: (intent: Write, state: State) => boolean;
}

interface CommandRules<Write> {
  /** The uid of the one job that it changes, which is quarantined if the handler throws. */
  readonly jobUid: (command: Write, state: State) => string | undefined;
  /** The name of the job whose quarantine refuses it before its handler runs. */
  readonly quarantineGuard: (command: Write) => string | undefined;
  /** The audit list and operation name, used if `audit-records.ts` finds a change. */
  readonly audit: (command: Write) => readonly [list: 'run' | 'change', operation: string];
}

type Writes = { readonly [Type in Intent['type']]: IntentRules<Intent & { readonly type: Type }> } & {
  readonly [Type in ClientCommand['type']]: CommandRules<ClientCommand & { readonly type: Type }>;
};

const none = (): undefined => undefined;
const ownName = ({ name }: { readonly name: string }): string => name;
const ownUid = ({ uid }: { readonly uid: string }): string => uid;
const uidByName = ({ name }: { readonly name: string }, state: State): string | undefined => jobNamed(state, name)?.uid;
const byType = ({ type }: ClientCommand): readonly ['change', string] => ['change', type];

const ONE_JOB = { scope: 'job', jobUid: uidByName } as const;
const SOME_JOBS = { scope: 'custom', jobUid: none } as const;
const CLUSTER = { scope: 'cluster', jobUid: none } as const;

const NO_RUNS = { addedRuns: () => 0, needsSpace: () => false, quarantineGuard: none } as const;
const ONE_RUN = { addedRuns: () => 1, needsSpace: () => true, quarantineGuard: none } as const;
const ROWS_ONLY = { ...NO_RUNS, needsSpace: () => true } as const;

const WRITES = {
  // Jobs
  'put-job': {
    scope: 'custom',
    jobUid: ({ closing }) => closing?.uid,
    addedRuns: ({ runOnCreate }) => (runOnCreate ? 1 : 0),
    needsSpace: addsJob,
    quarantineGuard: none,
    audit: byType,
  },
  'put-jobs': {
    ...SOME_JOBS,
    addedRuns: ({ jobs }) => jobs.filter(({ runOnCreate }) => runOnCreate).length,
    needsSpace: ({ jobs }, state) => jobs.some((wanted) => addsJob(wanted, state)),
    quarantineGuard: none,
    audit: byType,
  },
  'toggle-job': {
    scope: 'custom',
    jobUid: ({ closing }) => closing.uid,
    ...NO_RUNS,
    needsSpace: ({ name, disabled }, state) => disabled !== true && jobNamed(state, name)?.job.disabled === true,
    audit: byType,
  },
  'delete-job': { scope: 'custom', jobUid: ownUid, ...NO_RUNS, audit: byType },
  'set-pause': {
    scope: 'custom',
    jobUid: ({ of }, state) => (of.type === 'job' ? uidByName(of, state) : undefined),
    ...NO_RUNS,
    audit: ({ pause }) => ['change', pause === null ? 'resume' : 'pause'],
  },
  'take-job': { ...ONE_JOB, ...NO_RUNS, audit: () => ['change', 'take'] },
  'unquarantine-job': { ...ONE_JOB, ...NO_RUNS, audit: () => ['change', 'unquarantine'] },

  // Runs
  'run-job': {
    scope: 'custom',
    jobUid: ownUid,
    ...ONE_RUN,
    quarantineGuard: ownName,
    audit: ({ isEvent }) => ['run', isEvent === true ? 'hook' : 'run'],
  },
  'run-jobs': {
    scope: 'custom',
    jobUid: ownUid,
    addedRuns: ({ events, runs, followUp }) => (events ?? runs).length + (followUp === undefined ? 0 : 1),
    needsSpace: () => true,
    quarantineGuard: ownName,
    audit: ({ events }) => ['run', events === undefined ? 'run-many' : 'hook'],
  },
  'stop-run': {
    scope: 'custom',
    jobUid: ({ run }) => parseRunId(run)?.uid,
    ...NO_RUNS,
    audit: () => ['run', 'run-stop'],
  },
  'promote-runs': {
    ...ONE_JOB,
    ...NO_RUNS,
    quarantineGuard: ownName,
    audit: ({ run }) => ['run', run === undefined ? 'queue-run-now' : 'run-now'],
  },
  'settle-failures': {
    scope: 'custom',
    jobUid: uidByName,
    addedRuns: ({ action, runs }) => (action === 'discard' ? 0 : runs.length),
    needsSpace: ({ action }) => action !== 'discard',
    quarantineGuard: ({ action, name }) => (action === 'discard' ? undefined : name),
    audit: ({ action }) => ['run', action === 'discard' ? 'queue-discard' : 'queue-retry'],
  },
  'act-on-runs': {
    scope: 'custom',
    jobUid: uidByName,
    addedRuns: ({ action, runs }) => (action === 'retry' ? runs.length : 0),
    needsSpace: ({ action }) => action === 'retry',
    quarantineGuard: ({ action, name }) => (action === 'retry' || action === 'now' ? name : undefined),
    audit: ({ action, operation = `runs-${action}` }) => ['run', operation],
  },
  'restore-runs': {
    scope: 'cluster',
    jobUid: uidByName,
    addedRuns: ({ runs }) => runs.length,
    needsSpace: () => true,
    quarantineGuard: ownName,
    audit: () => ['change', 'job-restore'],
  },
  'purge-queue': { ...ONE_JOB, ...NO_RUNS, audit: () => ['change', 'queue-purge'] },
  'forget-runs': { ...ONE_JOB, ...NO_RUNS, audit: () => ['change', 'delete-executions'] },
  'stage-payload': { ...ONE_JOB, ...ROWS_ONLY, audit: byType },
  // Like a result, a checkpoint is accepted while disk space is low: it lets accepted work finish.
  'save-checkpoint': {
    scope: 'custom',
    jobUid: ({ execution }) => uidOfAttempt(execution),
    ...NO_RUNS,
    audit: byType,
  },
  'discard-upload': { ...ONE_JOB, ...NO_RUNS, audit: byType },

  // Backfills and queue schedules
  'start-backfill': {
    scope: 'custom',
    jobUid: ownUid,
    addedRuns: ({ parallel, times }) => Math.min(parallel, times.length),
    needsSpace: () => true,
    quarantineGuard: ownName,
    audit: () => ['run', 'backfill-start'],
  },
  'resume-backfill': { ...SOME_JOBS, ...ONE_RUN, audit: () => ['run', 'backfill-resume'] },
  'cancel-backfill': { ...SOME_JOBS, ...NO_RUNS, audit: () => ['run', 'backfill-cancel'] },
  'put-schedules': { scope: 'custom', jobUid: ownUid, ...ROWS_ONLY, audit: () => ['run', 'queue-schedule'] },
  'remove-schedule': { ...ONE_JOB, ...NO_RUNS, audit: () => ['run', 'queue-unschedule'] },
  'backfill-schedules': {
    ...ONE_JOB,
    addedRuns: ({ slices }) => slices.reduce((sum, { times }) => sum + times.length, 0),
    needsSpace: () => true,
    quarantineGuard: ({ name, slices }) => (slices.length > 0 ? name : undefined),
    audit: () => ['run', 'queue-schedule-backfill'],
  },

  // Workflows
  'retry-workflow': { ...SOME_JOBS, ...ONE_RUN, audit: () => ['run', 'workflow-retry'] },
  'cancel-workflow': { ...SOME_JOBS, ...NO_RUNS, audit: () => ['run', 'workflow-cancel'] },
  'mark-step': {
    ...SOME_JOBS,
    addedRuns: ({ as }) => (as === 'rejected' ? 0 : 1),
    needsSpace: ({ as }) => as !== 'rejected',
    quarantineGuard: none,
    audit: () => ['change', 'workflow-mark'],
  },

  // Streams. The stream's reader enqueues the runs of a range later, without the caller's token.
  'settle-ranges': { ...ONE_JOB, ...NO_RUNS, audit: ({ action }) => ['change', `ranges-${action}`] },
  'note-stream': { scope: 'cluster', jobUid: uidByName, ...NO_RUNS, audit: byType },

  // The cluster
  'drain-node': {
    scope: 'custom',
    jobUid: none,
    ...NO_RUNS,
    audit: ({ isDrained }) => ['change', isDrained ? 'node-drain' : 'node-undrain'],
  },
  'set-limit': {
    ...CLUSTER,
    ...NO_RUNS,
    audit: ({ units }) => ['change', units === null ? 'limit-delete' : 'limit-set'],
  },
  'set-record': {
    ...CLUSTER,
    ...NO_RUNS,
    audit: ({ kind, value }) => ['change', RECORD_OPERATIONS[kind][value === null ? 1 : 0]],
  },
  'set-settings': { ...CLUSTER, ...NO_RUNS, audit: () => ['change', 'settings-set'] },
  'change-agents': { ...CLUSTER, ...NO_RUNS, audit: byType },
  restore: { ...CLUSTER, ...ROWS_ONLY, audit: byType },
  note: { ...CLUSTER, ...NO_RUNS, audit: byType },
  'note-attention': { ...CLUSTER, ...NO_RUNS, audit: byType },
  'note-deliveries': { ...CLUSTER, ...NO_RUNS, audit: byType },
  'report-incidents': { ...CLUSTER, ...NO_RUNS, audit: byType },
  'note-problem': { ...CLUSTER, ...NO_RUNS, audit: byType },
  'note-results': { ...CLUSTER, ...NO_RUNS, audit: byType },

  // The leader turns `undrain-node` into `drain-node`, and an intent that it refuses into `refuse`.
  'undrain-node': { scope: 'custom', ...NO_RUNS },
  refuse: { jobUid: none, quarantineGuard: none, audit: byType },
} satisfies Writes;

export function intentRules({ type }: Intent): IntentRules<Intent> {
  return WRITES[type] as IntentRules<Intent>;
}

export function commandRules({ type }: ClientCommand): CommandRules<ClientCommand> {
  return WRITES[type] as CommandRules<ClientCommand>;
}

/** False for a write that only a newer build knows. */
export function isKnownWrite(write: Intent | ClientCommand): write is Intent | ClientCommand {
  return write.type in WRITES;
}

type TypeWith<Wanted> = {
  [Type in Intent['type']]: (typeof WRITES)[Type]['scope'] extends Wanted ? Type : never;
}[Intent['type']];

export function hasScope<Wanted extends Scope>(
  intent: Intent,
  scope: Wanted,
): intent is Extract<Intent, { readonly type: TypeWith<Wanted> }> {
  return WRITES[intent.type].scope === scope;
}

/** An existing job may be updated, for example to run less often or keep fewer runs, but not enabled. */
function addsJob({ job, runOnCreate }: DesiredJob, state: State): boolean {
  const wasDisabled = jobNamed(state, job.name)?.job.disabled;
  if (wasDisabled === undefined) return true;
  return job.disabled !== true && (wasDisabled || runOnCreate);
}

const RECORD_OPERATIONS: Readonly<Record<RecordKind, readonly [set: string, remove: string]>> = {
  token: ['token-create', 'token-revoke'],
  secret: ['secret-set', 'secret-delete'],
  calendar: ['calendar-put', 'calendar-delete'],
  receiver: ['receiver-set', 'receiver-delete'],
  dismissal: ['message-dismiss', ''],
  'sign-out': ['session-revoke', ''],
};
