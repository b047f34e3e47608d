/**
 * From the results of all parts: `bench/REPORT.md`, which tells the result to anybody, `bench/study/results/README.md`, which has all of it,
 * and their plots.
 */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { projectRoot } from '../../test/helpers/project-root.ts';
import { table } from '../markdown.ts';
import { type Chapter, type Part, SIDES } from './part.ts';
import { type Kept, readResults } from './results.ts';
import { readSpeed, type Speed } from './speed.ts';

export async function writeReport(parts: readonly Part[]): Promise<void> {
  const bench = join(projectRoot(), 'bench');
  const plots = join(bench, 'study', 'plots');
  await rm(plots, { recursive: true, force: true });
  await mkdir(plots, { recursive: true });
  const all: Kept[] = [];
  const chapters: Chapter[] = [];
  for (const part of parts) {
    const kept = await readResults(part.name);
    all.push(...kept.map((one) => ({ ...one, key: `${part.name}, ${one.key}` })));
    const results = kept.filter(({ error }) => error === undefined);
    if (results.length === 0 && part.cells.length > 0) continue;
    const chapter = await part.write(new Map(results.map(({ key, result }) => [key, result])));
    chapters.push(chapter);
    for (const [name, svg] of chapter.plots) await writeFile(join(plots, name), svg);
  }
  const speed = await readSpeed();
  await writeFile(join(bench, 'REPORT.md'), reportOf(chapters, all, speed));
  await writeFile(join(bench, 'study', 'results', 'README.md'), detailsOf(chapters, all));
}

function reportOf(chapters: readonly Chapter[], results: readonly Kept[], speed: Speed): string {
  const rows = chapters
    .flatMap(({ comparisons = [] }) => comparisons)
    .map(({ what, values }) => [what, ...SIDES.map((side) => values[side] ?? '')]);
  return joined([
    `# What availability costs: Carillon and Dkron side by side

Both start jobs on time, on many machines, and go on when a machine is lost: several servers agree on what is due, and agents do
the work. Here both did the same work on the same machine, with three servers and two agents:`,
    table(['', ...SIDES], rows).join('\n'),
    ...chapters.map(({ story = '' }) => story),
    `## How this was measured

- All nodes and the load share one machine with two processors (${listed(results.map(({ machine }) => machine))}), which does nothing else.
- Jobs a second, and the time of one job, were measured on ${speed.date} (${speed.machine}), in rounds in turns: the
  figures are medians. All else was measured ${datesOf(results)}.
- Dkron is its main branch at 3e5ce60, after 4.0.9. The builds of Carillon are named with the results.
- [All results](study/results/README.md) have further questions, each table, and the commands that repeat them.`,
  ]);
}

function detailsOf(chapters: readonly Chapter[], results: readonly Kept[]): string {
  const answers = chapters.map(({ summary }) => summary).filter(Boolean);
  return joined([
    `# All results of the study

An unfinished study of Dkron asked what a scheduler that is built for availability costs in performance, and where the best point
between the two is. This page answers its questions about Carillon, and compares Dkron wherever both can do the work. The
[report](../../REPORT.md) has the result in short.`,
    answers.map((summary) => `- ${summary}`).join('\n'),
    `## Method

- **Source:** ${listed(results.map(({ commit }) => commit))}. Dkron is its main branch at 3e5ce60, after 4.0.9.
- **Machine:** ${listed(results.map(({ machine }) => machine))}; measured ${datesOf(results)}.
- All nodes, nats-server and the load share this machine, and nothing else runs on it. So an added node adds work, but no
  processor.
- A limit on a node's processor time or memory is one of the Linux kernel (cgroups), as containers have it.
- \`DKRON=PATH npm run study\` repeats all of it, shows how long it still takes, and goes on after an interruption. The files beside
  this page have every single result.`,
    writeFailures(results),
    ...chapters.map(({ text }) => text.trim()),
  ]);
}

function joined(paragraphs: readonly string[]): string {
  return `${paragraphs.filter(Boolean).join('\n\n')}\n`;
}

function listed(values: readonly string[]): string {
  return [...new Set(values)].join(', ');
}

function datesOf(results: readonly Kept[]): string {
  const dates = results.map(({ date }) => date.slice(0, 10)).sort();
  const [first, last] = [dates[0], dates.at(-1)];
  return first === last ? `on ${first}` : `from ${first} to ${last}`;
}

/** A figure without them would flatter whoever failed. */
function writeFailures(results: readonly Kept[]): string {
  const lines = results.flatMap(({ key, error }) =>
    error === undefined ? [] : [`- ${key}: ${error}`.split('\n', 1)[0] ?? ''],
  );
  if (lines.length === 0) return '';
  return `**Measurements that failed** are missing in the figures below:\n\n${lines.join('\n')}`;
}
