/** Counts a job's kept failures by error and type, so that listing the groups reads one row however many failures there are. */

import { definedFields } from '../../../base/defined-fields.ts';
import { hashKey } from '../../../jobs/ids.ts';
import { ERROR_LENGTH_MAX, failureEnding } from '../../../jobs/runs/failure-cause.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { decidingAttempt } from '../history/large-run.ts';
import type { ErrorGroup, FailureRow } from '../model/failure-rows.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { AttemptRow } from '../model/rows.ts';
import { hasEnded, type RunRow, reasonOf, stateOf } from '../model/run-row.ts';
import { level17Error } from './level-17-errors.ts';

/** With this many groups, a new error is grouped without its line of output, which may differ for every run. */
const DETAILED_GROUPS_MAX = 80;
/** With this many groups, new errors share one more, whatever their type. */
export const GROUPS_MAX = 100;
export const OTHER_ERRORS = 'other errors';
/** A group counts this many different messages. */
export const MESSAGES_MAX = 10;
const ID_LENGTH = 8;

type Source = Pick<RowSource, 'get'>;
type Outcome = Readonly<Record<'state' | 'reason', string>>;
/** `coarsePattern` omits the line of output. */
type RunError = Readonly<Record<'error' | 'pattern' | 'coarsePattern', string>>;

export interface GroupedError {
  /** The ID of the run's group, which depends on its error and its type. */
  readonly group: string;
  /** Depends only on the error, so that an outage that hits all types is one cause. Equals `group` without a type. */
  readonly errorId: string;
  readonly pattern: string;
  readonly error: string;
}

/** For `apply`: the error of a run's last attempt, and the group to which that error belongs. */
export function recordedGroupOf(state: State, run: RunRow): GroupedError {
  return grouped(run, errorInApply(state, outcomeOf(run), decidingAttempt(state, run)));
}

/** For readers: like `recordedGroupOf`, but it finds the error of an attempt from before level 18 in its output. */
export function errorGroupOf(source: Source, run: RunRow): GroupedError {
  const [outcome, attempt] = [outcomeOf(run), decidingAttempt(source, run)];
  if (attempt?.fingerprint !== undefined) return grouped(run, recordedError(outcome, attempt));
  const derived = grouped(run, level17Error(outcome, attempt));
  const meta = hasEnded(run) ? undefined : source.get(keys.meta);
  if (meta === undefined || !hasFeature({ meta }, 'recorded-errors')) return derived;
  // `apply` selects retrying runs by their group, so a list must show the same one.
  const { group, pattern } = grouped(run, recordedError(outcome, attempt));
  return { ...derived, group, pattern };
}

/** Ignores the run's type, like `errorId`. */
export function groupOfAttempt(state: State, attempt: AttemptRow): string {
  return groupIdOf(errorInApply(state, { state: 'running', reason: '' }, attempt).pattern);
}

export function groupIdOf(pattern: string, type?: string): string {
  return hashKey(type === undefined ? pattern : `${type}\n${pattern}`).slice(0, ID_LENGTH);
}

function errorInApply(state: State, outcome: Outcome, attempt: AttemptRow | undefined): RunError {
  return hasFeature(state, 'recorded-errors') ? recordedError(outcome, attempt) : level17Error(outcome, attempt);
}

/** Without a fingerprint, as for a missed run or a snoozed attempt, the ending is the error. */
function recordedError(outcome: Outcome, attempt: AttemptRow | undefined): RunError {
  const ending = failureEnding(outcome, attempt).slice(0, ERROR_LENGTH_MAX);
  const { error = ending, fingerprint: pattern = ending } = outcome.state === 'missed' ? {} : (attempt ?? {});
  return { error, pattern, coarsePattern: pattern.startsWith(ending) ? ending : pattern };
}

function outcomeOf(run: RunRow): Outcome {
  return { state: stateOf(run), reason: reasonOf(run) };
}

function grouped({ options }: RunRow, { error, pattern }: RunError): GroupedError {
  const [errorId, type] = [groupIdOf(pattern), options?.type];
  return { group: type === undefined ? errorId : groupIdOf(pattern, type), errorId, pattern, error };
}

type Membership = Pick<FailureRow, 'group' | 'message'>;

/** Counts a failed run in its group. */
export function joinGroup({ state, loggedMs }: ApplyContext, uid: string, run: RunRow): Membership {
  const groups = groupsOf(state, uid);
  const { error: text, pattern, coarsePattern } = errorInApply(state, outcomeOf(run), decidingAttempt(state, run));
  const ifAllowed = (error: string, max: number): Pick<ErrorGroup, 'error' | 'type'> | undefined => {
    const type = run.options?.type;
    const isAllowed = groups.length < max || groups.some((group) => group.error === error && group.type === type);
    return isAllowed ? { error, ...(type !== undefined && { type }) } : undefined;
  };
  const own = ifAllowed(pattern, DETAILED_GROUPS_MAX) ??
    ifAllowed(coarsePattern, GROUPS_MAX) ?? { error: OTHER_ERRORS };
  const known = groups.find(({ error, type }) => error === own.error && type === own.type);
  const { id = groupIdOf(own.error, own.type), count = 0, firstMs = loggedMs } = known ?? {};
  const { message, messages } = hasFeature(state, 'recorded-errors') ? countMessage(known?.messages, text) : {};
  const joined = { id, ...own, count: count + 1, firstMs, lastMs: loggedMs, ...definedFields({ messages }) };
  storeGroups(state, uid, [...groups.filter((group) => group !== known), joined]);
  return { group: id, ...definedFields({ message }) };
}

/** Returns a group's `messages` with one more run, and the key of that run's `error` if there is room for it. */
export function countMessage(
  messages: ErrorGroup['messages'] = {},
  error: string,
): Pick<FailureRow, 'message'> & Required<Pick<ErrorGroup, 'messages'>> {
  const message = groupIdOf(error);
  const count = messages[message] ?? 0;
  if (count === 0 && Object.keys(messages).length >= MESSAGES_MAX) return { messages };
  return { message, messages: { ...messages, [message]: count + 1 } };
}

export function leaveGroup(state: State, uid: string, { group: id, message }: Membership): void {
  const left = (group: ErrorGroup): ErrorGroup => {
    if (message === undefined) return { ...group, count: group.count - 1 };
    const { [message]: count = 0, ...others } = group.messages ?? {};
    return { ...group, count: group.count - 1, messages: count > 1 ? { ...others, [message]: count - 1 } : others };
  };
  const groups = groupsOf(state, uid).map((group) => (group.id === id ? left(group) : group));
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
