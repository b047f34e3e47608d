/**
 * Faults that matter only at one moment of a request, which a random plan almost never hits. Each sets up its moment,
 * and returns whether it saw the fault hit it. The ordinary rules judge the outcome.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { ChaosCluster } from '../cluster/chaos-cluster.ts';
import { STALL_MS_MAX, until } from '../cluster/wait.ts';
import { edit, whilePaused } from '../workload/steps/administration.ts';
import { times } from '../workload/steps/step.ts';
import { consumerOf } from '../workload/streams.ts';
import { publish, submit, submitByLibrary } from '../workload/submit.ts';
import type { Team } from '../workload/team.ts';
import type { Disturbances } from './disturbances.ts';

export interface Aim {
  readonly cluster: ChaosCluster;
  readonly teams: readonly Team[];
  readonly disturbances: Disturbances;
}

const AIMED_FAULTS: Readonly<Record<string, (aim: Aim) => Promise<boolean>>> = {
  'kill-before-commit': (aim) => aim.disturbances.during('kill-leader', () => killBeforeCommit(aim)),
  'refuse-some-calls': async ({ teams }) => (await Promise.all(teams.map(refuseSomeCalls))).every(Boolean),
  'lose-reply': loseReply,
};
const TRIES_MAX = 4;
const MOMENT_MS_MAX = 10_000;

/** Returns the names of the faults that hit. Call this while the cluster has no other fault. */
export async function injectAimedFaults(aim: Aim, log: (message: string) => void): Promise<string[]> {
  const hits: string[] = [];
  for (const [name, inject] of Object.entries(AIMED_FAULTS))
    for (let tries = 0; tries < TRIES_MAX && !hits.includes(name); tries += 1) {
      log(name);
      if (await inject(aim)) hits.push(name);
    }
  return hits;
}

/**
 * The leader receives stream messages and requests that it cannot commit, and dies. Attempts finish meanwhile, so that
 * its successor gets their results all at once.
 */
async function killBeforeCommit({ cluster, teams }: Aim): Promise<boolean> {
  const natsServers = [...cluster.nats.ports.keys()];
  const releases: (() => void)[] = [];
  let isReleased = false;
  const hold = (): Promise<void> => new Promise((resolve) => (isReleased ? resolve() : releases.push(resolve)));
  await Promise.all(teams.map((team) => submit(team, 'root', 'run', [{ failures: 0, region: 'us', hold }])));
  const areRunning = await happens(async () => releases.length === teams.length);
  const leader = await cluster.leader();

  await Promise.all(natsServers.map((number) => cluster.nats.kill(number)));
  isReleased = true;
  for (const release of releases) release();
  const requests = teams.flatMap((team) => [
    submit(team, 'summary', 'enqueue', [{}]),
    submitByLibrary(team, 'summary', [{}, {}], 'account-1'),
  ]);
  const receipts = await Promise.all(teams.map(publishUntilReceived));
  await leader?.kill();

  await Promise.all(natsServers.map((number) => cluster.nats.start(number)));
  // Otherwise the old leader could be elected again, and commit its entries after all.
  await until('another server leads', async () => (await cluster.leader()) !== undefined);
  leader?.start();
  await Promise.all([cluster.untilComplete(STALL_MS_MAX), ...requests]);
  return areRunning && leader !== undefined && receipts.every(Boolean);
}

async function publishUntilReceived(team: Team): Promise<boolean> {
  const sequence = await publish(team, {});
  const isReceived = await happens(async () => ((await consumerOf(team))?.delivered.stream_seq ?? 0) >= sequence);
  // Leaves time for an acknowledgement that must not come.
  await pause(500);
  return isReceived;
}

/** The backlog fills in the middle of a library's request, while later calls with the same concurrency key are unsent. */
async function refuseSomeCalls(team: Team): Promise<boolean> {
  const job = team.job('held');
  const key = `aimed-${team.nextSerial()}`;
  const backlog = 3;
  // Four of these fill a request.
  const payload = { fill: 'x', bytes: 62_000, isEscaped: true };
  let calls: Promise<unknown> | undefined;
  await team.require(`PUT /v1/queues/${job}`, edit(job), { max_backlog: backlog });
  const isHit = await whilePaused(team, 'held', () => {
    calls = submitByLibrary(
      team,
      'held',
      times(13, () => ({ payload, failures: 0 })),
      key,
    );
    return happens(async () => (await countRuns(team, key)) > 0);
  });
  await calls;
  await team.require(`PUT /v1/queues/${job}`, edit(job), { max_backlog: team.options.jobs.held.max_backlog });
  return isHit;
}

/** The libraries' connections break after their runs are committed, and before any response has arrived. */
async function loseReply({ cluster, teams }: Aim): Promise<boolean> {
  const relays = [...cluster.clientRelays.values()];
  const key = `aimed-${teams[0]?.nextSerial()}-reply`;
  const enqueue = (concurrencyKey: string): Promise<unknown> =>
    Promise.all(teams.map((team) => submitByLibrary(team, 'summary', [{}], concurrencyKey)));
  // Opening a connection needs a response.
  await enqueue('');
  for (const relay of relays) relay.dropsResponses = true;
  const calls = enqueue(key);
  const commits = await Promise.all(teams.map((team) => happens(async () => (await countRuns(team, key)) > 0)));
  for (const relay of relays) relay.reset();
  await calls;
  return commits.every(Boolean);
}

async function countRuns({ options }: Team, concurrencyKey: string): Promise<number> {
  return (await options.operator.read<{ count: number }>(`/v1/runs/count?concurrency_key=${concurrencyKey}&timeout=5s`))
    .count;
}

async function happens(probe: () => Promise<boolean>): Promise<boolean> {
  for (const endMs = performance.now() + MOMENT_MS_MAX; performance.now() < endMs; await pause(50))
    if (await probe()) return true;
  return false;
}
