/**
 * Compares Carillon with Dkron and the minimal baseline in alternating rounds. Each side is a cluster of three
 * servers and two agents: a new one for the scheduled loads, and another, warmed up, for manual runs of a shell echo.
 */
import { findBaseline } from '../baseline.ts';
import { startCluster } from '../cluster.ts';
import { DEFAULT_CLUSTER, nodeNames } from '../cluster-config.ts';
import { repeatIfVoid } from '../due-time.ts';
import { fetchEcho, putEcho, runEcho } from '../echo.ts';
import { DKRON_MEMORY, type Figure, type Measure } from '../figure.ts';
import {
  type BenchContext,
  clientsText,
  closedLoop,
  discard,
  isSelected,
  type SystemUnderTest,
  warmUp,
} from '../harness.ts';
import { peakResidentBytes } from '../processes.ts';
import { type Measures, Rounds } from '../rounds.ts';
import { findDkron, startDkron } from './dkron-cluster.ts';
import { BASELINE, FETCH, IDLE, LATENESS } from './labels.ts';
import { startMinimalCluster } from './minimal-cluster.ts';
import { measureScheduled } from './scheduled.ts';

const CLIENTS = [32, 1] as const;
const SERVERS = nodeNames(DEFAULT_CLUSTER).servers;
const MINIMAL = 'the minimal baseline';
const SCHEDULED_LOADS = ['bursts', 'idle'];
const MANUAL_LOADS = ['throughput', 'latency', 'fetch'];

export const DKRON_SIDES: readonly string[] = ['cluster', 'baseline-cluster', 'dkron', 'minimal'];
export const DKRON_LOADS: readonly string[] = [...SCHEDULED_LOADS, ...MANUAL_LOADS];

export async function dkron(context: BenchContext): Promise<Figure[]> {
  const benchmark = 'dkron';
  const { scale, progress } = context;
  const program = await findDkron();
  if (program === undefined && isSelected(scale.sides, 'dkron')) {
    const note = 'dkron not found: put it on the PATH or set the environment variable DKRON';
    return [{ benchmark, label: 'not compared', measures: {}, note }];
  }
  const baseline = findBaseline(scale);
  const sides = [
    ['cluster', 'Carillon', () => startCluster()],
    ['baseline-cluster', BASELINE, baseline && (() => startCluster({ ...DEFAULT_CLUSTER, program: baseline.program }))],
    ['dkron', 'Dkron', program && (() => startDkron(program))],
    ['minimal', MINIMAL, startMinimalCluster],
  ] as const;
  const rounds = new Rounds(benchmark);
  const peakBytes = new Map<string, number>();
  const failures = new Map<string, Figure>();
  const hasAny = (loads: readonly string[]): boolean => loads.some((load) => isSelected(scale.loads, load));
  for (let round = 1; round <= scale.rounds; round += 1) {
    for (const [key, side, start] of sides) {
      if (!start || !isSelected(scale.sides, key)) continue;
      const record = (figure: Figure): void => {
        const label = `${side}, ${figure.label}`;
        if (figure.isFailure) failures.set(label, { ...figure, label });
        else rounds.add(label, figure.measures);
        progress.result({ ...figure, label });
      };
      const onNewCluster = async <Result>(measure: (system: SystemUnderTest) => Promise<Result>): Promise<Result> => {
        progress.step(`dkron: round ${round} of ${scale.rounds}, ${side}`);
        const system = await start();
        try {
          // The minimal baseline has one hard-coded job, and no schedules.
          if (side !== MINIMAL) await putEcho(system);
          return await measure(system);
        } finally {
          await discard(system);
        }
      };
      if (side !== MINIMAL && hasAny(SCHEDULED_LOADS)) {
        const figures = await repeatIfVoid((slack) => onNewCluster((system) => measureScheduled(scale, system, slack)));
        for (const figure of figures) record(figure);
      }
      if (!hasAny(MANUAL_LOADS)) continue;
      await onNewCluster(async (system) => {
        await measureRuns(context, system, (label, measures) => record({ benchmark, label, measures }));
        if (side === MINIMAL) return;
        const servers = system.processes.filter(({ name }) => SERVERS.includes(name));
        peakBytes.set(side, Math.max(peakBytes.get(side) ?? 0, ...servers.map(({ pid }) => peakResidentBytes(pid))));
      });
    }
  }
  const share = (other: string, label: string, measure?: Measure): Figure[] => {
    const [ours, theirs] = [`Carillon, ${label}`, `${other}, ${label}`];
    if ([ours, theirs].some((row) => !rounds.has(row) || failures.has(row))) return [];
    return [rounds.share(`${label}: ${measure ?? 'per second'} as a share of ${other}'s`, ours, theirs, measure)];
  };
  const sharesOf = (other: string): Figure[] => [
    ...Object.values(LATENESS).flatMap((label) => share(other, label, 'latenessMs')),
    ...[...CLIENTS.map(clientsText), FETCH].flatMap((label) => share(other, label)),
    ...share(other, clientsText(1), 'p50Ms'),
    ...share(other, IDLE, 'nodeCpuUs'),
  ];
  const memory = [...peakBytes].map(([side, bytes]) => ({
    benchmark,
    label: `${side}, ${DKRON_MEMORY}`,
    measures: { megabytes: bytes / 1e6 },
    note: 'the largest server in any round',
  }));
  const medians = rounds.medians().filter(({ label }) => !failures.has(label));
  return [...medians, ...failures.values(), ...memory, ...['Dkron', BASELINE, MINIMAL].flatMap(sharesOf)];
}

type RecordResult = (label: string, measures: Measures) => void;

async function measureRuns(context: BenchContext, system: SystemUnderTest, record: RecordResult): Promise<void> {
  const { roundSeconds: seconds, loads } = context.scale;
  await warmUp(context, system, runEcho);
  for (const clients of CLIENTS)
    if (isSelected(loads, clients === 1 ? 'latency' : 'throughput'))
      record(clientsText(clients), await closedLoop({ system, clients, seconds, call: runEcho }));
  if (!isSelected(loads, 'fetch')) return;
  // `fetch` needs a warm-up of its own, and new connections.
  const fetchLoad = { system, clients: CLIENTS[0], seconds, call: fetchEcho };
  await closedLoop(fetchLoad);
  record(FETCH, await closedLoop(fetchLoad));
}
