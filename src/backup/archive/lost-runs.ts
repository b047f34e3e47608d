/**
 * Decides in one replay which runs several jobs have lost.
 *
 * A job has lost a run if a deletion or a purge removed it, and nothing has taken over its work since. The candidates are
 * the runs in one snapshot:
 *
 *   deleted job   just before the deletion, or at `--as-of`
 *   live job      just before the first purge after `--as-of`; only the runs that this purge selected
 *
 * A deleted job counts as live up to the latest state from which it has been restored.
 *
 * The log after the snapshot then shows each candidate's fate (`run-fates.ts`).
 */
import type { Entry } from '../../raft/model/raft-protocol.ts';
import { idIndex } from '../../scheduler/state/cluster/id-index.ts';
import { findStatus, jobNamed } from '../../scheduler/state/core/apply-context.ts';
import type { State } from '../../scheduler/state/core/state.ts';
import type { Command } from '../../scheduler/state/model/command.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import { restoreSourceOf } from '../../scheduler/state/model/job-restore.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import type { QueuePurge } from '../../scheduler/state/model/status-row.ts';
import type { DeletedJob } from './before-deletion.ts';
import { basesFor, type Replayed, type ReplayOptions, type ReplayTarget, replayAvailable } from './replay.ts';
import { RunFates } from './run-fates.ts';
import type { Span } from './span.ts';

export interface WantedJob extends DeletedJob {
  /** The latest deletion of this name that the cluster remembers. */
  readonly deletedMs?: number | undefined;
  /** The live job has a finished or unfinished restore. */
  readonly hasRestore?: boolean;
  /** The live job's completed restores. */
  readonly restoredStates?: readonly RestoredState[];
}

interface RestoredState {
  /** The deleted job; see `restoreSourceOf`. */
  readonly origin: string;
  readonly index: number;
  /** As in `RestoreRuns`. */
  readonly hasLatestPayloads: boolean;
}

export interface Loss {
  /** The snapshot, as an ordinary backup. */
  readonly file: string;
  /** The next entry deletes or purges the job. */
  readonly reachesDeletion: boolean;
  readonly purge?: Pick<QueuePurge, 'index' | 'only' | 'runType'>;
  readonly nextPurgeIndex?: number;
  /** As in `RestoreRuns`. */
  readonly knownRetries?: number | undefined;
  readonly fates?: RunFates;
}

export interface LossSearch {
  readonly jobs: readonly WantedJob[];
  readonly asOf: ReplayTarget | undefined;
  readonly until: ReplayTarget;
  /** Writes the state to a backup file, and returns its path. */
  readonly save: (replayed: Replayed) => Promise<string>;
}

/** Replays from the base backup before `asOf`, or before `until`. Jobs without a loss in that period are omitted. */
export async function findLosses(
  span: Span,
  search: LossSearch,
  options: ReplayOptions,
): Promise<{ readonly losses: ReadonlyMap<string, Loss>; readonly end: Replayed }> {
  const watches = search.jobs.map((job) => new LossWatch(job, search.asOf === undefined));
  const { untilMs = Infinity, untilIndex = Infinity } = search.asOf ?? { untilIndex: 0 };
  let hasStarted = false;
  const end = await replayAvailable({ ...span, bases: basesFor(span, search.asOf ?? search.until) }, search.until, {
    ...options,
    async beforeEntry(replayed, entry, command) {
      hasStarted ||= entry.index > untilIndex || Math.max(command?.nowMs ?? 0, replayed.state.meta.loggedMs) > untilMs;
      if (hasStarted)
        for (const watch of watches) await watch.before(replayed.state, entry, command, () => search.save(replayed));
    },
    onEvents(_index, events) {
      for (const watch of watches) watch.after(events);
    },
  });
  return { losses: new Map(watches.flatMap(({ job, loss }) => (loss ? [[job.name, loss] as const] : []))), end };
}

class LossWatch {
  readonly job: WantedJob;
  loss: Loss | undefined;
  /** Inspects the entry that `before` has seen, once it is applied. Only that shows whether it was refused. */
  after: (events: readonly StateEvent[]) => void = () => {};
  readonly #awaitsDeletion: boolean;
  /** The job at `--as-of`; null if there was none. */
  #row: JobRow | null | undefined;
  /** Its purges up to this entry can be undone; 0 if the job itself must be restored. */
  #liveUntilIndex = 0;

  constructor(job: WantedJob, awaitsDeletion: boolean) {
    this.job = job;
    this.#awaitsDeletion = awaitsDeletion;
  }

  async before(state: State, entry: Entry, command: Command | null, save: () => Promise<string>): Promise<void> {
    const { name, deletedMs = 0 } = this.job;
    const deletes = (event: StateEvent): boolean => event.type === 'job-deleted' && event.name === name;
    this.after = () => {};
    if (this.#awaitsDeletion) {
      if (command?.type !== 'delete-job' || command.name !== name) return;
      if (Math.max(command.nowMs, state.meta.loggedMs) < deletedMs) return;
      const file = await save();
      this.after = (events) => {
        if (events.some(deletes)) this.loss = { file, reachesDeletion: true };
      };
      return;
    }
    if (this.#row === undefined) this.#row = this.#selectJob(state);
    const row = this.#row;
    const isLive = this.#liveUntilIndex > 0;
    const isPurge = entry.index <= this.#liveUntilIndex && command?.type === 'purge-queue' && command.name === name;
    if (row === null || (isLive && !isPurge && this.loss === undefined)) return;
    const fates = this.loss?.fates ?? new RunFates(row, state.meta.loggedMs, this.job.liveUid);
    const file = this.loss?.file ?? (await save());
    const noteFates = fates.watch(state, entry, command);
    this.after = (events) => {
      const purge = isPurge ? findStatus(state, row.uid)?.purge : undefined;
      if (!isLive) this.loss ??= { file, fates, reachesDeletion: events.some(deletes) };
      else if (
        purge?.index === idIndex(state.meta) &&
        (purge.runs + purge.cancelled > 0 || (purge.runType && purge.cursor))
      )
        this.loss = this.loss
          ? { nextPurgeIndex: entry.index, ...this.loss }
          : { file, fates, purge, reachesDeletion: true };
      noteFates(events);
    };
  }

  /** Returns the job at `--as-of`, and records until when it counts as live. */
  #selectJob(state: State): JobRow | null {
    const { name, liveUid, restoredStates = [] } = this.job;
    const row = jobNamed(state, name);
    if (row === undefined) return null;
    const later = restoredStates.filter(
      ({ origin, index }) => origin === restoreSourceOf(row) && index > state.meta.appliedIndex,
    );
    this.#liveUntilIndex = row.uid === liveUid ? Infinity : Math.max(0, ...later.map(({ index }) => index));
    return row;
  }
}
