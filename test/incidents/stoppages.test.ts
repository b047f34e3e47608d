/** Whenever work stops, the overview shows it, and a default Slack receiver gets its start and its end. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levelOf } from '../../src/base/features.ts';
import { JOB_PROBLEM_KINDS } from '../../src/jobs/problems/job-kinds.ts';
import { BOTH_RECEIVERS, Scene } from './scene.ts';
import { STOPPAGES } from './stoppages.ts';

for (const [title, kind, heard, stop] of STOPPAGES)
  test(`within 15 minutes, people know that ${title}`, async () => {
    const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
    const repair = await stop(scene);

    await scene.pass(15);
    const [shown, start, open] = [await scene.shown(), scene.heard(), scene.open()];
    await repair();
    await scene.pass(15);

    const end = scene.heard().slice(start.length);
    assert.equal([...start, ...end].join(', ').replace(/\b(failed|missed)(, \1)+/, '$1+'), heard);
    assert.equal(end.length, 1);
    assert.ok(
      shown.some((one) => one === kind),
      `the overview showed: ${shown}`,
    );
    assert.deepEqual(await scene.shown(), []);
    assert.deepEqual([open.length, scene.open().length], [1, 0], scene.transcript());
    assert.ok(scene.reports().length <= 4, scene.transcript());
  });

for (const [kind, { feature }] of Object.entries(JOB_PROBLEM_KINDS)) {
  const stop = STOPPAGES.find(([, shown]) => shown === kind)?.[3];
  if (feature === undefined || stop === undefined) continue;
  test(`${kind} is no problem below its feature level, because older servers do not know it`, async () => {
    const scene = await Scene.start({ level: levelOf(feature) - 1 });
    await stop(scene);

    await scene.pass(15);

    assert.ok(!(await scene.shown()).some((shown) => shown === kind));
  });
}
