/** Orders a backfill of several jobs so that parents run first, because backfill runs do not wait for them. */
import type { MissedLine } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { isRequestError, pollUntilFinished } from '../../../client/client.ts';
import { parentsIn } from '../../../jobs/dependencies.ts';
import { answerOf, itemsOf, type Session } from '../common/session.ts';
import { queryFor } from './backfill-runs.ts';
import { fetchMissed, type MissedFlags } from './missed-times.ts';

type Requester = Pick<Session, 'ask' | 'note'>;

/**
 * Groups jobs into waves; the jobs of one wave can be backfilled in parallel. A parent's run triggers its children,
 * which may then need no backfill. Jobs still waiting for a parent come last: an earlier wave may trigger that parent.
 */
export function wavesOf(lines: readonly MissedLine[]): readonly (readonly MissedLine[])[] {
  const lacking = lines.filter((line) => line.lacking_parents.length > 0);
  const others = lines.filter((line) => line.lacking_parents.length === 0);
  return [...parentsBeforeChildren(others), ...parentsBeforeChildren(lacking)];
}

function* parentsBeforeChildren(lines: readonly MissedLine[]): Generator<readonly MissedLine[]> {
  for (let left = lines; left.length > 0;) {
    const names = new Set(left.map(({ job }) => job));
    const later = new Set(left.filter(({ parents }) => parents.some((parent) => names.has(parent))));
    // Jobs that changed between two pages of the list can appear to form a cycle.
    if (later.size === left.length) later.clear();
    yield left.filter((line) => !later.has(line));
    left = [...later];
  }
}

/** Waits for upstream runs to finish, then returns the job's dependencies that are still unmet. */
export async function unmetParents(
  session: Requester,
  line: MissedLine,
  flags: MissedFlags,
): Promise<readonly string[]> {
  if (line.lacking_parents.length === 0) return [];
  await waitForAncestors(session, line.lacking_parents, new Set());
  const [now] = await fetchMissed(session, queryFor(line, flags), { limit: '1', consistent: 'true' });
  return now?.lacking_parents ?? [];
}

/** Waits for ancestors first, because each finished run triggers the next. */
async function waitForAncestors(session: Requester, names: readonly string[], seen: Set<string>): Promise<void> {
  for (const name of names) {
    if (seen.has(name)) continue;
    seen.add(name);
    try {
      await waitForAncestors(session, parentsIn(answerOf(await session.ask({ operation: 'get', name }))), seen);
      await waitForChildRun(session, name);
    } catch (error) {
      // Do not wait for this job: it or its run was deleted, or the token cannot access it.
      if (!(error instanceof CodedError && isRequestError(error))) throw error;
    }
  }
}

/** One page of this size is enough, because the server lists active runs first. */
const RUNS_MAX = 100;
/** Stop waiting for a run that is still pending after this long: it could wait for days. */
const PENDING_MS_MAX = 30_000;

/** Waits for the job's newest active run that a parent triggered. */
async function waitForChildRun(session: Requester, name: string): Promise<void> {
  const query = { _end: String(RUNS_MAX), consistent: 'true' };
  const runs = itemsOf(await session.ask({ operation: 'runs', name, query }));
  const open = runs.find(({ cause, state }) => cause === 'parent' && (state === 'pending' || state === 'running'));
  if (open === undefined) return;
  const { id } = open;
  session.note(`waiting for run ${id} of job ${name}, which a parent triggered`);
  while ((await pollUntilFinished(session, id, PENDING_MS_MAX)).run.state === 'running');
}

export function unmetParentsText(name: string, parents: readonly string[]): string {
  const [have, once] = parents.length === 1 ? ['has', 'once it has'] : ['have', 'once they have'];
  const lack = `${parents.join(' and ')} ${have} not finished as the job requires (after)`;
  return `job ${name} is skipped because ${lack}: repeat the command ${once}, or backfill the job by name`;
}
