/** Restricts the change feed to a token's scope. */
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import { type Changes, hasNoChanges, joinChanges, NOTHING_CHANGED } from '../../scheduler/storage/changes.ts';
import type { Backend } from '../backend.ts';
import type { ChangeListener } from '../state/change-feed.ts';
import { coversJob } from './scope.ts';
import type { ScopeGuard } from './scope-guard.ts';

/** Filters one batch of changes at a time; changes that arrive meanwhile form the next batch. */
export function listenInScope({ unscoped, limits }: ScopeGuard, listener: ChangeListener): () => void {
  let pending = NOTHING_CHANGED;
  let index = 0;
  let [isOver, isNotifying] = [false, false];
  const notify = async (): Promise<void> => {
    isNotifying = true;
    while (!isOver && !hasNoChanges(pending)) {
      const changes = pending;
      pending = NOTHING_CHANGED;
      const own: Changes = { ...changes, jobs: await ownChanges(unscoped, limits, changes.jobs) };
      if (!isOver && !hasNoChanges(own)) listener(own, index);
    }
    isNotifying = false;
  };
  const end = unscoped.listen((changes, shownIndex) => {
    pending = joinChanges(pending, changes);
    index = shownIndex;
    if (!isNotifying) void notify();
  });
  return () => {
    isOver = true;
    end();
  };
}

async function ownChanges(unscoped: Backend, limits: TokenLimits, jobs: Changes['jobs']): Promise<Changes['jobs']> {
  if (jobs === 'all') return jobs;
  const found = await Promise.all(jobs.map((name) => unscoped.jobs.get(name).catch(() => undefined)));
  // A deleted job's scope is unknown, so make the client reload everything.
  if (found.includes(undefined)) return 'all';
  return found.flatMap((one) => (one !== undefined && coversJob(limits, one.job.job) ? [one.job.job.name] : []));
}
