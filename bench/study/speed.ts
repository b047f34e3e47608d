/** The chapter on speed after warm-up. It quotes `results/dkron.json`, the `report.json` of `npm run bench -- dkron`. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { projectRoot } from '../../test/helpers/project-root.ts';
import type { Measure } from '../figure.ts';
import { formatNumber } from '../markdown.ts';
import type { Report } from '../report.ts';
import { type Chapter, comparison, type Part, SIDES, type Side } from './part.ts';

/** The medians of one side's rounds of a shell echo. */
interface SideSpeed {
  readonly side: Side;
  /** With 32 clients. */
  readonly perSecond: number;
  /** With one client. */
  readonly p50Ms: number;
}

export interface Speed {
  readonly warmUpSeconds: number;
  readonly rounds: number;
  /** The ratio of the two sides' `perSecond`. */
  readonly timesDkron: number;
  readonly sides: readonly SideSpeed[];
}

const FILE = join(projectRoot(), 'bench', 'study', 'results', 'dkron.json');

export const speed: Part = {
  name: 'speed',
  cells: [],
  write: async () => writeSpeed(await readSpeed()),
};

export async function readSpeed(): Promise<Speed> {
  const { scale, sections } = JSON.parse(await readFile(FILE, 'utf8')) as Report;
  const figures = sections.flatMap((section) => (section.benchmark === 'dkron' ? section.figures : []));
  const read = (label: string, measure: Measure): number => {
    const value = figures.find((figure) => figure.label === label)?.measures[measure];
    if (value === undefined) throw new Error(`${FILE} has no ${measure} for "${label}"`);
    return value;
  };
  const perSecondOf = (side: Side): number => read(`${side}, 32 clients`, 'perSecond');
  return {
    warmUpSeconds: scale.warmUpSeconds,
    rounds: scale.rounds,
    timesDkron: perSecondOf('Carillon') / perSecondOf('Dkron'),
    sides: SIDES.map((side) => ({ side, perSecond: perSecondOf(side), p50Ms: read(`${side}, 1 client`, 'p50Ms') })),
  };
}

function writeSpeed({ warmUpSeconds, rounds, timesDkron, sides }: Speed): Chapter {
  const summary = `After warm-up, Carillon runs ${timesDkron.toFixed(1)} times as many jobs as Dkron.`;
  return {
    comparisons: [
      comparison('Shell jobs per second, 32 clients', sides, ({ perSecond }) => `**${formatNumber(perSecond)}**`),
      comparison('Median latency from request to result, 1 client', sides, ({ p50Ms }) => `${formatNumber(p50Ms)} ms`),
    ],
    summary,
    overview: `## Throughput and latency

${summary} Each client runs a job that prints one line, waits for the result, and repeats.
The figures are medians of ${rounds} alternating rounds of [the \`dkron\` benchmark](README.md#compared-with-dkron).

Both clusters were warmed up for ${warmUpSeconds} seconds. Carillon relies on the Node.js JIT compiler, so a newly started cluster is slower.`,
    text: `## Speed after warm-up

[The \`dkron\` benchmark](../../README.md#compared-with-dkron) has the figures and the command; \`dkron.json\` is its report.

The sections below measure clusters that had only a few seconds of warm-up or a CPU limit. Their rates are lower, and comparable
only within a section.`,
    plots: new Map(),
  };
}
