/** Each stoppage is also reported amid stray failures of the same job, an older incident, and a storm in other jobs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QUEUE_DEFAULTS } from '../../src/api/queues/queue-document.ts';
import { Scene } from './scene.ts';
import { STOPPAGES } from './stoppages.ts';

const VICTIMS = Array.from({ length: 12 }, (_, at) => `victim-${at}`);
const SINGLE_FAILURE = 'a run fails for good, and is discarded';

for (const [title, , , stop] of STOPPAGES.filter(([title]) => title !== SINGLE_FAILURE))
  test(`amid noise, people know that ${title}`, async () => {
    const scene = await noisyScene();
    const earlier = scene.reports().length;
    const ofStoppage = () =>
      scene
        .open()
        .filter(({ names, cause }) => names.some((name) => name === 'work' || name === 'step') && !/stray/.test(cause));
    const repair = await stop(scene);

    await scene.pass(2);
    await scene.passUntil(13, () => ofStoppage().length > 0);
    await repair();
    await scene.passUntil(25, () => ofStoppage().length === 0);

    assert.ok(scene.reports().length - earlier <= 6, scene.transcript());
    const stillOpen = scene.open().map(({ names }) => names[0]?.replace(/-\d+/, ''));
    assert.deepEqual(stillOpen.sort(), ['older', 'victim', 'work'], scene.transcript());
  });

test(`amid noise, the daily message says that ${SINGLE_FAILURE}`, async () => {
  const scene = await noisyScene();
  await scene.pass(5);
  const earlier = scene.reports().length;
  await scene.queue({ command: 'true', retries: 0 });

  await scene.runWith('no such customer');
  await scene.pass(2);
  const during = scene.reports().length;
  await scene.skip(24 * 3_600_000);
  await scene.pass(1);

  assert.equal(during, earlier);
  assert.match(scene.transcript(), /no such customer/);
});

/** Ends at the time at which other scenes start. */
async function noisyScene() {
  const scene = await Scene.start({ receivers: { team: { on: 'incident' } }, minutesEarly: 2 });
  await scene.job({}, 'older');
  await scene.runWith('disk full', 'older');
  await scene.job();
  for (const error of ['stray address', 'stray amount']) {
    await scene.runWith(error);
    await scene.runWith(undefined);
    await scene.pass(error === 'stray address' ? 1.1 : 0.7);
  }
  for (const name of VICTIMS) {
    await scene.job({}, name);
    await scene.runWith('connection refused', name);
  }
  // A stoppage that defines a queue must not inherit the command.
  await scene.job({ command: undefined, ...QUEUE_DEFAULTS });
  return scene;
}
