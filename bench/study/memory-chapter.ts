/** The chapter on memory. */
import { formatNumber, table } from '../markdown.ts';
import type { MemorySample } from './memory-cells.ts';
import { type Memory, type MemoryPart, PARTS } from './memory-parts.ts';
import { type Chapter, comparison, SIDES, type Side } from './part.ts';
import { barsBySide, plot } from './plot.ts';

type Kind = 'server' | 'agent';
const KINDS = ['server', 'agent'] as const;

export async function writeMemory(results: ReadonlyMap<string, readonly MemorySample[]>): Promise<Chapter> {
  const sides = SIDES.flatMap((side) => {
    const samples = results.get(side);
    return samples === undefined || samples.length === 0 ? [] : [{ side, samples }];
  });
  const carillonSamples = sides.find(({ side }) => side === 'Carillon')?.samples;
  const summary = carillonSamples === undefined ? '' : largestPart(carillonSamples);
  const sections = [
    ...(carillonSamples === undefined ? [] : [writeParts(carillonSamples)]),
    ...(sides.length === 0 ? [] : [writeGrowth(sides)]),
  ];
  const plots = sides.length === 0 ? [] : [['memory.svg', await plotGrowth(sides)] as const];
  const comparisons = [
    comparison(
      `Memory of a server with ${formatNumber(sides[0]?.samples.at(-1)?.jobs ?? 0)} jobs, after a burst of runs`,
      sides,
      ({ samples }) => {
        const lastSample = samples.at(-1) as MemorySample;
        return `${mebibytes(meanMemory(lastSample, 'server').all)} MiB (${formatNumber(lastSample.runs)} runs)`;
      },
    ),
  ];
  const overview = sides.length === 0 ? '' : OVERVIEW;
  return { comparisons, summary, overview, text: ['## Memory', ...sections].join('\n\n'), plots: new Map(plots) };
}

const OVERVIEW = `## Memory

![Memory of a server when new, with jobs, and after runs](study/plots/memory.svg)

Jobs were added to one cluster in steps, and then one job was run repeatedly. Much of Carillon's memory is the fixed cost of
Node.js and the program. Sustained load raises it further.`;

/** Display names. The keys are those of the stored results. */
const PART_LABELS: Readonly<Record<MemoryPart, string>> = {
  'code and other files': 'code and other files',
  'heap of the main thread': 'main thread heap',
  'heap of the consensus thread': 'consensus thread heap',
  buffers: 'buffers',
  LevelDB: 'LevelDB',
  'everything else of the process': 'rest of the process',
  'processes beside it': 'child processes',
};

/** The sample with all jobs stored and no runs yet. */
const lastSampleBeforeRuns = (samples: readonly MemorySample[]) => samples.filter(({ runs }) => runs === 0).at(-1);

/** The mean of all nodes of a kind, in MiB. */
export function meanMemory({ nodes }: MemorySample, kind: Kind): Readonly<Record<MemoryPart | 'all', number>> {
  const memories = Object.entries(nodes).flatMap(([name, memory]) => (isNodeOfKind(kind, name) ? [memory] : []));
  const mean = (bytesOf: (memory: Memory) => number) =>
    memories.reduce((sum, memory) => sum + bytesOf(memory), 0) / 2 ** 20 / Math.max(1, memories.length);
  const parts = PARTS.map((part) => [part, mean((memory) => memory[part] ?? 0)]);
  const all = mean((memory) => Object.values(memory).reduce((sum, bytes) => sum + bytes, 0));
  return Object.fromEntries([...parts, ['all', all]]);
}

const isNodeOfKind = (kind: Kind, name: string) => /^[sa]\d+$/.test(name) && name.startsWith(kind[0] ?? '');
const mebibytes = (value: number) => (value < 1 ? '<1' : String(Math.round(value)));

function sampleLabel({ jobs, runs }: MemorySample): string {
  const jobsText = jobs === 0 ? 'new' : `${formatNumber(jobs)} jobs`;
  return runs === 0 ? jobsText : `${jobsText}, ${formatNumber(runs)} runs`;
}

