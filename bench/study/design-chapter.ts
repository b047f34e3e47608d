/** What the factorial experiment says. */
import { percent, table, writeNumber } from '../markdown.ts';
import { median } from '../median.ts';
import { type Effect, type Effects, effects } from './effects.ts';
import { cells, FACTORS, type Factor, type Levels } from './factorial.ts';
import type { Loaded, NodeUse } from './loaded.ts';
import type { Chapter } from './part.ts';
import { plot } from './plot.ts';

/** What low and high mean. */
export interface LimitLevels {
  readonly cpus: Readonly<Record<Levels['cpus'], number>>;
  readonly memory: Readonly<Record<Levels['memory'], number>>;
}

/** The results of each run by its name. */
type Results = ReadonlyMap<string, readonly Loaded[]>;

interface Response {
  readonly title: string;
  readonly unit: string;
  readonly of: (result: Loaded, cpuLimit: number) => number;
}

const RESPONSES: readonly Response[] = [
  { title: 'Runs', unit: '/s', of: ({ runs, load }) => runs / load.seconds },
  { title: 'Creating a job, p95', unit: ' ms', of: ({ load }) => load.calls.make.p95Ms },
  { title: 'Failed requests', unit: ' %', of: ({ load }) => failedPercent(load.calls) },
  { title: 'Memory of the largest node', unit: ' MiB', of: ({ nodes }) => mostOf(nodes, (node) => node.mebibytesMax) },
  {
    title: 'CPU limit used, busiest node',
    unit: ' %',
    of: ({ nodes }, cpuLimit) => (100 * mostOf(nodes, ({ cpus }) => cpus)) / cpuLimit,
  },
];
/** Pareto plots have room for so many. */
const PLOTTED = 2;

export async function writeDesign(results: Results, limits: LimitLevels, seconds: number): Promise<Chapter> {
  const answers = RESPONSES.map((response) => answer(results, response, limits));
  const plots = answers.slice(0, PLOTTED).flatMap(paretoOf);
  if (plots.length === 0) return { summary: '', text: '', plots: new Map() };
  const svg = await plot({ vconcat: plots });
  return {
    summary: summaryOf(answers),
    text: textOf(answers, limits, seconds, fallenIn(results)),
    plots: new Map([['effects.svg', svg]]),
  };
}

interface Answer {
  readonly response: Response;
  readonly byRun: ReadonlyMap<string, readonly number[]>;
  readonly effects: Effects | undefined;
}

function answer(results: Results, response: Response, { cpus }: LimitLevels): Answer {
  const byRun = new Map(
    cells().map((levels) => [
      levels.name,
      (results.get(levels.name) ?? []).map((result) => response.of(result, cpus[levels.cpus])),
    ]),
  );
  return { response, byRun, effects: effects(byRun) };
}

function summaryOf([first]: readonly Answer[]): string {
  const [most, next] = strongest(first?.effects).filter(isFactor);
  if (most === undefined || next === undefined) return '';
  return `Of six factors, ${most.terms[0]} affects throughput most (${percent(most.share)} of the variation), followed by ${next.terms[0]} (${percent(next.share)}).`;
}

