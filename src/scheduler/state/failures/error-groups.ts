/** Counts a job's kept failures by error, so that listing the groups reads one row however many failures there are. */

import type { Feature } from '../../../base/features.ts';
import { hashKey } from '../../../jobs/ids.ts';
import { causePattern, errorPattern, type FailureCause, failureCause } from '../../../jobs/runs/failure-cause.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { lastExecutions } from '../history/large-run.ts';
import type { ErrorGroup } from '../model/failure-rows.ts';
import { hasFeature } from '../model/feature-level.ts';
import { executionView, type RowSource, runView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { ExecutionRow } from '../model/rows.ts';
import type { RunRow } from '../model/run-row.ts';

/** With this many groups, a new error is grouped without its line of output, which may differ for every run. */
const DETAILED_GROUPS_MAX = 80;
/** With this many groups, new errors share one more. */
export const GROUPS_MAX = 100;
export const OTHER_ERRORS = 'other errors';
const ID_LENGTH = 8;

type Source = Pick<RowSource, 'get'> & Partial<Pick<State, 'meta'>>;

export function causeOfFailure(source: Source, run: RunRow, readsTraces = true): FailureCause {
  const readsLogs = isEnabled(source, 'structured-errors');
  return failureCause(runView(run), lastExecutions(source, run, 1)[0], { readsTraces, readsLogs });
}

/** The error of a run's last attempt, and the ID of the group to which that error belongs. */
export function errorGroupOf(source: Source, run: RunRow): Readonly<Record<'group' | 'pattern' | 'error', string>> {
  const cause = causeOfFailure(source, run);
  const pattern = causePattern(cause, isEnabled(source, 'new-errors'));
  return { group: hashKey(pattern).slice(0, ID_LENGTH), pattern, error: cause.error };
}

export function groupOfAttempt(state: State, run: RunRow, attempt: ExecutionRow): string {
  const readsLogs = hasFeature(state, 'structured-errors');
  const cause = failureCause({ state: 'running', reason: '' }, executionView(run, attempt), { readsLogs });
  return hashKey(causePattern(cause, true)).slice(0, ID_LENGTH);
}

function isEnabled(source: Source, feature: Feature): boolean {
  const meta = source.meta ?? source.get(keys.meta);
  return meta !== undefined && hasFeature({ meta }, feature);
}

/** Counts a failed run in its group, and returns the group's id. */
export function joinGroup({ state, loggedMs }: ApplyContext, uid: string, run: RunRow): string {
  const groups = groupsOf(state, uid);
  const cause = causeOfFailure(state, run, hasFeature(state, 'exception-groups'));
  const isRefined = hasFeature(state, 'new-errors');
  const ifAllowed = (pattern: string, max: number): string | undefined =>
    groups.length < max || groups.some(({ error }) => error === pattern) ? pattern : undefined;
  const error =
    ifAllowed(causePattern(cause, isRefined), DETAILED_GROUPS_MAX) ??
    ifAllowed(errorPattern(cause.ending, isRefined), GROUPS_MAX) ??
    OTHER_ERRORS;
  const known = groups.find((group) => group.error === error);
  const { id = hashKey(error).slice(0, ID_LENGTH), count = 0, firstMs = loggedMs } = known ?? {};
  const others = groups.filter((group) => group !== known);
  storeGroups(state, uid, [...others, { id, error, count: count + 1, firstMs, lastMs: loggedMs }]);
  return id;
}

export function leaveGroup(state: State, uid: string, id: string): void {
  const groups = groupsOf(state, uid).map((group) => (group.id === id ? { ...group, count: group.count - 1 } : group));
  storeGroups(
    state,
    uid,
    groups.filter(({ count }) => count > 0),
  );
}

export function groupsOf(source: Pick<RowSource, 'get'>, uid: string): readonly ErrorGroup[] {
  return source.get(keys.errors(uid))?.groups ?? [];
}

function storeGroups(state: State, uid: string, groups: readonly ErrorGroup[]): void {
  if (groups.length === 0) state.delete(keys.errors(uid));
  else state.put(keys.errors(uid), { type: 'errors', groups });
}
