/** The scheduled loads of the Dkron comparison: the first bursts after a cluster's start, and an idle minute. */
import { type Figure, failureFigure, type Target, target } from '../figure.ts';
import { isSelected, pause, type SystemUnderTest, watchCosts } from '../harness.ts';
import { median } from '../median.ts';
import { BurstFailure, type Bursts, deleteJobs, type Lateness, measureBursts } from '../same-second.ts';
import type { Scale } from '../scale.ts';
import { BASELINE, IDLE, LATENESS } from './labels.ts';

interface Series extends Bursts {
  readonly load: 'bursts' | 'idle';
  readonly labels: Partial<Record<keyof Lateness, string>>;
}

const { one, first, last, shell, idleFirst, idleLast, thousand } = LATENESS;

/** The largest comes last, so that it warms up no other, and its jobs need not be deleted. */
const SERIES: readonly Series[] = [
  { load: 'bursts', executor: 'http', jobs: 1, seconds: [0, 1, 2], labels: { last: one } },
  { load: 'bursts', executor: 'http', jobs: 100, seconds: [0, 3, 6], labels: { first, last } },
  { load: 'bursts', executor: 'shell', jobs: 100, seconds: [0, 3, 6], labels: { last: shell } },
  { load: 'idle', executor: 'http', jobs: 100, seconds: [0, 60], labels: { first: idleFirst, last: idleLast } },
  { load: 'bursts', executor: 'http', jobs: 1_000, seconds: [0], labels: { last: thousand } },
];

/** The end of the idle minute. Both runtimes keep collecting garbage for a while after a load. */
const IDLE_SECONDS = 30;

export const LATENESS_TARGETS: readonly Target[] = (
  [
    [one, BASELINE, 100],
    [first, 'Dkron', 100],
    [last, 'Dkron', 40],
    [shell, 'Dkron', 40],
    [idleFirst, 'Dkron', 100],
    [idleLast, 'Dkron', 40],
    [thousand, 'Dkron', 20],
  ] as const
).map(([label, other, percent]) =>
  target('dkron', `${label}: latenessMs as a share of ${other}'s`, 'sharePercent', 'at most', percent),
);

export async function measureScheduled({ loads }: Scale, system: SystemUnderTest, slack: number): Promise<Figure[]> {
  const benchmark = 'dkron';
  const figures: Figure[] = [];
  const measureIdle = async (endMs: number): Promise<void> => {
    await pause(endMs - 1_000 * IDLE_SECONDS - Date.now());
    const costs = watchCosts(system);
    await pause(1_000 * IDLE_SECONDS);
    figures.push({ benchmark, label: IDLE, measures: { perSecond: 1, ...costs(IDLE_SECONDS) } });
  };
  const selected = SERIES.filter(({ load }) => isSelected(loads, load));
  for (const series of selected) {
    const isIdle = series.load === 'idle';
    try {
      const bursts = await measureBursts(system, series, slack, isIdle ? measureIdle : undefined);
      for (const [job, label] of Object.entries(series.labels)) {
        const lateMs = bursts.slice(isIdle ? 1 : 0).map((burst) => burst[job as keyof Lateness]);
        const note = `each burst: ${lateMs.join(', ')}`;
        figures.push({ benchmark, label, measures: { latenessMs: median(lateMs) }, note });
      }
    } catch (error) {
      if (!(error instanceof BurstFailure)) throw error;
      for (const label of Object.values(series.labels)) figures.push(failureFigure(benchmark, label, error));
    }
    if (series !== selected.at(-1)) await deleteJobs(system, series);
  }
  return figures;
}
