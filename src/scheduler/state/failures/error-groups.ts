/** Counts a job's kept failures by error and type, so that listing the groups reads one row however many failures there are. */

import { hashKey } from '../../../jobs/ids.ts';
import { causePattern, errorPattern, type FailureCause, failureCause } from '../../../jobs/runs/failure-cause.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { lastExecutions } from '../history/large-run.ts';
import type { ErrorGroup } from '../model/failure-rows.ts';
import { executionView, type RowSource, runView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { ExecutionRow } from '../model/rows.ts';
import type { RunRow } from '../model/run-row.ts';

/** With this many groups, a new error is grouped without its line of output, which may differ for every run. */
const DETAILED_GROUPS_MAX = 80;
/** With this many groups, new errors share one more, whatever their type. */
export const GROUPS_MAX = 100;
export const OTHER_ERRORS = 'other errors';
const ID_LENGTH = 8;

type Source = Pick<RowSource, 'get'>;

export function causeOfFailure(source: Source, run: RunRow): FailureCause {
  return failureCause(runView(run), lastExecutions(source, run, 1)[0]);
}

export interface GroupedError {
  /** The ID of the run's group, which depends on its error and its type. */
  readonly group: string;
  /** Depends only on the error, so that an outage that hits all types is one cause. Equals `group` without a type. */
  readonly errorId: string;
  readonly pattern: string;
  readonly error: string;
}

/** The error of a run's last attempt, and the group to which that error belongs. */
export function errorGroupOf(source: Source, run: RunRow): GroupedError {
  const cause = causeOfFailure(source, run);
  const pattern = causePattern(cause);
  const [errorId, type] = [groupIdOf(pattern), run.options?.type];
  return { group: type === undefined ? errorId : groupIdOf(pattern, type), errorId, pattern, error: cause.error };
}

export function groupIdOf(pattern: string, type?: string): string {
  return hashKey(type === undefined ? pattern : `${type}\n${pattern}`).slice(0, ID_LENGTH);
}

/** Ignores the run's type, like `errorId`. */
export function groupOfAttempt(run: RunRow, attempt: ExecutionRow): string {
  const cause = failureCause({ state: 'running', reason: '' }, executionView(run, attempt));
  return groupIdOf(causePattern(cause));
}

/** Counts a failed run in its group, and returns the group's id. */
export function joinGroup({ state, loggedMs }: ApplyContext, uid: string, run: RunRow): string {
  const groups = groupsOf(state, uid);
  const cause = causeOfFailure(state, run);
  const ifAllowed = (error: string, max: number): Pick<ErrorGroup, 'error' | 'type'> | undefined => {
    const type = run.options?.type;
    const isAllowed = groups.length < max || groups.some((group) => group.error === error && group.type === type);
    return isAllowed ? { error, ...(type !== undefined && { type }) } : undefined;
  };
  const own = ifAllowed(causePattern(cause), DETAILED_GROUPS_MAX) ??
    ifAllowed(errorPattern(cause.ending), GROUPS_MAX) ?? { error: OTHER_ERRORS };
  const known = groups.find(({ error, type }) => error === own.error && type === own.type);
  const { id = groupIdOf(own.error, own.type), count = 0, firstMs = loggedMs } = known ?? {};
  const others = groups.filter((group) => group !== known);
  storeGroups(state, uid, [...others, { id, ...own, count: count + 1, firstMs, lastMs: loggedMs }]);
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

export function groupsOf(source: Source, uid: string): readonly ErrorGroup[] {
  return source.get(keys.errors(uid))?.groups ?? [];
}

function storeGroups(state: State, uid: string, groups: readonly ErrorGroup[]): void {
  if (groups.length === 0) state.delete(keys.errors(uid));
  else state.put(keys.errors(uid), { type: 'errors', groups });
}
