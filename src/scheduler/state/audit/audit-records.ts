/** Derives audit records by comparing the rows before and after a client command. */

import { definedFields } from '../../../base/defined-fields.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { type Job, type ShortJob, shortJob } from '../../../jobs/job.ts';
import { hasPauseEnded, type Pause } from '../../../jobs/pause.ts';
import { writeRate } from '../../../jobs/placement/rate-limit.ts';
import { hasPayload } from '../../../jobs/run.ts';
import { sizeOfBacklog } from '../../../jobs/runs/queue-purge.ts';
import { acknowledgedKinds } from '../core/acknowledgements.ts';
import { jobNamed, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { AuditedFields, AuditRow } from '../model/audit-rows.ts';
import type { ClientCommand } from '../model/command.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { PauseChange, Result } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';

/** An audit row without its index and time. */
export type AuditRecord = Omit<AuditRow, 'type' | 'index' | 'atMs'>;

/** The operation whose records are merged if they share an entry, a job and a caller. */
export const ENQUEUE = 'enqueue';

type Jobs = ReadonlyMap<string, JobRow | undefined>;

/** The affected jobs by name, or the one other affected object. Rows are immutable, so no copy is needed. */
type Before = { readonly jobs: Jobs } | { readonly thing: AuditedFields | undefined };

export function captureBefore(state: State, command: ClientCommand): Before {
  const names = jobsOf(command);
  return names === undefined
    ? { thing: auditedFieldsOf(state, command) }
    : { jobs: new Map(names.map((name) => [name, jobNamed(state, name)])) };
}

export function changesOf(
  state: State,
  command: ClientCommand,
  { operation, before, result }: { readonly operation: string; readonly before: Before; readonly result: Result },
): readonly AuditRecord[] {
  if (command.type === 'delete-job' && result.type === 'job') {
    const { cancelledRuns, deletedFailures: failed = 0, contents } = result.job;
    const active = contents?.activeRuns ?? 0;
    const running = active - (cancelledRuns === undefined ? 0 : sizeOfBacklog(cancelledRuns));
    const lost = Object.entries({ ...cancelledRuns, running, failed }).filter(([, runs]) => runs > 0);
    if (lost.length > 0) return [{ operation: 'delete', about: command.name, before: Object.fromEntries(lost) }];
  }
  if (result.type === 'backfill') {
    const { backfill, times } = result;
    return times === 0 ? [] : [{ operation, about: result.job, after: { backfill, times } }];
  }
  if (result.type === 'schedules' && (command.type === 'put-schedules' || command.type === 'remove-schedule')) {
    const listed: readonly { readonly key: string }[] = 'puts' in command ? command.puts : [command];
    const changed = listed.filter((_, place) => (result.outcomes[place] ?? 'unchanged') !== 'unchanged');
    const type = 'puts' in command ? command.puts.find((put) => put === changed[0])?.terms?.type : command.runType;
    const typed = type !== undefined && hasFeature(state, 'typed-keys') && { type };
    const after = changed.length === 1 ? { key: changed[0]?.key, ...typed } : { schedules: changed.length };
    return changed.length === 0 ? [] : [{ operation, about: command.name, after }];
  }
  if (command.type === 'backfill-schedules' && result.type === 'schedules') {
    const times = result.backfill?.enqueued ?? 0;
    return times === 0 ? [] : [{ operation, about: command.name, after: { times } }];
  }
  if (command.type === 'restore-runs') {
    // The first and the last step have no runs, and stand for the thousands in between.
    const after = { source: command.source, runs: command.position, done: command.isLast === true };
    return command.runs.length === 0 ? [{ operation, about: command.name, after }] : [];
  }
  if (command.type === 'settle-ranges' && result.type === 'job') {
    const range = command.from === undefined ? 'all' : `${command.from}-${command.to}`;
    return [{ operation, about: command.name, after: { range } }];
  }
  if (command.type === 'purge-queue' && result.type === 'job') {
    const after = {
      ...(command.only === null ? {} : { only: command.only }),
      ...(command.ofType && { type: command.ofType.runType }),
      runs: result.job.purge?.runs ?? 0,
    };
    return [{ operation, about: command.name, after }];
  }
  if (result.type === 'workflow') {
    const { workflow, steps } = result;
    if (command.type === 'mark-step') {
      const { step, as, reason } = command;
      return [{ operation, about: step, after: { workflow, as, reason } }];
    }
    const only = command.type === 'retry-workflow' && command.isAlone && { only: command.from };
    return steps === 0 ? [] : [{ operation, about: result.job, after: { workflow, steps, ...only } }];
  }
  if ('jobs' in before) return [...before.jobs].flatMap(([name, job]) => jobChange(name, job, jobNamed(state, name)));
  if (result.type === 'run') return [{ operation, about: result.run.job, run: result.run.id }];
  if (command.type === 'run-jobs' && command.isUnbatched === true && result.type === 'runs') {
    const runs = result.runs.filter(({ type }) => type === 'run').length;
    return runs === 0 ? [] : [{ operation: ENQUEUE, about: command.name, after: { runs } }];
  }
  if (command.type === 'run-jobs') {
    const [only] = result.type === 'runs' && command.events?.length === 1 ? result.runs : [];
    if (only?.type === 'run') return only.isRepeated ? [] : [{ operation, about: command.name, run: only.run.id }];
    // Like a single event that is refused, a batch of refused events leaves no row.
    const isRefused = result.type === 'runs' && result.runs.every(({ type }) => type === 'refused');
    return command.events !== undefined && isRefused ? [] : [{ operation, about: command.name }];
  }
  if (command.type === 'act-on-runs' && result.type === 'acted') {
    const after = { selector: command.selector, runs: result.changed };
    return result.changed === 0 ? [] : [{ operation, about: command.name, after }];
  }
  if (command.type === 'promote-runs' && result.type === 'promoted') {
    const { name: about, run, only, group } = command;
    const what = run === undefined ? { after: { ...definedFields({ only, group }), runs: result.runs } } : { run };
    return result.runs === 0 ? [] : [{ operation, about, ...what }];
  }
  if (command.type === 'settle-failures' && command.edit !== undefined && result.type === 'settled') {
    const {
      name: about,
      edit,
      runs: [of = ''],
    } = command;
    const edited = [...(hasPayload(edit) ? ['payload'] : []), ...(edit.inputValues ? ['inputs'] : [])].join(', ');
    return result.outcomes.flatMap((one) =>
      one.type === 'retried' ? [{ operation: 'run-retry', about, run: one.run, after: { of, edited } }] : [],
    );
  }
  if (result.type === 'settled') {
    const runs = result.outcomes.filter(
      (one) => one.type === 'discarded' || (one.type === 'retried' && !one.isRepeated),
    );
    const record = { operation, about: subjectName(command, result) };
    return runs.length === 0 ? [] : [{ ...record, after: { runs: runs.length } }];
  }
  if (result.type === 'jobs')
    return result.jobs.flatMap((noted) => (noted.type === 'job' ? [{ operation, about: noted.job.job.name }] : []));
  if (command.type === 'set-record' && command.kind === 'sign-out') {
    // Any viewer can sign out, and must not be able to push changes out of the audit log that way.
    const isByAdmin = command.value !== null && command.value.isOwn === undefined;
    return isByAdmin ? [{ operation, about: command.name }] : [];
  }
  const after = auditedFieldsOf(state, command);
  // Always audit a token, secret or calendar: the change may be in a hidden field.
  if (command.type !== 'set-record' && isSameJson(before.thing, after)) return [];
  const changed = withoutEqual(before.thing, after);
  return [{ operation, about: subjectName(command, result), ...changed }];
}

function jobsOf(command: ClientCommand): readonly string[] | undefined {
  if (command.type === 'put-job') return [command.job.name];
  if (command.type === 'put-jobs') return command.puts.map(({ job }) => job.name);
  return command.type === 'toggle-job' || command.type === 'delete-job' ? [command.name] : undefined;
}

/** Returns nothing if the job is unchanged. The values are kept in the job's versions. */
function jobChange(name: string, before: JobRow | undefined, after: JobRow | undefined): readonly AuditRecord[] {
  if (before === after) return [];
  if (after === undefined) return [{ operation: 'delete', about: name }];
  if (before === undefined) return [{ operation: 'put', about: name }];
  const fields = changedFields(before.job, after.job);
  if (fields.length === 0) return [];
  const isSwitch = fields.length === 1 && fields[0] === 'disabled';
  return [{ operation: !isSwitch ? 'put' : after.job.disabled ? 'disable' : 'enable', about: name, fields }];
}

/** Returns the names of the changed fields. Each executor option counts as a field. */
export function changedFields(before: Job, after: Job): readonly string[] {
  const [left, right]: readonly ShortJob[] = [shortJob(before), shortJob(after)];
  return changedKeys(left, right).flatMap((field) => {
    if (field !== 'executorConfig') return [field];
    const options = changedKeys(before.executorConfig ?? {}, after.executorConfig ?? {});
    return options.map((option) => `${field}.${option}`);
  });
}

function changedKeys(left: object = {}, right: object = {}): readonly string[] {
  const [before, after] = [new Map(Object.entries(left)), new Map(Object.entries(right))];
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names].filter((name) => !isSameJson(before.get(name), after.get(name)));
}

