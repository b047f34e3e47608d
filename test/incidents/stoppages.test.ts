/** Whenever work stops, the overview shows it, and a default Slack receiver gets its start and its end. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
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
