/**
 * Runs with the same concurrency key start in the order in which they were enqueued or became due. The expected order
 * comes from when each run was first written, and from its delay. The product's indexes, timers, run numbers and key
 * rows are not consulted, except for the position that a new row claims after an undo. A run's `line` is its
 * concurrency key, and a turn is one of that key's slots.
 */
import { partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { placementKey } from '../../../src/jobs/runs/run-executor.ts';
import type { Command } from '../../../src/scheduler/state/model/command.ts';
import { hasEnded, type RunRow, waitsOn } from '../../../src/scheduler/state/model/run-row.ts';
import type { Write } from './row-writes.ts';
import { check } from './violation.ts';

/** A run that no node takes for this long may be overtaken by runs for other nodes. */
const OVERTAKEN_MS = 120_000;

interface QueuedRun {
  row: RunRow;
  dueMs: number;
  /** When its delay was set. */
  delayedMs: number | null;
  /** Write sequence numbers: when the run was created, and when it was last released. */
  readonly created: number;
  released: number | null;
}

export class KeyOrderChecks {
  /** The active runs, by job and key, and by ID. */
  readonly #queues = new Map<string, Map<string, QueuedRun>>();
  /** By uid. Runs keep their turns when an edit lowers `key_concurrency`, so its highest value applies. */
  readonly #jobs = new Map<string, { readonly job: Job; readonly turnsMax: number }>();
  #writes = 0;

  /** `jobOf` covers the jobs that came from a backup. */
  applied(
    writes: readonly Write[],
    commands: readonly Command[],
    loggedMs: number,
    jobOf: (uid: string) => Job | undefined,
  ): void {
    const isUndo = commands.some((command) => command.type === 'restore-runs' || 'isAsScheduled' in command);
    for (const { row } of writes) {
      if (row.type === 'job') this.#recordJob(row.uid, row.job);
      if (row.type !== 'run' || row.line === undefined) continue;
      const [uid] = partsOfRun(row.id);
      const job = this.#jobs.get(uid)?.job ?? jobOf(uid);
      if (job !== undefined) this.#recordRun(row, loggedMs, isUndo, job, this.#recordJob(uid, job));
    }
  }

  #recordJob(uid: string, job: Job): number {
    const turnsMax = Math.max(job.keyConcurrency, this.#jobs.get(uid)?.turnsMax ?? 1);
    this.#jobs.set(uid, { job, turnsMax });
    return turnsMax;
  }

  #recordRun(row: RunRow, loggedMs: number, isUndo: boolean, job: Job, turnsMax: number): void {
    const name = `${partsOfRun(row.id)[0]} ${row.line}`;
    const queue = this.#queues.get(name) ?? new Map<string, QueuedRun>();
    this.#queues.set(name, queue);
    if (hasEnded(row)) return void queue.delete(row.id);
    // The order of runs from a backup is unknown.
    if (!queue.has(row.id) && row.createdMs !== loggedMs) return;
    this.#writes += 1;
    // An undo returns a run to its former position, which only the new row records.
    const dueMs = isUndo ? Math.min(loggedMs, row.linedUpMs ?? loggedMs) : loggedMs;
    const run = queue.get(row.id) ?? { row, dueMs, created: this.#writes, delayedMs: null, released: null };
    queue.set(row.id, Object.assign(run, { row }));
    if (row.phase === 'delayed') Object.assign(run, { dueMs: row.beginsMs, delayedMs: loggedMs });
    if (row.phase === 'delayed' || waitsOn(row, 'key')) run.released = null;
    else if (run.released === null) {
      run.released = this.#writes;
      checkReleaseOrder(run, [...queue.values()], job, loggedMs);
    }
    if (row.phase === 'running') checkStart(run, [...queue.values()], row.line === '' ? 1 : turnsMax);
  }
}

/** No earlier run is left behind, unless it needs other nodes and its key has been stuck for two minutes. */
function checkReleaseOrder(run: QueuedRun, queue: readonly QueuedRun[], job: Job, loggedMs: number): void {
  const overtakenRuns = queue.filter((other) => other.released === null && isEarlier(other, run));
  const isStuck = queue.some(({ row, dueMs }) => row.wait?.isBehind === true && dueMs + OVERTAKEN_MS <= loggedMs);
  for (const { row } of overtakenRuns)
    check(
      isStuck && placementKey(row.change, job) !== placementKey(run.row.change, job),
      () => `${run.row.id} with key '${row.line}' was released before ${row.id}, which was due earlier`,
    );
}

/** Checks that enough earlier runs have finished to respect the key's concurrency limit. */
function checkStart({ row, released }: QueuedRun, queue: readonly QueuedRun[], turnsMax: number): void {
  const ahead = queue.filter((other) => other.released !== null && other.released < (released as number));
  check(
    ahead.length < turnsMax,
    () => `${row.id} of key '${row.line}' starts before the end of ${ahead.map((other) => other.row.id)}`,
  );
}

function isEarlier(candidate: QueuedRun, other: QueuedRun): boolean {
  // A delayed run is released shortly after it is due. Until then it is ordered only against other delayed runs.
  if (candidate.row.phase === 'delayed' && (other.delayedMs === null || candidate.delayedMs === other.dueMs))
    return false;
  return candidate.dueMs === other.dueMs ? candidate.created < other.created : candidate.dueMs < other.dueMs;
}
