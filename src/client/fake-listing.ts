/** How selectors see the runs of a `FakeCluster`: their phases, their order and their documents. */
import { INLINE_RESULT_BYTES_MAX } from '../executors/result-limits.ts';
import type { RunPhase } from '../jobs/run.ts';
import { attributesOf } from '../jobs/runs/run-attributes.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import type { EnqueueOptions } from './options.ts';
import type { HandlerOutcome } from './run-handler.ts';

export interface SelectableRun {
  readonly id: string;
  readonly queue: string;
  readonly payload: unknown;
  readonly options: EnqueueOptions;
  readonly state: 'pending' | 'running' | 'succeeded' | 'failed' | 'cancelled';
  readonly outcomes: readonly HandlerOutcome[];
  readonly enqueuedAt: Date;
  readonly history: RunHistory;
}

export interface RunHistory {
  /** The end of its delay or snooze, or else its creation. */
  dueMs: number;
  /** Its own, or that of its queue. */
  readonly priority: number;
  startedMs?: number;
  finishedMs?: number;
  retriedAs?: string;
  isDiscarded?: true;
  /** It retries a failure, which is open again if it is cancelled. */
  isRepair?: boolean;
}

const PREVIEW_LENGTH = 200;
const OUTPUT_LENGTH = 4 * 1024;

export function newHistory(options: EnqueueOptions, job: EnqueueOptions, nowMs: number): RunHistory {
  const delayMs = parseDuration(String(options.delay ?? job.delay ?? '0s')) ?? 0;
  const dueMs = Math.max(nowMs, options.at === undefined ? nowMs + delayMs : new Date(options.at).getTime() || 0);
  return { dueMs, priority: options.priority ?? job.priority ?? 0 };
}

export function isActive({ state }: SelectableRun): boolean {
  return state === 'pending' || state === 'running';
}

export function phaseOf({ state, outcomes, history }: SelectableRun): RunPhase {
  if (state !== 'pending') return state;
  if (history.dueMs <= Date.now()) return 'waiting';
  return outcomes.length > 0 ? 'retrying' : 'delayed';
}

/** Whether it is an open failure. */
export function isOwed(run: SelectableRun): boolean {
  return !isSettled(run) && (run.state === 'failed' || (run.state === 'cancelled' && run.history.isRepair === true));
}

export function isSettled({ history }: SelectableRun): boolean {
  return (history.retriedAs ?? history.isDiscarded) !== undefined;
}

/** When it finished or, if it is active, when it was created. */
export function timeOf({ history, enqueuedAt }: SelectableRun): number {
  return history.finishedMs ?? enqueuedAt.getTime();
}

export function headerOf({ options }: SelectableRun, name: string): string | undefined {
  return Object.entries(options.headers ?? {}).find(([own]) => own.toLowerCase() === name.toLowerCase())?.[1];
}

/** The runs that wait for an earlier one with their concurrency key. `all` is oldest first. */
export function behindKeys(all: readonly SelectableRun[]): ReadonlySet<SelectableRun> {
  const lined = all.filter((run) => run.options.concurrency_key && isActive(run) && phaseOf(run) !== 'delayed');
  const lines = Map.groupBy(lined, ({ queue, options }) => `${queue} ${options.concurrency_key}`);
  return new Set([...lines.values()].flatMap((line) => line.slice(1)));
}

/** Sorts runs that are oldest first. */
export function inQueueOrder<Run extends SelectableRun>(
  runs: readonly Run[],
  behind: ReadonlySet<SelectableRun>,
): Run[] {
  const inPhases = (...phases: RunPhase[]): Run[] => runs.filter((run) => phases.includes(phaseOf(run)));
  const byDue = (left: Run, right: Run): number => left.history.dueMs - right.history.dueMs;
  const rank = (run: Run): number => (behind.has(run) ? 1 : -run.history.priority);
  return [
    ...inPhases('running'),
    ...inPhases('waiting').sort((left, right) => byJob(left, right) || rank(left) - rank(right) || byDue(left, right)),
    ...inPhases('delayed', 'retrying').sort(byDue),
    ...inPhases('succeeded', 'failed', 'cancelled')
      .reverse()
      .sort((left, right) => timeOf(right) - timeOf(left)),
  ];
}

export function byJob(left: SelectableRun, right: SelectableRun): number {
  return Number(left.queue > right.queue) - Number(left.queue < right.queue);
}

function stateOf(run: SelectableRun, isBehindKey: boolean): string {
  if (run.state !== 'pending') return run.state;
  if (run.outcomes.length > 0) return 'running';
  return isBehindKey || phaseOf(run) === 'delayed' ? 'delayed' : 'pending';
}

/** The fields of a `ListedRun` that do not depend on nodes or schedules. */
export function listedRun(run: SelectableRun, isWhole: boolean, isBehindKey: boolean): object {
  const { id, queue, payload, options, outcomes, enqueuedAt, history } = run;
  const { dueMs, startedMs, finishedMs } = history;
  const phase = phaseOf(run);
  const time = (ms: number | undefined): string | null => (ms === undefined ? null : new Date(ms).toISOString());
  const { error, thrown } = (phase === 'failed' && outcomes.at(-1)) || {};
  return {
    id,
    job: queue,
    ...attributesOf(options),
    cause: 'hand',
    state: stateOf(run, isBehindKey),
    phase,
    reason: phase === 'cancelled' ? 'stopped' : '',
    scheduled_at: null,
    created_at: time(enqueuedAt.getTime()),
    started_at: time(startedMs),
    finished_at: time(finishedMs),
    took_ms: startedMs === undefined || finishedMs === undefined ? null : finishedMs - startedMs,
    waiting_since: phase === 'waiting' ? time(dueMs) : null,
    ...(phase === 'delayed' && { begins_at: time(dueMs) }),
    ...(phase === 'retrying' && { next_try_at: time(dueMs) }),
    key: options.key,
    concurrency_key: options.concurrency_key,
    priority: options.priority,
    retried_as: history.retriedAs,
    discarded: history.isDiscarded,
    nodes: [],
    why: error,
    ...(thrown instanceof Error && { exception: String(thrown), error_line: String(thrown) }),
    payload_preview: JSON.stringify(payload)?.slice(0, PREVIEW_LENGTH),
    ...(isWhole && { payload, headers: options.headers, ...listedOutcome(run) }),
  };
}

function listedOutcome({ state, outcomes }: SelectableRun): object {
  const outcome = outcomes.at(-1);
  if (outcome === undefined || outcome.state !== state) return {};
  const { output, result = null, isResultOmitted } = outcome;
  if (state === 'failed') return output === '' ? {} : { output: output.slice(-OUTPUT_LENGTH) };
  if (isResultOmitted || Buffer.byteLength(JSON.stringify(result)) > INLINE_RESULT_BYTES_MAX)
    return { result_omitted: true };
  return result === null ? {} : { result };
}
