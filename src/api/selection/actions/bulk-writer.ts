/** Submits the matches of a bulk action to the log, and counts the outcomes. A preview predicts them instead. */

import { CodedError } from '../../../base/errors.ts';
import { sha256Hex } from '../../../base/hash.ts';
import type { Acted, ActOnRuns, BulkAction } from '../../../scheduler/state/model/bulk-action.ts';
import { runView } from '../../../scheduler/state/model/reader.ts';
import { deletionRefusal } from '../../../scheduler/state/model/run-deletion.ts';
import { runsPerEntry } from '../../../scheduler/state/runs/settle-failures.ts';
import { missingParentsError } from '../../failures/missing-parents.ts';
import type { Obstacle, RetryReview } from '../../failures/retry-review.ts';
import { shorten } from '../../json.ts';
import { isItemRefusal, isRefusal } from '../../partial-write.ts';
import type { ApiContext, ApiRequest, Query } from '../../request.ts';
import type { ScanCursor } from '../../runs/scan-cursor.ts';
import { SELECTOR_PARAMS } from '../../runs/selector.ts';
import { expectResult, submitPart } from '../../submit.ts';
import type { Match } from '../scan-step.ts';
import { claimKey } from './claim-key.ts';

const SELECTOR_LENGTH_MAX = 1_000;
const DESCRIBED = [...Object.keys(SELECTOR_PARAMS), 'only'];

interface WriterOptions {
  readonly review: RetryReview | undefined;
  readonly isPreview?: boolean;
  /** The route addresses one job, so that a refusal of the job ends the request instead of skipping runs. */
  readonly isOfQueue?: boolean;
}

export class BulkWriter {
  changed = 0;
  readonly skipped: Record<string, number> = {};
  skippedBecause: string | undefined;
  /** The error that ended the step early, such as a full backlog. The next request gets the error if it persists. */
  blockedBy: CodedError | undefined;
  readonly isPreview: boolean;
  /** In a preview: the IDs of the runs that would be skipped. */
  readonly spared = new Set<string>();
  #previewed = 0;
  readonly #isOfQueue: boolean;
  readonly #review: RetryReview | undefined;
  readonly #context: ApiContext;
  readonly #request: ApiRequest;
  readonly #shared: Pick<ActOnRuns, 'action' | 'phases' | 'selector' | 'isAsScheduled'>;

  constructor(
    context: ApiContext,
    request: ApiRequest,
    shared: Pick<ActOnRuns, 'action' | 'phases' | 'includesOwed' | 'operation'>,
    { review, isPreview = false, isOfQueue = false }: WriterOptions,
  ) {
    this.#isOfQueue = isOfQueue;
    this.isPreview = isPreview;
    this.#review = review;
    this.#context = context;
    this.#request = request;
    this.#shared = { ...shared, ...review?.options, selector: describeSelector(request.query, shared.action) };
  }

  get action(): BulkAction {
    return this.#shared.action;
  }

