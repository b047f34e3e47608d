/** `run retry`: retries a page of finished runs, of any jobs. */
import { CodedError } from '../../base/errors.ts';
import { isFinished } from '../../jobs/run.ts';
import { retentionPolicy } from '../../jobs/runs/retention-policy.ts';
import type { SettleOutcome } from '../../scheduler/state/model/intent.ts';
import { EXPIRED } from '../../scheduler/state/model/run-expiry.ts';
import type { JobView, RunView } from '../../scheduler/state/model/views.ts';
import { missingParentsError } from '../failures/missing-parents.ts';
import { settleSome } from '../failures/settle.ts';
import { startReview } from '../failures/start-review.ts';
import type { JsonOut } from '../json.ts';
import { afterWrite, isRefusal } from '../partial-write.ts';
import { unknownJob } from '../problem.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, jobWallClock, warningHeader } from '../request.ts';
import { writeResolvedEnd } from '../resolved-ends.ts';
import { refusal, writeOutcome } from '../runs/enqueue-handlers.ts';
import { writeRunCursor } from '../runs/read-handlers.ts';
import { skipWarnings } from '../runs/repair-warnings.ts';
import { writeInstantOrNull } from '../view-json.ts';
import { readRunsQuery } from './list-by-time.ts';

const FAILED = 'failed,partially-failed,missed';
/** Like a discarded run, a superseded one gets no item. */
const SUPERSEDED = {};

export async function replayRuns(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  await backend.catchUp();
  const query = { state: FAILED, ...request.query };
  const filter = readRunsQuery({ ...request, query }, await jobWallClock(context, request.query['job']));
  const { job: only, states, sinceMs = null, untilMs } = filter.selector;
  if (states?.every(isFinished) !== true)
    throw new CodedError('invalid', 'only finished runs can be retried, but state includes an unfinished state');
  const page = await backend.runs.list(filter);
  if (page === undefined) throw unknownJob(only ?? '');
  // An expired run is retried only if the caller has asked for its state.
  const isWanted = ({ isDiscarded, reason }: RunView): boolean =>
    isDiscarded !== true && (reason !== EXPIRED || request.query['state'] !== undefined);
  const listed = page.items.map(({ run }) => run).filter(isWanted);
  const review = startReview(context, request);
  await review.add(listed.map(({ id }) => id).reverse(), 'write');
  // The runs themselves record their retries, so the request needs no id to be idempotent.
  const { requestId: _requestId, ...own } = request;
  const outcomes = new Map<string, object>();
  const dropped: JsonOut[] = [];
  for (const name of new Set(only === undefined ? listed.map(({ job }) => job) : [only])) {
    // Oldest first, to preserve the order of runs with the same concurrency key.
    const runs = listed.filter(({ job }) => job === name).toReversed();
    const left = () => runs.filter(({ id }) => !outcomes.has(id));
    try {
      const view = (await backend.jobs.get(name))?.job;
      if (view !== undefined) dropped.push(...droppedFailures(view, sinceMs, context.clock.now()));
      for (const run of runs) {
        const missing = view && missingParentsError(run, view);
        if (missing !== undefined) outcomes.set(run.id, refusal(missing));
      }
      const replay = { name, action: 'replay', isBulk: true, ...review.options } as const;
      while (left().length > 0) {
        const ids = left().map(({ id }) => id);
        const settled = await settleSome(context, own, { ...replay, runs: ids });
        for (const [at, outcome] of settled.outcomes.entries()) outcomes.set(ids[at] ?? '', writeReplay(outcome));
      }
    } catch (error) {
      const replayed = [...outcomes.values()].filter((outcome) => 'id' in outcome).length;
      // A disabled, deleted or full job must not block the other jobs.
      const isOfJob = error instanceof CodedError && ['not-found', 'conflict', 'overloaded'].includes(error.code);
      if (!isOfJob && replayed === 0) throw error;
      if (!isOfJob && !isRefusal(error)) throw afterWrite(error, `${replayed} of ${listed.length} runs were retried`);
      for (const { id } of left()) outcomes.set(id, refusal(error));
    }
  }
  const items = listed
    .filter(({ id }) => outcomes.get(id) !== SUPERSEDED)
    .map(({ id, job }) => ({ of: id, job, ...outcomes.get(id) }));
  const next = page.next === null ? null : writeRunCursor(page.next);
  return {
    status: 202,
    headers: warningHeader([...skipWarnings(listed.length - items.length), ...review.warnings]),
    body: {
      items,
      next,
      resolved_until: writeResolvedEnd(untilMs),
      ...(dropped.length === 0 ? {} : { dropped }),
    },
  };
}

/** Reports failures that a count limit has dropped in the requested period, or else in the job's retention period. */
export function droppedFailures({ job, dropped }: JobView, sinceMs: number | null, nowMs: number): readonly JsonOut[] {
  if (dropped === undefined || dropped.untilMs < (sinceMs ?? nowMs - retentionPolicy(job).failuresForMs)) return [];
  return [{ job: job.name, count: dropped.count, until: writeInstantOrNull(dropped.untilMs) }];
}

function writeReplay(outcome: SettleOutcome): object {
  if (outcome.type === 'superseded') return SUPERSEDED;
  if (outcome.type === 'refused') return writeOutcome(outcome);
  if (outcome.type !== 'retried') return refusal(new CodedError('not-found', 'the run is no longer retained'));
  return { id: outcome.run, state: outcome.state, repeated: outcome.isRepeated };
}
