/** Problems, incidents and notifications name the type of a run, but compare errors without it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Attention } from '../../src/api/problems/schemas.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { renderEvent, renderNotification, renderPlainText } from '../../src/messages/render.ts';
import { at } from '../api/http-transport.ts';
import { Scene } from './scene.ts';

const CONTEXT = { cluster: 'main', nodeName: 's1', publicUrl: 'https://s1', zones: createIntlZones() };

test('a failed run shows its type in the notification, the incident and the problem', async () => {
  const scene = await Scene.start({ receivers: { ops: { on: 'failed' }, team: { on: 'incident' } } });
  await scene.job();
  scene.errors.set('work', 'no database');

  await scene.run('work', { type: 'digest' });
  await scene.pass(1);

  const [failed, incident] = ['ops', 'team'].map((receiver) =>
    renderNotification(scene.sent.find(({ to }) => to === receiver)?.message ?? assert.fail(receiver), CONTEXT),
  );
  assert.ok(failed !== undefined && incident !== undefined);
  assert.match(renderPlainText(failed), /^Type: +digest$/m);
  assert.equal(at(renderEvent(failed), 'run.type'), 'digest');
  assert.match(renderPlainText(incident), /^1 failed run \(type digest\)$/m);
  assert.equal(at(renderEvent(incident), 'incident.run_type'), 'digest');
  assert.match((await scene.problems())[0]?.summary ?? '', /\(type digest\)$/);
});

test('an outage that hits several types and jobs is one incident with one shared cause', async () => {
  const scene = await Scene.start({ receivers: { team: { on: 'incident' } } });
  await scene.queue({ command: 'true', retries: 0 });
  await scene.job({}, 'plain');
  for (const name of ['work', 'plain']) scene.errors.set(name, 'no database');

  await scene.run('plain');
  for (const type of ['a', 'b', 'c']) {
    await scene.enqueue(5, { type });
    await scene.pass(2);
  }

  const keys = scene.reports().flatMap(({ changes }) => changes.map(({ key }) => key));
  const { causes = [] } = (await scene.ok('GET /v1/attention')) as Attention;
  assert.equal(new Set(keys).size, 1, scene.transcript());
  assert.deepEqual(
    causes.map(({ jobs }) => jobs),
    [2],
  );
});
