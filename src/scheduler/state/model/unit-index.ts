/**
 * `units/<uid>` finds the runs that do the same work, although none retries another: an entry is
 * `<unit>/<state>/<run's key>`. It lists only repairs, unsuccessful runs and steps with several roots.
 */

import { definedFields } from '../../../base/defined-fields.ts';
import { sha256Hex } from '../../../base/hash.ts';
import { causeOfRun, partsOfRun, runIdOf } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { isOnlyTrace } from '../../../jobs/runs/enqueue-options.ts';
import { attributesOf } from '../../../jobs/runs/run-attributes.ts';
import type { WorkState } from '../../../jobs/runs/work-state.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { asVariables, defaultInputs } from '../../../jobs/values/inputs.ts';
import { type KeyOfKind, keys } from './row-keys.ts';
import { hasExpired } from './run-expiry.ts';
import { findRun } from './run-lookup.ts';
import { hasEnded, isWithdrawn, type Run, type RunRow } from './run-row.ts';
import { findSchedule } from './schedule-lookup.ts';
import { type IndexSource, readIndex } from './sorted-index.ts';
import type { ParentRunEnd } from './status-row.ts';
import { hasTypedKeys } from './typed-keys.ts';
import type { Origin } from './workflow-rows.ts';
import { viaOf } from './workflow-views.ts';

/** The fields that distinguish runs for the same scheduled time. */
export type Variant = { readonly [Field in 'change' | 'options']?: Run[Field] | undefined };

/** `passed`: another run has taken over its work. */
type ListedState = WorkState | 'passed';

const ANCESTORS_MAX = 50;
const JOIN = '&';
const NONE: readonly string[] = [];
/** Each retry of a workflow run adds a trigger. */
const ALIASES_MAX = 4;

/** `<ms>`, or `<ms>.<hash>` with overrides, headers, attributes or inputs. Defaults are included, since they may change. */
export function unitOfTime(source: IndexSource, uid: string, atMs: number, { change = {}, options }: Variant): string {
  const { inputValues, node, acceptedFor: _acceptedFor, scope: _scope, isByOperator: _mark, ...overrides } = change;
  const job = source.get(keys.job(uid))?.job;
  const inputs = asVariables({ ...defaultInputs(job?.inputs ?? null), ...inputValues });
  const headers = options?.headers === undefined || isOnlyTrace(options.headers) ? undefined : options.headers;
  const isWhole = node === undefined || job?.targets === 1 || onlyNodeOf(source, uid, atMs) === node;
  return withHash(atMs, { overrides, inputs, headers, ...attributesOf(options), node: isWhole ? undefined : node });
}

function onlyNodeOf(source: IndexSource, uid: string, atMs: number): string | undefined {
  const run = scheduledRunAt(source, uid, atMs);
  return run?.targets === 1 ? run.attempt?.nodeName : undefined;
}

/** The fields that list a run in the index. A repair keeps the aliases of the `earlier` run. */
export function unitNotes(source: IndexSource, run: Run, earlier?: Run): Pick<Run, 'unit' | 'aliases'> {
  const inherited = earlier === undefined ? NONE : aliasesOf(source, earlier);
  const aliases = [...new Set([...inherited, ...aliasesOf(source, run)])].slice(0, ALIASES_MAX);
  const unit = unitOfRun(source, run) ?? aliases[0];
  return definedFields({ unit, aliases: aliases.length === 0 ? undefined : aliases });
}

export function listedUnits({ unit, aliases = NONE }: Pick<Run, 'unit' | 'aliases'>): readonly string[] {
  return unit === undefined ? NONE : [...new Set([unit, ...aliases])];
}

/** A dependent job is backfilled for the time of its trigger, or for the scheduled time of its workflow run. */
function aliasesOf(source: IndexSource, { id, aliases, triggeredMs, workflow, parents: runs }: Run): readonly string[] {
  if (aliases !== undefined || triggeredMs === undefined) return aliases ?? NONE;
  const [uid] = partsOfRun(id);
  const job = source.get(keys.job(uid))?.job;
  if (job === undefined) return NONE;
  const { isOneEnough, parents } = triggersOf(job);
  // Otherwise several steps with different work may share the scheduled time.
  const isOnlyStep =
    workflow !== undefined &&
    workflow.branch === undefined &&
    !(isOneEnough && parents.length > 1) &&
    isPlainTime(source, partsOfRun(workflow.id)[0], unitOfWorkflow(source, workflow.id)) &&
    originsOf(source, workflow.id, runs).every(
      (origin) => origin.unit === undefined || isPlainTime(source, partsOfRun(origin.id)[0], origin.unit),
    );
  const inputs = Object.entries(workflow?.inputs ?? {}).filter(([name]) => Object.hasOwn(job.inputs ?? {}, name));
  const times = isOnlyStep ? [workflow.logicalMs, triggeredMs] : [triggeredMs];
  return times.map((atMs) => unitOfTime(source, uid, atMs, { change: { inputValues: Object.fromEntries(inputs) } }));
}

/** Undefined for a request, whose runs are linked directly. A workflow step has `<root's unit>+<root's uid>`. */
export function unitOfRun(source: IndexSource, run: Run): string | undefined {
  const { id, unit, scheduledAtMs, schedule, workflow } = run;
  if (unit !== undefined) return unit;
  if (scheduledAtMs !== null)
    return schedule === undefined
      ? unitOfTime(source, partsOfRun(id)[0], scheduledAtMs, run)
      : withHash(scheduledAtMs, { schedule, variant: variantOf(source, run, schedule) });
  const joined = unitOfJoin(source, run);
  if (joined !== undefined) return joined;
  const root = workflow && unitOfWorkflow(source, workflow.id);
  return workflow && root && withHash(`${root}+${partsOfRun(workflow.id)[0]}`, { branch: workflow.branch });
}

