/** A receiver that has lost track of the incidents is told their current state. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countToldIncidents } from '../../src/monitoring/incidents/incident-reporter.ts';
import { DiskReader } from '../../src/api/state/disk-reader.ts';
import { DAY_MS } from '../../src/base/time-units.ts';
import { at } from '../api/http-transport.ts';
import { MINUTE_MS, Scene } from './scene.ts';

const RECEIVERS = { team: { on: 'incident' }, pager: { type: 'webhook', on: 'incident' } };

const told = (scene: Scene, receiver: string) =>
  scene
    .reports(receiver)
    .flatMap(({ changes }) => changes.map(({ change, names, kind }) => `${change} ${names[0] ?? kind}`))
    .sort();

/** `broken` still fails, and the incident of `fixed` has ended. */
async function twoIncidents(beforeRepair: (scene: Scene) => void = () => {}) {
  const scene = await Scene.start({ receivers: RECEIVERS });
  for (const name of ['broken', 'fixed']) await scene.job({}, name).then(() => scene.runWith('', name));
  await scene.pass(0.5);
  beforeRepair(scene);
  await scene.runWith(undefined, 'fixed');
  await scene.pass(0.2);
  await scene.skip(6 * MINUTE_MS);
  await scene.pass(0.5);
  scene.sent.length = 0;
  return scene;
}

async function restoredFrom({ cluster: old }: Scene) {
  const rows: unknown[] = [];
  const read = async () => {
    await old.context.backend.catchUp();
    for await (const items of await old.context.backend.backup({ isJobsOnly: false, hasOutputs: false }))
      for (const item of items) if (item.type === 'row') rows.push([item.row.key, JSON.parse(item.row.value)]);
  };
  await old.settled(read());
  const scene = await Scene.start({ receivers: RECEIVERS, firstRequestId: 10_000, moreServers: 2 });
  await scene.skip(30 * MINUTE_MS);
  const step = (fields: object) => scene.ok('POST /v1/cluster/restore', { backup: 'a', ...fields });
  await step({ step: 'begin', level: old.state.meta.featureLevel });
  await step({ step: 'rows', rows });
  while (at(await step({ step: 'end' }), 'done') !== true) await scene.cluster.runFor(100);
  return scene;
}

test('receivers are told once of a restore, and of the incidents that are open after it', async () => {
  const scene = await restoredFrom(await twoIncidents());

  await scene.pass(1);
  await scene.cluster.failOver();
  await scene.pass(1);

  assert.equal(scene.reports().length, 1, scene.transcript());
  assert.deepEqual(told(scene, 'team'), ['repeated broken', 'resolved restore']);
  // `fixed` may have failed again after the backup, so its page must not be closed.
  assert.deepEqual(told(scene, 'pager'), ['repeated broken', 'resolved restore']);
});

test('the times that a restore missed are an incident of their own, and the restore is still reported once', async () => {
  const old = await Scene.start({ receivers: RECEIVERS });
  await old.job({ schedule: '@every 20m' }, 'report');
  const scene = await restoredFrom(old);

  for (const name of ['first', 'second']) {
    await scene.job({}, name).then(() => scene.runWith('', name));
    await scene.pass(1);
  }

  for (const receiver of ['team', 'pager'])
    assert.deepEqual(told(scene, receiver), ['opened first', 'opened report', 'opened second', 'resolved restore']);
});

test('a restore is also reported if the backup has no incidents', async () => {
  const scene = await restoredFrom(await Scene.start({ receivers: RECEIVERS }));

  await scene.pass(1);

  assert.deepEqual([told(scene, 'team'), scene.reports()[0]?.open], [['resolved restore'], 0]);
});

test('a receiver gets the open incidents at its new URL, but not when it is stored unchanged', async () => {
  const scene = await twoIncidents();

  scene.addReceiver('team', { ...RECEIVERS.team, url: 'http://127.0.0.1/new' });
  scene.addReceiver('pager', RECEIVERS.pager);
  await scene.pass(1);

  assert.deepEqual([told(scene, 'team'), told(scene, 'pager')], [['repeated broken'], []]);
});

test('a receiver that was unreachable for more than a week learns which incidents have ended', async () => {
  const scene = await twoIncidents(({ unreachable }) => unreachable.add('team').add('pager'));
  for (const days of [2, 8]) {
    await scene.skip(days * DAY_MS);
    await scene.pass(1.2);
  }

  scene.unreachable.clear();
  await scene.pass(2);

  for (const receiver of ['team', 'pager'])
    assert.deepEqual([...new Set(told(scene, receiver))], ['repeated broken', 'resolved fixed']);
});

test('a server counts the open incidents of each receiver for the report of a returned quorum', async () => {
  const { cluster } = await twoIncidents();
  const reader = new DiskReader(cluster.server.running?.consensus?.reader ?? assert.fail());

  const counts = await cluster.settled(countToldIncidents(reader));

  assert.deepEqual(Object.fromEntries(counts), { team: 1, pager: 1 });
});
