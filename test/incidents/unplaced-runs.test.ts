/** Jobs whose runs cannot start for the same reason are one incident, with a remedy that fits the reason. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { definitionOf } from '../../src/jobs/problems/problems.ts';
import { BOTH_RECEIVERS, FOREVER_MS, Scene } from './scene.ts';

const ON_AGENT = { tags: { role: 'a1' } };

async function occupy(scene: Scene, fields: object) {
  scene.durations.set('holder', FOREVER_MS);
  await scene.job({ ...fields, notify: { slower_than: '5h' } }, 'holder');
  await scene.run('holder');
}

/** The virtual nodes have only the shell executor. */
const REASONS: readonly (readonly [key: string, fields: object, remedy: RegExp, cause?: (scene: Scene) => unknown])[] =
  [
    [
      'no-executor',
      { command: undefined, executor: 'http', executor_config: { method: 'GET', url: 'http://127.0.0.1:21700/' } },
      /^No agent .* is online/,
    ],
    ['tags zone=typo', { tags: { zone: 'typo' } }, /^Check the job's tags.*job versions/],
    ['drained', ON_AGENT, /node undrain/, (scene) => scene.ok('POST /v1/nodes/a1/drain')],
    ['no-slots', ON_AGENT, /slots/, (scene) => occupy(scene, ON_AGENT)],
    [
      'limit db',
      { limits: { db: 1 } },
      /raise the limit/i,
      (scene) => scene.ok('PUT /v1/limits/db?units=1').then(() => occupy(scene, { limits: { db: 1 } })),
    ],
  ];

for (const [key, fields, remedy, cause] of REASONS)
  test(`waiting and missed runs are one incident: ${key}`, async () => {
    const scene = await Scene.start({ receivers: BOTH_RECEIVERS, slots: 1 });
    await cause?.(scene);
    const job = { ...fields, schedule: '30 0 12 * * *' };
    for (const name of ['first', 'second']) await scene.job(job, name);
    await scene.job({ ...job, start_within: '1m' }, 'missed');

    await scene.passUntil(20, () => scene.open().reduce((sum, { jobs }) => sum + jobs, 0) >= 3);

    assert.deepEqual(
      scene.open().map((one) => [one.key, one.jobs]),
      [[key, 3]],
    );
    assert.match(scene.open()[0]?.advice ?? '', remedy);
  });

test('the remedy for a missing worker mentions its token', () => {
  assert.match(definitionOf('unattended-backlog').remedy, /refused token/);
});

test('a backlog behind a pause without an end is shown early, and later reported only as an incident', async () => {
  const scene = await Scene.start({ receivers: { ...BOTH_RECEIVERS, eager: { on: 'attention' } } });
  await scene.queue();
  scene.worker();
  await scene.ok('POST /v1/jobs/work/pause?reason=outage');
  await scene.enqueue(5);

  await scene.pass(2.2);
  assert.deepEqual(await scene.shown(), ['paused-backlog']);
  await scene.pass(14);
  assert.deepEqual(scene.sent, []);
  await scene.pass(2);
  assert.deepEqual(
    scene.open().map(({ key, summary }) => [key, summary]),
    [['paused', 'paused, with 5 runs waiting']],
  );

  await scene.ok('POST /v1/jobs/work/resume');
  await scene.pass(6.5);
  assert.deepEqual([scene.open(), scene.heard(), scene.heard('eager')], [[], [], []]);
});

test('an acknowledged failure does not hide the backlog behind the pause that followed it', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  await scene.queue({ retries: 0 });
  const worker = scene.worker('throwing');
  await scene.enqueue(5);
  await scene.pass(1);
  await scene.ok('POST /v1/jobs/work/take?kind=unretried-failures');
  await scene.ok('POST /v1/jobs/work/pause?reason=outage');
  worker.mode = 'working';
  await scene.enqueue(5);

  await scene.pass(19);

  assert.match(scene.texts().join('\n'), /paused, with 5 runs waiting/);
});

test('a pause without an end that skips scheduled times is no incident, but doctor warns of it', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  for (const name of ['forgotten', 'timed']) await scene.job({ schedule: '*/3 * * * *' }, name);
  await scene.job({}, 'manual');
  for (const path of ['forgotten/pause', 'timed/pause?until=1h', 'manual/pause'])
    await scene.ok(`POST /v1/jobs/${path}`);

  await scene.pass(20);

  assert.deepEqual(scene.sent, []);
  assert.match((await scene.call('GET /v1/doctor')).text, /skips the scheduled times of: forgotten"/);
});
