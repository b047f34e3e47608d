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
 * The log after the snapshot then shows each candidate's fate. One that succeeded, or was retried, discarded or restored,
 * is `settled` and does not return. One that may have run is `uncertain`, and returns as missed, so it starts only on request.
 */
import { partsOfRun } from '../../jobs/ids.ts';
import type { Entry } from '../../raft/model/raft-protocol.ts';
import { idIndex } from '../../scheduler/state/cluster/id-index.ts';
import { findStatus, jobNamed } from '../../scheduler/state/core/apply-context.ts';
import type { State } from '../../scheduler/state/core/state.ts';
import type { Command } from '../../scheduler/state/model/command.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import { restoreSourceOf } from '../../scheduler/state/model/job-restore.ts';
import { findAttempt, findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { QueuePurge } from '../../scheduler/state/model/status-row.ts';
import type { DeletedJob } from './before-deletion.ts';
import { basesFor, type Replayed, type ReplayOptions, type ReplayTarget, replayAvailable } from './replay.ts';
import type { Span } from './span.ts';

export interface WantedJob extends DeletedJob {
  /** The latest deletion of this name that the cluster remembers. */
  readonly deletedMs?: number | undefined;
  /** The live job has a finished or unfinished restore. */
  readonly hasRestore?: boolean;
  /** The live job's completed restores: the deleted job (see `restoreSourceOf`), and the log index of its state. */
  readonly restoredStates?: readonly { readonly origin: string; readonly index: number }[];
}

export interface Loss {
  /** The snapshot, as an ordinary backup. */
  readonly file: string;
  /** The next entry deletes or purges the job. */
  readonly reachesDeletion: boolean;
  readonly purge?: Pick<QueuePurge, 'index' | 'only'>;
  readonly nextPurgeIndex?: number;
  /** As in `RestoreRuns`. */
  readonly knownRetries?: number | undefined;
  /** By run ID. It has only runs of the snapshot. */
  readonly fates?: ReadonlyMap<string, Fate>;
}

type Fate = 'settled' | 'uncertain';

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

/** The commands that can pass a run's work to another run. They all contain its ID. */
const TAKEOVERS: ReadonlySet<Command['type']> = new Set(['settle-failures', 'act-on-runs', 'run-job', 'restore-runs']);

class LossWatch {
  readonly job: WantedJob;
  loss: Loss | undefined;
  /** Inspects the entry that `before` has seen, once it is applied. Only that shows whether it was refused. */
  after: (events: readonly StateEvent[]) => void = () => {};
  readonly #awaitsDeletion: boolean;
  readonly #fates = new Map<string, Fate>();
  /** The job at `--as-of`; empty if there was none. */
  #uid: string | undefined;
  /** Its purges up to this entry can be undone; 0 if the job itself must be restored. */
  #liveUntilIndex = 0;
  #snapshotMs = 0;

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
    this.#uid ??= this.#selectJob(state);
    const [uid, fates] = [this.#uid, this.#fates];
    const isLive = this.#liveUntilIndex > 0;
    const isPurge = entry.index <= this.#liveUntilIndex && command?.type === 'purge-queue' && command.name === name;
    if (uid === '' || (isLive && !isPurge && this.loss === undefined)) return;
    if (this.loss === undefined) this.#snapshotMs = state.meta.loggedMs;
    const file = this.loss?.file ?? (await save());
    const noteTakeovers = this.#watchTakeovers(state, entry, command);
    this.after = (events) => {
      const purge = isPurge ? findStatus(state, uid)?.purge : undefined;
      if (!isLive) this.loss ??= { file, fates, reachesDeletion: events.some(deletes) };
      else if (purge?.index === idIndex(state.meta) && purge.runs > 0)
        this.loss = this.loss
          ? { nextPurgeIndex: entry.index, ...this.loss }
          : { file, fates, purge, reachesDeletion: true };
      if (!events.some((event) => event.type === 'answered' && event.result.type === 'refused')) noteTakeovers();
      for (const event of events) this.#noteProgress(state, event);
    };
  }

  /** Returns the uid of the job at `--as-of`, and records until when it counts as live. */
  #selectJob(state: State): string {
    const { name, liveUid, restoredStates = [] } = this.job;
    const row = jobNamed(state, name);
    if (row === undefined) return '';
    const later = restoredStates.filter(
      ({ origin, index }) => origin === restoreSourceOf(row) && index > state.meta.appliedIndex,
    );
    this.#liveUntilIndex = row.uid === liveUid ? Infinity : Math.max(0, ...later.map(({ index }) => index));
    return row.uid;
  }

  #watchTakeovers(state: State, { data }: Entry, command: Command | null): () => void {
    if (command === null || !TAKEOVERS.has(command.type)) return () => {};
    const isRestore = command.type === 'restore-runs';
    // A request can be repeated even after retention has dropped its run.
    const again = command.type === 'run-job' ? command.request.again : undefined;
    const ids = isRestore
      ? command.runs.flatMap(({ original }) => original ?? [])
      : (
          Buffer.from(data)
            .toString()
            .match(new RegExp(`${this.#uid}-\\w+`, 'g')) ?? []
        ).filter((id) => id === again || this.#isCandidate(state, id));
    return () => {
      for (const id of ids) {
        const run = findRun(state, id);
        if (isRestore || run?.retriedAs || run?.supersededBy || run?.isDiscarded) this.#fates.set(id, 'settled');
        else if (run === undefined || command.type === 'run-job') this.#markUncertain(id);
      }
    };
  }

  #noteProgress(state: State, event: StateEvent): void {
    if (event.type === 'assigned' && event.execution.startsWith(`${this.#uid}-`)) {
      const id = findAttempt(state, event.execution)?.run.id;
      if (id !== undefined && this.#isCandidate(state, id)) this.#markUncertain(id);
    } else if (event.type === 'run-ended' && event.state === 'succeeded') {
      if (this.#fates.has(event.run) || this.#isCandidate(state, event.run)) this.#fates.set(event.run, 'settled');
    }
  }

  #isCandidate(state: State, id: string): boolean {
    return partsOfRun(id)[0] === this.#uid && (findRun(state, id)?.createdMs ?? Infinity) <= this.#snapshotMs;
  }

  #markUncertain(id: string): void {
    if (!this.#fates.has(id)) this.#fates.set(id, 'uncertain');
  }
}
