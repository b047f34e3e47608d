/** Summarises a run for a notification, reading only a few attempts of a large run. */

import { attributesOf } from '../../../jobs/runs/run-attributes.ts';
import type { State } from '../core/state.ts';
import { isLarge, lastAttemptRows } from '../history/large-run.ts';
import type { RunSummary } from '../model/notification-rows.ts';
import { attemptView, attemptViewsOf } from '../model/reader.ts';
import { attemptOf } from '../model/run-lookup.ts';
import { type RunRow, stateOf } from '../model/run-row.ts';
import type { AttemptView } from '../model/views.ts';

const NODES_MAX = 20;

interface Attempts {
  /** The last attempt of each target. */
  readonly last: readonly AttemptView[];
  readonly all: readonly AttemptView[];
}

export function summarizeRun(state: State, run: RunRow): RunSummary {
  const { id, scheduledAtMs, finishedMs = null } = run;
  const { last, all } = attemptsOf(state, run);
  const decided = decidingAttempt(run, last);
  const starts = all.flatMap(({ startedMs }) => startedMs ?? []);
  return {
    id,
    ...attributesOf(run.options),
    state: stateOf(run),
    scheduledAtMs,
    startedMs: starts.length === 0 ? null : Math.min(...starts),
    finishedMs,
    node: decided?.nodeName ?? '',
    exitCode: decided?.exitCode ?? null,
    output: decided?.outputTail ?? '',
    attempts: decided === undefined ? 0 : countOf(all, decided),
    nodes: [...new Set(all.map(({ nodeName }) => nodeName))].slice(0, NODES_MAX),
    outcome: decided === undefined || decided.finishedMs === null ? null : (decided.state as RunSummary['outcome']),
    signal: decided?.signal ?? null,
    reason: decided?.reason ?? '',
    ...(decided?.reasonCode && { reasonCode: decided.reasonCode }),
  };
}

/** Returns the run's end by its nodes' clocks, since the result may have been committed much later. */
export function endOfRun(state: State, run: RunRow): number {
  return Math.max(...attemptsOf(state, run).all.map(({ finishedMs }) => finishedMs ?? 0));
}

function attemptsOf(state: State, run: RunRow): Attempts {
  if (isLarge(run)) {
    const last = lastAttemptRows(state, run, NODES_MAX);
    const first = attemptOf(state, run, 0, 1);
    return { last, all: first === undefined ? last : [attemptView(run, first), ...last] };
  }
  const all = attemptViewsOf(state, run);
  return { last: all.filter(({ attempt }, position) => all[position + 1]?.attempt !== attempt + 1), all };
}

/** Counts a target's attempts except refused ones. For a large run, falls back to the attempt number. */
function countOf(all: readonly AttemptView[], last: AttemptView): number {
  const position = all.indexOf(last) + 1;
  if (position < last.attempt) return last.attempt;
  return all.slice(position - last.attempt, position).filter(({ state }) => state !== 'refused').length;
}

/** Returns the newest unsuccessful attempt, or the newest attempt if all succeeded. */
function decidingAttempt({ phase }: RunRow, last: readonly AttemptView[]): AttemptView | undefined {
  const bad = last.filter((attempt) => attempt.state !== 'succeeded');
  const candidates = phase === 'succeeded' || bad.length === 0 ? last : bad;
  return candidates.reduce<AttemptView | undefined>(
    (newest, one) => ((one.finishedMs ?? 0) >= (newest?.finishedMs ?? 0) ? one : newest),
    undefined,
  );
}
