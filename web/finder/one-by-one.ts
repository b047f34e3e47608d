/** A bulk write with one request per run, for the role `runner`, which may cancel only single runs. */

import type { ListedRun } from '../../src/api/runs/schemas.ts';
import type { FoundRuns } from '../../src/api/selection/schemas.ts';
import { isProblem } from '../../src/jobs/run.ts';
import { ApiError, encodeSegment, fetchJson, selection } from '../api/client.ts';
import { settleFailure } from '../queues/failure-actions.ts';
import type { Selector } from './selector.ts';
import type { Mode, Step, Verb } from './verbs.ts';

const RUNS_MAX = 10_000;
const NOTHING: Step = { matched: 0, changed: 0, scanned: 0, skipped: {}, sample: [] };

export async function* oneByOne(verb: Verb, selector: Selector, mode: Mode): AsyncGenerator<Step> {
  const runs: ListedRun[] = [];
  let cursor: string | null = null;
  do {
    const path: string = `/v1/runs/find${selection({ ...selector, order: 'newest', limit: 1_000, cursor })}`;
    const { body } = await fetchJson<FoundRuns>(path);
    const sample = body.items.filter((run) => appliesTo(verb, run, selector));
    if (runs.push(...sample) > RUNS_MAX)
      throw new ApiError(409, `More than ${RUNS_MAX} runs need the role operator. Add a filter.`);
    const newestMs = Math.max(0, ...runs.map((run) => Date.parse(run.finished_at ?? run.created_at)));
    yield {
      ...NOTHING,
      matched: sample.length,
      scanned: body.scanned,
      sample,
      until: new Date(newestMs).toISOString(),
    };
    cursor = body.next;
  } while (cursor !== null);
  if (mode === 'preview') return;
  // Cancelling the oldest run first would start the next one with its key.
  if (verb !== 'cancel') runs.reverse().sort((one, other) => dueMs(one) - dueMs(other));
  for (const run of runs) {
    const refusal = await change(verb, run);
    yield {
      ...NOTHING,
      ...(refusal === undefined ? { changed: 1 } : { skipped: { refused: 1 }, skipped_because: refusal }),
    };
  }
}

function dueMs(run: ListedRun): number {
  return Date.parse(run.next_try_at ?? run.begins_at ?? run.created_at);
}

function appliesTo(verb: Verb, run: ListedRun, { phase }: Selector): boolean {
  if (verb === 'cancel') return run.finished_at === null;
  if (verb === 'now') return run.phase === 'delayed' || run.phase === 'retrying';
  const isWanted =
    isProblem(run.state) ||
    (run.repair?.state === 'owed' && /owed/i.test(phase ?? '')) ||
    (verb === 'retry' && run.state === 'cancelled' && /cancelled/i.test(phase ?? ''));
  const repair = verb === 'retry' ? (run.repair?.run ?? run.repair?.backfill) : undefined;
  return isWanted && (run.retried_as ?? run.discarded ?? repair) === undefined;
}

/** Resolves to the reason if the run was not changed. */
async function change(verb: Verb, { id, job, state }: ListedRun): Promise<string | undefined> {
  try {
    // A cancelled run may not be a kept failure, so it is retried by its own route.
    if (verb === 'cancel' || verb === 'now' || (verb === 'retry' && state === 'cancelled')) {
      await fetchJson(`/v1/runs/${encodeSegment(id)}/${verb === 'cancel' ? 'stop?wait=false' : verb}`, {
        method: 'POST',
      });
      return undefined;
    }
    return (await settleFailure(job, { verb, run: id })) === 0 ? 'it is not a kept failure' : undefined;
  } catch (error) {
    if (error instanceof ApiError && [404, 409].includes(error.status)) return error.message;
    throw error;
  }
}
