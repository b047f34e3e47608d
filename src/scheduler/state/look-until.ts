/** Sets when to recheck a wait whose node may never return. Other waits simply last until their deadline. */
import { isOnAll } from '../../jobs/placement.ts';
import { type Applying, runRow } from './applying.ts';
import { isAtLevel } from './feature-level.ts';
import { jobOfRun } from './job-of-run.ts';
import type { WaitRow } from './rows.ts';

/** Time allowed for a node's upgrade or reboot. */
export const RESTART_MS = 120_000;

export function lookUntil(
  applying: Applying,
  wait: Pick<WaitRow, 'run' | 'ordinal'>,
  endMs: number,
): Pick<WaitRow, 'untilMs' | 'endMs'> {
  const lookMs = applying.loggedMs + RESTART_MS;
  const mayBeStuck =
    isAtLevel(applying.state, 9) && lookMs < endMs && (isPart(applying, wait) || isInLine(applying, wait));
  return mayBeStuck ? { untilMs: lookMs, endMs } : { untilMs: endMs };
}

/** Whether the wait is one target of an all-nodes run, which would never end if that node stayed away. */
function isPart({ state }: Applying, { run, ordinal }: Pick<WaitRow, 'run' | 'ordinal'>): boolean {
  const job = ordinal === null ? undefined : jobOfRun(state, run);
  return job !== undefined && isOnAll(job, state.meta.settings.defaultTargets);
}

/** Whether the run is in a serial queue, where later runs may need other nodes. */
function isInLine({ state }: Applying, { run, ordinal }: Pick<WaitRow, 'run' | 'ordinal'>): boolean {
  return ordinal === null && runRow(state, run).line !== undefined;
}
