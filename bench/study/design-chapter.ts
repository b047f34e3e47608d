/** The chapter on the factorial experiment. */
import { formatNumber, percent, table } from '../markdown.ts';
import { median } from '../median.ts';
import { type Effect, type Effects, effects } from './effects.ts';
import { cells, FACTORS, type Factor, type Levels } from './factorial.ts';
import type { Chapter } from './part.ts';
import { plot } from './plot.ts';
import type { NodeUsage, WorkloadResult } from './workload-result.ts';

/** The values of the low and high levels. */
export interface LimitLevels {
  readonly cpus: Readonly<Record<Levels['cpus'], number>>;
  readonly memory: Readonly<Record<Levels['memory'], number>>;
}

/** The repetitions of each design run, by name. */
type Results = ReadonlyMap<string, readonly WorkloadResult[]>;

interface Response {
  readonly title: string;
  readonly unit: string;
  readonly of: (result: WorkloadResult, cpuLimit: number) => number;
}

const RESPONSES: readonly Response[] = [
  { title: 'Runs', unit: '/s', of: ({ runs, load }) => runs / load.seconds },
  { title: 'Creating a job, p95', unit: ' ms', of: ({ load }) => load.calls.make.p95Ms },
  { title: 'Failed requests', unit: ' %', of: ({ load }) => failedPercent(load.calls) },
  {
    title: 'Memory of the largest node',
    unit: ' MiB',
    of: ({ nodes }) => maxOverNodes(nodes, (node) => node.mebibytesMax),
  },
  {
    title: 'CPU limit used, busiest node',
    unit: ' %',
    of: ({ nodes }, cpuLimit) => (100 * maxOverNodes(nodes, ({ cpus }) => cpus)) / cpuLimit,
  },
];
/** The number of responses that get a Pareto chart. */
const PARETO_CHART_COUNT = 2;

export async function writeDesign(results: Results, limits: LimitLevels, seconds: number): Promise<Chapter> {
  const analyses = RESPONSES.map((response) => analyseResponse(results, response, limits));
  const plots = analyses.slice(0, PARETO_CHART_COUNT).flatMap(paretoOf);
  if (plots.length === 0) return { summary: '', text: '', plots: new Map() };
  const svg = await plot({ vconcat: plots });
  return {
    summary: summaryOf(analyses),
    text: textOf(analyses, limits, seconds, describeCrashes(results) + describeOutages(results)),
    plots: new Map([['effects.svg', svg]]),
  };
}

interface Analysis {
  readonly response: Response;
  readonly byRun: ReadonlyMap<string, readonly number[]>;
  readonly effects: Effects | undefined;
}

function analyseResponse(results: Results, response: Response, { cpus }: LimitLevels): Analysis {
  const byRun = new Map(
    cells().map((levels) => [
      levels.name,
      (results.get(levels.name) ?? []).map((result) => response.of(result, cpus[levels.cpus])),
    ]),
  );
  return { response, byRun, effects: effects(byRun) };
}

function summaryOf([first]: readonly Analysis[]): string {
  const [strongestFactor, secondFactor] = sortByShare(first?.effects).filter(isMainEffect);
  if (strongestFactor === undefined || secondFactor === undefined) return '';
  return `Of six factors, ${strongestFactor.terms[0]} affects throughput most (${percent(strongestFactor.share)} of the variation), followed by ${secondFactor.terms[0]} (${percent(secondFactor.share)}).`;
}

