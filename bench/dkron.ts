/**
 * How far from Dkron, and from the shortest way? Each as three servers and two agents on this machine, in turns, with new
 * directories and warm: a shell echo that is run and waited for, and what the nodes spend while nothing is to do.
 */
import { findBaseline } from './baseline.ts';
import { startCluster } from './cluster.ts';
import { findDkron, startDkron } from './dkron-cluster.ts';
import { fetchEcho, putEcho, runEcho } from './echo.ts';
import { DKRON_MEMORY, type Figure } from './figure.ts';
import {
  type BenchContext,
  clientsText,
  closedLoop,
  isSelected,
  pause,
  type Target,
  warmUp,
  watchCosts,
} from './harness.ts';
import { peakResidentBytes } from './processes.ts';
import { type Measures, Rounds } from './rounds.ts';
import { nodeNames, USUAL_SHAPE } from './shape.ts';
import { startShortestWay } from './shortest-cluster.ts';

const CLIENTS = [32, 1] as const;
const SERVERS = nodeNames(USUAL_SHAPE).servers;
const FETCH = '32 clients using fetch';
const SHORTEST = 'the shortest way';
const BASELINE = 'the baseline';
const IDLE = 'nothing to do, each second';
/** After work the runtimes of both tidy up their memory for a while. */
const REST_MS = 20_000;
/** Processor time is counted in steps of 10 ms for each thread. */
const IDLE_SECONDS_MIN = 10;

export const DKRON_SIDES: readonly string[] = ['cluster', 'baseline-cluster', 'dkron', 'minimal'];
export const DKRON_LOADS: readonly string[] = ['throughput', 'latency', 'fetch', 'idle'];

export async function dkron(context: BenchContext): Promise<Figure[]> {
  const question = 'dkron';
  const { scale, progress } = context;
  const program = await findDkron();
  if (program === undefined && isSelected(scale.sides, 'dkron')) {
    const note = 'there is no dkron on the PATH, and the variable DKRON names none';
    return [{ question, label: 'not compared', measures: {}, note }];
  }
  const baseline = findBaseline(scale);
  const sides = [
    ['cluster', 'Carillon', () => startCluster()],
    ['baseline-cluster', BASELINE, baseline && (() => startCluster({ ...USUAL_SHAPE, program: baseline.program }))],
    ['dkron', 'Dkron', program && (() => startDkron(program))],
    ['minimal', SHORTEST, startShortestWay],
  ] as const;
  const rounds = new Rounds(question);
  const peakBytes = new Map<string, number>();
  for (let round = 1; round <= scale.rounds; round += 1) {
    for (const [key, side, start] of sides) {
      if (!start || !isSelected(scale.sides, key)) continue;
      progress.step(`dkron: round ${round} of ${scale.rounds}, ${side}`);
      const target = await start();
      const add: Add = (label, measures) => {
        rounds.add(`${side}, ${label}`, measures);
        progress.result({ question, label, measures });
      };
      try {
        // It knows one job only, and does nothing by itself.
        if (side !== SHORTEST) await putEcho(target);
        await measureRuns(context, target, add);
        if (side === SHORTEST) continue;
        const servers = target.processes.filter(({ name }) => SERVERS.includes(name));
        peakBytes.set(side, Math.max(peakBytes.get(side) ?? 0, ...servers.map(({ pid }) => peakResidentBytes(pid))));
        if (isSelected(scale.loads, 'idle')) await measureIdle(context, target, add);
      } finally {
        await target.close();
      }
    }
  }
  const share = (other: string, label: string, measure?: 'p50Ms' | 'nodeCpuUs'): Figure[] => {
    const [ours, theirs] = [`Carillon, ${label}`, `${other}, ${label}`];
    if (!rounds.has(ours) || !rounds.has(theirs)) return [];
    return [rounds.share(`${label}: ${measure ?? 'per second'} as a share of ${other}'s`, ours, theirs, measure)];
  };
  const sharesOf = (other: string): Figure[] => [
    ...[...CLIENTS.map(clientsText), FETCH].flatMap((label) => share(other, label)),
    ...share(other, clientsText(1), 'p50Ms'),
    ...share(other, IDLE, 'nodeCpuUs'),
  ];
  const memory = [...peakBytes].map(([side, bytes]) => ({
    question,
    label: `${side}, ${DKRON_MEMORY}`,
    measures: { megabytes: bytes / 1e6 },
    note: 'the largest server in any round',
  }));
  return [...rounds.medians(), ...memory, ...['Dkron', BASELINE, SHORTEST].flatMap(sharesOf)];
}

type Add = (label: string, measures: Measures) => void;

async function measureRuns(context: BenchContext, target: Target, add: Add): Promise<void> {
  const { roundSeconds: seconds, loads } = context.scale;
  await warmUp(context, target, runEcho);
  for (const clients of CLIENTS)
    if (isSelected(loads, clients === 1 ? 'latency' : 'throughput'))
      add(clientsText(clients), await closedLoop({ target, clients, seconds, call: runEcho }));
  if (!isSelected(loads, 'fetch')) return;
  // `fetch` needs a warm-up of its own, and new connections.
  const fetching = { target, clients: CLIENTS[0], seconds, call: fetchEcho };
  await closedLoop(fetching);
  add(FETCH, await closedLoop(fetching));
}

async function measureIdle({ scale }: BenchContext, target: Target, add: Add): Promise<void> {
  await pause(REST_MS);
  const idleSeconds = Math.max(IDLE_SECONDS_MIN, scale.roundSeconds);
  const costs = watchCosts(target);
  await pause(idleSeconds * 1_000);
  add(IDLE, { perSecond: 1, ...costs(idleSeconds) });
}
