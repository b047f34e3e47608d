/** Reads attempts, and their output from this server, another server, or the node that runs them. */

import type { ActorRef } from '../../actors/actor.ts';
import { askPromise } from '../../actors/ask.ts';
import type { OutputPart, OutputRange } from '../../executors/executor.ts';
import type { OutputMessage, OutputReply } from '../../executors/results/output-actor.ts';
import { singlePage } from '../state/page.ts';
import type { StoredState } from '../state/stored-state.ts';
import { listJobExecutions } from './job-runs.ts';
import { type ExecutionOrder, listBusy, readAttempt } from './list-executions.ts';

export interface OutputSources {
  readonly readOutput: (execution: string) => Uint8Array | undefined;
  /** The output actor, which fetches output from other nodes. Null if there are none. */
  readonly outputs: ActorRef<OutputMessage, OutputReply> | null;
}

export interface OutputSearch {
  /** How long to query other servers; 0 disables the search. */
  readonly forMs: number;
  /** How long to wait for the output to arrive from its node. */
  readonly waitMs: number;
}

/** Grace period on top of an actor's own timeout, in case it never responds. */
export const LATE_MS = 200;
const PART_LATE_MS = 3_000;

export function executionReads({ reader, indexed, ofJob }: StoredState, { readOutput, outputs }: OutputSources) {
  return {
    list: (job: string, order: ExecutionOrder) => ofJob(job, ({ uid }) => listJobExecutions(reader, uid, order)),
    get: (job: string, execution: string) =>
      ofJob(job, () => {
        const view = readAttempt(reader, execution);
        return view?.job === job ? view : undefined;
      }),
    /** Oldest first, as in Dkron. */
    active: () => indexed(async () => singlePage(await listBusy(reader))),
    /** The last `bytesMax` bytes of the stored output, or undefined if it is not found in time. */
    async output(execution: string, bytesMax: number, { forMs, waitMs }: OutputSearch) {
      let bytes = readOutput(execution);
      if (bytes === undefined && outputs !== null && forMs > 0) {
        const outcome = await askPromise(outputs, { type: 'find', execution, waitMs, forMs }, forMs + LATE_MS);
        if (outcome.type === 'answer' && outcome.answer.type === 'output') bytes = outcome.answer.bytes ?? undefined;
      }
      return bytes?.subarray(Math.max(0, bytes.length - bytesMax));
    },
    /** Reads live output from a node. Null if the attempt is not there or the node does not respond. */
    async outputPart(node: string, wanted: OutputRange): Promise<OutputPart | null> {
      if (outputs === null) return null;
      const outcome = await askPromise(outputs, { type: 'read', node, wanted }, wanted.waitMs + PART_LATE_MS);
      return outcome.type === 'answer' && outcome.answer.type === 'part' ? outcome.answer.part : null;
    },
  };
}
