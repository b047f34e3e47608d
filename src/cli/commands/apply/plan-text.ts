/** Formats a plan (the jobs that `carillon apply` would add, change and remove) as text or JSON. */
import type { PlannedJob } from '../../../api/job-schemas.ts';
import { formatTime, oneLine } from '../common/output.ts';
import { cellText, type Document } from '../common/session.ts';
import type { JobPlan, PlannedPut } from './plan.ts';

type Change = NonNullable<PlannedJob['changes']>[number];

export function isEmpty({ puts, removals }: JobPlan): boolean {
  return puts.length === 0 && removals.length === 0;
}

export function planText(plan: JobPlan): string {
  const { puts, removals, unchanged } = plan;
  if (isEmpty(plan)) return `no change: ${unchanged === 1 ? '1 job is' : `${unchanged} jobs are`} as the files say\n`;
  const parts = [...puts.map(putText), ...removals.map(removalText)];
  const count = (outcome: string) => puts.filter(({ planned }) => planned.outcome === outcome).length;
  const sums = [
    `${count('created')} to add`,
    `${count('changed')} to change`,
    `${removals.length} to remove`,
    `${unchanged} unchanged`,
  ];
  return `${parts.join('\n')}\n${sums.join(', ')}\n`;
}

export function planJson({ puts, removals, unchanged }: JobPlan): string {
  const jobs = puts.map(({ found: { file }, planned: { modified_index: _version, parents: _parents, ...job } }) => ({
    ...job,
    file,
    changes: job.changes ?? [],
  }));
  const removed = removals.map(({ name, next }) => ({ name, outcome: 'removed', next_before: timesOf(next) }));
  const count = (outcome: string) => puts.filter(({ planned }) => planned.outcome === outcome).length;
  const counts = { created: count('created'), changed: count('changed'), removed: removals.length, unchanged };
  return `${JSON.stringify({ ...counts, jobs: [...jobs, ...removed] })}\n`;
}

function putText({ found: { file }, planned }: PlannedPut): string {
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

function removalText({ name, next, zone }: Document): string {
  const [time] = timesOf(next);
  const shown = time === undefined ? '-' : formatTime(Date.parse(time), typeof zone === 'string' ? zone : undefined);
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
