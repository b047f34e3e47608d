/** Runs that miss their own `start_within` open no incident, but the incidents of their queue count them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { incidentFields, renderReport } from '../../src/messages/incidents/render-report.ts';
import { at } from '../api/http-transport.ts';
import { Scene, TEAM_AND_PAGER } from './scene.ts';

async function start() {
  const scene = await Scene.start({ receivers: TEAM_AND_PAGER, moreServers: 2 });
  await scene.queue();
  return scene;
}

const told = (scene: Scene, receiver = 'team') =>
  scene.changes(receiver).map(({ change, expired }) => `${change} ${expired?.count ?? 0}`);

test('an incident reports the first expired runs in one update, and all of them at its end', async () => {
  const scene = await start();
  await scene.enqueue(3, { start_within: '10s' });
  await scene.pass(5);
  await scene.enqueue(2);
  await scene.enqueue(10, { start_within: '4m' });
  await scene.enqueue(7, { start_within: '8m' });

  await scene.pass(6);
  await scene.cluster.failOver();
  await scene.pass(9);
  scene.worker();
  await scene.pass(7);

  for (const receiver of ['team', 'pager'])
    assert.deepEqual(told(scene, receiver), ['opened 0', 'updated 10', 'resolved 17']);
  const end = scene.texts().at(-1) ?? '';
  const since = /^17 runs expired .*: carillon run list --job work --phase missed --since (\S+)$/m.exec(end)?.[1];
  assert.ok(since, end);
  const listed = await scene.ok(`GET /v1/runs?job=work&phase=missed&since=${since}`);
  assert.equal(at(listed, 'items.length'), 17);
  const { message } = scene.sent.findLast(({ to }) => to === 'pager') ?? assert.fail();
  const sender = { cluster: 'main', nodeName: 's1', publicUrl: 'https://s1', zones: createIntlZones() };
  const { report, variables } = renderReport(message, message.report ?? assert.fail(), sender);
  assert.equal(at(incidentFields(report, variables), 'incident.expired'), 17);
});

test('a queue without a worker is reported although its runs expire before they have waited a minute', async () => {
  const scene = await start();
  const produce = () => scene.enqueue(1, { start_within: '20s' });

  scene.activities.add(produce);
  await scene.pass(10);
  scene.activities.delete(produce);
  await scene.pass(7);

  const [opened, ended, ...others] = scene.changes();
  assert.deepEqual([opened?.kind, ended?.change, others], ['unattended-backlog', 'resolved', []]);
  assert.equal(ended?.expired?.count, at(await scene.ok('GET /v1/queues/work'), 'expired'));
  assert.equal(ended?.caveat, 'the job is still without a successful run');
});

test('runs that keep expiring in a working queue send nothing', async () => {
  const scene = await start();
  scene.worker();

  scene.activities.add(() => scene.enqueue(4, { start_within: '8s' }));
  await scene.pass(8);

  assert.ok(Number(at(await scene.ok('GET /v1/queues/work'), 'expired')) > 50);
  assert.deepEqual(scene.reports(), []);
});

test('a worker has a minute to restart, also if runs expire meanwhile', async () => {
  const scene = await start();
  const worker = scene.worker();
  scene.activities.add(() => scene.enqueue(1, { start_within: '10s' }));
  await scene.pass(1);

  worker.mode = 'dead';
  await scene.pass(0.75);
  const early = await scene.shown();
  await scene.pass(0.5);

  assert.deepEqual([early, await scene.shown()], [[], ['unattended-backlog']]);
});
