/** Formats a plan (what `carillon apply` would add, change and remove) as text or JSON. */
import type { PlannedJob } from '../../../api/job-schemas.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { RESOURCE_KINDS, type ResourceKind } from '../../../jobs/resources.ts';
import { formatTime, namesText, oneLine } from '../common/output.ts';
import { cellText, type Document } from '../common/session.ts';
import type { JobPlan, PlannedPut, RemovedJob } from './plan.ts';
import type { Definition, ResourceChange } from './resource-plan.ts';

type Change = NonNullable<PlannedJob['changes']>[number];

export function isEmpty({ puts, removals, resources }: JobPlan): boolean {
  return puts.length === 0 && removals.length === 0 && (resources?.changes.length ?? 0) === 0;
}

export function planText(plan: JobPlan): string {
  const { puts, removals, resources } = plan;
  const { created, changed, removed, unchanged } = countsOf(plan);
  if (isEmpty(plan)) {
    const all = [pluralize(plan.unchanged, 'job'), ...countTexts((kind) => resources?.unchanged[kind] ?? 0)];
    return `no change: ${all.join(', ')} ${unchanged === 1 ? 'is' : 'are'} as the files say\n`;
  }
  const changes = resources?.changes ?? [];
  const parts = [
    ...changes.filter(({ after }) => after !== null).map(resourceText),
    ...puts.map(putText),
    ...removals.map(removalText),
    ...changes.filter(({ after }) => after === null).map(resourceText),
  ];
  return `${parts.join('\n')}\n${created} to add, ${changed} to change, ${removed} to remove, ${unchanged} unchanged\n`;
}

/** Counts jobs, calendars and limits together. */
function countsOf({ puts, removals, unchanged, resources }: JobPlan) {
  const outcomes = [...puts.map(({ planned }) => planned.outcome), ...(resources?.changes ?? []).map(outcomeOf)];
  const count = (outcome: string) => outcomes.filter((one) => one === outcome).length;
  const { calendar = 0, limit = 0 } = resources?.unchanged ?? {};
  return {
    created: count('created'),
    changed: count('changed'),
    removed: removals.length + count('removed'),
    unchanged: unchanged + calendar + limit,
  };
}

/** Returns texts such as `2 calendars` and `1 limit`. */
export function resourceCounts(changes: readonly ResourceChange[]): readonly string[] {
  return countTexts((kind) => changes.filter((change) => change.kind === kind).length);
}

function countTexts(countOf: (kind: ResourceKind) => number): readonly string[] {
  return RESOURCE_KINDS.flatMap((kind) => (countOf(kind) === 0 ? [] : [pluralize(countOf(kind), kind)]));
}

export function planJson(plan: JobPlan): string {
  const { puts, removals, resources } = plan;
  const jobs = puts.map(({ found: { file }, planned: { modified_index: _version, parents: _parents, ...job } }) => ({
    ...job,
    file,
    changes: job.changes ?? [],
  }));
  const removed = removals.map(({ name, next }) => ({ name, outcome: 'removed', next_before: timesOf(next) }));
  const listOf = (kind: ResourceKind) =>
    resources?.changes
      .filter((change) => change.kind === kind)
      .map((change) => {
        const { name, file, jobs: users } = change;
        return { name, outcome: outcomeOf(change), file, changes: fieldChanges(change), jobs: users };
      });
  const lists = { jobs: [...jobs, ...removed], calendars: listOf('calendar'), limits: listOf('limit') };
  return `${JSON.stringify({ ...countsOf(plan), ...lists })}\n`;
}

function outcomeOf({ before, after }: ResourceChange): 'created' | 'changed' | 'removed' {
  return before === null ? 'created' : after === null ? 'removed' : 'changed';
}

function fieldChanges({ before, after }: ResourceChange): readonly Change[] {
  const read = (definition: Definition | null, field: string) => (definition as Document | null)?.[field] ?? null;
  return ['closed', 'units', 'rate']
    .map((field) => ({ field, before: read(before, field), after: read(after, field) }))
    .filter((change) => change.before !== change.after);
}

const SIGNS = { created: '+', changed: '~', removed: '-' } as const;

function resourceText(change: ResourceChange): string {
  const { kind, name, before, after, file = '-', jobs } = change;
  const rows = fieldChanges(change).flatMap((one) =>
    one.field === 'closed' ? closureRows(one) : changeRows(one, before === null),
  );
  const users: readonly Row[] = jobs.length === 0 ? [] : [['used by', namesText(jobs)]];
  const from = file === '-' ? '' : `  (${file})`;
  return `${SIGNS[outcomeOf(change)]} ${kind} ${name}${from}\n${aligned(after === null ? [] : [...rows, ...users])}`;
}

