/** A workflow run that owes a join is never green, and needs attention until one of the manual's remedies is used. */
import assert from 'node:assert/strict';
import type { WholeWorkflowRun } from '../../src/api/workflows/schemas.ts';
import { test } from '../helpers/slow.ts';
import { BOTH_RECEIVERS, Scene } from './scene.ts';

const SLOW = { slow: true };

async function diamond() {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  await scene.job();
  for (const name of ['left', 'right']) await scene.job({ after: 'work', concurrency: 'forbid' }, name);
  await scene.job({ after: 'left, right' }, 'join');
  const nightId = () => scene.cluster.replica.createdRuns.find(({ job }) => job === 'work')?.workflow?.id ?? '';
  return {
    scene,
    night: async () => (await scene.ok(`GET /v1/workflows/${nightId()}`)) as WholeWorkflowRun,
    joins: () => scene.cluster.replica.createdRuns.filter(({ job }) => job === 'join').length,
    async post(path: string) {
      await scene.ok(`POST /v1/${path.replace('ID', nightId())}`);
      await scene.pass(0.1);
    },
  };
}

const NEXT_NIGHT = 'jobs/work/run?wait=false';
const MANUAL_LEFT = 'jobs/left/run?wait=false';

for (const [remedy, state, count] of [
  ['workflows/ID/retry', 'succeeded', 1],
  ['workflows/ID/mark?step=join&as=skipped', 'incomplete', 0],
  [MANUAL_LEFT, 'incomplete', 1],
  [NEXT_NIGHT, 'incomplete', 1],
] as const)
  test(`a join that an overlap with an earlier manual run skips needs attention until ${remedy}`, SLOW, async () => {
    const { scene, night, joins, post } = await diamond();
    scene.durations.set('left', 20_000);
    await post(MANUAL_LEFT);
    await post(NEXT_NIGHT);
    await scene.pass(1);
    assert.deepEqual([(await night()).state, joins(), scene.heard()], ['incomplete', 0, ['problem failed-workflow']]);
    assert.match(JSON.stringify(await scene.problems()), /has not run the join join/);
    assert.equal(scene.reports().length, 1);

    scene.durations.clear();
    await post(remedy);

    assert.deepEqual([(await night()).state, joins(), await scene.shown()], [state, count, []]);
  });

for (const [laterNights, remedy, state, count] of [
  [0, 'jobs/added/run?wait=false', 'succeeded', 1],
  [0, 'workflows/ID/cancel', 'cancelled', 0],
  [0, 'workflows/ID/retry?from=work', 'succeeded', 1],
  [2, 'workflows/ID/retry?from=work', 'succeeded', 3],
  [2, 'workflows/ID/mark?step=join&as=skipped', 'succeeded', 2],
] as const)
  test(`a join with an added parent needs attention after ${laterNights} nights, until ${remedy}`, SLOW, async () => {
    const { scene, night, joins, post } = await diamond();
    scene.failing.add('left');
    await post(NEXT_NIGHT);
    scene.failing.clear();
    await scene.job({ after: 'work' }, 'added');
    await scene.job({ after: 'left, right, added' }, 'join');
    await post('workflows/ID/retry');
    for (let nights = 0; nights < laterNights; nights += 1) await post(NEXT_NIGHT);
    const owing = await night();
    assert.deepEqual([owing.state, owing.counts.unneeded], [laterNights === 0 ? 'waiting' : 'incomplete', 0]);
    assert.match(owing.steps.find(({ owed }) => owed)?.why ?? '', /its parents have changed.*--from/);
    assert.deepEqual(await scene.shown(), ['failed-workflow']);

    await post(remedy);

    assert.deepEqual([(await night()).state, joins(), await scene.shown()], [state, count, []]);
  });

test('a join that becomes owed while its root is idle needs attention', SLOW, async () => {
  const { scene, post } = await diamond();
  scene.durations.set('left', 20_000);
  await post(NEXT_NIGHT);
  await scene.job({ after: 'right' }, 'added');
  await scene.job({ after: 'left, added' }, 'join');
  assert.deepEqual(await scene.shown(), []);

  await scene.pass(1);

  assert.deepEqual([await scene.shown(), scene.heard()], [['failed-workflow'], ['problem failed-workflow']]);
});

test("the runs of a frequent parent do not restart a join's after_timeout", SLOW, async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  await scene.job({ schedule: '@every 20s' });
  await scene.job({}, 'idle');
  await scene.job({ after: 'work, idle', after_timeout: '1m' }, 'join');

  await scene.pass(2.2);

  assert.ok((await scene.shown()).includes('missed'));
  assert.deepEqual(scene.heard(), ['missed']);
});
