/** A deletion or purge that discards active runs is reported once, as an incident that has already ended. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS, HOUR_MS } from '../../src/base/time-units.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { incidentFields, renderReport } from '../../src/messages/incidents/render-report.ts';
import { VERSIONS_MAX } from '../../src/scheduler/state/audit/audit.ts';
import { at } from '../api/http-transport.ts';
import { Scene, TEAM_AND_PAGER } from './scene.ts';

async function start(options: Parameters<typeof Scene.start>[0] = {}) {
  const scene = await Scene.start({ receivers: TEAM_AND_PAGER, ...options });
  await scene.queue();
  return scene;
}

const told = (scene: Scene, receiver = 'team') =>
  scene.changes(receiver).map(({ change, kind, jobs, count }) => `${change} ${kind}: ${count} of ${jobs}`);

test('the deletion of a queue with a running run is reported once, although the queue is created again', async () => {
  const scene = await start({ moreServers: 2 });
  await scene.token();
  scene.worker('hanging');
  await scene.enqueue(1);
  await scene.pass(0.2);

  await scene.ok('DELETE /v1/jobs/work');
  await scene.queue();
  for (const minutes of [1, 7]) {
    await scene.cluster.failOver();
    Object.assign(scene.cluster.context, { archiveLocation: '/mnt/backups' });
    await scene.pass(minutes);
  }
  for (const days of [1, 1]) await scene.skip(days * DAY_MS).then(() => scene.pass(1));

  for (const receiver of ['team', 'pager'])
    assert.deepEqual(told(scene, receiver), ['resolved discarded-runs: 1 of 1']);
  const [text = ''] = scene.texts();
  assert.match(text, /^1 active run of work was discarded at 12:00 UTC: deleted by .*token admin/);
  assert.match(text, /^carillon restore \/mnt\/backups --job work --merge$/m);
});

test('a purge is reported with the command that undoes it, in the fields that a webhook already knows', async () => {
  const scene = await start();
  await scene.enqueue(3, { delay: '1h' });

  await scene.ok('POST /v1/queues/work/purge');
  await scene.pass(1);

  const { message } = scene.sent.find(({ to }) => to === 'pager') ?? assert.fail('nothing was sent');
  const sender = { cluster: 'main', nodeName: 's1', publicUrl: 'https://s1', zones: createIntlZones() };
  const { report, variables } = renderReport(message, message.report ?? assert.fail(), sender);
  const event = at(incidentFields(report, variables), 'incident') as Record<string, unknown>;
  assert.equal(
    Object.keys(event).join(' '),
    'key state change kind since ended_at summary cause jobs names count command advice caveat',
  );
  assert.deepEqual([event['state'], event['names'], event['count']], ['resolved', ['work'], 3]);
  assert.match(String(event['command']), /^carillon run retry --job work --phase cancelled --since \S+ --until \S+ /);
  assert.deepEqual([variables.Success, message.report?.open], ['true', 0]);
});

test('a purge that deletes the payloads does not offer a retry', async () => {
  const scene = await start();
  await scene.enqueue(3, { delay: '1h' });

  await scene.ok('POST /v1/queues/work/purge?delete_payloads=true');
  await scene.pass(1);

  assert.match(scene.texts().join(), /^carillon audit --operation delete,queue-purge --since \S+$/m);
});

test('deleting 300 jobs within a minute sends one message', async () => {
  const scene = await start();
  const names = Array.from({ length: 300 }, (_, number) => `job-${number}`);
  for (const name of names) await scene.job({}, name).then(() => scene.run(name, { delay: '1h' }));

  for (const [number, name] of names.entries()) {
    await scene.ok(`DELETE /v1/jobs/${name}`);
    if (number % 50 === 0) await scene.pass(1 / 6);
  }
  await scene.pass(7);

  for (const receiver of ['team', 'pager'])
    assert.deepEqual(told(scene, receiver), ['resolved discarded-runs: 300 of 300']);
});

test('routine purges are reported less and less often, and every run is counted once', async () => {
  const scene = await start();

  for (let minute = 0; minute < 20; minute += 1) {
    await scene.enqueue(1, { delay: '1h' });
    await scene.ok('POST /v1/queues/work/purge');
    await scene.pass(1);
  }
  await scene.skip(HOUR_MS);
  await scene.pass(0.5);

  const counts = scene.changes().map(({ count }) => count);
  assert.deepEqual([counts.length, counts.reduce((sum, count) => sum + count)], [4, 20]);
});

test('a receiver that was unreachable gets every notice', async () => {
  const scene = await start();
  scene.unreachable.add('team').add('pager');
  for (const runs of [1, 2]) {
    await scene.enqueue(runs, { delay: '1h' });
    await scene.ok('POST /v1/queues/work/purge');
    await scene.pass(7);
  }

  scene.unreachable.clear();
  await scene.pass(3);

  for (const receiver of ['team', 'pager'])
    assert.deepEqual(told(scene, receiver).sort(), [
      'resolved discarded-runs: 1 of 1',
      'resolved discarded-runs: 2 of 1',
    ]);
});

test("a receiver learns only of its own jobs, by the deleted job's labels", async () => {
  const labelled = (team: string) => ({ on: 'incident', labels: { team } });
  const scene = await start({ receivers: { shop: labelled('shop'), bank: labelled('bank') } });
  await scene.queue({ metadata: { team: 'shop' } });
  await scene.enqueue(2);

  await scene.ok('DELETE /v1/jobs/work');
  await scene.queue({ metadata: { team: 'bank' } });
  await scene.pass(1);

  assert.deepEqual([told(scene, 'shop'), told(scene, 'bank')], [['resolved discarded-runs: 2 of 1'], []]);
});

test('a deleted job whose versions are gone is not reported to the next owner of its name', async () => {
  const scene = await start({
    receivers: { all: { on: 'incident' }, bank: { on: 'incident', labels: { team: 'bank' } } },
  });
  await scene.queue({ metadata: { team: 'shop' } });
  await scene.enqueue(2);

  await scene.ok('DELETE /v1/jobs/work');
  for (let edit = 0; edit <= VERSIONS_MAX; edit += 1)
    await scene.queue({ metadata: { team: 'bank', edit: `${edit}` } });
  await scene.pass(1);

  assert.deepEqual([told(scene, 'all'), told(scene, 'bank')], [['resolved discarded-runs: 2 of 1'], []]);
});

test('a purge or deletion that discards no active run sends nothing', async () => {
  const scene = await start();
  scene.worker();
  await scene.enqueue(2);
  await scene.pass(0.5);

  await scene.ok('POST /v1/queues/work/purge');
  await scene.ok('DELETE /v1/jobs/work');
  await scene.pass(2);

  assert.deepEqual(scene.sent, []);
});
