/**
 * Pilot runs for choosing the levels of the factorial design. They vary one limit at a time, to find the range in which
 * performance rises monotonically.
 */

import type { Limits } from '../limits.ts';
import { formatNumber, table } from '../markdown.ts';
import type { Part } from './part.ts';
import { measureLoad, type WorkloadResult } from './workload-result.ts';

const STAGE_SECONDS = 8;
const CLUSTER_SIZE = { servers: 3, agents: 3 } as const;
const CPUS = [0.1, 0.2, 0.4] as const;
const MEBIBYTES = [192, 256, 384] as const;

const trials: readonly Required<Limits>[] = [
  ...CPUS.map((cpus) => ({ cpus, mebibytes: 512 })),
  ...MEBIBYTES.map((mebibytes) => ({ cpus: 0.4, mebibytes })),
];

export const pilot: Part<WorkloadResult> = {
  name: 'pilot',
  cells: trials.map((limits) => ({
    key: keyOf(limits),
    seconds: 3 * STAGE_SECONDS + 14,
    measure: (study) => measureLoad(study, 'Carillon', { ...CLUSTER_SIZE, limits }, { stageSeconds: STAGE_SECONDS }),
  })),
  write: (results) => {
    const rows = trials.flatMap((limits) => {
      const result = results.get(keyOf(limits));
      if (result === undefined) return [];
      const { load, runs, nodes } = result;
      const crashedNodes = Object.values(nodes).filter((node) => node.ended).length;
      return [
        [
          String(limits.cpus),
          `${limits.mebibytes} MiB`,
          formatNumber(load.iterations / load.seconds),
          formatNumber(runs / load.seconds),
          formatNumber(load.calls.run.p95Ms),
          String(crashedNodes),
        ],
      ];
    });
    const head = [
      'CPU cores per node',
      'Memory per node',
      'Iterations/s',
      'Runs/s',
      'Manual run p95, ms',
      'Nodes that died',
    ];
    return Promise.resolve({
      summary: '',
      text: `## Choice of factors

The pilot runs below vary the CPU and memory limits one at a time on Carillon, around the levels that the next
section uses. The low memory limit is the lowest that was tried. The pilot uses ${CLUSTER_SIZE.servers} servers, ${CLUSTER_SIZE.agents} agents and
the overload workload, compressed to ${3 * STAGE_SECONDS} s.

${table(head, rows).join('\n')}`,
      plots: new Map(),
    });
  },
};

function keyOf({ cpus, mebibytes }: Required<Limits>): string {
  return `${cpus} processors, ${mebibytes} MiB`;
}
