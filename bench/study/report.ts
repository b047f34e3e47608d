/**
 * Generates the summary (`bench/REPORT.md`), the full results (`bench/study/results/README.md`) and their plots from the
 * stored results.
 */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { projectRoot } from '../../test/helpers/project-root.ts';
import { table } from '../markdown.ts';
import { type Answer, type Chapter, type Part, SIDES } from './part.ts';
import { answerPanels, plot } from './plot.ts';
import { readResults, type StoredResult } from './results.ts';

export async function writeReport(parts: readonly Part[]): Promise<void> {
  const bench = join(projectRoot(), 'bench');
  const plots = join(bench, 'study', 'plots');
  await rm(plots, { recursive: true, force: true });
  await mkdir(plots, { recursive: true });
  const all: StoredResult[] = [];
  const chapters: Chapter[] = [];
  let isRepeated = false;
  for (const part of parts) {
    const storedResults = await readResults(part.name);
    all.push(...storedResults.map((entry) => ({ ...entry, key: `${part.name}, ${entry.key}` })));
    const results = storedResults.filter(({ error }) => error === undefined);
    if (results.length === 0 && part.cells.length > 0) continue;
    isRepeated ||= results.length > part.cells.length / (part.repetitions ?? 1);
    const chapter = await part.write(new Map(results.map(({ key, result }) => [key, result])));
    chapters.push(chapter);
    for (const [name, svg] of chapter.plots) await writeFile(join(plots, name), svg);
  }
  const singleRepetition = isRepeated
    ? ''
    : '\n- Each cluster configuration was measured once (`--repetitions 1`), so small differences may be chance.';
  const heading = `Carillon ${listDistinct(all.map(({ version }) => version))} and Dkron, each with three servers and two agents`;
  await writeFile(join(plots, 'answer.svg'), await plot(answerPanels(answersOf(chapters), heading)));
  await writeFile(join(bench, 'REPORT.md'), reportOf(chapters, all, singleRepetition));
  await writeFile(join(bench, 'study', 'results', 'README.md'), detailsOf(chapters, all, singleRepetition));
}

function answersOf(chapters: readonly Chapter[]): Answer[] {
  return chapters.flatMap(({ answers = [] }) => answers).filter(({ bars }) => bars.length > 0);
}

function reportOf(chapters: readonly Chapter[], results: readonly StoredResult[], singleRepetition: string): string {
  const rows = chapters
    .flatMap(({ comparisons = [] }) => comparisons)
    .map(({ label, values }) => [label, ...SIDES.map((side) => values[side] ?? '')]);
  return joinParagraphs([
    '# What availability costs: Carillon and Dkron side by side',
    answersOf(chapters)
      .map(({ sentence }) => sentence)
      .join('\n'),
    `![Failover time, throughput and idle cost of Carillon and Dkron](study/plots/answer.svg)

## The study

**The figures are from Carillon ${listDistinct(results.map(({ version }) => version))}.**

Carillon and Dkron are both distributed job schedulers: servers agree through Raft on what is due, and agents run the jobs.
The study compares them under the same workloads, each with three servers and two agents on [one machine](#method).`,
    table(['', ...SIDES], rows).join('\n'),
    ...chapters.map(({ overview = '' }) => overview),
    `## Method

- In the study, all nodes and the load generator share one virtual machine (${listDistinct(results.map(({ machine }) => machine))}). Nothing was measured across a real network.
- The machine was otherwise idle, except during the container tests. The nodes ran from a checkout; the figures of the \`dkron\` benchmark have [their own setup](README.md#compared-with-dkron).${singleRepetition}
- Dkron was built from its main branch at 3e5ce60, after 4.0.9.
- [The full results](study/results/README.md) have every table, the Carillon commits and the commands to reproduce them.
  [The benchmark suite](README.md#figures) has the other comparisons.`,
  ]);
}

function detailsOf(chapters: readonly Chapter[], results: readonly StoredResult[], singleRepetition: string): string {
  return joinParagraphs([
    `# Full results of the study

The study follows the design of an unfinished study of Dkron, which asked how much performance a scheduler gives up for high
availability. This page answers the same questions for Carillon, and compares Dkron wherever it can run the same workload. For
a summary, see [the report](../../REPORT.md).`,
    `## Method

- **Source:** Carillon ${listDistinct(results.map(({ version }) => version))} at ${listDistinct(results.map(({ commit }) => commit))}; Dkron's main branch at 3e5ce60, after 4.0.9.
- **Machine:** ${listDistinct(results.map(({ machine }) => machine))}.
- All nodes, nats-server and the load generator share this machine, so adding a node adds work but no CPU. It was otherwise
  idle, except during the container tests.${singleRepetition}
- CPU and memory limits are enforced with Linux cgroups, as in containers.
- \`DKRON=PATH npm run study\` repeats the study, and resumes after an interruption. The JSON files in this directory hold the
  raw results.`,
    writeFailures(results),
    ...chapters.map(sectionOf),
  ]);
}

/** Puts a chapter's summary directly below its heading. */
function sectionOf({ text, summary }: Chapter): string {
  const [heading = '', ...rest] = text.trim().split('\n\n');
  return [heading, summary, ...rest].filter(Boolean).join('\n\n');
}

function joinParagraphs(paragraphs: readonly string[]): string {
  return `${paragraphs.filter(Boolean).join('\n\n')}\n`;
}

function listDistinct(values: readonly string[]): string {
  return [...new Set(values)].join(', ');
}

/** Omitting failed measurements silently would flatter the side that failed. */
function writeFailures(results: readonly StoredResult[]): string {
  const lines = results.flatMap(({ key, error }) =>
    error === undefined ? [] : [`- ${key}: ${error}`.split('\n', 1)[0] ?? ''],
  );
  if (lines.length === 0) return '';
  return `**Failed measurements** are missing from the figures below:\n\n${lines.join('\n')}`;
}
