import { pluralize } from '../../base/text/pluralize.ts';
import { describeRepair, isClaimed, type Work } from '../../jobs/runs/work-state.ts';

export function repeatWarnings(subject: string, work: Work | undefined): readonly string[] {
  if (work === undefined) return [];
  if (isClaimed(work)) return [`${subject} is already ${describeRepair(work)}, so its work runs twice`];
  return [`${subject} is already superseded by ${work.run}, and runs again`];
}

/** For a retry that starts nothing, because each run is retried only once. */
export function stillOwedWarnings(work: Work | undefined): readonly string[] {
  if (work?.state !== 'owed' || work.run === undefined) return [];
  return [`no run was started, and the earlier retry did not succeed; to try again: carillon run retry ${work.run}`];
}

export function skipWarnings(count: number, noun = 'run'): readonly string[] {
  return count === 0 ? [] : [`skipped ${pluralize(count, noun)} that another repair has taken over`];
}
