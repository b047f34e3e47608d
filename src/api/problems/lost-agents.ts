/** Finds the lost agents that jobs need. */
import { pause } from '../../base/system-clock.ts';
import type { Job } from '../../jobs/job.ts';
import { isCandidate, parseTags, wantedTargets } from '../../jobs/placement/placement.ts';
import { EMPTY_META } from '../../scheduler/state/core/state.ts';
import { isExpectedAgent } from '../../scheduler/state/model/expected-agents.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../scheduler/state/model/rows.ts';
import type { DiskReader } from '../state/disk-reader.ts';

type PlacedJob = Pick<Job, 'name' | 'disabled' | 'tags' | 'targets' | 'executor'>;

/** The cluster's nodes, without workers. */
export interface Fleet {
  /** Sorted by name. */
  readonly lost: readonly NodeRow[];
  readonly working: readonly NodeRow[];
  readonly defaultTargets: number | 'all';
}

/** A job costs one step, and a new node selector one step per node. */
const STEPS_PER_TURN = 5_000;

export async function readFleet(reader: DiskReader): Promise<Fleet> {
  const open: NodeRow[] = [];
  const closed: NodeRow[] = [];
  await reader.each('node', (row) => {
    if (row.via === undefined) (row.isOpen ? open : closed).push(row);
  });
  const present = new Set(open.map(({ name }) => name));
  const lost = closed.filter((row) => !present.has(row.name) && isExpectedAgent(reader, row));
  return {
    lost: lost.sort((left, right) => (left.name < right.name ? -1 : 1)),
    working: open.filter(({ isDrained }) => !isDrained),
    defaultTargets: (reader.get(keys.meta) ?? EMPTY_META).settings.defaultTargets,
  };
}

/** The names of the lost agents without which the job runs on fewer nodes than it should. */
export function lostAgentsOf({ lost, working, defaultTargets }: Fleet, job: PlacedJob): readonly string[] {
  const names = lost.filter((row) => isCandidate(row, job)).map(({ name }) => name);
  const tags = parseTags(job.tags);
  if (names.length === 0 || job.disabled || tags.type === 'fault') return [];
  const wanted = wantedTargets(tags.count, job.targets, defaultTargets);
  return wanted === 'all' || working.filter((row) => isCandidate(row, job)).length < wanted ? names : [];
}

/** The lost agent without which the job cannot run at all. */
export function blockingAgentOf(fleet: Fleet, job: PlacedJob): string | undefined {
  return lostAgentsOf(fleet, { ...job, targets: 1 })[0];
}

export async function neededAgents(fleet: Fleet, jobs: Iterable<PlacedJob>): Promise<readonly string[]> {
  const [needed, selectors] = [new Set<string>(), new Set<string>()];
  let steps = 0;
  for (const job of jobs) {
    if (needed.size === fleet.lost.length) break;
    if (++steps >= STEPS_PER_TURN) {
      steps = 0;
      await pause();
    }
    const selector = JSON.stringify([job.tags, job.targets, job.executor, job.disabled]);
    if (selectors.has(selector)) continue;
    selectors.add(selector);
    steps += fleet.lost.length + fleet.working.length;
    for (const name of lostAgentsOf(fleet, job)) needed.add(name);
  }
  return [...needed];
}
