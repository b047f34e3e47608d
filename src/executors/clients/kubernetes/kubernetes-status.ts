/** Kubernetes object types, and pure functions that derive from them how a Job ended or why it is not starting. */
import type { ReasonCode } from '../../../jobs/execution.ts';

export interface Named {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly deletionTimestamp?: string;
  };
}

export interface List<Item> {
  readonly metadata?: { readonly resourceVersion?: string };
  readonly items: readonly Item[];
}

export interface Job extends Named {
  readonly spec: {
    readonly template: {
      readonly spec: {
        readonly containers: readonly { readonly name: string; readonly terminationMessagePolicy?: string }[];
      };
    };
  };
  readonly status?: { readonly conditions?: readonly Condition[] };
}

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
  readonly lastTransitionTime?: string;
}

export interface Pod extends Named {
  readonly status?: {
    readonly phase?: string;
    readonly reason?: string;
    readonly message?: string;
    readonly conditions?: readonly Condition[];
    readonly initContainerStatuses?: readonly Container[];
    readonly containerStatuses?: readonly Container[];
  };
}

export interface Container {
  readonly name: string;
  readonly state?: {
    readonly waiting?: { readonly reason?: string; readonly message?: string };
    readonly running?: object;
    readonly terminated?: { readonly exitCode: number; readonly reason?: string; readonly message?: string };
  };
}

export interface JobEnd {
  readonly outcome: 'succeeded' | 'failed' | 'lost';
  readonly reason: string;
  readonly reasonCode?: ReasonCode;
  readonly exitCode: number | null;
  /** The pod and container that determined the outcome, if known. */
  readonly pod?: string;
  readonly container?: string;
}

const SUCCEEDED: JobEnd = { outcome: 'succeeded', reason: '', exitCode: 0 };
const DELETED: JobEnd = { outcome: 'lost', reason: 'its Job was deleted before it ended', exitCode: null };

/** Returns undefined while the Job is active. With `isGone`, `job` is its last known state. */
export function endOf(job: Job | undefined, pods: readonly Pod[], isGone: boolean): JobEnd | undefined {
  if (job === undefined) return isGone ? DELETED : undefined;
  // A Job that met its success criteria has done its work.
  if (conditionOf(job, 'Complete') ?? (isGone && conditionOf(job, 'SuccessCriteriaMet'))) return SUCCEEDED;
  const failure = conditionOf(job, 'Failed') ?? (isGone ? conditionOf(job, 'FailureTarget') : undefined);
  const { deletionTimestamp: deletedAt } = job.metadata;
  // Deletion makes pods fail, so it takes precedence over a later failure.
  const isDeletedFirst = deletedAt !== undefined && deletedAt <= (failure?.lastTransitionTime ?? '');
  if (isDeletedFirst) return DELETED;
  if (failure !== undefined) return failureOf(failure, pods);
  return isGone ? DELETED : undefined;
}

function conditionOf({ status }: Job | Pod, type: string): Condition | undefined {
  return status?.conditions?.find((condition) => condition.type === type && condition.status === 'True');
}

/** The reasons that Kubernetes gives when a container exits by itself. */
const EXIT_REASONS = new Set(['', 'Error', 'Completed']);

function failureOf({ message = 'the Job has failed' }: Condition, pods: readonly Pod[]): JobEnd {
  const ends = pods.map(podFailure).filter((end) => end !== undefined);
  return ends.at(-1) ?? { outcome: 'failed', reason: message, exitCode: null };
}

