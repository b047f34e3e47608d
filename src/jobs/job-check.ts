/**
 * Validates a job as a whole, after its fields have been parsed individually. All errors are reported together, each
 * under the field's JSON name.
 */

import type { ValidationError } from '../base/errors.ts';
import { MASK } from '../base/text/mask.ts';
import type { ExecutorKind } from './executor-kinds/executor-kind.ts';
import { describeRequirements, kindOf } from './executor-kinds/executor-kinds.ts';
import { smallerLimitWarnings } from './executor-kinds/job-limits.ts';
import { readByTable, readOptions } from './executor-kinds/read-options.ts';
import { checkInputs, checkShellFields, configWithFields } from './executor-kinds/shell-fields.ts';
import { fieldWarnings } from './field-warnings.ts';
import { START_WITHIN_MS_MIN } from './fields/run-fields.ts';
import { isJobName } from './ids.ts';
import type { Job } from './job.ts';
import { urlVariableWarnings } from './options/http-options.ts';
import type { ExecutorConfig } from './options/option-reader.ts';
import { processorWarnings } from './options/processor-kinds.ts';
import { shellWarnings } from './options/shell-syntax.ts';
import { type HasExecutors, hasExecutor } from './placement/node-executors.ts';
import { matchesTags, type ParsedTags, parseTags, type Tags, validateSelector } from './placement/placement.ts';
import type { HasTypes } from './placement/worker-types.ts';
import { DEFAULT_RETRY, RETRIES_MADE_MAX } from './runs/retry.ts';
import { catchUpWarnings } from './schedule/catch-up.ts';
import type { Schedule } from './schedule/schedule.ts';
import { checkTiming, type TimingContext, timingWarnings } from './schedule/schedule-check.ts';
import { maskedSecrets } from './secrets/plain-secrets.ts';
import { secretNames } from './secrets/references.ts';
import { hasEventTriggers, isManualOnly, parentField, triggersOf } from './triggers.ts';
import { shortDuration } from './values/field-types.ts';
import { formatSize } from './values/size.ts';

export interface JobCheckContext extends TimingContext {
  readonly executors: readonly string[];
  /** Custom executors whose manifests are known. Default: none. */
  readonly programs?: ReadonlyMap<string, ExecutorKind>;
  /** The live nodes that can execute jobs. Null if unknown, which disables the placement warnings. */
  readonly nodes: readonly LiveNode[] | null;
  /** The job's workers are expected to connect later, so their absence gets no warning. */
  readonly awaitsWorkers?: boolean;
}

export interface LiveNode extends HasExecutors, HasTypes {
  readonly isServer: boolean;
  /** Set if its disk is too full to take work. A run may be pinned by either field. */
  readonly fullDisk?: { readonly node: string; readonly name: string };
  /** Includes the built-in tags that jobs can select by. */
  readonly tags: Tags;
}

export interface JobCheck {
  readonly faults: readonly ValidationError[];
  /** Sent to the client in the `Carillon-Warning` header. Empty if there are validation errors (`faults`). */
  readonly warnings: readonly string[];
  /** Null if the schedule is invalid, or if the job is triggered only by its parents. */
  readonly schedule: Schedule | null;
}

export function checkJob(job: Job, context: JobCheckContext): JobCheck {
  const timing = checkTiming(job, context);
  const tags = parseTags(job.tags);
  const executor = checkExecutor(job, context);
  const faults = [
    ...checkNames(job),
    ...timing.faults,
    ...(tags.type === 'fault' ? [tags.fault] : checkTagValues(tags)),
    ...executor.faults,
    ...checkPolicies(job),
    ...checkDeadlines(job),
    ...checkApproval(job),
    ...checkShellFields(job),
    ...checkInputs(job),
    ...checkMaskedSecrets(job),
  ];
  if (faults.length > 0 || tags.type === 'fault') return { faults, warnings: [], schedule: timing.schedule };
  const warnings = [
    ...placementWarnings(job, tags, timing.schedule, context),
    ...timingWarnings(job, timing, context),
    ...executor.warnings,
    ...shellWarnings(job),
    ...(job.retries > RETRIES_MADE_MAX
      ? [`retries ${job.retries}: a run is retried at most ${RETRIES_MADE_MAX} times`]
      : []),
    ...fieldWarnings(job),
    ...catchUpWarnings(job),
    ...smallerLimitWarnings(job),
    ...(job.executor === 'http' ? urlVariableWarnings(job.executorConfig ?? {}) : []),
    ...recipientWarnings(job),
    ...processorWarnings(job),
  ];
  return { faults, warnings, schedule: timing.schedule };
}