/** Tells apart the schedules that share a key. The first one keeps the units that it had before level 18. */
function variantOf(source: IndexSource, { id, options }: Run, key: string): string | undefined {
  if (!hasTypedKeys(source)) return undefined;
  const row = findSchedule(source, partsOfRun(id)[0], key, options?.type);
  return row === undefined ? options?.type : row.variant;
}

/** A step that descends from several workflow runs has `<earliest time>&.<hash of their roots and units>`. */
export function unitOfJoin(
  source: IndexSource,
  { job, workflow, parents }: Pick<Run, 'job' | 'workflow' | 'parents'>,
): string | undefined {
  const origins = workflow === undefined ? [] : originsOf(source, workflow.id, parents);
  const times = origins.flatMap(({ unit }) => (unit === undefined ? [] : timeOfUnit(unit)));
  if (workflow === undefined || times.length === 0) return undefined;
  const roots = Object.fromEntries(origins.map((origin) => [workOfOrigin(origin), true]));
  return withHash(`${Math.min(...times)}${JOIN}`, {
    roots,
    branch: workflow.branch,
    triggers: triggersAbove(source, keys.step(workflow.id, job, workflow.branch)),
  });
}

/** With `after_any`, the same roots cause different work. Returns the parent that started each such job below the join. */
function triggersAbove(source: IndexSource, key: KeyOfKind<'step'>): Readonly<Record<string, true>> {
  const triggers: Record<string, true> = {};
  const steps = new Set([key]);
  for (const one of steps) {
    const { job, after = [], parents = [] } = source.get(one) ?? {};
    for (const parent of parents) {
      if (parents.length < after.length) triggers[`${parent.job} ${job}`] = true;
      if (parent.via && parent.workflow && steps.size < ANCESTORS_MAX)
        steps.add(keys.step(parent.workflow, parent.job, parent.branch));
    }
  }
  return triggers;
}

/** Equal for two workflow runs if one repeats the other. */
export function workOfOrigin({ id, unit }: Origin): string {
  return unit === undefined ? id : `${unit}+${partsOfRun(id)[0]}`;
}

/** Joins of different roots' runs can share an alias, but never repair each other. */
export function isOtherJoin(unit: string | undefined, other: Run | undefined): boolean {
  return unit?.includes(JOIN) === true && other?.unit?.includes(JOIN) === true && other.unit !== unit;
}

/** Returns `id` and the other workflow runs from which these runs descend, or nothing if there are no others. */
export function originsOf(source: IndexSource, id: string, parents: readonly ParentRunEnd[] = []): readonly Origin[] {
  const { via } = viaOf(id, parents);
  if (via === undefined) return [];
  const known = [id, ...via].flatMap((one) => source.get(keys.workflow(one))?.joined ?? []);
  return [id, ...via].map(
    (one) =>
      (one === id ? undefined : known.find((origin) => origin.id === one)) ?? {
        id: one,
        ...definedFields({ unit: unitOfWorkflow(source, one) }),
      },
  );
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
  return step.hasOverrides === true ? undefined : unitOfTime(source, step.uid, row.logicalMs, {});
}

export function unitEntries(run: RunRow | undefined): readonly string[] {
  const state = run?.unit === undefined ? undefined : listedState(run);
  return run && state ? listedUnits(run).map((unit) => `${unit}/${state}/${partsOfRun(run.id)[1]}`) : NONE;
}

/** Whether the index lists any run of this run's unit. */
export function hasListedRuns(source: IndexSource, run: Run): boolean {
  return readIndex(
    source,
    keys.units(partsOfRun(run.id)[0]),
    // The first test saves the hash.
    (index) =>
      index.last(`${run.scheduledAtMs}`) !== undefined && index.last(`${unitOfRun(source, run)}/`) !== undefined,
  );
}

/** Returns the unit's newest retained run in this state. */
export function runOfUnit(
  source: IndexSource,
  uid: string,
  unit: string,
  state: ListedState,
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
  const run = scheduledRunAt(source, uid, timeOfUnit(unit));
  return run !== undefined && isPlainTime(source, uid, unit) ? run : undefined;
}

/** Only a backfill can have a time before 1970. */
function scheduledRunAt(source: IndexSource, uid: string, atMs: number): RunRow | undefined {
  return atMs < 0 ? undefined : findRun(source, runIdOf(uid, CAUSE.schedule, atMs));
}

/** Whether the unit is what the job's schedule would run today. */
export function isPlainTime(source: IndexSource, uid: string, unit: string | undefined): boolean {
  return unit !== undefined && unit === unitOfTime(source, uid, timeOfUnit(unit), {});
}

export function timeOfUnit(unit: string): number {
  return Number.parseInt(unit, 10);
}

function listedState(run: RunRow): ListedState {
  if (!hasEnded(run)) return 'in-progress';
  if (run.phase === 'succeeded') return 'done';
  if ((run.retriedAs ?? run.supersededBy) !== undefined) return 'passed';
  return run.isDiscarded || isWithdrawn(run) || hasExpired(run) ? 'dismissed' : 'owed';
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
