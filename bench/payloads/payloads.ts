/** Compares Carillon with BullMQ by payload size, in alternating rounds. Each measurement starts a new system. */
import { fileURLToPath } from 'node:url';
import { freePort } from '../../test/helpers/free-port.ts';
import { findNatsServer } from '../../test/helpers/nats-server.ts';
import { ChildGroup } from '../child-group.ts';
import type { Cluster } from '../cluster.ts';
import { type Figure, failureFigure, type Target, target } from '../figure.ts';
import { type BenchContext, discard, isSelected, type SystemUnderTest, waitFor } from '../harness.ts';
import { CRON_LATENESS, CRON_SETTINGS, startCronJob } from '../production/cron-job.ts';
import { Servers } from '../production/servers.ts';
import { measureRound, ROWS } from '../queues/round.ts';
import { findSides, SIDE_NAMES, type Side, type SideKey } from '../queues/sides.ts';
import { Rounds } from '../rounds.ts';
import type { Scale } from '../scale.ts';
import type { ApplicationSettings } from './application.ts';

interface PayloadLoad {
  readonly title: string;
  readonly bytes: number;
  /** The target for one node. */
  readonly percentOfBullMq?: number;
  readonly isNats?: true;
  readonly hasCronJob?: true;
}

export const HUNDRED_BYTES = '100-byte payloads';
export const TEN_KILOBYTES = '10 kB payloads';
/** Keyed by their names in `--loads`, which also takes `latency`. */
export const PAYLOAD_LOADS: Readonly<Record<string, PayloadLoad>> = {
  '100B': { title: HUNDRED_BYTES, bytes: 100, percentOfBullMq: 145 },
  '2kB': { title: '2 kB payloads', bytes: 2_000, percentOfBullMq: 110 },
  '10kB': { title: TEN_KILOBYTES, bytes: 10_000, percentOfBullMq: 70 },
  '200kB': { title: '200 kB payloads', bytes: 200_000, percentOfBullMq: 60, hasCronJob: true },
  nats: { title: '2 kB payloads by NATS request/reply', bytes: 2_000, isNats: true },
};
export const LATENCY = { p50Ms: `${ROWS.latency}, median`, p99Ms: `${ROWS.latency}, p99` } as const;

const BENCHMARK = 'payloads';
const APPLICATION = fileURLToPath(new URL('./application.js', import.meta.url));
const SETTINGS = CRON_SETTINGS;
const SECONDS = 10;
const WARM_UP_SECONDS = 8;
const OVERTIME_MS_MAX = 180_000;

export const PAYLOAD_TARGETS: readonly Target[] = [
  ...Object.values(PAYLOAD_LOADS).flatMap(({ title, percentOfBullMq: percent }) =>
    percent === undefined ? [] : target(BENCHMARK, shareLabel(title), 'sharePercent', 'at least', percent),
  ),
  ...(['node', 'cluster'] as const).map((side) =>
    target(BENCHMARK, labelOf(side, CRON_LATENESS), 'count', 'at most', 0),
  ),
];

export async function payloads({ scale, progress }: BenchContext): Promise<Figure[]> {
  const keys: SideKey[] = ['cluster', 'bullmq-replicated', 'bullmq', 'node'];
  if (scale.baselineDirectory !== null) keys.push('baseline-node', 'baseline-cluster');
  const { sides, missing } = await findSides(BENCHMARK, scale, keys);
  const loads = [...Object.keys(PAYLOAD_LOADS), 'latency'].filter((name) => isSelected(scale.loads, name));
  const rounds = new Rounds(BENCHMARK);
  const failures = new Map<string, Figure>();
  for (let round = 1; round <= scale.rounds; round += 1)
    for (const name of loads)
      for (const side of sides) {
        const load = PAYLOAD_LOADS[name];
        if (load?.isNats && side.kind !== 'carillon') continue;
        progress.step(`payloads: round ${round} of ${scale.rounds}, ${name}, ${side.name}`);
        const add: Add = (title, measures) => {
          rounds.add(labelOf(side.key, title), measures);
          progress.result({ benchmark: BENCHMARK, label: labelOf(side.key, title), measures });
        };
        try {
          await (load === undefined ? measureLatency(side, scale, add) : measureRate(side, scale, load, add));
        } catch (error) {
          const failure = failureFigure(BENCHMARK, labelOf(side.key, load?.title ?? LATENCY.p50Ms), error);
          failures.set(failure.label, failure);
          progress.result(failure);
        }
      }
  const isMeasured = (label: string): boolean => rounds.has(label) && !failures.has(label);
  const shares = Object.values(PAYLOAD_LOADS).flatMap(({ title }) => {
    const labels = [labelOf('node', title), labelOf('bullmq', title)] as const;
    return labels.every(isMeasured) ? rounds.share(shareLabel(title), ...labels) : [];
  });
  const figures = rounds.medians().map((figure) => (figure.label.endsWith(CRON_LATENESS) ? totalOf(figure) : figure));
  return [...figures.filter(({ label }) => isMeasured(label)), ...shares, ...missing, ...failures.values()];
}

