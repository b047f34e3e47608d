/** The chapter on speed. It quotes the stored results of the `dkron` benchmark. */
import { LATENESS } from '../dkron/labels.ts';
import type { Measure } from '../figure.ts';
import { formatNumber } from '../markdown.ts';
import { measured, originOf, type Result, type Results, readResults } from '../publish/results.ts';
import { type Chapter, type Comparison, comparison, type Part, SIDES } from './part.ts';

export const speed: Part = {
  name: 'speed',
  cells: [],
  write: async () => writeSpeed(readResults()),
};

function row(title: string, result: Result, label: string, measure: Measure): Comparison {
  const sides = SIDES.map((side) => ({ side, text: formatNumber(measured(result, `${side}, ${label}`, measure)) }));
  return comparison(title, sides, ({ text }) => (measure === 'perSecond' ? `**${text}**` : `${text} ms`));
}

function writeSpeed({ dkron, lateness }: Results): Chapter {
  if (dkron === undefined) throw new Error('bench/results/dkron.json is missing');
  const { warmUpSeconds, rounds } = dkron.scale;
  const [ours = 0, theirs = 0] = SIDES.map((side) => measured(dkron, `${side}, 32 clients`, 'perSecond'));
  const summary = `After warm-up, Carillon completes ${(ours / theirs).toFixed(1)} times as many manual runs as Dkron.`;
  return {
    comparisons: [
      ...[LATENESS.first, LATENESS.last].flatMap((label) =>
        lateness === undefined
          ? []
          : row(`Scheduled for the same second: lateness of ${label}`, lateness, label, 'latenessMs'),
      ),
      row('Manual runs of a shell job per second, 32 clients', dkron, '32 clients', 'perSecond'),
      row('Median latency from request to result, 1 client', dkron, '1 client', 'p50Ms'),
    ],
    summary,
    overview: `## Throughput and latency

${summary} Each client runs a job that prints one line, waits for the result, and repeats.
The figures are medians of ${rounds} alternating rounds of [the \`dkron\` benchmark](README.md#compared-with-dkron), from
${originOf(dkron)}.

Both clusters were warmed up for ${warmUpSeconds} seconds before the manual runs. Carillon relies on the Node.js JIT compiler, so a newly started cluster is slower.`,
    text: `## Speed after warm-up

[The \`dkron\` benchmark](../../README.md#compared-with-dkron) has the figures and the command.

The sections below measure clusters that had only a few seconds of warm-up or a CPU limit. Their rates are lower, and comparable
only within a section.`,
    plots: new Map(),
  };
}