  get matched(): number {
    return Object.values(this.skipped).reduce((sum, count) => sum + count, this.changed + this.#previewed);
  }

  /** Stores the start under the request ID, so that a repeated request spares later runs, such as its failed retries. */
  async fixStart(nowMs: number): Promise<ScanCursor | null> {
    if (this.isPreview || this.#request.requestId === undefined) return null;
    await claimKey(this.#context, this.#request, this.#shared);
    const { atMs: loggedMs } = await this.#submit({ name: '', runs: [] });
    return { job: '', run: '', ordinal: 0, attempt: 0, timeouts: 0, start: { nowMs, loggedMs, group: '' } };
  }

  /** Writes the matches between two cursors, and returns where to continue. */
  async write(
    byJob: ReadonlyMap<string, readonly Match[]>,
    from: ScanCursor | null,
    to: ScanCursor | null,
  ): Promise<ScanCursor | null> {
    const floors = new Map([[from?.job, from?.floorMs]]);
    const withFloor = (cursor: ScanCursor): ScanCursor => ({ ...cursor, floorMs: floors.get(cursor.job) });
    for (const [name, matches] of byJob) {
      const refusals = await this.#refusalsOf(name, matches);
      let left = matches.filter((match) => !refusals.has(match));
      const obstacles = await this.#review?.add(
        left.map(({ row }) => row),
        this.isPreview ? 'preview' : 'write',
      );
      if (this.isPreview) {
        for (const match of matches) this.#predict(match.row.id, refusals.get(match) ?? obstacles?.get(match.row.id));
        continue;
      }
      try {
        for (let round = 0; left.length > 0;) {
          const runs = left.slice(0, runsPerEntry(this.action)).map(({ row }) => row.id);
          const acted = await this.#submit({ name, runs, floorMs: floors.get(name) ?? 0 }, round);
          round = acted.handled === 0 ? round + 1 : 0;
          this.changed += acted.changed;
          for (const [reason, count] of Object.entries(acted.skipped)) this.#skip(reason, count, acted.skippedBecause);
          floors.set(name, acted.floorMs);
          left = left.slice(acted.handled);
        }
      } catch (error) {
        // A disabled or deleted job must not block the others. Skipping at a full backlog would let later runs overtake.
        if (!this.#isOfQueue && isRefusal(error) && (error.code === 'conflict' || error.code === 'not-found'))
          this.#skip('job-unavailable', left.length, error.message);
        else if (this.#mayEndEarly(error)) this.blockedBy = error;
        else throw error;
      }
      for (const match of matches) {
        if (this.blockedBy !== undefined && match === left[0]) return withFloor(match.cursor());
        const refusal = refusals.get(match);
        if (refusal !== undefined) this.#skip(refusal.code, 1, refusal.message);
      }
    }
    return to && withFloor(to);
  }

  /** Whether an earlier request with the same ID has changed a run that no longer exists. */
  async hasChanged(name: string, run: string): Promise<boolean> {
    if (this.isPreview || this.#request.requestId === undefined) return false;
    return (await this.#submit({ name, runs: [run], floorMs: 0 })).skipped['gone'] === undefined;
  }

  #mayEndEarly(error: unknown): error is CodedError {
    return this.#isOfQueue ? error instanceof CodedError && this.changed > 0 : isItemRefusal(error) && this.matched > 0;
  }

  /** Finds the retries that would bypass `after`, or the token's scope, and the deletions that would be refused. */
  async #refusalsOf(name: string, matches: readonly Match[]): Promise<ReadonlyMap<Match, CodedError>> {
    const { backend, mayRun } = this.#context;
    const refusals = new Map<Match, CodedError>();
    for (const match of this.action === 'delete' ? matches : []) {
      const refusal = deletionRefusal(match.reader, match.row);
      if (refusal !== undefined) refusals.set(match, new CodedError(refusal.code, refusal.message));
    }
    const view = this.action === 'retry' && !this.#isOfQueue ? (await backend.jobs.get(name))?.job : undefined;
    if (view === undefined) return refusals;
    for (const match of matches)
      try {
        mayRun?.(view.job, match.row.change ?? {});
        const missing = missingParentsError(runView(match.row), view);
        if (missing !== undefined) refusals.set(match, missing);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        refusals.set(match, error);
      }
    return refusals;
  }

  /** `round` counts the entries that have each deleted only a part of the first run. */
  async #submit(part: Pick<ActOnRuns, 'name' | 'runs' | 'floorMs'>, round = 0): Promise<Acted> {
    const intent = { type: 'act-on-runs', ...this.#shared, ...part } as const;
    const identity = { part: [this.action, part.runs, ...(round === 0 ? [] : [round])], body: intent.selector };
    return expectResult(await submitPart(this.#context, this.#request, intent, identity), 'acted');
  }

  #predict(run: string, obstacle: Obstacle | undefined): void {
    if (obstacle === undefined) this.#previewed += 1;
    else {
      this.spared.add(run);
      this.#skip(obstacle.code, 1, obstacle.message);
    }
  }

  #skip(reason: string, count: number, message: string | undefined): void {
    this.skipped[reason] = (this.skipped[reason] ?? 0) + count;
    this.skippedBecause ??= message;
  }
}

function describeSelector(query: Query, action: BulkAction): string {
  // The audit log must not quote what was deleted. The hash still tells two requests apart.
  const isHidden = action === 'delete' && typeof query['text'] === 'string';
  const shown = isHidden ? { ...query, text: `sha256:${sha256Hex(String(query['text'])).slice(0, 8)}` } : query;
  const fields = Object.entries(shown)
    .filter(([field]) => DESCRIBED.includes(field.replace(/\[.*$/s, '')))
    .map(([field, value]) => `${field}=${typeof value === 'string' ? value : JSON.stringify(value)}`);
  return shorten(fields.sort().join(' ') || 'all=true', SELECTOR_LENGTH_MAX);
}
