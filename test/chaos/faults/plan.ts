/** Plans the faults from the seed alone, so that a run can be repeated. */
import type { Random } from '../../../src/base/random.ts';
import { between, chance, pick, streamFor } from '../../sim/draw.ts';

export type FaultKind = (typeof FAULT_KINDS)[number];

export const FAULT_KINDS = [
  'kill-leader',
  'kill-follower',
  'kill-agent',
  'pause-leader',
  'pause-follower',
  'pause-agent',
  'nats-kill',
  'nats-kill-one',
  'disk-full',
  'fsync-error',
  'fsync-slow',
  'cut-outward',
  'cut-inward',
  'clock-ahead',
  'clock-behind',
  'log-damage',
  'disk-lost',
  'disk-low',
  'kill-worker',
  'latency',
  'narrow-link',
  'half-open',
] as const;

export interface PlannedFault {
  readonly kind: FaultKind;
  /** Since the load began. */
  readonly atMs: number;
  readonly durationMs: number;
  /** A random value in [0, 1) that selects the target. */
  readonly draw: number;
}

export interface PlanOptions {
  readonly seed: number;
  readonly loadMs: number;
  readonly kinds: readonly FaultKind[];
}

/** All planned faults end within `loadMs`. */
export function planFaults({ seed, loadMs, kinds }: PlanOptions): readonly PlannedFault[] {
  const random = streamFor(seed, FAULT_STREAM);
  const faults: PlannedFault[] = [];
  let remainingKinds: FaultKind[] = [];
  let atMs = between(random, 1_000, 3_000);
  while (kinds.length > 0) {
    // Sample without replacement, so that every kind occurs before any repeats.
    if (remainingKinds.length === 0) remainingKinds = shuffle(random, kinds);
    const kind = remainingKinds.pop() ?? 'kill-leader';
    const durationMs = Math.round(drawDuration(random, kind, loadMs));
    const draw = random();
    if (atMs + durationMs > loadMs) break;
    faults.push({ kind, atMs: Math.round(atMs), durationMs, draw });
    // Half of them overlap the next one.
    atMs += between(random, 2_000, 6_000) + (chance(random, 0.5) ? durationMs : 0);
  }
  return faults;
}

export interface ClusterPlan {
  readonly minFreeMib: number;
  readonly agentSlots: number;
  /** Since the load began; null if the seed has none. */
  readonly upgradeAtMs: number | null;
  readonly backupAtMs: number | null;
}

export function planCluster(seed: number, loadMs: number): ClusterPlan {
  const random = streamFor(seed, FAULT_STREAM + 1);
  return {
    minFreeMib: pick(random, [32, 100]),
    agentSlots: pick(random, [2, 4, 16]),
    upgradeAtMs: chance(random, 0.3) ? between(random, 0.1, 0.3) * loadMs : null,
    backupAtMs: chance(random, 0.6) ? between(random, 0.2, 1) * loadMs : null,
  };
}

/** Selects a random stream that is independent of the workload's. */
const FAULT_STREAM = 101;
/** Fault durations are scaled down in runs shorter than this. */
const FULL_LOAD_MS = 5 * 60_000;

function drawDuration(random: Random, kind: FaultKind, loadMs: number): number {
  const scale = Math.min(1, loadMs / FULL_LOAD_MS);
  const [low, high] = DURATIONS_MS[kind];
  return between(random, low, Math.max(low + 1_000, high * scale));
}

const DURATIONS_MS: Readonly<Record<FaultKind, readonly [number, number]>> = {
  'kill-leader': [200, 10_000],
  'kill-follower': [200, 10_000],
  'kill-agent': [200, 10_000],
  'pause-leader': [500, 8_000],
  'pause-follower': [500, 8_000],
  'pause-agent': [500, 8_000],
  'nats-kill': [2_000, 60_000],
  'nats-kill-one': [2_000, 60_000],
  'disk-full': [4_000, 15_000],
  'fsync-error': [4_000, 8_000],
  'fsync-slow': [3_000, 8_000],
  'cut-outward': [2_000, 15_000],
  'cut-inward': [2_000, 15_000],
  'clock-ahead': [3_000, 20_000],
  'clock-behind': [3_000, 20_000],
  'disk-low': [5_000, 15_000],
  latency: [4_000, 20_000],
  'narrow-link': [4_000, 20_000],
  // These two are instantaneous.
  'kill-worker': [200, 200],
  'half-open': [200, 200],
  // The downtime before the restart.
  'log-damage': [200, 5_000],
  'disk-lost': [200, 5_000],
};

export function shuffle<Item>(random: Random, items: readonly Item[]): Item[] {
  return items
    .map((item) => ({ item, order: random() }))
    .sort((left, right) => left.order - right.order)
    .map(({ item }) => item);
}
