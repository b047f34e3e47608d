/** Reads runs and batches. */

import type { ActorRef } from '../../actors/actor.ts';
import { askPromise } from '../../actors/ask.ts';
import type { Clock } from '../../base/clock.ts';
import type { CallsAnswer, CallsMessage, WaitAnswer } from '../../calls/calls-message.ts';
import { parseRunId, partsOfRun } from '../../jobs/ids.ts';
import type { LiveNode } from '../../jobs/job-check.ts';
import type { StoredPayload } from '../../jobs/run.ts';
import { unpackPayload } from '../../jobs/runs/stored-payload.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { EMPTY_META } from '../../scheduler/state/core/state.ts';
import { entryOf, payloadParts } from '../../scheduler/state/events/payload-store.ts';
import type { Checkpoint } from '../../scheduler/state/model/checkpoint-rows.ts';
import type { FinishedRun } from '../../scheduler/state/model/intent.ts';
import { finishedRun, type StateSource } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { checkpointOf, findUndeletedRun } from '../../scheduler/state/model/run-lookup.ts';
import type { JobView, RunView } from '../../scheduler/state/model/views.ts';
import type { Page } from '../state/page.ts';
import type { Indexed, StoredState } from '../state/stored-state.ts';
import { type BatchRange, readBatch } from './batch-results.ts';
import { LATE_MS } from './execution-reads.ts';
import { jobOfExpiredRun, listJobRuns, mayHaveDroppedRuns, nextTryMs, type RunsWanted } from './job-runs.ts';
import { listNewestRuns, listRuns, type RunFilter, type RunsPage } from './list-runs.ts';
import { countOmitted } from './omitted-runs.ts';
import { withRepair } from './repair-view.ts';
import { readBlocker } from './run-blocker.ts';
import type { WaitingRuns } from './waiting-runs.ts';

export interface FoundRun extends FinishedRun, Indexed {
  /** Between attempts, the earliest time of the retry. */
  readonly nextTryMs?: number | null;
  /** Absent for a run on several nodes, which may have one for each. */
  readonly checkpoint?: Checkpoint | undefined;
}

interface RunSources {
  readonly calls: ActorRef<CallsMessage, CallsAnswer>;
  readonly schedules: Schedules;
  readonly clock: Clock;
  readonly waiting: WaitingRuns;
  readonly liveNodes: () => readonly LiveNode[] | null;
}

export function runReads(state: StoredState, { calls, schedules, clock, waiting, liveNodes }: RunSources) {
  const { reader, jobIndex, stored, ofJob } = state;
  const awaitRun = async (run: string, waitMs: number): Promise<WaitAnswer | undefined> => {
    const outcome = await askPromise(calls, { type: 'await-run', run, waitMs }, waitMs + LATE_MS);
    return outcome.type === 'failed' ? undefined : (outcome.answer as WaitAnswer);
  };
  return {
    async get(run: string): Promise<FoundRun | undefined> {
      const index = await stored();
      const parts = parseRunId(run);
      const row = parts && findUndeletedRun(reader, run);
      const found = parts && row && finishedRun(reader, parts.uid, row);
      // A deleted job's runs are removed gradually, so they may outlive it.
      if (row === undefined || found === undefined || found.job === null) return undefined;
      return {
        ...found,
        checkpoint: row.targets > 1 ? undefined : checkpointOf(reader, row, 0),
        run: await waiting.withRun(withRepair(reader, row)),
        nextTryMs: await nextTryMs(reader, found.run),
        index,
      };
    },
    /** Waits for the run to finish, even if it is pruned at once. Undefined if it is unknown or the wait times out. */
    async untilEnded(run: string, waitMs: number): Promise<(FoundRun & { readonly job: JobView }) | undefined> {
      const uid = parseRunId(run)?.uid;
      if (uid === undefined) return undefined;
      let answer = await awaitRun(run, waitMs);
      if (answer?.finished === null) {
        // The run may be in an entry that this server has yet to apply. A deleted job's run would never end.
        await stored();
        if (reader.get(keys.job(uid)) !== undefined) answer = await awaitRun(run, waitMs);
      }
      return answer?.finished?.job ? { ...answer.finished, job: answer.finished.job, index: answer.index } : undefined;
    },
    ofJob: (job: string, wanted: RunsWanted) =>
      ofJob(job, async ({ uid }): Promise<Page<RunView>> => {
        const page = await listJobRuns(reader, uid, wanted);
        const items: RunView[] = [];
        for (const run of page.items) items.push(await waiting.withRun(withRepair(reader, run)));
        return { ...page, items };
      }),
    /** Runs across jobs. Undefined if the filter names an unknown job. */
    async list(filter: RunFilter): Promise<(RunsPage & Indexed) | undefined> {
      const index = await stored();
      const page = filter.isByJob
        ? await listNewestRuns(reader, await jobIndex.entries(index), filter)
        : await listRuns(reader, filter);
      if (page === undefined) return undefined;
      const items = page.items.map(async (item) => ({ ...item, run: await waiting.withRun(item.run) }));
      return { ...page, items: await Promise.all(items), omitted: await countOmitted(state, filter, index), index };
    },
    batch: (id: string, range?: BatchRange) => stored().then(() => readBatch(reader, id, range)),
    /** What keeps a run that has just been read from starting, or from its next attempt; null if it is not waiting. */
    blocker(run: string) {
      const meta = state.meta() ?? EMPTY_META;
      const source: StateSource = { get: (key) => reader.get(key), pauses: meta.pauses ?? [], meta };
      return readBlocker(source, run, { schedules, nodes: liveNodes(), nowMs: Math.max(clock.now(), meta.loggedMs) });
    },
    /** The JSON text of the large or gathered payload of a run that has just been read; undefined if it was deleted. */
    storedPayload(run: string, { id, count }: StoredPayload): string | undefined {
      const read = (): string | undefined => {
        const parts = payloadParts(reader, partsOfRun(run)[0], id);
        return parts.length === 0 ? undefined : unpackPayload(parts, count !== undefined);
      };
      try {
        return read();
      } catch {
        // Another thread writes the state, and may have deleted or extended the payload between two parts.
        return read();
      }
    },
    /** For a run that was not found: the name of its job, if retention has probably removed the run. */
    jobOfExpired: async (run: string) => jobOfExpiredRun(reader, run),
    /** How many parts of a payload or an upload the job has. Undefined if the job does not exist. */
    payloadParts: (job: string, id: string) =>
      ofJob(job, ({ uid }) => ({ count: entryOf(reader, uid, id)?.parts ?? 0 })),
    mayHaveDropped: async (uid: string, sinceMs: number | null) => mayHaveDroppedRuns(reader, uid, sinceMs),
  };
}