function textOf(analyses: readonly Analysis[], limits: LimitLevels, seconds: number, crashes: string): string {
  const [first] = analyses;
  const terms = first?.effects?.effects.filter(isMainEffect) ?? [];
  const repetitions = Math.max(...[...(first?.byRun.values() ?? [])].map(({ length }) => length));
  const effectRows = terms.map((effect, index) => [
    effect.terms[0] ?? '',
    ...analyses.map(({ effects: all }) => {
      const found = all?.effects[index];
      if (found === undefined) return '';
      const { difference, interval, share } = found;
      const margin = interval === null ? '' : ` ± ${formatNumber(interval.high - difference)}`;
      return `${signed(difference)}${margin}; ${percent(share)}`;
    }),
  ]);
  const interactionShare = (all: Effects | undefined) =>
    (all?.effects ?? []).reduce((sum, effect) => sum + (isMainEffect(effect) ? 0 : effect.share), 0);
  const factorShare = terms.reduce((sum, { share }) => sum + share, 0);
  const runRows = cells().map((levels) => [
    levels.name,
    ...Object.keys(FACTORS).map((factor) => levelText(levels[factor as Factor])),
    ...analyses.map(({ byRun }) => writeMedian(byRun.get(levels.name) ?? [])),
  ]);
  const [interval, noise] =
    repetitions === 1
      ? ['', 'Without repetitions, noise cannot be estimated, and small effects may be chance.']
      : [
          ' with a 95 % confidence interval,',
          `Noise between repetitions explains ${percent(first?.effects?.errorShare ?? 0)}.`,
        ];
  const titles = analyses.map(({ response: { title, unit } }) => `${title}, ${unit.trim()}`);
  return `## Effect of each factor

The study varies six factors: whether users run jobs on demand, each node's CPU limit and memory limit, the numbers of servers
and of agents, and whether runs of a job may overlap.

Sixteen Carillon clusters run the overload workload, compressed to ${seconds} s, ${repetitions === 1 ? 'once' : `${repetitions} times`}, in random order. The first eight are the
original study's 2^(6-3) fractional factorial design, which confounds servers with on-demand jobs × CPU limit, agents with
on-demand jobs × memory limit, and concurrency with CPU limit × memory limit. The other eight are its fold-over, which separates
each factor from those interactions.

![Share of the variation that each factor explains](../plots/effects.svg)

Each cell shows the change in the mean from the factor's low to its high level,${interval} and the share
of the variation that the factor explains:

${table(['Factor', ...titles], effectRows).join('\n')}

The low and high limits per node are ${limits.cpus.low} and ${limits.cpus.high} cores, and ${limits.memory.low} and ${limits.memory.high} MiB. Every cluster is newly started, so the
figures include JIT compilation. ${crashes}

The original study assumes that factors do not interact. Here, two-factor interactions explain ${percent(interactionShare(first?.effects))} of the variation in
throughput, and the six factors alone ${percent(factorShare)}. ${noise}

<details><summary>Medians per cluster</summary>

${table(['', ...Object.values(FACTORS).map(({ title }) => title), ...titles], runRows).join('\n')}

</details>`;
}

/** A Pareto chart: sorted bars with a cumulative line. */
function paretoOf({ response: { title }, effects: all }: Analysis) {
  if (all === undefined) return [];
  let sum = 0;
  const values = sortByShare(all)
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

/** True for a main effect, false for an interaction. */
function isMainEffect({ terms: [term = ''] }: Effect): boolean {
  return !term.includes('×');
}

function sortByShare(all: Effects | undefined) {
  return [...(all?.effects ?? [])].sort((left, right) => right.share - left.share);
}

/** Assumes that a node that died ran out of memory, since no other limit kills a process. */
function describeCrashes(results: Results): string {
  const hasCrash = ({ nodes }: WorkloadResult) => Object.values(nodes).some(({ ended }) => ended);
  const names = [...results].filter(([, repetitions]) => repetitions.some(hasCrash)).map(([name]) => name);
  if (names.length === 0) return 'No node ran out of memory.';
  const failing = [...results].filter(([, all]) => all.some(({ load }) => failedPercent(load.calls) > 0));
  const isCause = failing.length > 0 && failing.every(([name]) => names.includes(name));
  return `A node ran out of memory in ${names.join(', ')}${isCause ? '; requests failed only in those clusters' : ''}.`;
}

function describeOutages(results: Results): string {
  const names = [...results].filter(([, all]) => all.some(({ isOutage }) => isOutage)).map(([name]) => name);
  if (names.length === 0) return '';
  return ` In ${names.join(', ')} every server died, so only the manual runs whose results reached a client are counted.`;
}

function failedPercent(calls: WorkloadResult['load']['calls']): number {
  const all = Object.values(calls);
  const failed = all.reduce((sum, call) => sum + call.failed, 0);
  return (100 * failed) / Math.max(1, failed + all.reduce((sum, { count }) => sum + count, 0));
}

function maxOverNodes(nodes: WorkloadResult['nodes'], of: (node: NodeUsage) => number): number {
  return Math.max(...Object.entries(nodes).map(([name, node]) => (name === 'nats' ? 0 : of(node))));
}

function writeMedian(values: readonly number[]): string {
  return values.length === 0 ? '' : formatNumber(median(values));
}

function levelText(level: Levels[Factor]): string {
  return typeof level === 'boolean' ? (level ? 'yes' : 'no') : String(level);
}

function signed(value: number): string {
  const text = formatNumber(Math.abs(value));
  if (text === '0') return text;
  return value < 0 ? `−${text}` : `+${text}`;
}
