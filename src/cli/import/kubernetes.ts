/** Converts the scheduling and retry settings of Kubernetes CronJobs. `kubernetes-task.ts` converts the pod. */
import { documentOf, type Imported, type ImportedJob, type JobFields, type Note } from '../../jobs/import/import.ts';
import { NameAllocator } from '../../jobs/import/job-names.ts';
import { type TaskExecutor, taskBy } from './kubernetes-task.ts';
import { type Fields, fieldsIn, type Manifest, numberIn } from './manifests.ts';

export interface KubernetesOptions {
  readonly executor: TaskExecutor;
  /** The controller's time zone, used for schedules that set none. */
  readonly zone: string;
  readonly tags?: Readonly<Record<string, string>> | undefined;
}

export function importCronJobs(manifests: readonly Manifest[], options: KubernetesOptions): Imported {
  const names = new NameAllocator();
  const jobs: ImportedJob[] = [];
  const notes: Note[] = [];
  for (const manifest of manifests) {
    const { kind } = manifest.fields;
    if (kind === 'CronJob') {
      const read = readCronJob(manifest, options, names);
      if ('document' in read) jobs.push(read);
      else notes.push(read);
    } else notes.push({ place: manifest.line, text: `${String(kind ?? 'a document without kind')} is not a CronJob` });
  }
  return { jobs, notes };
}

function readCronJob(
  { line, comment, fields }: Manifest,
  options: KubernetesOptions,
  names: NameAllocator,
): ImportedJob | Note {
  const { name, namespace, labels } = fieldsIn(fields, 'metadata');
  if (text(name) === '') return { place: line, text: 'the CronJob has no name', isLeftOut: true };
  const spec = fieldsIn(fields, 'spec');
  const job = fieldsIn(spec, 'jobTemplate', 'spec');
  const task = taskBy(options.executor, fieldsIn(spec, 'jobTemplate'), text(namespace));
  if (typeof task === 'string') return { place: line, text: `CronJob ${String(name)}: ${task}`, isLeftOut: true };
  const notes = [
    ...task.notes,
    ...podPolicyNotes(job, options.executor),
    ...(spec['suspend'] === true ? [SUSPENDED] : []),
  ];
  const deadlineSeconds = numberIn(spec, 'startingDeadlineSeconds');
  const wanted = String(name).replaceAll('.', '-');
  const own = names.has(wanted) && namespace !== undefined ? `${String(namespace)}-${wanted}` : wanted;
  const schedule = String(spec['schedule'] ?? '');
  const document: JobFields = {
    name: names.take(own),
    schedule,
    timezone: /^(?:CRON_)?TZ=|^@every/.test(schedule) ? undefined : (spec['timeZone'] ?? options.zone),
    disabled: spec['suspend'] === true ? true : undefined,
    concurrency: concurrencyOf(spec['concurrencyPolicy'], deadlineSeconds, notes),
    ...deadlineFields(deadlineSeconds, notes),
    ...retryFields(job, notes),
    grace: graceOf(job),
    keep_runs: keptRuns(spec),
    metadata: labels,
    ...task.fields,
    tags: options.tags,
    targets: 1,
  };
  return { place: line, document: documentOf(document), comment, notes };
}

const SUSPENDED =
  'suspend: the job is disabled; unlike in Kubernetes, enabling it does not start a time that it missed';

/** Under `Forbid`, Kubernetes starts an overlapped time once the earlier Job has ended, unless its deadline has passed. */
function concurrencyOf(policy: unknown, deadlineSeconds: number | undefined, notes: string[]): string | undefined {
  if (policy !== 'Forbid') return policy === 'Replace' ? 'replace' : undefined;
  if (deadlineSeconds === undefined) return 'queue';
  notes.push(
    `Forbid: Kubernetes starts an overlapped time up to ${deadlineSeconds}s late, but this job skips it: set concurrency: queue to start it however late`,
  );
  return 'forbid';
}

const DEFAULT_GRACE_SECONDS = 30;
const GRACE_SECONDS_MAX = 3_600;

function graceOf(job: Fields): string {
  const seconds = numberIn(fieldsIn(job, 'template', 'spec'), 'terminationGracePeriodSeconds') ?? DEFAULT_GRACE_SECONDS;
  return `${Math.min(seconds, GRACE_SECONDS_MAX)}s`;
}

/** Warns about the fields with which Kubernetes runs or retries single pods of a Job. */
function podPolicyNotes(job: Fields, executor: TaskExecutor): readonly string[] {
  const names = [
    ...['completions', 'parallelism'].filter((name) => (numberIn(job, name) ?? 1) !== 1),
    ...['podFailurePolicy', 'backoffLimitPerIndex'].filter((name) => (job[name] ?? null) !== null),
  ].join(', ');
  if (names === '') return [];
  if (executor !== 'kubernetes')
    return [`${names}: ignored outside Kubernetes, where an attempt runs the command once`];
  if (numberIn(job, 'backoffLimit') === 0) return [];
  return [
    `${names}: after any failure, a retry repeats the whole Job: to retry single pods, replace retries with backoffLimit in the manifest`,
  ];
}

/** A scheduled time that is more overdue than this falls under the job's `catch_up` policy. */
const CATCH_UP_SECONDS = 60;

function deadlineFields(seconds: number | undefined, notes: string[]): Fields {
  if (seconds === undefined) return {};
  if (seconds <= CATCH_UP_SECONDS) return { start_within: `${Math.max(1, seconds)}s`, catch_up: 'none' };
  notes.push(
    `startingDeadlineSeconds: after downtime the latest missed time runs however old it is; set catch_up: none to skip it`,
  );
  return { start_within: `${seconds}s` };
}

/** By default Kubernetes retries six times, with exponential backoff from ten seconds up to six minutes. */
function retryFields(job: Fields, notes: string[]): Fields {
  const seconds = numberIn(job, 'activeDeadlineSeconds');
  const retries = numberIn(job, 'backoffLimit') ?? 6;
  if (seconds !== undefined && retries > 0)
    notes.push(
      `activeDeadlineSeconds covers all attempts together, but timeout applies to each of the ${retries + 1} attempts`,
    );
  // A Job that has exceeded its deadline is not retried.
  const outcomes = seconds === undefined ? {} : { on: ['failed', 'lost'] };
  return {
    ...(retries > 0
      ? { retries, on_lost: 'retry', retry: { delay: '10s', factor: 2, max_delay: '6m', node: 'any', ...outcomes } }
      : {}),
    ...(seconds === undefined ? {} : { timeout: `${seconds}s` }),
  };
}

function keptRuns(spec: Fields): number | undefined {
  const limits = ['successfulJobsHistoryLimit', 'failedJobsHistoryLimit'].flatMap((name) => numberIn(spec, name) ?? []);
  return limits.length === 0 ? undefined : Math.max(1, ...limits);
}

function text(value: unknown): string {
  return typeof value === 'string' ? value : '';
}
