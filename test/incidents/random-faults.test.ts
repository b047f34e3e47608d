/** Random faults, repairs, acknowledgements, failovers and receiver outages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.ts';
import { pick, SEED } from '../helpers/seed.ts';
import { MINUTE_MS, Scene } from './scene.ts';

const TEAMS = ['shop', 'bank', 'mail'];
const JOBS_PER_TEAM = 5;
const ERRORS = ['no database', 'disk full', 'key revoked'];
const RECEIVERS = {
  team: { on: 'incident' },
  shop: { on: 'incident', labels: { team: 'shop' } },
  pager: { type: 'webhook', on: 'incident' },
};
const STEPS = 25;

for (const seed of [1, 2, 3, 4])
  test(`each receiver's last word equals the open incidents, after few messages (seed ${seed})`, async () => {
    const [scene, random] = [
      await Scene.start({ receivers: RECEIVERS, moreServers: 2 }),
      seededRandom(100 * SEED + seed),
    ];
    const jobsOf = (team: string) => Array.from({ length: JOBS_PER_TEAM }, (_, at) => `${team}-${at}`);
    for (const team of TEAMS) for (const name of jobsOf(team)) await scene.job({ metadata: { team } }, name);
    const faults = new Map<string, string | undefined>();
    let causes = 0;
    const run = async (team: string, error: string | undefined) => {
      faults.set(team, error);
      causes += Number(error !== undefined);
      for (const name of jobsOf(team)) for (let runs = 0; runs < 3; runs += 1) await scene.runWith(error, name);
    };
    const actions = [
      () => run(pick(random, TEAMS), pick(random, ERRORS)),
      () => run(pick(random, TEAMS), pick(random, ERRORS)),
      () => run(pick(random, TEAMS), undefined),
      async () => {
        for (const name of jobsOf(pick(random, TEAMS))) await scene.call(`POST /v1/jobs/${name}/take?until=10m`);
      },
      () => scene.cluster.failOver(),
      () => scene.unreachable.add(pick(random, Object.keys(RECEIVERS))),
      () => scene.unreachable.clear(),
      () => scene.skip(6 * MINUTE_MS),
    ];

    for (let step = 0; step < STEPS; step += 1) {
      await pick(random, actions)();
      await scene.pass(0.3);
    }
    scene.unreachable.clear();
    for (const hours of [0, 7, 18, 2, 24]) {
      await scene.skip(hours * 60 * MINUTE_MS);
      await scene.pass(1.2);
    }

    for (const receiver of Object.keys(RECEIVERS)) {
      const failing = (receiver === 'shop' ? ['shop'] : TEAMS).filter((team) => faults.get(team) !== undefined);
      const expected = failing.flatMap((team) =>
        jobsOf(team).map((name) => `${name} exit code 1: ${faults.get(team)}`),
      );
      const lastWord = scene.open(receiver).flatMap(({ names, cause }) => names.map((name) => `${name} ${cause}`));
      assert.deepEqual(lastWord.sort(), expected.sort(), scene.transcript(receiver));
      // A start and an end for each fault, and the reminders of two days.
      assert.ok(scene.reports(receiver).length <= 2 * causes + 2 * ERRORS.length, scene.transcript(receiver));
    }
  });