function podFailure(pod: Pod): JobEnd | undefined {
  const { reason = '', message = '', initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const failed = [...initContainerStatuses, ...containerStatuses].find(({ state }) => state?.terminated?.exitCode);
  const { exitCode = null, reason: why = '', message: detail } = failed?.state?.terminated ?? {};
  const disruption = conditionOf(pod, 'DisruptionTarget');
  const location = { pod: pod.metadata.name, ...(failed === undefined ? {} : { container: failed.name }) };
  const end = (summary: string): JobEnd => ({ outcome: 'failed', reason: summary, exitCode, ...location });
  if (why === 'OOMKilled') return { ...end('memory limit'), reasonCode: 'memory-limit' };
  if (reason !== '') return end(formatReason(reason, message));
  if (disruption !== undefined) return end(formatReason(disruption.reason, disruption.message));
  if (exitCode === null) return undefined;
  if (EXIT_REASONS.has(why)) return { ...end(`exit status ${exitCode}`), reasonCode: 'exit-status' };
  return end(formatReason(why, detail));
}

export interface Obstacle {
  readonly text: string;
  /** True if waiting will not remove the obstacle, as with an invalid image name. */
  readonly isPermanent: boolean;
  /** The pod is scheduled but the work cannot start, which usually requires changing the job. */
  readonly isInPod: boolean;
}

const STARTUP_REASONS = new Set(['', 'ContainerCreating', 'PodInitializing']);
const PERMANENT_REASONS = /^(InvalidImageName|ErrImageNeverPull)$/;
/** Kubernetes keeps retrying and a registry may be down temporarily, so only these messages count as permanent. */
const PERMANENT_MESSAGES = /not ?found|n't find|manifest unknown|not exist|denied|unauthorized|non-root|run as root/i;

/** Returns what is blocking the Job according to its status, or undefined if nothing is. */
export function obstacleOf(job: Job | undefined, pods: readonly Pod[]): Obstacle | undefined {
  if (job === undefined) return undefined;
  const outside = (text: string): Obstacle => ({ text, isPermanent: false, isInPod: false });
  if (conditionOf(job, 'Suspended') !== undefined) return outside('the Job is suspended');
  const pod = pods.find(
    ({ metadata, status }) => metadata.deletionTimestamp === undefined && isActivePhase(status?.phase),
  );
  const { initContainerStatuses: first = [], containerStatuses = [], conditions = [] } = pod?.status ?? {};
  const placed = conditions.find(({ type }) => type === 'PodScheduled');
  if (placed?.status === 'False') return outside(formatReason(placed.reason, placed.message));
  const blocked = [...first, ...containerStatuses].find(
    ({ state }) => !STARTUP_REASONS.has(state?.waiting?.reason ?? ''),
  );
  if (blocked === undefined) return undefined;
  const { reason = '', message = '' } = blocked.state?.waiting ?? {};
  const text = `container ${blocked.name}: ${formatReason(reason, message)}`;
  // Sidecars may wait while the work continues, and restarts are governed by the manifest.
  const isSidecar = !first.includes(blocked) && blocked.name !== mainContainerOf(job);
  if (isSidecar || reason === 'CrashLoopBackOff') return outside(text);
  return { text, isPermanent: PERMANENT_REASONS.test(reason) || PERMANENT_MESSAGES.test(message), isInPod: true };
}

export function hasStarted({ state }: Container): boolean {
  return state?.running !== undefined || state?.terminated !== undefined;
}

export function mainContainerOf({ spec }: Job): string {
  return spec.template.spec.containers[0]?.name ?? '';
}

/** Returns the main container's termination message, unless Kubernetes may have copied it from the log. */
export function reportOf(job: Job | undefined, pods: readonly Pod[]): string {
  const [work] = job?.spec.template.spec.containers ?? [];
  if (work === undefined || work.terminationMessagePolicy === 'FallbackToLogsOnError') return '';
  const ends = pods.flatMap(({ status }) => status?.containerStatuses?.filter(({ name }) => name === work.name) ?? []);
  return ends.at(-1)?.state?.terminated?.message ?? '';
}

export function isActivePhase(phase = 'Pending'): boolean {
  return phase !== 'Succeeded' && phase !== 'Failed';
}

/** Reasons are stored in the replicated state, so keep them short. */
const REASON_LENGTH_MAX = 300;

export function formatReason(reason = '', message = ''): string {
  const summary = [reason, message.trim()].filter(Boolean).join(': ');
  return summary.length > REASON_LENGTH_MAX ? `${summary.slice(0, REASON_LENGTH_MAX)}…` : summary;
}
