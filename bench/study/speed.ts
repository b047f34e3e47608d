/** The chapter on speed. It quotes the stored results of the `dkron` benchmark. */
import { measured, originOf, type Results, readResults } from '../publish/results.ts';
import { type Chapter, type Part, SIDES } from './part.ts';

export const speed: Part = {
  name: 'speed',
  cells: [],
  write: async () => writeSpeed(readResults()),
};

function writeSpeed({ dkron }: Results): Chapter {
  if (dkron === undefined) throw new Error('bench/results/dkron.json is missing');
  const { warmUpSeconds, rounds } = dkron.scale;
  const [ours = 0, theirs = 0] = SIDES.map((side) => measured(dkron, `${side}, 32 clients`, 'perSecond'));
  const summary = `After warm-up, Carillon completes ${(ours / theirs).toFixed(1)} times as many manual runs as Dkron.`;
  return {
    summary,
    overview: `## Throughput and latency

${summary} Each client runs a job that prints one line, waits for the result, and repeats.
This figure is from ${rounds} alternating rounds of a separate benchmark, with ${originOf(dkron)}.
[Its tables](README.md#compared-with-dkron) also show latency and the lateness of scheduled runs.

Both clusters were warmed up for ${warmUpSeconds} seconds before the manual runs. Carillon relies on the Node.js JIT compiler, so a newly started cluster is slower.`,
    text: `## Speed after warm-up

[The \`dkron\` benchmark](../../README.md#compared-with-dkron) has the figures and the command.

The sections below measure clusters that had only a few seconds of warm-up or a CPU limit. Their rates are lower, and comparable
only within a section.`,
    plots: new Map(),
  };
}