/** Only a step of a workflow run can wait for an approval, so any other trigger would bypass it. */
function checkApproval(job: Job): readonly ValidationError[] {
  if (job.approveWithinMs === null) return [];
  const value = shortDuration(job.approveWithinMs);
  if (job.approveWithinMs < 1_000)
    return [validationError('approve_within', value, 'a duration of at least 1s', 'is too short')];
  if (!triggersOf(job).isScheduled && !hasEventTriggers(job)) return [];
  const allowed = 'a job with after, and without a schedule, webhook or NATS trigger';
  return [validationError('approve_within', value, allowed, 'requires that only parent jobs start the job')];
}

/** Rejects masked secrets. They come from a job exported with a viewer token, and would overwrite the real secrets. */
function checkMaskedSecrets({ executorConfig, env, processors, webhookSecret }: Job): ValidationError[] {
  const message = 'is a masked secret, not the real value';
  return Object.entries({ executor_config: executorConfig, env, processors, webhook_secret: webhookSecret })
    .flatMap(([field, value]) => maskedSecrets(field, value))
    .map((path) => validationError(path, MASK, `the secret, or \${secret:NAME} for one that is stored`, message));
}

const NAME = 'lower-case letters of any alphabet, digits, _ and -; at most 255 bytes';

function checkNames(job: Job): ValidationError[] {
  const faults: ValidationError[] = [];
  if (!isJobName(job.name)) {
    faults.push(validationError('name', job.name, NAME, job.name === '' ? 'is missing' : 'is not a job name'));
  }
  const field = parentField(job);
  if (job.after !== null && job.parentJob !== '')
    faults.push(
      validationError(
        field,
        job.after,
        `${job.parentJob} in the list, and no parent_job`,
        'cannot be used together with parent_job',
      ),
    );
  for (const parent of triggersOf(job).parents) {
    if (!isJobName(parent)) faults.push(validationError(field, parent, NAME, 'is not a job name'));
    else if (parent === job.name)
      faults.push(validationError(field, parent, 'the name of another job', 'a job cannot be its own parent'));
  }
  return faults;
}

/** Rejects fields that conflict with each other or that the cluster cannot honour. */
function checkPolicies(job: Job): ValidationError[] {
  const { executor, startWithinMs, catchUp, catchUpWithinMs, onLost, retry, memoryBytes } = job;
  const faults: ValidationError[] = [];
  if (startWithinMs !== null && startWithinMs < START_WITHIN_MS_MIN)
    faults.push(
      validationError('start_within', shortDuration(startWithinMs), 'a duration of at least 1s', 'is too short'),
    );
  if (catchUpWithinMs !== null && catchUp !== 'all') {
    faults.push(
      validationError(
        'catch_up_within',
        shortDuration(catchUpWithinMs),
        'none, or catch_up: all',
        `cannot be used together with catch_up: ${catchUp}`,
      ),
    );
  }
  // Defaults are already filled in, so assume that the user set `retry.on` only if it differs from the default.
  const setsOutcomes = retry !== null && retry.on.join() !== DEFAULT_RETRY.on.join();
  if (onLost === 'retry' && setsOutcomes && !retry.on.includes('lost')) {
    faults.push(
      validationError('retry.on', retry.on, 'a list with lost, or on_lost: fail', 'contradicts on_lost: retry'),
    );
  }
  if (memoryBytes !== null && kindOf(executor)?.hasMemoryLimit === false) {
    faults.push(
      validationError('memory', formatSize(memoryBytes), 'none', `the ${executor} executor has no process of its own`),
    );
  }
  return faults;
}

function checkTagValues({ conditions }: ParsedTags): ValidationError[] {
  return Object.entries(conditions).flatMap(([tag, value]) => validateSelector(tag, value) ?? []);
}