type Add = (title: string, measures: Figure['measures']) => void;

function measureLatency(side: Side, scale: Scale, add: Add): Promise<void> {
  const selection = { ...scale, loads: ['latency'], roundSeconds: scale.loadSeconds ?? SECONDS };
  return measureRound(side, selection, (_row, measures) => {
    for (const key of ['p50Ms', 'p99Ms'] as const) add(LATENCY[key], { latenessMs: Number(measures[key]) });
  });
}

async function measureRate(side: Side, scale: Scale, load: PayloadLoad, add: Add): Promise<void> {
  const group = await ChildGroup.open();
  let system: SystemUnderTest | undefined;
  try {
    const port = load.isNats && side.key.endsWith('node') ? await freePort() : null;
    if (port !== null) group.start('nats', [await findNatsServer(), '-a', '127.0.0.1', '-p', String(port)]);
    const natsFlags = port === null ? [] : ['--cluster', 'bench', '--nats-url', `nats://127.0.0.1:${port}`];
    system = await side.start(SETTINGS, [...SETTINGS, ...natsFlags]);
    const readCron = load.hasCronJob && side.kind === 'carillon' ? await startCronJob(new Servers(system)) : null;
    const perSecond = await runApplication(group, {
      endpoint: { kind: side.kind, library: side.library, urls: system.urls },
      bytes: load.bytes,
      natsPort: load.isNats ? (port ?? (system as Cluster).natsPort) : null,
      warmUpSeconds: warmUpSecondsOf(scale),
      seconds: scale.loadSeconds ?? SECONDS,
    });
    add(load.title, { perSecond });
    if (readCron !== null) add(CRON_LATENESS, (await readCron()).measures);
  } finally {
    await group.close();
    if (system !== undefined) await discard(system);
  }
}

async function runApplication(group: ChildGroup, settings: ApplicationSettings): Promise<number> {
  const command = [process.execPath, APPLICATION, JSON.stringify(settings)];
  const child = group.start('application', command, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
  let perSecond: number | undefined;
  child.process.once('message', (rate: number) => {
    perSecond = rate;
  });
  const timeoutMs = 1_000 * (settings.warmUpSeconds + settings.seconds) + OVERTIME_MS_MAX;
  await waitFor(() => perSecond !== undefined || group.exitedChild !== undefined, timeoutMs);
  if (perSecond === undefined) throw new Error(`the application stalled or exited: ${group.stderrTail()}`);
  return perSecond;
}

/** A median would hide a time that was missed in only one round. */
function totalOf({ benchmark, label, rounds = [] }: Figure): Figure {
  const count = rounds.reduce((sum, round) => sum + Number(round.count), 0);
  const maxMs = Math.max(...rounds.map((round) => Number(round.maxMs)));
  return { benchmark, label, measures: { count, maxMs }, note: 'missed or skipped times, in all rounds' };
}

/** An explicit `--warm-up` is not capped. */
export function warmUpSecondsOf(scale: Scale): number {
  return Math.min(scale.warmUpSeconds, Number.isFinite(scale.warmUpCalls) ? WARM_UP_SECONDS : Infinity);
}

export function labelOf(side: SideKey, title: string): string {
  return `${SIDE_NAMES[side]}: ${title}`;
}

export function shareLabel(title: string): string {
  return `${labelOf('node', title)}: per second as a share of BullMQ's`;
}
