/** The columns of the workflow grid, its duration bars and its keyboard navigation. */
import type { WorkflowRun, WorkflowStep } from '../../src/api/workflows/schemas.ts';
import { dayOf, localOf, timeOf } from '../format/time.ts';
import { type Outcome, outcomeOfStep, outcomeOfWorkflow, stepsByJob } from './workflow-text.ts';

/** A job's name, or `WHOLE`. */
export type Row = string;
/** The first row, which stands for the workflow run as a whole. */
export const WHOLE: Row = '';

export interface Column {
  readonly workflow: WorkflowRun;
  readonly steps: ReadonlyMap<string, WorkflowStep>;
}

export interface Cell extends Outcome {
  readonly durationMs: number | null;
}

/** Sorts by logical time, oldest first, so that a backfill is among the dates that it fills. */
export function columnsOf(workflows: readonly WorkflowRun[]): readonly Column[] {
  return workflows
    .toSorted(
      (left, right) => Date.parse(left.logical_time) - Date.parse(right.logical_time) || (left.id < right.id ? -1 : 1),
    )
    .map((workflow) => ({ workflow, steps: stepsByJob(workflow) }));
}

export function cellOf({ workflow, steps }: Column, row: Row): Cell {
  if (row === WHOLE) return { ...outcomeOfWorkflow(workflow), durationMs: workflow.duration_ms };
  const step = steps.get(row);
  return { ...outcomeOfStep(step), durationMs: step?.duration_ms ?? null };
}

export interface Labels {
  /** Some day has several logical times, so the columns must be wide enough for a time. */
  readonly hasTimes: boolean;
  /** For each column: the month above the day, or else the date, where it changes, above the time. */
  readonly lines: readonly (readonly [string, string])[];
}

export function labelsOf(columns: readonly Column[], zone: string): Labels {
  const times = columns.map(({ workflow }) => Date.parse(workflow.logical_time));
  const dates = times.map((atMs) => localOf(atMs, zone).slice(0, 10));
  const hasTimes = new Set(dates).size < new Set(times).size;
  const lines = times.map((atMs, at): readonly [string, string] => {
    const [, day = '', month = ''] = dayOf(atMs, zone).split(/\s/);
    return hasTimes ? [dates[at] === dates[at - 1] ? '' : `${day} ${month}`, timeOf(atMs, zone)] : [month, day];
  });
  return { hasTimes, lines };
}

export interface Durations {
  readonly medianMs: number;
  readonly longestMs: number;
}

/** Undefined if no cell of the row has a duration. */
export function durationsOf(columns: readonly Column[], row: Row): Durations | undefined {
  const sorted = columns.flatMap((column) => cellOf(column, row).durationMs ?? []).sort((left, right) => left - right);
  const [medianMs, longestMs] = [sorted[Math.floor(sorted.length / 2)], sorted.at(-1)];
  return medianMs === undefined || longestMs === undefined ? undefined : { medianMs, longestMs };
}

export interface Place {
  readonly row: number;
  readonly column: number;
}

const PAGE_ROWS = 10;

/** Returns where a key moves the selection in a grid of `size`, or undefined for any other key. */
export function move(key: string, { row, column }: Place, size: Place): Place | undefined {
  const steps: Readonly<Record<string, readonly [rows: number, columns: number]>> = {
    ArrowUp: [-1, 0],
    ArrowDown: [1, 0],
    ArrowLeft: [0, -1],
    ArrowRight: [0, 1],
    PageUp: [-PAGE_ROWS, 0],
    PageDown: [PAGE_ROWS, 0],
    Home: [0, -size.column],
    End: [0, size.column],
  };
  const step = steps[key];
  const within = (at: number, length: number): number => Math.max(0, Math.min(length - 1, at));
  return step && { row: within(row + step[0], size.row), column: within(column + step[1], size.column) };
}
