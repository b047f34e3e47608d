/** Reads the outcomes of a batch's runs in request order, a page at a time. */

import { partsOfRun } from '../../jobs/ids.ts';
import { isProblem, type RunState } from '../../jobs/run.ts';
import { isResultOmitted } from '../../jobs/stored-wording.ts';
import type { BatchRow } from '../../scheduler/state/model/queue-rows.ts';
import { attemptViewsOf } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { findUndeletedRun } from '../../scheduler/state/model/run-lookup.ts';
import { type RunRow, reasonOf, stateOf } from '../../scheduler/state/model/run-row.ts';
import { withStoredResult } from '../../scheduler/state/model/stored-result.ts';
import type { DiskReader } from '../state/disk-reader.ts';

/** A page ends early at either bound, so that it fits into a NATS message and does not hold up other requests. */
const RESULT_BYTES_MAX = 400_000;
const ATTEMPTS_MAX = 2_000;

export interface BatchOutcome extends Pick<RunRow, 'id' | 'key' | 'retriedAs'> {
  readonly state: RunState | 'expired';
  /** JSON text. */
  readonly result: string | null;
  readonly isOmitted?: boolean;
  readonly error?: string;
}

export interface BatchRange {
  readonly start: number;
  readonly limit: number;
}

export interface FoundBatch extends BatchRow {
  readonly followUpType?: string | undefined;
  /** Present if a range was requested. It may end early, and is empty unless the batch has a follow-up. */
  readonly outcomes?: readonly BatchOutcome[];
}

export function readBatch(reader: DiskReader, id: string, range?: BatchRange): FoundBatch | undefined {
  const row = reader.get(keys.batch(id));
  if (row === undefined) return undefined;
  if (range !== undefined) return { ...row, outcomes: batchOutcomes(reader, id, range) };
  return { ...row, followUpType: row.followUp && reader.get(keys.batchPart(id, 0))?.terms?.type };
}

function batchOutcomes(reader: DiskReader, batch: string, range: BatchRange): readonly BatchOutcome[] {
  const source = reader.asSource();
  const outcomes: BatchOutcome[] = [];
  let [bytes, attempts] = [0, 0];
  for (const id of runsOfBatch(reader, batch, range)) {
    if (bytes > RESULT_BYTES_MAX || attempts > ATTEMPTS_MAX) break;
    const [uid] = partsOfRun(id);
    // A deleted job's runs are removed gradually, so they may outlive it.
    const run = reader.get(keys.job(uid)) && findUndeletedRun(reader, id);
    if (run === undefined) {
      outcomes.push({ id, state: 'expired', result: null });
      continue;
    }
    const { key, retriedAs } = run;
    const state = stateOf(run);
    // A large result starts a page, so that the page fits in a NATS message whenever the result does.
    if (run.resultRows !== undefined && outcomes.length > 0) break;
    const executions = attemptViewsOf(source, run).map((view) => withStoredResult(source, run, view));
    const success = executions.findLast((one) => one.state === 'succeeded');
    const error = executions.findLast((one) => one.state !== 'succeeded')?.reason || reasonOf(run);
    const outcome = {
      ...{ id, state, result: success?.result ?? null },
      ...(isResultOmitted(success) ? { isOmitted: true } : {}),
      ...(isProblem(state) ? { error } : {}),
      ...(key === undefined ? {} : { key }),
      ...(retriedAs === undefined ? {} : { retriedAs }),
    };
    outcomes.push(outcome);
    bytes += Buffer.byteLength(JSON.stringify(outcome));
    attempts += executions.length;
  }
  return outcomes;
}

function runsOfBatch(reader: DiskReader, batch: string, { start, limit }: BatchRange): readonly string[] {
  const runs: string[] = [];
  for (let number = 0; runs.length < start + limit; number += 1) {
    const part = reader.get(keys.batchPart(batch, number));
    if (part === undefined) break;
    runs.push(...part.runs);
  }
  return runs.slice(start, start + limit);
}
