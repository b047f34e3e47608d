/**
 * `units/<uid>` finds the runs that do the same work, although none retries another: an entry is
 * `<unit>/<state>/<run's key>`. It lists repairs and unsuccessful runs, so other runs never touch it.
 */

import { sha256Hex } from '../../../base/hash.ts';
import { causeOfRun, partsOfRun, runIdOf } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { isOnlyTrace } from '../../../jobs/runs/enqueue-options.ts';
import type { WorkState } from '../../../jobs/runs/work-state.ts';
import { asVariables, defaultInputs } from '../../../jobs/values/inputs.ts';
import { keys } from './row-keys.ts';
import { findRun } from './run-lookup.ts';
import { hasEnded, type Run, type RunRow } from './run-row.ts';
import { type IndexSource, readIndex } from './sorted-index.ts';

/** What distinguishes runs for the same time. */
export type Variant = { readonly [Field in 'change' | 'options']?: Run[Field] | undefined };

/** `<ms>`, or `<ms>.<hash>` with overrides, headers, or inputs other than the job's defaults. */
export function unitOfTime(source: IndexSource, uid: string, atMs: number, { change = {}, options }: Variant): string {
  const { inputValues = {}, acceptedFor: _acceptedFor, scope: _scope, ...overrides } = change;
  const defaults = asVariables(defaultInputs(source.get(keys.job(uid))?.job.inputs ?? null));
  const inputs = Object.entries(asVariables(inputValues)).filter(([name, value]) => defaults[name] !== value);
  const headers = options?.headers === undefined || isOnlyTrace(options.headers) ? undefined : options.headers;
  return withHash(atMs, { overrides, inputs: Object.fromEntries(inputs), headers });
}

/** Undefined for a request, whose runs are linked directly. A workflow step has `<root's unit>+<root's uid>`. */
export function unitOfRun(source: IndexSource, run: Run): string | undefined {
  const { id, unit, scheduledAtMs, schedule, workflow } = run;
  if (unit !== undefined) return unit;
  if (scheduledAtMs !== null)
    return schedule === undefined
      ? unitOfTime(source, partsOfRun(id)[0], scheduledAtMs, run)
      : withHash(scheduledAtMs, { schedule });
  const root = workflow && unitOfWorkflow(source, workflow.id);
  return workflow && root && withHash(`${root}+${partsOfRun(workflow.id)[0]}`, { branch: workflow.branch });
}

/** The unit of its root, if that is a scheduled time of the job. */
export function unitOfWorkflow(source: IndexSource, id: string): string | undefined {
  const row = source.get(keys.workflow(id));
  const step = row && source.get(keys.step(id, row.job));
  if (row === undefined || step === undefined) return undefined;
  const cause = step.run === undefined ? CAUSE.schedule : causeOfRun(step.run);
  if (cause !== CAUSE.schedule && cause !== CAUSE.backfill) return undefined;
  const root = step.run === undefined ? undefined : findRun(source, step.run);
  if (root !== undefined) return root.unit ?? unitOfTime(source, step.uid, row.logicalMs, root);
  return step.hasOverrides === true ? undefined : String(row.logicalMs);
}

export function unitEntry(run: RunRow | undefined): string | undefined {
  const state = run?.unit === undefined ? undefined : listedState(run);
  return run && state && `${run.unit}/${state}/${partsOfRun(run.id)[1]}`;
}

/** Returns the unit's newest retained run in this state. */
export function runOfUnit(
  source: IndexSource,
  uid: string,
  unit: string,
  state: WorkState,
  except = '',
): RunRow | undefined {
  const prefix = `${unit}/${state}/`;
  const entry = readIndex(source, keys.units(uid), (index) => {
    const last = index.last(prefix);
    return last !== undefined && `${uid}-${last.slice(prefix.length)}` === except ? index.last(prefix, last) : last;
  });
  const run =
    entry === undefined ? scheduledRunOf(source, uid, unit) : source.get(keys.run(uid, entry.slice(prefix.length)));
  return run !== undefined && listedState(run) === state ? run : undefined;
}

/** A scheduled run needs no entry, because its time is its ID. */
export function scheduledRunOf(source: IndexSource, uid: string, unit: string): RunRow | undefined {
  return isPlainTime(unit) ? findRun(source, runIdOf(uid, CAUSE.schedule, Number(unit))) : undefined;
}

export function isPlainTime(unit: string): boolean {
  return /^\d+$/.test(unit);
}

function listedState(run: RunRow): WorkState | undefined {
  if (!hasEnded(run)) return 'in-progress';
  if (run.phase === 'succeeded') return 'done';
  return (run.retriedAs ?? run.supersededBy ?? run.isDiscarded) === undefined ? 'owed' : undefined;
}

function withHash(start: number | string, values: object): string {
  const sum = sumOf(values, []);
  return sum === 0n ? String(start) : `${start}.${sum.toString(36)}`;
}

/** A sum does not depend on the order of properties, which may differ between servers. */
function sumOf(value: unknown, path: readonly string[]): bigint {
  if (value === undefined) return 0n;
  if (typeof value !== 'object' || value === null)
    return BigInt(`0x${sha256Hex(JSON.stringify([path, value])).slice(0, 24)}`);
  return Object.entries(value).reduce((sum, [name, item]) => sum + sumOf(item, [...path, name]), 0n);
}