/** Returns the audited fields of the object that the command changes, or undefined if it does not exist. */
function auditedFieldsOf(state: State, command: ClientCommand): AuditedFields | undefined {
  switch (command.type) {
    case 'set-limit': {
      const limit = state.limits.find(({ name }) => name === command.name);
      return limit && { units: limit.units, ...(limit.rate === undefined ? {} : { rate: writeRate(limit.rate) }) };
    }
    case 'set-settings':
      return { ...state.meta.settings };
    case 'drain-node':
      return { isDrained: state.get(keys.node(command.node))?.isDrained === true };
    case 'set-pause':
      return pauseOf(state, command.of);
    case 'take-job': {
      const row = jobNamed(state, command.name);
      const status = row && statusRow(state, row.uid);
      const problems = status && acknowledgedKinds({ ...status, taken: null }).join(', ');
      return {
        untilMs: status?.taken?.untilMs ?? null,
        ...(problems && { problems }),
        ...(status?.taken?.isMaintenance && { maintenance: true }),
      };
    }
    case 'unquarantine-job': {
      const row = jobNamed(state, command.name);
      return row && { isQuarantined: statusRow(state, row.uid).quarantine !== null };
    }
    case 'forget-runs': {
      const row = jobNamed(state, command.name);
      if (row === undefined) return undefined;
      const { successCount, errorCount } = statusRow(state, row.uid);
      return { successCount, errorCount };
    }
    case 'set-record': {
      const row = state.get(keys.record(command.kind, command.name));
      return row && withoutSecrets(row.value);
    }
    default:
      return undefined;
  }
}

