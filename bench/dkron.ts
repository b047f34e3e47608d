/**
 * How far from Dkron, and from the shortest way? Each as three servers and two agents on this machine, in turns, with new
 * directories and warm: a shell echo that is run and waited for, and what the nodes spend while nothing is to do.
 */
import { startCluster } from './cluster.ts';
import { findDkron, startDkron } from './dkron-cluster.ts';
import { fetchEcho, putEcho, runEcho } from './echo.ts';
import { DKRON_MEMORY, type Figure } from './figure.ts';
import { type BenchContext, clientsText, closedLoop, pause, type Target, warmUp, watchCosts } from './harness.ts';
import { peakResidentBytes } from './processes.ts';
import { type Measures, Rounds } from './rounds.ts';
import { nodeNames, USUAL_SHAPE } from './shape.ts';
import { startShortestWay } from './shortest-cluster.ts';

const CLIENTS = [32, 1] as const;
const SERVERS = nodeNames(USUAL_SHAPE).servers;
const FETCH = '32 clients using fetch';
const SHORTEST = 'the shortest way';
const IDLE = 'nothing to do, each second';
/** After work the runtimes of both tidy up their memory for a while. */
const REST_MS = 20_000;
/** Processor time is counted in steps of 10 ms for each thread. */
const IDLE_SECONDS_MIN = 10;

export async function dkron(context: BenchContext): Promise<Figure[]> {
  const question = 'dkron';
  const program = await findDkron();
  if (program === undefined) {
    const note = 'there is no dkron on the PATH, and the variable DKRON names none';
    return [{ question, label: 'not compared', measures: {}, note }];
  }
  const rounds = new Rounds(question);
  const peakBytes = new Map<string, number>();
  for (let round = 1; round <= context.scale.rounds; round += 1) {
    for (const [side, start] of [
      ['Carillon', () => startCluster()],
      ['Dkron', () => startDkron(program)],
      [SHORTEST, startShortestWay],
    ] as const) {
      context.progress.step(`dkron: round ${round} of ${context.scale.rounds}, ${side}`);
      const target = await start();
      const add: Add = (label, measures) => rounds.add(`${side}, ${label}`, measures);
      try {
        // It knows one job only, and does nothing by itself.
        if (side !== SHORTEST) await putEcho(target);
        await measureRuns(context, target, add);
        if (side === SHORTEST) continue;
        const servers = target.processes.filter(({ name }) => SERVERS.includes(name));
        peakBytes.set(side, Math.max(peakBytes.get(side) ?? 0, ...servers.map(({ pid }) => peakResidentBytes(pid))));
        await measureIdle(context, target, add);
      } finally {
        await target.close();
      }
    }
  }
  const share = (other: string, label: string, measure?: 'p50Ms' | 'nodeCpuUs'): Figure =>
    rounds.share(
      `${label}: ${measure ?? 'per second'} as a share of ${other}'s`,
      `Carillon, ${label}`,
      `${other}, ${label}`,
      measure,
    );
  const sharesOfRuns = (other: string): Figure[] => [
    ...CLIENTS.map((clients) => share(other, clientsText(clients))),
    share(other, FETCH),
    share(other, clientsText(1), 'p50Ms'),
  ];
  const memory = [...peakBytes].map(([side, bytes]) => ({
    question,
    label: `${side}, ${DKRON_MEMORY}`,
    measures: { megabytes: bytes / 1e6 },
    note: 'the largest server in any round',
  }));
  return [
    ...rounds.medians(),
    ...memory,
    ...sharesOfRuns('Dkron'),
    share('Dkron', IDLE, 'nodeCpuUs'),
    ...sharesOfRuns(SHORTEST),
  ];
}

type Add = (label: string, measures: Measures) => void;

async function measureRuns(context: BenchContext, target: Target, add: Add): Promise<void> {
  const { roundSeconds: seconds } = context.scale;
  await warmUp(context, target, runEcho);
  for (const clients of CLIENTS)
    add(clientsText(clients), await closedLoop({ target, clients, seconds, call: runEcho }));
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