const CLOSURES_SHOWN_MAX = 20;

/** Lists the removed and the added entries of a calendar. */
function closureRows({ field, before, after }: Change): readonly Row[] {
  const [old, now] = [new Set(before as readonly string[] | null), new Set(after as readonly string[] | null)];
  const only = (sign: string, own: ReadonlySet<string>, other: ReadonlySet<string>) => {
    const lines = [...own].filter((line) => !other.has(line));
    const more = lines.length > CLOSURES_SHOWN_MAX ? [`and ${lines.length - CLOSURES_SHOWN_MAX} more`] : [];
    return [...lines.slice(0, CLOSURES_SHOWN_MAX), ...more].map((line) => `${sign}${line}`);
  };
  const lines = [...only('- ', old, now), ...only(before === null ? '' : '+ ', now, old)];
  if (lines.length === 0) return [[field, before === null ? 'never' : 'the same entries, in another order']];
  return lines.map((line, place) => [place === 0 ? field : '', line]);
}

export function putText({ found: { file }, planned }: PlannedPut): string {
  const { name, outcome, changes = [], next_before: before = [], next_after: after = [], zone } = planned;
  const isNew = outcome === 'created';
  const rows = changes.flatMap((change) => changeRows(change, isNew));
  const time = (at: string | undefined) => (at === undefined ? '-' : formatTime(Date.parse(at), zone));
  const times = Array.from({ length: Math.max(before.length, after.length) }, (_none, place) => {
    const [was, is] = [time(before[place]), time(after[place])];
    return [place === 0 ? 'next' : '', isNew ? is : `${was} -> ${is}`] as const;
  });
  const isMoved = before.join() !== after.join();
  const from = file === '-' ? '' : `  (${file})`;
  return `${isNew ? '+' : '~'} ${cellText(name)}${from}\n${aligned([...rows, ...(isMoved ? times : [])])}`;
}

function removalText({ name, next, zone }: RemovedJob): string {
  const [time] = timesOf(next);
  const shown = time === undefined ? '-' : formatTime(Date.parse(time), zone);
  return `- ${cellText(name)}\n${aligned([['next', `${shown} -> never`]])}`;
}

/** Returns the job's next run time as a list. As in Dkron, the API reports "none" as a time in the year 0001. */
function timesOf(next: unknown): readonly string[] {
  return typeof next === 'string' && !next.startsWith('0001-') ? [next] : [];
}

type Row = readonly [name: string, text: string];

const VALUE_CHARACTERS_MAX = 300;

function changeRows({ field, before, after, secret }: Change, isNew: boolean): readonly Row[] {
  if (secret === true) return [[field, isNew ? 'set, not shown' : 'changed, not shown']];
  const isLong = [before, after].some((value) => typeof value === 'string' && value.trimEnd().includes('\n'));
  if (!isLong) return [[field, isNew ? valueText(after) : `${valueText(before)} -> ${valueText(after)}`]];
  const lines = isNew ? linesOf(after) : changedLines(linesOf(before), linesOf(after));
  return lines.map((line, place) => [place === 0 ? field : '', line]);
}

function valueText(value: unknown): string {
  const text = cellText(value);
  return text.length > VALUE_CHARACTERS_MAX ? `${text.slice(0, VALUE_CHARACTERS_MAX)}…` : text;
}

function linesOf(value: unknown): readonly string[] {
  return value === null ? [] : cellText(value).replace(/\n$/, '').split('\n');
}

/** A minimal diff: the lines between the common prefix and the common suffix. */
function changedLines(before: readonly string[], after: readonly string[]): readonly string[] {
  const most = Math.min(before.length, after.length);
  let start = 0;
  while (start < most && before[start] === after[start]) start += 1;
  let end = 0;
  while (end < most - start && before.at(-1 - end) === after.at(-1 - end)) end += 1;
  const old = before.slice(start, before.length - end).map((line) => `- ${line}`);
  const now = after.slice(start, after.length - end).map((line) => `+ ${line}`);
  return [...old, ...now].map((line) => line.slice(0, VALUE_CHARACTERS_MAX));
}

function aligned(rows: readonly Row[]): string {
  const width = Math.max(0, ...rows.map(([name]) => name.length));
  return rows.map(([name, text]) => `    ${oneLine(name.padEnd(width))}  ${oneLine(text)}\n`).join('');
}