function pauseOf(state: State, of: PauseChange['of']): AuditedFields | undefined {
  const pause = of.type === 'job' ? ownPause(state, of) : sharedPause(state, of);
  // A pause ended by this entry counts as over.
  if (pause === undefined || hasPauseEnded(pause, state.meta.loggedMs)) return undefined;
  return {
    reason: pause.reason,
    untilMs: pause.untilMs,
    ...(pause.isHolding && { hold: true }),
    ...(pause.runType && { type: pause.runType }),
  };
}

function ownPause(
  state: State,
  { name, runType }: Extract<PauseChange['of'], { readonly type: 'job' }>,
): Pause | undefined {
  const row = jobNamed(state, name);
  const status = row && statusRow(state, row.uid);
  return runType === undefined
    ? (status?.paused ?? undefined)
    : status?.typePauses?.find((one) => one.runType === runType);
}

function sharedPause(state: State, of: Exclude<PauseChange['of'], { readonly type: 'job' }>): Pause | undefined {
  const label = of.type === 'label' ? of.label : null;
  return state.pauses.find((pause) => isSameJson(pause.label, label));
}

/** Fields that are secret or long. */
const HIDDEN_FIELDS: ReadonlySet<string> = new Set(['hash', 'natsHash', 'sealed', 'closed', 'version', 'earlier']);

function withoutSecrets(value: object): AuditedFields {
  return Object.fromEntries(Object.entries(value).filter(([name]) => !HIDDEN_FIELDS.has(name))) as AuditedFields;
}

function withoutEqual(
  before: AuditedFields | undefined,
  after: AuditedFields | undefined,
): Pick<AuditRecord, 'before' | 'after'> {
  const changed = changedKeys(before, after);
  const only = (values: AuditedFields) =>
    Object.fromEntries(changed.flatMap((key) => (key in values ? [[key, values[key]]] : [])));
  return {
    ...(before === undefined ? {} : { before: only(before) }),
    ...(after === undefined ? {} : { after: only(after) }),
  };
}

function subjectName(command: ClientCommand, result: Result): string {
  if (result.type === 'node') return result.name;
  if ('name' in command) return command.name;
  if (command.type !== 'set-pause') return '';
  const { of } = command;
  return of.type === 'job' ? of.name : of.type === 'label' ? of.label.join('=') : '';
}
