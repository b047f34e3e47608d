/** The generated passages. They state figures without judging them, so that they stay true for any result. */
import { BASELINE, FETCH, IDLE, LATENESS } from '../dkron/labels.ts';
import { DKRON_MEMORY, type Measure } from '../figure.ts';
import { formatNumber, table } from '../markdown.ts';
import { rowLabel } from '../queues/queues.ts';
import { ROWS, type Row } from '../queues/round.ts';
import { SIDE_NAMES, type SideKey } from '../queues/sides.ts';
import { dueLabel } from '../schedules/due-at-once.ts';
import { figureOf, measured, originOf, type Result, type ResultName } from './results.ts';

interface Passage {
  readonly from: readonly ResultName[];
  readonly write: (...results: Result[]) => string;
}

export const PASSAGES: Readonly<Record<string, Passage>> = {
  'jobs-headline': { from: ['lateness', 'dkron'], write: jobsHeadline },
  'queue-headline': { from: ['queues'], write: queueHeadline },
  dkron: { from: ['lateness', 'dkron'], write: dkronSection },
  queues: { from: ['queues'], write: queueSection },
  schedules: { from: ['schedules'], write: scheduleSection },
};

/** A table row: one measurement of several sides. */
interface Measurement<Side> {
  readonly title: string;
  readonly measure: keyof typeof UNITS;
  readonly label: (side: Side) => string;
}

/** A table column: a side's value, or its ratio to another side's. */
type Column<Side> = readonly [heading: string, side: Side, relativeTo?: Side];

const UNITS = { perSecond: '/s', latenessMs: ' ms', p50Ms: ' ms', nodeCpuUs: ' ms', megabytes: ' MB' } as const;

function jobsHeadline(lateness: Result, manual: Result): string {
  const late = (side: string, label: string): string =>
    formatNumber(measured(lateness, `${side}, ${label}`, 'latenessMs'));
  const range = (side: string): string => `${late(side, LATENESS.first)} to ${late(side, LATENESS.last)} ms`;
  const times = (label: string, measure: Measure): string =>
    (measured(manual, `Carillon, ${label}`, measure) / measured(manual, `Dkron, ${label}`, measure)).toFixed(1);
  const rate = formatNumber(measured(manual, 'Carillon, 32 clients', 'perSecond'));
  return `On a new cluster of three servers and two agents sharing ${manual.machine.cores} cores,
  100 HTTP jobs that are scheduled for the same second start ${range('Carillon')} late; with Dkron, ${range('Dkron')}.
  In manual runs, a warmed-up cluster completes ${rate} shell jobs a second, ${times('32 clients', 'perSecond')} times as many as Dkron,
  with ${times(DKRON_MEMORY, 'megabytes')} times the memory per server.`;
}

function queueHeadline(result: Result): string {
  const rate = (side: SideKey): number => measured(result, rowLabel(side, 'steady'), 'perSecond');
  const times = (side: SideKey, other: SideKey): string => formatRatio(rate(side) / rate(other));
  return `On ${result.machine.cores} cores, one node processes ${formatNumber(rate('node'))} queued runs a second in steady state,
  each synced to disk. That is ${times('node', 'bullmq')} times BullMQ's rate, with both keeping ${formatNumber(result.scale.keptResults)} results. Three servers reach
  ${times('cluster', 'bullmq')} times BullMQ's rate on a single Redis, and ${times('cluster', 'bullmq-replicated')} times its rate on a Redis that also waits for a second synced copy.`;
}

function dkronSection(lateness: Result, manual: Result): string {
  const row = (title: string, label: string, measure: keyof typeof UNITS): Measurement<string> => ({
    title,
    measure,
    label: (side) => `${side}, ${label}`,
  });
  const compare = (result: Result, rows: readonly Measurement<string>[]): string =>
    tableOf(result, rows, [
      ['Carillon', 'Carillon'],
      ['Dkron', 'Dkron'],
      ['Ratio', 'Carillon', 'Dkron'],
      [`Carillon ${result.baselineVersion}`, BASELINE],
    ]);
  return [
    `**Scheduled runs:** how late jobs start that are [due in the same second](METHODS.md#the-same-second-load), on a new cluster.\n${sourceOf(lateness)}`,
    '![Lateness of scheduled jobs](charts/lateness.svg)',
    compare(lateness, [
      ...Object.values(LATENESS).map((label) => row(label, label, 'latenessMs')),
      row('CPU time per idle second', IDLE, 'nodeCpuUs'),
    ]),
    `**Manual runs:** each client starts a shell job and waits for its result, on a warmed-up cluster.\n${sourceOf(manual)}`,
    '![Manual runs of a shell job](charts/dkron.svg)',
    compare(manual, [
      row('throughput, 32 clients', '32 clients', 'perSecond'),
      row('the same with `fetch` as the client', FETCH, 'perSecond'),
      row('median latency, 1 client', '1 client', 'p50Ms'),
      row('CPU time per run, 32 clients', '32 clients', 'nodeCpuUs'),
      row('peak resident memory of a server, in any round', DKRON_MEMORY, 'megabytes'),
    ]),
  ].join('\n\n');
}