function checkExecutor(job: Job, { executors, programs }: JobCheckContext): OptionCheck {
  const config = configWithFields({ ...job, env: null });
  if (executors.includes(job.executor)) return checkOptions(job.executor, config, programs?.get(job.executor));
  const message = job.executor === '' ? 'either a command or an executor is required' : 'is not a known executor';
  return { faults: [validationError('executor', job.executor, executors.join(', '), message)], warnings: [] };
}

function placementWarnings(
  job: Job,
  { conditions, count }: ParsedTags,
  schedule: Schedule | null,
  { nodes, awaitsWorkers }: JobCheckContext,
): string[] {
  if (nodes === null) return [];
  const wanted = Object.entries(conditions);
  const matching = nodes.filter((node) => matchesTags(node, conditions));
  const eligible = matching.filter((node) => hasExecutor(node, job));
  if (eligible.length === 0) {
    const fate = describeWithoutNode(job, schedule);
    if (job.executor === 'worker' && wanted.length === 0)
      return awaitsWorkers ? [] : [`no worker is connected for this job: ${fate}`];
    const tagged = wanted.length === 0 ? 'has slots' : `matches the tags ${shown(wanted)}`;
    const able = `${wanted.length === 0 ? '' : `${tagged} and `}has the executor ${job.executor}`;
    const requirement = matching.length === 0 ? tagged : `${able}${describeRequirements(job.executor)}`;
    return [`no live node ${requirement}: ${fate}`];
  }
  const isCapped = count !== null && count > 1 && job.targets === 1;
  return isCapped ? [`runs on one node, although its tags ask for ${count}: remove targets`] : [];
}

/** Describes what happens while no node can run the job: manual runs are rejected, and other runs wait. */
function describeWithoutNode(job: Job, schedule: Schedule | null): string {
  const hasNextTime = schedule?.type === 'cron' || schedule?.type === 'every';
  const wait = `wait until one comes${hasNextTime ? ', but a scheduled run is missed at the next scheduled time' : ''}`;
  const fate = job.startWithinMs === null ? wait : 'are missed unless one comes within start_within';
  if (job.executor === 'worker' || (job.delayMs ?? 0) > 0) return `runs ${fate}`;
  return `manual runs are refused${isManualOnly(job) ? ' until one comes' : `; other runs ${fate}`}`;
}

const SHOWN_MAX = 200;

function shown(tags: readonly (readonly [string, string])[]): string {
  const text = tags.map(([key, value]) => `${key}=${value}`).join(', ');
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
}

function validationError(field: string, value: unknown, allowed: string, message: string): ValidationError {
  return { field, value, allowed, message };
}

interface OptionCheck {
  readonly faults: readonly ValidationError[];
  readonly warnings: readonly string[];
}

/** Validates a job's `executor_config` with the same parser that its executor uses. */
export function checkOptions(executor: string, config: ExecutorConfig, program?: ExecutorKind): OptionCheck {
  const read = program === undefined ? readOptions(executor, config) : readByTable(executor, program, config);
  if (read.type === 'faults') {
    // An option that refers to a secret can only be validated on the node.
    const isKnown = ({ field }: ValidationError): boolean => {
      const option = field.slice('executor_config.'.length);
      return (
        secretNames(executor, Object.hasOwn(config, option) ? { [option]: config[option] ?? null } : {}).length === 0
      );
    };
    return { faults: read.faults.filter(isKnown), warnings: [] };
  }
  return { faults: [], warnings: read.warnings };
}

/** A job triggered by its parents has no scheduled times, so a time-of-day deadline would have no date. */
export function checkDeadlines(job: Job): readonly ValidationError[] {
  const { mustSucceedBy } = job;
  if (triggersOf(job).isScheduled || typeof mustSucceedBy !== 'string') return [];
  const allowed = 'a duration after each success of its parent, such as 1h';
  return [
    { field: 'must_succeed_by', value: mustSucceedBy, allowed, message: 'is a time of day, and the job has a parent' },
  ];
}

export function recipientWarnings({ notify, ownerEmail }: Job): readonly string[] {
  const hasNoRecipient = notify !== null && notify.on !== undefined && notify.to === undefined && ownerEmail === '';
  return hasNoRecipient ? ['notify has no recipient: set owner_email, or notify.to'] : [];
}