function textOf(answers: readonly Answer[], limits: LimitLevels, seconds: number, fallen: string): string {
  const [first] = answers;
  const terms = first?.effects?.effects.filter(isFactor) ?? [];
  const repetitions = Math.max(...[...(first?.byRun.values() ?? [])].map(({ length }) => length));
  const effectRows = terms.map((effect, index) => [
    effect.terms[0] ?? '',
    ...answers.map(({ effects: all }) => {
      const found = all?.effects[index];
      if (found === undefined) return '';
      const { difference, interval, share } = found;
      const margin = interval === null ? '' : ` ± ${writeNumber(interval.high - difference)}`;
      return `${signed(difference)}${margin}; ${percent(share)}`;
    }),
  ]);
  const pairShare = (all: Effects | undefined) =>
    (all?.effects ?? []).reduce((sum, effect) => sum + (isFactor(effect) ? 0 : effect.share), 0);
  const factorShare = terms.reduce((sum, { share }) => sum + share, 0);
  const runRows = cells().map((levels) => [
    levels.name,
    ...Object.keys(FACTORS).map((factor) => wordOf(levels[factor as Factor])),
    ...answers.map(({ byRun }) => writeMedian(byRun.get(levels.name) ?? [])),
  ]);
  const titles = answers.map(({ response: { title, unit } }) => `${title}, ${unit.trim()}`);
  return `## Effect of each factor

Sixteen Carillon clusters run the overload workload, compressed to ${seconds} s, ${repetitions === 1 ? 'once' : `${repetitions} times`}, in random order. The first eight are the
original study's 2^(6-3) fractional factorial design, which confounds servers with on-demand jobs × CPU limit, agents with
on-demand jobs × memory limit, and concurrency with CPU limit × memory limit. The other eight are its fold-over, which separates
each factor from those interactions.

![Share of the variation that each factor explains](../plots/effects.svg)

Each cell shows the change in the mean from the factor's low to its high level, with a 95 % confidence interval, and the share
of the variation that the factor explains:

${table(['Factor', ...titles], effectRows).join('\n')}

The low and high limits per node are ${limits.cpus.low} and ${limits.cpus.high} cores, and ${limits.memory.low} and ${limits.memory.high} MiB. Every cluster is newly started, so the
figures include JIT compilation. ${fallen}

The original study assumes that factors do not interact. Here, two-factor interactions explain ${percent(pairShare(first?.effects))} of the variation in
throughput, the six factors alone ${percent(factorShare)}, and noise between repetitions ${percent(first?.effects?.errorShare ?? 0)}.

<details><summary>Medians per cluster</summary>

${table(['', ...Object.values(FACTORS).map(({ title }) => title), ...titles], runRows).join('\n')}

</details>`;
}

/** Sorted bars, and the line of their sum. */
function paretoOf({ response: { title }, effects: all }: Answer) {
  if (all === undefined) return [];
  let sum = 0;
  const values = strongest(all)
    .slice(0, 10)
    .map(({ terms, share }) => {
      sum += share;
      return { term: terms.join(', '), share, sum };
    });
  const y = { field: 'term', type: 'nominal', sort: null, title: null, axis: { labelLimit: 460 } } as const;
  const x = { type: 'quantitative', title: 'share of the variation', axis: { format: '%' } } as const;
  const bars = { mark: 'bar' as const, encoding: { x: { field: 'share', ...x } } };
  const line = { type: 'line' as const, point: { color: '#7c848d' }, color: '#7c848d' };
  return [
    {
      title,
      data: { values },
      encoding: { y },
      layer: [bars, { mark: line, encoding: { x: { field: 'sum', ...x } } }],
    },
  ];
}

/** Not a pair of them. */
function isFactor({ terms: [term = ''] }: Effect): boolean {
  return !term.includes('×');
}

function strongest(all: Effects | undefined) {
  return [...(all?.effects ?? [])].sort((left, right) => right.share - left.share);
}

/** The memory limit is the only one that ends a node. */
function fallenIn(results: Results): string {
  const hasFallen = ({ nodes }: Loaded) => Object.values(nodes).some(({ ended }) => ended);
  const names = [...results].filter(([, repetitions]) => repetitions.some(hasFallen)).map(([name]) => name);
  if (names.length === 0) return 'No node ran out of memory.';
  const failing = [...results].filter(([, all]) => all.some(({ load }) => failedPercent(load.calls) > 0));
  const isCause = failing.length > 0 && failing.every(([name]) => names.includes(name));
  return `A node ran out of memory in ${names.join(', ')}${isCause ? '; requests failed only in those clusters' : ''}.`;
}

function failedPercent(calls: Loaded['load']['calls']): number {
  const all = Object.values(calls);
  const failed = all.reduce((sum, call) => sum + call.failed, 0);
  return (100 * failed) / Math.max(1, failed + all.reduce((sum, { count }) => sum + count, 0));
}

function mostOf(nodes: Loaded['nodes'], of: (node: NodeUse) => number): number {
  return Math.max(...Object.entries(nodes).map(([name, node]) => (name === 'nats' ? 0 : of(node))));
}

function writeMedian(values: readonly number[]): string {
  return values.length === 0 ? '' : writeNumber(median(values));
}

function wordOf(level: Levels[Factor]): string {
  return typeof level === 'boolean' ? (level ? 'yes' : 'no') : String(level);
}

function signed(value: number): string {
  const text = writeNumber(Math.abs(value));
  if (text === '0') return text;
  return value < 0 ? `−${text}` : `+${text}`;
}
