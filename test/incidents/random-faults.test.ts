/** Random faults, repairs, acknowledgements, failovers and receiver outages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.ts';
import { pick, SEED } from '../helpers/seed.ts';
import { MINUTE_MS, Scene, TEAM_AND_PAGER } from './scene.ts';

const TEAMS = ['shop', 'bank', 'mail'];
const JOBS_PER_TEAM = 5;
const ERRORS = ['no route to "db-a"', 'no route to "db-b"', 'disk full', 'key revoked'];
const RECEIVERS = { ...TEAM_AND_PAGER, shop: { on: 'incident', labels: { team: 'shop' } } };
const STEPS = 25;
const STEP_MINUTES = 0.3;
/** A minute, in steps. */
const STEPS_TO_TELL = 4;
/** Between two rounds. */
const ROUND_MS = 6_000;

/** All jobs of a team fail with one error, between these times. */
interface Fault {
  readonly team: string;
  readonly cause: string;
  readonly step: number;
  readonly fromMs: number;
  untilMs: number;
}

interface Step {
  readonly endMs: number;
  /** The receivers that were unreachable, and the teams that were acknowledged. */
  readonly silenced: readonly string[];
}

const jobsOf = (team: string) => Array.from({ length: JOBS_PER_TEAM }, (_, at) => `${team}-${at}`);
const teamsOf = (receiver: string) => (receiver === 'shop' ? ['shop'] : TEAMS);

for (const seed of [1, 2, 3, 4])
  test(`each message is true, each cause is shown in time, and the last word is the present (seed ${seed})`, async () => {
    const scene = await Scene.start({ receivers: RECEIVERS, moreServers: 2 });

    const { faults, steps } = await causeFaults(scene, 100 * SEED + seed);
    for (const hours of [0, 7, 18, 2, 24]) {
      await scene.skip(hours * 60 * MINUTE_MS);
      await scene.pass(1.2);
    }

    for (const receiver of Object.keys(RECEIVERS)) {
      const own = faults.filter(({ team }) => teamsOf(receiver).includes(team));
      assertMessagesAreTrue(scene, receiver, own);
      assertCausesAreShown(scene, receiver, own, steps);
      const expected = own
        .filter(({ untilMs }) => untilMs === Number.POSITIVE_INFINITY)
        .flatMap(({ team, cause }) => jobsOf(team).map((name) => `${name} ${cause}`));
      const lastWord = scene.open(receiver).flatMap(({ names, cause }) => names.map((name) => `${name} ${cause}`));
      assert.deepEqual(lastWord.sort(), expected.sort(), scene.transcript(receiver));
      // A start and an end for each fault, and the reminders of two days.
      assert.ok(scene.reports(receiver).length <= 2 * faults.length + 2 * TEAMS.length, scene.transcript(receiver));
    }
  });

async function causeFaults(scene: Scene, seed: number) {
  const [random, faults, steps] = [seededRandom(seed), [] as Fault[], [] as Step[]];
  const acknowledgedUntilMs = new Map<string, number>();
  for (const team of TEAMS) for (const name of jobsOf(team)) await scene.job({ metadata: { team } }, name);
  const run = async (team: string, error: string | undefined) => {
    const [fromMs, ongoing] = [scene.cluster.nowMs, faults.findLast((fault) => fault.team === team)];
    for (const name of jobsOf(team)) for (let runs = 0; runs < 3; runs += 1) await scene.runWith(error, name);
    if (ongoing !== undefined) ongoing.untilMs = Math.min(ongoing.untilMs, scene.cluster.nowMs);
    if (error !== undefined)
      faults.push({
        team,
        cause: `exit code 1: ${error}`,
        step: steps.length,
        fromMs,
        untilMs: Number.POSITIVE_INFINITY,
      });
  };
  const actions = [
    () => run(pick(random, TEAMS), pick(random, ERRORS)),
    () => run(pick(random, TEAMS), pick(random, ERRORS)),
    () => run(pick(random, TEAMS), undefined),
    async () => {
      const team = pick(random, TEAMS);
      for (const name of jobsOf(team)) await scene.call(`POST /v1/jobs/${name}/take?until=10m`);
      acknowledgedUntilMs.set(team, scene.cluster.nowMs + 10 * MINUTE_MS);
    },
    () => scene.cluster.failOver(),
    () => scene.unreachable.add(pick(random, Object.keys(RECEIVERS))),
    () => scene.unreachable.clear(),
    () => scene.skip(6 * MINUTE_MS),
  ];
  while (steps.length < STEPS + 2 * STEPS_TO_TELL) {
    const startMs = scene.cluster.nowMs;
    await (steps.length < STEPS ? pick(random, actions)() : scene.unreachable.clear());
    await scene.pass(STEP_MINUTES);
    const acknowledged = TEAMS.filter((team) => (acknowledgedUntilMs.get(team) ?? 0) > startMs);
    steps.push({
      endMs: scene.cluster.nowMs,
      silenced: [...[...scene.unreachable].map((name) => `to ${name}`), ...acknowledged],
    });
  }
  return { faults, steps };
}

/** Every job that a message calls failing was failing with that error when it was written, and at most a round before it arrived. */
function assertMessagesAreTrue(scene: Scene, receiver: string, faults: readonly Fault[]) {
  for (const { message, atMs } of scene.sent.filter(({ to }) => to === receiver))
    for (const { change, isPast, names, cause, kind } of message.report?.changes ?? [])
      for (const name of names) {
        const own = faults.filter((fault) => jobsOf(fault.team).includes(name) && fault.fromMs <= message.atMs);
        const failsAt = (ms: number) => own.some((fault) => fault.cause === cause && ms <= fault.untilMs);
        const isCalledFailing = change !== 'resolved' && !isPast && kind === 'failed-run';
        const isTrue = isCalledFailing ? failsAt(message.atMs) && failsAt(atMs - ROUND_MS) : own.length > 0;
        assert.ok(isTrue, `${name} at ${new Date(atMs).toISOString()}${scene.transcript(receiver)}`);
      }
}

/** After each fault, the receiver either still knows of its error, or is told within a minute of being reachable again. */
function assertCausesAreShown(scene: Scene, receiver: string, faults: readonly Fault[], steps: readonly Step[]) {
  for (const { team, cause, step, fromMs } of faults) {
    const isReachable = (at: number) => !steps[at]?.silenced.includes(`to ${receiver}`);
    // A failed delivery is retried within a minute.
    const isClear = (at: number) => Array.from({ length: STEPS_TO_TELL }, (_, back) => at - back).every(isReachable);
    const last = steps.findIndex((_, at) => at >= step + STEPS_TO_TELL - 1 && isClear(at));
    if (steps.slice(step, last + 1).some(({ silenced }) => silenced.includes(team))) continue;
    const shown = scene.sent
      .filter(({ to, atMs }) => to === receiver && atMs <= (steps[last]?.endMs ?? 0))
      .flatMap(({ message, atMs }) => message.report?.changes.map((change) => ({ ...change, atMs })) ?? [])
      .filter((change) => change.cause === cause)
      .at(-1);
    const isShown = shown !== undefined && (shown.atMs >= fromMs || shown.change !== 'resolved');
    assert.ok(isShown, `${cause} of ${team} at ${new Date(fromMs).toISOString()}${scene.transcript(receiver)}`);
  }
}