function queueSection(result: Result): string {
  const rows = (Object.keys(ROWS) as Row[]).map(
    (row): Measurement<SideKey> => ({
      title: ROWS[row],
      measure: row === 'latency' ? 'p50Ms' : 'perSecond',
      label: (side) => rowLabel(side, row),
    }),
  );
  const sides = ['node', 'cluster', 'bullmq', 'bullmq-replicated', 'jetstream', 'pg-boss'] as const;
  return [
    `The steady state keeps ${formatNumber(result.scale.keptResults)} results. On the [replicated Redis](METHODS.md#the-replicated-redis), each write waits for a second synced copy,\nas on three servers. ${sourceOf(result)}`,
    '![Queued runs](charts/queued-runs.svg)',
    tableOf(
      result,
      rows,
      sides.map((side) => [SIDE_NAMES[side], side]),
    ),
    tableOf(result, rows, [
      ['One node ÷ BullMQ', 'node', 'bullmq'],
      ['Three servers ÷ BullMQ', 'cluster', 'bullmq'],
      ['Three servers ÷ replicated BullMQ', 'cluster', 'bullmq-replicated'],
      [`One node ÷ ${result.baselineVersion}`, 'node', 'baseline-node'],
      [`Three servers ÷ ${result.baselineVersion}`, 'cluster', 'baseline-cluster'],
    ]),
  ].join('\n\n');
}

function scheduleSection(result: Result): string {
  const rows = (['first', 'last'] as const).map(
    (which): Measurement<SideKey> => ({
      title: `lateness of the ${which} handler`,
      measure: 'latenessMs',
      label: (side) => dueLabel(side, which),
    }),
  );
  return [
    `In a separate test without a fault, ${formatNumber(result.scale.dueSchedules)} schedules fall due in the same second on three servers. JetStream's message schedules\nrecord no outcomes. ${sourceOf(result)}`,
    tableOf(result, rows, [
      ['Carillon', 'cluster'],
      ['JetStream', 'jetstream'],
      ['Ratio', 'cluster', 'jetstream'],
      [`Carillon ${result.baselineVersion}`, 'baseline-cluster'],
    ]),
  ].join('\n\n');
}

function sourceOf(result: Result): string {
  const { isPackage, machine, command } = result;
  return `The figures are from ${originOf(result)},\nrun from ${isPackage ? 'the package' : 'a checkout'} at ${machine.commit}:\n\`${command}\`.`;
}

/** Omits the rows and columns that were not measured. */
function tableOf<Side>(result: Result, rows: readonly Measurement<Side>[], columns: readonly Column<Side>[]): string {
  const shown = columns.filter((column) => rows.some((row) => cellOf(result, row, column) !== ''));
  const lines = rows.map((row) => [row.title, ...shown.map((column) => cellOf(result, row, column))]);
  const filled = lines.filter(([, ...cells]) => cells.some((cell) => cell !== ''));
  if (filled.length === 0) throw new Error(`the result of "${result.command}" lacks "${rows[0]?.title}"`);
  return table(['Measurement', ...shown.map(([heading]) => heading)], filled).join('\n');
}

function cellOf<Side>(
  result: Result,
  { label, measure }: Measurement<Side>,
  [, side, relativeTo]: Column<Side>,
): string {
  const figure = figureOf(result, label(side));
  if (figure?.isFailure) return 'failed';
  const value = figure?.measures[measure];
  if (value === undefined) return '';
  if (relativeTo === undefined)
    return `${formatNumber(measure === 'nodeCpuUs' ? value / 1_000 : value)}${UNITS[measure]}`;
  const other = figureOf(result, label(relativeTo));
  if (other?.measures[measure] === undefined) return '';
  const ratio = formatRatio(value / other.measures[measure]);
  const each = figure?.rounds?.map((round, at) => Number(round[measure]) / Number(other.rounds?.[at]?.[measure]));
  return each === undefined
    ? ratio
    : `${ratio} (${each
        .sort((left, right) => left - right)
        .map(formatRatio)
        .join(', ')})`;
}

function formatRatio(ratio: number): string {
  return ratio.toFixed(ratio < 2 ? 2 : 1);
}
