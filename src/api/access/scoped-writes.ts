/**
 * Authorizes writes by a token that is restricted to some jobs (its scope). A job must be in scope both before and
 * after a change, so that it cannot be moved between teams.
 */
import { type CodedError, unreachable } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { isSameJson } from '../../base/json/same-json.ts';
import { parseAttemptId } from '../../jobs/ids.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import { envOfRun, withRunOverrides } from '../../jobs/runs/payload-options.ts';
import { secretsOfCaller, secretsOfJob } from '../../jobs/secrets/referenced-secrets.ts';
import { consumedSubjects, triggersOf } from '../../jobs/triggers.ts';
import { asWrittenVariables, readInputs } from '../../jobs/values/inputs.ts';
import { readVariables } from '../../jobs/values/variables.ts';
import { hasScope } from '../../scheduler/state/core/writes.ts';
import type { DesiredJob, Intent, JobResult } from '../../scheduler/state/model/intent.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { Backend } from '../backend.ts';
import type { JobScopeFields } from '../state/job-filters.ts';
import type { JobToRun } from '../state/readable-state.ts';
import { coversJob, coversLabel, coversLimit, coversNode, coversSecret, foreignSubject, mayRunAs } from './scope.ts';
import { processorRefusal } from './scoped-processors.ts';

interface ScopeCheck {
  readonly backend: Backend;
  readonly limits: TokenLimits;
  /** `what` is the target, such as `job x`. `why` replaces the default description of the scope. */
  readonly refuse: (what: string, why?: string) => CodedError;
}

const SCOPE_LENGTH = 32;

export async function authorizeIntent(
  check: ScopeCheck,
  intent: Exclude<Intent, { type: 'put-jobs' }>,
): Promise<Intent> {
  const { backend, limits, refuse } = check;
  if (hasScope(intent, 'cluster')) throw refuse('cluster-wide resources');
  if (hasScope(intent, 'job')) {
    await ownJob(check, intent.name);
    return intent;
  }
  switch (intent.type) {
    case 'put-job':
      return { ...intent, ...(await authorizePut(check, intent)) };
    case 'delete-job':
    case 'toggle-job': {
      const stored = await ownJob(check, intent.name);
      return stored === undefined ? intent : { expectedIndex: stored.modifiedIndex, ...intent };
    }
    case 'run-job': {
      const stored = checkedJob(backend, intent) ?? (await ownJob(check, intent.name));
      const { change: overrides } = intent;
      if (stored === undefined) return intent;
      authorizeRun(check, stored.job, overrides);
      if (overrides === undefined || !changesCode(stored.job, overrides)) return intent;
      // Tag the command with a hash of the token's allowed secrets and nodes. If another caller later updates the run
      // through its deduplication key, this command must not gain that caller's secrets or nodes.
      const scope = sha256Hex(JSON.stringify([limits.secrets, limits.nodes])).slice(0, SCOPE_LENGTH);
      return { ...intent, change: { ...overrides, scope } };
    }
    case 'run-jobs': {
      const stored = checkedJob(backend, intent) ?? (await ownJob(check, intent.name));
      if (stored !== undefined)
        for (const { change: overrides } of intent.events ?? intent.runs) authorizeRun(check, stored.job, overrides);
      const next = intent.followUp && (await ownJob(check, intent.followUp.name));
      if (next !== undefined) authorizeRun(check, next.job, intent.followUp?.change);
      return intent;
    }
    case 'put-schedules': {
      const stored = await ownJob(check, intent.name);
      if (limits.maxWaiting !== undefined)
        throw refuse(`the schedules of job ${intent.name}`, 'their runs would bypass its max_waiting');
      if (stored !== undefined)
        for (const { change: overrides } of intent.schedules) authorizeRun(check, stored.job, overrides);
      return intent;
    }
    case 'act-on-runs':
    case 'settle-failures': {
      if (intent.type === 'act-on-runs' && intent.runs.length === 0) return intent;
      const stored = await ownJob(check, intent.name);
      if (stored === undefined || (intent.action !== 'retry' && intent.action !== 'replay')) return intent;
      const found = await Promise.all(intent.runs.map((run) => backend.runs.get(run)));
      for (const one of found) authorizeRun(check, stored.job, one?.run.change);
      if (intent.type === 'settle-failures' && intent.edit !== undefined) authorizeRun(check, stored.job, intent.edit);
      return intent;
    }
    case 'stop-run':
      // Throws if the run is out of scope.
      await check.backend.runs.get(intent.run);
      return intent;
    case 'save-checkpoint': {
      const run = parseAttemptId(intent.execution)?.run ?? '';
      // Throws if the run is out of scope. This server may not have seen it yet.
      if ((await backend.runs.get(run)) === undefined) await backend.catchUp().then(() => backend.runs.get(run));
      return intent;
    }
    case 'drain-node':
    case 'undrain-node': {
      const { items } = await backend.cluster.members();
      const named = items.filter(({ name, node }) => name === intent.name || node.startsWith(intent.name));
      if (!named.every((node) => coversNode(limits, node))) throw refuse(`node ${intent.name}`);
      return intent;
    }
    case 'set-pause': {
      const { of } = intent;
      if (of.type === 'job') await ownJob(check, of.name);
      else if (of.type === 'all' || !coversLabel(limits, of.label))
        throw refuse(of.type === 'all' ? 'all jobs' : `all jobs with ${of.label.join('=')}`);
      return intent;
    }
    case 'cancel-backfill':
      // Throws if its job is out of scope.
      await backend.backfills.get(intent.backfill);
      return intent;
    case 'resume-backfill': {
      const row = (await backend.backfills.get(intent.backfill))?.row;
      const stored = row && (await ownJob(check, row.job));
      if (stored !== undefined) authorizeRun(check, stored.job, row?.change);
      return intent;
    }
    case 'start-backfill': {
      const stored = await ownJob(check, intent.name);
      if (stored !== undefined) authorizeRun(check, stored.job, intent.change);
      return intent;
    }
    case 'cancel-workflow':
      // Throws if a job that it could affect is out of scope.
      await backend.workflows.affectedBy(intent.workflow, undefined);
      return intent;
    case 'mark-step': {
      const purpose = intent.as === 'approved' || intent.as === 'rejected' ? 'approval' : undefined;
      await backend.workflows.affectedBy(intent.workflow, intent.step, purpose);
      return intent;
    }
    case 'retry-workflow': {
      const { rootRun } = await backend.workflows.affectedBy(intent.workflow, intent.from);
      const run = rootRun === undefined ? undefined : (await backend.runs.get(rootRun))?.run;
      const stored = run && (await ownJob(check, run.job));
      if (stored !== undefined) authorizeRun(check, stored.job, run?.change);
      return intent;
    }
    default:
      return unreachable(intent);
  }
}

