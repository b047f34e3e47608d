/** The chapter on fault injection in containers, from the results that `npm run test:deploy` stores. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { FaultRow } from '../../test/deploy/compose-load.ts';
import { projectRoot } from '../../test/helpers/project-root.ts';
import { formatNumber, table } from '../markdown.ts';
import type { Chapter, Part } from './part.ts';

interface Containers {
  readonly date: string;
  readonly commit: string;
  readonly secondsUntilFirstRun: number;
  /** The machine's load average. */
  readonly machineLoad: number;
  readonly faults: readonly FaultRow[];
}

const FILE = join(projectRoot(), 'bench', 'study', 'containers.json');

export const containers: Part = {
  name: 'containers',
  cells: [],
  write: async () => writeContainers(JSON.parse(await readFile(FILE, 'utf8')) as Containers),
};

function writeContainers({ commit, secondsUntilFirstRun, machineLoad, faults }: Containers): Chapter {
  const scheduledCount = faults.reduce((sum, { nominalTimes }) => sum + nominalTimes, 0);
  const summary = `After each of ${faults.length} faults and upgrades in containers, the cluster recovered, and each of ${formatNumber(scheduledCount)} scheduled runs had exactly one recorded outcome.`;
  const late = faults.reduce((sum, row) => sum + row.late, 0);
  const worst = faults.reduce((longest, row) => (row.secondsWithoutRun > longest.secondsWithoutRun ? row : longest));
  const rows = faults.map((row) => [
    row.fault,
    `${formatNumber(row.secondsUntilReady)} s`,
    `${formatNumber(row.secondsWithoutRun)} s`,
    `${row.late} of ${row.nominalTimes}`,
    String(row.missed),
  ]);
  const text = `## Fault injection in containers

The first run of a job succeeded ${formatNumber(secondsUntilFirstRun)} s after \`docker compose up\`. The same test also scales the agents to five and back to two.

${table(['Fault', 'All ready after', 'Longest time without a run', 'Ran late', 'Missed'], rows).join('\n')}

Two jobs are due every second, each on one of two agents. A run is late if it starts more than a second after its scheduled time.
The figures are from one run of \`npm run test:deploy\` at commit ${commit}, with a load average of ${formatNumber(machineLoad)}.`;
  const overview = `## Fault injection

A Carillon cluster in containers went through ${faults.length} faults and upgrades, including killed servers, network partitions, a lost disk,
and CPU and memory starvation. It recovered every time, and each of ${formatNumber(scheduledCount)} scheduled runs had exactly one recorded outcome.
However, ${formatNumber(late)} of them started more than a second late, and the longest gap between runs was ${formatNumber(worst.secondsWithoutRun)} s ("${worst.fault}").
The machine's load average was ${formatNumber(machineLoad)}. Dkron was not tested this way.`;
  return { summary, overview, text, plots: new Map() };
}
