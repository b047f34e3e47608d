/**
 * Compares Carillon with other job queues and with a baseline build, in alternating rounds. Each system is used through
 * its own client library, and acknowledges a run once it is on disk.
 */
import { type Figure, failureFigure, SERVER_MEGABYTES_MAX, type Target, target } from '../figure.ts';
import type { BenchContext } from '../harness.ts';
import { Rounds } from '../rounds.ts';
import type { Database } from './databases.ts';
import { measureDelayed } from './delayed.ts';
import { measureRound, ROWS, type Row } from './round.ts';
import { findSides, QUEUE_SIDES, SIDE_NAMES, type SideKey } from './sides.ts';

const CARILLON_SIDES = ['node', 'cluster'] as const;
const THROUGHPUT_ROWS = ['steady', 'shared', 'separate', 'drain'] as const;
const PERCENT_OF_BULLMQ = {
  node: { steady: 130, shared: 150, separate: 110, drain: 130 },
  cluster: { steady: 60, shared: 80, separate: 45, drain: 70 },
} as const;
export const MEMORY = 'peak resident memory under load';

export const QUEUE_LOADS: readonly string[] = Object.keys(ROWS);

export const QUEUE_TARGETS: readonly Target[] = [
  ...CARILLON_SIDES.flatMap((side) =>
    THROUGHPUT_ROWS.flatMap((row) => [
      target('queues', shareLabel(side, row, 'bullmq'), 'sharePercent', 'at least', PERCENT_OF_BULLMQ[side][row]),
      target('queues', shareLabel(side, row, `baseline-${side}`), 'sharePercent', 'at least', 200),
    ]),
  ),
  target('queues', shareLabel('cluster', 'shared', 'pg-boss'), 'sharePercent', 'at least', 300),
  target('queues', shareLabel('cluster', 'latency', 'bullmq'), 'sharePercent', 'at most', 500),
  ...CARILLON_SIDES.map((side) =>
    target('queues', `${SIDE_NAMES[side]}: ${MEMORY}`, 'megabytes', 'at most', SERVER_MEGABYTES_MAX),
  ),
];

export async function queues({ scale, progress }: BenchContext): Promise<Figure[]> {
  const benchmark = 'queues';
  const { sides, missing } = await findSides(benchmark, scale, QUEUE_SIDES);
  for (const figure of missing) progress.result(figure);
  const rounds = new Rounds(benchmark);
  const peaks = new Map<string, number>();
  const failures = new Map<SideKey, Figure>();
  const shares = (): Figure[] => CARILLON_SIDES.flatMap((side) => sharesOf(rounds, side, failures));
  for (let round = 1; round <= scale.rounds; round += 1) {
    for (const side of sides.filter(({ key }) => !failures.has(key))) {
      progress.step(`queues: round ${round} of ${scale.rounds}, ${side.name}`);
      try {
        await measureRound(side, scale, (row, measures) => {
          rounds.add(rowLabel(side.key, row), measures);
          progress.result({ benchmark, label: ROWS[row], measures });
          if (measures.megabytes !== undefined && row !== 'drain' && row !== 'enqueue')
            peaks.set(side.name, Math.max(measures.megabytes, peaks.get(side.name) ?? 0));
        });
      } catch (error) {
        const failure = failureFigure(benchmark, side.name, error);
        failures.set(side.key, failure);
        progress.result(failure);
      }
    }
    if (round < scale.rounds) for (const figure of shares()) progress.result(figure);
  }
  const note = 'the largest server in any round, before a backlog builds up';
  const memory = [...peaks].map(([name, megabytes]) => ({
    benchmark,
    label: `${name}: ${MEMORY}`,
    measures: { megabytes },
    note,
  }));
  return [...rounds.medians(), ...memory, ...shares(), ...missing, ...failures.values()];
}

/** Compares the systems by the cost of very many delayed runs. */
export async function delayed(context: BenchContext): Promise<Figure[]> {
  const { sides, missing } = await findSides('delayed', context.scale, ['node', 'bullmq', 'pg-boss']);
  const figures: Figure[] = [];
  for (const side of sides) {
    const start = side.kind === 'carillon' ? null : (side.start as () => Promise<Database>);
    figures.push(...(await measureDelayed(context, { ...side, start })));
  }
  return [...figures, ...missing];
}

function sharesOf(
  rounds: Rounds,
  side: (typeof CARILLON_SIDES)[number],
  failures: ReadonlyMap<SideKey, Figure>,
): Figure[] {
  return (['bullmq', 'bullmq-replicated', `baseline-${side}`, 'jetstream', 'pg-boss'] as const).flatMap((other) =>
    [...THROUGHPUT_ROWS, 'latency' as const].flatMap((row) => {
      const [ours, theirs] = [rowLabel(side, row), rowLabel(other, row)];
      if (failures.has(other) || !rounds.has(ours) || !rounds.has(theirs)) return [];
      return rounds.share(shareLabel(side, row, other), ours, theirs, row === 'latency' ? 'p50Ms' : 'perSecond');
    }),
  );
}

export function rowLabel(side: SideKey, row: Row): string {
  return `${SIDE_NAMES[side]}: ${ROWS[row]}`;
}

function shareLabel(side: SideKey, row: Row, other: SideKey): string {
  const name = other.startsWith('baseline') ? 'the baseline' : SIDE_NAMES[other];
  return `${rowLabel(side, row)}: ${row === 'latency' ? 'p50Ms' : 'per second'} as a share of ${name}'s`;
}