/** Returns the version of the job that the intent requires, if it is cached and in scope. It need not be the newest. */
export function checkedJob(scoped: Backend, intent: Intent): JobToRun | undefined {
  if (intent.type !== 'run-job' && intent.type !== 'run-jobs') return undefined;
  const cached = scoped.jobs.cached(intent.name);
  return cached?.modifiedIndex === intent.checkedIndex ? cached : undefined;
}

/** Only the overrides need checking: without them, the job runs as its owners defined it. */
export function authorizeRun(check: ScopeCheck, own: Job, overrides: RunOverrides = {}): void {
  const { limits, refuse } = check;
  const { tags } = overrides;
  const job = tags === undefined ? own : { ...own, tags };
  if (!coversJob(limits, job)) throw refuse(`job ${job.name} on other nodes`);
  requireSecretsInScope(check, job, secretsOfCaller(overrides));
  if (!changesCode(job, overrides)) return;
  if (!mayRunAs(limits, job)) throw refuse(`another command in job ${job.name}`, suWhy(limits));
  // A different command could hold the job's limits for any time.
  requireSharedInScope(check, job, `another command in job ${job.name}, which uses `);
  // A different command could leak the job's secrets.
  requireSecretsInScope(check, job, secretsOfJob(withRunOverrides(job, overrides)));
}

/** Whether the overrides control what runs: a command, or environment variables other than valid job inputs. */
export function changesCode({ executor, inputs }: Job, overrides: RunOverrides): boolean {
  const command = overrides.executorConfig?.['command'];
  const variables = readVariables((overrides.executor ?? executor) === 'shell' ? envOfRun(overrides) : '');
  if (command !== undefined || typeof variables === 'string') return true;
  const valid = asWrittenVariables(inputs, variables, readInputs(inputs, variables, []));
  return Object.entries(variables).some(([name, value]) => valid[name] !== value);
}

