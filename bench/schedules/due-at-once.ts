/** Compares the lateness of queue schedules that are all due in the same second, without a fault, in alternating rounds. */
import { repeatIfVoid, saveAhead } from '../due-time.ts';
import type { Figure } from '../figure.ts';
import { type BenchContext, discard, pause, waitFor } from '../harness.ts';
import { peakResidentBytes } from '../processes.ts';
import { findSides, SIDE_NAMES, type Side, type SideKey } from '../queues/sides.ts';
import { Rounds } from '../rounds.ts';
import { type Lateness, latenessOf, type Start } from '../same-second.ts';
import { dailyAt, openCarillon, openJetStream, type Scheduler } from './schedulers.ts';

const SCHEDULES_PER_CALL = 1_000;
const SAVE_MS = 1_000;
/** For a side's first round. Later rounds allow `SAVE_FACTOR` times what the previous one took. */
const SAVE_MS_PER_SCHEDULE = 0.6;
const SAVE_FACTOR = 1.3;
const BURST_MS_MAX = 180_000;
/** After the last start, to catch repeated runs. */
const MARGIN_MS = 2_000;

export function dueLabel(side: SideKey, which: 'first' | 'last'): string {
  return `${SIDE_NAMES[side]}: all due at once, the ${which} handler`;
}

export function dueShareLabel(other: SideKey): string {
  return `${dueLabel('cluster', 'last')}: latenessMs as a share of that of ${SIDE_NAMES[other]}`;
}

export async function dueAtOnce({ scale, progress }: BenchContext): Promise<Figure[]> {
  const benchmark = 'schedules';
  const count = scale.dueSchedules;
  const { sides, missing } = await findSides(benchmark, scale, ['cluster', 'baseline-cluster', 'jetstream']);
  const rounds = new Rounds(benchmark);
  const allowedMs = new Map<Side, number>();
  for (let round = 1; round <= scale.rounds; round += 1) {
    for (const side of sides) {
      const { saveMs, megabytes, ...lateness } = await repeatIfVoid((slack) => {
        progress.step(`schedules: round ${round} of ${scale.rounds}, ${side.name}`);
        return measure(side, count, slack * (SAVE_MS + (allowedMs.get(side) ?? SAVE_MS_PER_SCHEDULE * count)));
      });
      allowedMs.set(side, SAVE_FACTOR * saveMs);
      for (const which of ['first', 'last'] as const) {
        const [label, measures] = [dueLabel(side.key, which), { latenessMs: lateness[which], count, megabytes }];
        rounds.add(label, measures);
        progress.result({ benchmark, label, measures, note: `saved in ${saveMs} ms` });
      }
    }
  }
  const shares = (['jetstream', 'baseline-cluster'] as const).flatMap((other) => {
    const [ours, theirs] = [dueLabel('cluster', 'last'), dueLabel(other, 'last')];
    return rounds.has(ours) && rounds.has(theirs) ? rounds.share(dueShareLabel(other), ours, theirs, 'latenessMs') : [];
  });
  return [...rounds.medians(), ...shares, ...missing];
}

async function measure(
  side: Side,
  count: number,
  allowedMs: number,
): Promise<Record<'first' | 'last' | 'saveMs' | 'megabytes', number>> {
  const system = await side.start();
  let scheduler: Scheduler | undefined;
  try {
    scheduler = await (side.kind === 'carillon' ? openCarillon(system.urls, side.library) : openJetStream(system.urls));
    const { save } = scheduler;
    const starts: Start[] = [];
    scheduler.work(({ customer }) => void starts.push({ job: customer, atMs: Date.now() }));
    const startMs = Date.now();
    const dueMs = await saveAhead(allowedMs, async (atMs) => {
      const timing = dailyAt(atMs, 'UTC');
      const unsaved = Array.from({ length: count }, (_none, customer) => ({ customer, ...timing }));
      while (unsaved.length > 0) await save(unsaved.splice(0, SCHEDULES_PER_CALL));
    });
    const saveMs = Date.now() - startMs;
    await pause(dueMs - Date.now());
    await waitFor(() => starts.length >= count, BURST_MS_MAX);
    await pause(MARGIN_MS);
    const megabytes = Math.max(...system.processes.map(({ pid }) => peakResidentBytes(pid))) / 1e6;
    return { ...(latenessOf(starts, count, [dueMs])[0] as Lateness), saveMs, megabytes };
  } finally {
    await scheduler?.close();
    await discard(system);
  }
}
