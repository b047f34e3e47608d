/** Saves and deletes the calendars and limits of a plan. Those that changed since it was made are left untouched. */
import { CodedError } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { isRequestError } from '../../../client/client.ts';
import type { ResourceKind } from '../../../jobs/resources.ts';
import { type Document, definedFields, type Session, withoutWarnings } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';
import { allJobs, type Definition, type ResourceChange, storedResources, usersOf } from './resource-plan.ts';

/** Yields each change with its error, or with undefined once it has been made. */
export async function* applyResources(
  session: Session,
  changes: readonly ResourceChange[],
): AsyncIterable<readonly [ResourceChange, CodedError | undefined]> {
  const stored = new Map<ResourceKind, ReadonlyMap<string, Definition>>();
  for (const { kind } of changes) if (!stored.has(kind)) stored.set(kind, await storedResources(session, kind));
  // Servers delete a limit even if jobs refer to it, and such a job may be newer than the plan.
  const jobs = changes.some(({ kind, after }) => kind === 'limit' && after === null) ? await allJobs(session) : [];
  for (const change of changes) {
    const { kind, name } = change;
    try {
      const current = stored.get(kind)?.get(name) ?? null;
      if (!isSameJson(current, change.after)) await applyChange(withoutWarnings(session), change, current, jobs);
      yield [change, undefined];
    } catch (error) {
      if (!(error instanceof CodedError && isRequestError(error))) throw error;
      yield [change, new CodedError(error.code, `${kind} ${name}: ${error.message}`, { cause: error })];
    }
  }
}

function applyChange(
  ask: Ask,
  change: ResourceChange,
  current: Definition | null,
  jobs: readonly Document[],
): Promise<unknown> {
  const { kind, name, before, after } = change;
  if (!isSameJson(current, before))
    throw new CodedError(
      'changed',
      'it has changed since the plan was made, and was left as it is; plan and apply again',
    );
  if (after === null) {
    const [user] = usersOf(change, jobs);
    if (user !== undefined) throw new CodedError('conflict', `it was not removed, because job ${user} uses it`);
    return ask({ operation: `${kind}-delete`, name });
  }
  if ('closed' in after)
    return ask({ operation: 'calendar-put', name, body: JSON.stringify({ closed: after.closed }) });
  const none = before !== null && 'rate' in before ? 'none' : undefined;
  return ask({
    operation: 'limit-set',
    name,
    query: definedFields({ units: String(after.units), rate: after.rate ?? none }),
  });
}