/** Authorizes each job separately. Returns the allowed jobs in `left`, and the refusals by index. */
export async function authorizeJobList(check: ScopeCheck, jobs: readonly DesiredJob[]) {
  const wanted = new Map(jobs.map(({ job }) => [job.name, fullJob(job)]));
  const refusals = new Map<number, JobResult>();
  const left: DesiredJob[] = [];
  const names = new Set<string>();
  for (const [index, one] of jobs.entries()) {
    try {
      const own = await authorizePut(check, one, wanted);
      // If a name occurs twice, do not pin the version for the second put: the first put replaces that version.
      left.push(names.has(one.job.name) ? one : own);
      names.add(one.job.name);
    } catch (error) {
      const { code, message } = error as CodedError;
      if (code !== 'forbidden') throw error;
      refusals.set(index, { type: 'refused', code, message });
    }
  }
  return { left, refusals };
}

/** `beside` holds the other jobs of the same list, which may be parents. */
async function authorizePut(
  check: ScopeCheck,
  wanted: DesiredJob,
  beside: ReadonlyMap<string, JobScopeFields> = new Map(),
): Promise<DesiredJob> {
  const { backend, limits, refuse } = check;
  const job = fullJob(wanted.job);
  if (!coversJob(limits, job)) throw refuse(`job ${job.name} as submitted`);
  if (!mayRunAs(limits, job)) throw refuse(`job ${job.name} as submitted`, suWhy(limits));
  requireSecretsInScope(check, job, secretsOfJob(job));
  requireSharedInScope(check, job);
  const stored = await ownJob(check, job.name);
  requireProcessorsInScope(check, job, stored?.job);
  const storedSubjects = stored?.job.natsStream === job.natsStream ? consumedSubjects(stored.job) : [];
  const subject = consumedSubjects(job).find((one) => !storedSubjects.includes(one));
  if (subject !== undefined && limits.subjects === undefined)
    throw refuse(`NATS subject ${subject}`, 'its jobs may subscribe only to subjects granted with --subjects');
  const known = stored === undefined ? [] : triggersOf(stored.job).parents;
  for (const name of triggersOf(job).parents.filter((parent) => !known.includes(parent))) {
    const parent = beside.get(name);
    if (parent !== undefined && !coversJob(limits, parent)) throw refuse(`job ${name} as a parent`);
    // Check the stored parent too, since its own update may be denied.
    await backend.jobs.get(name);
  }
  // Pin the version: a concurrent change could move the job out of scope.
  return { expectedIndex: stored?.modifiedIndex ?? null, ...wanted };
}

/** Throws if the job is out of scope. */
async function ownJob({ backend }: ScopeCheck, name: string): Promise<JobView | undefined> {
  return (await backend.jobs.get(name))?.job;
}

function requireSecretsInScope({ limits, refuse }: ScopeCheck, job: Job, named: readonly string[]): void {
  const foreign = named.find((name) => !coversSecret(limits, name));
  if (foreign === undefined) return;
  const { secrets = [] } = limits;
  const why = secrets.length === 0 ? 'its jobs may not use secrets' : `its jobs may name ${secrets.join(', ')}`;
  throw refuse(`secret ${foreign} in job ${job.name}`, why);
}

/** A processor that the stored job already has may stay as it is. */
function requireProcessorsInScope({ limits, refuse }: ScopeCheck, job: Job, stored: Job | undefined): void {
  for (const [name, options] of Object.entries(job.processors ?? {})) {
    const why = processorRefusal(limits, name, options);
    if (why !== undefined && !isSameJson(options, stored?.processors?.[name]))
      throw refuse(`the ${name} processor in job ${job.name}`, why);
  }
}

/** Checks the concurrency limits and NATS subjects of a job, which teams share. `prefix` starts the error's target. */
function requireSharedInScope({ limits, refuse }: ScopeCheck, job: Job, prefix = ''): void {
  const allowed = (what: string, patterns: readonly string[] = []): string =>
    patterns.length === 0 ? `its jobs may not use ${what}` : `its jobs may use the ${what} ${patterns.join(', ')}`;
  const place = prefix === '' ? ` in job ${job.name}` : '';
  const limit = Object.keys(job.limits ?? {}).find((name) => !coversLimit(limits, name));
  if (limit !== undefined) throw refuse(`${prefix}limit ${limit}${place}`, allowed('limits', limits.limits));
  const subject = foreignSubject(limits, job);
  if (subject !== undefined)
    throw refuse(`${prefix}NATS subject ${subject}${place}`, allowed('subjects', limits.subjects));
}

function suWhy({ su = [] }: TokenLimits): string {
  return su.length === 0 ? 'its jobs may not use su' : `su of its jobs may be ${su.join(', ')} or missing`;
}