/** Describes the largest parts of a server's memory in the last sample. */
function largestPart(samples: readonly MemorySample[]): string {
  const lastSample = samples.at(-1) as MemorySample;
  const server = meanMemory(lastSample, 'server');
  const [first, second] = PARTS.toSorted((left, right) => server[right] - server[left]);
  if (first === undefined || second === undefined) return '';
  return `A Carillon server uses ${mebibytes(server.all)} MiB with ${formatNumber(lastSample.jobs)} jobs after ${formatNumber(lastSample.runs)} runs. The largest parts are the ${PART_LABELS[first]} (${mebibytes(server[first])} MiB) and the ${PART_LABELS[second]} (${mebibytes(server[second])} MiB).`;
}

function writeParts(samples: readonly MemorySample[]): string {
  const [initial] = samples;
  const lastSample = samples.at(-1);
  const columns = KINDS.flatMap((kind) =>
    [initial, lastSample].flatMap((sample) =>
      sample === undefined ? [] : [{ head: `${kind}, ${sampleLabel(sample)}`, memory: meanMemory(sample, kind) }],
    ),
  );
  const rows = [...PARTS, 'all' as const].map((part) => [
    part === 'all' ? '**all**' : PART_LABELS[part],
    ...columns.map(({ memory }) => (memory[part] === 0 ? '' : mebibytes(memory[part]))),
  ]);
  return `${table(['MiB', ...columns.map(({ head }) => head)], rows).join('\n')}

Heap sizes include the space that V8 has reserved. Buffers are off-heap memory referenced from JavaScript. LevelDB covers its
block cache and memtable. The rest of the process is stacks, Node.js internals, and memory that the allocator has not released.
An agent starts its run hosts (the child processes) with its first run.`;
}

function writeGrowth(sides: readonly { readonly side: Side; readonly samples: readonly MemorySample[] }[]): string {
  const rows = sides.flatMap(({ side, samples }) =>
    samples.map((sample) => [
      side,
      sampleLabel(sample),
      ...KINDS.map((kind) => mebibytes(meanMemory(sample, kind).all)),
    ]),
  );
  return `**How does memory grow?** ${sides.map(({ side, samples }) => growthText(side, samples)).join(' ')}

${table(['', 'Stored', 'Server, MiB', 'Agent, MiB'], rows).join('\n')}

![Memory of a server](../plots/memory.svg)

The figures include all of a node's processes, including Dkron's plugins, and count shared mapped files once. Jobs are added to
one cluster in steps, and then 32 clients run one of them repeatedly.`;
}

function growthText(side: Side, samples: readonly MemorySample[]): string {
  const initial = samples.find(({ runs }) => runs === 0);
  const withAllJobs = lastSampleBeforeRuns(samples);
  const lastSample = samples.at(-1);
  if (
    initial === undefined ||
    withAllJobs === undefined ||
    lastSample === undefined ||
    withAllJobs.jobs === initial.jobs
  )
    return '';
  const totalOf = (sample: MemorySample) => meanMemory(sample, 'server').all;
  const change = (from: number, to: number, reference: string) => {
    const difference = Math.round(to - from);
    if (difference === 0) return `as much as ${reference}`;
    return `${Math.abs(difference)} MiB ${difference > 0 ? 'more' : 'less'} than ${reference}`;
  };
  const baselineText = initial.jobs === 0 ? 'without any' : `with ${formatNumber(initial.jobs)}`;
  const growth = change(totalOf(initial), totalOf(withAllJobs), baselineText);
  return `With ${formatNumber(withAllJobs.jobs)} jobs, a ${side} server uses ${growth}; after ${formatNumber(lastSample.runs)} runs it uses ${change(totalOf(withAllJobs), totalOf(lastSample), 'before them')}.`;
}

function plotGrowth(
  sides: readonly { readonly side: Side; readonly samples: readonly MemorySample[] }[],
): Promise<string> {
  const values = sides.flatMap(({ side, samples }) =>
    samples.map((sample) => ({
      side,
      group: sample.runs > 0 ? 'after runs' : sampleLabel(sample),
      value: meanMemory(sample, 'server').all,
      label: mebibytes(meanMemory(sample, 'server').all),
    })),
  );
  return plot(barsBySide(values, 'MiB per server'));
}
