import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import type { JobNotification } from '../../src/messages/notification.ts';
import { renderNotification, renderTestNotification } from '../../src/messages/render.ts';
import type { RenderContext } from '../../src/messages/template-variables.ts';
import { sampleNotification } from './sample-notification.ts';

const CONTEXT: RenderContext = { cluster: 'main', nodeName: 's1', publicUrl: 'https://s1', zones: createIntlZones() };

test('a notification suggests retrying its run, or listing the missed times if there was no run', () => {
  const commands = (change: Partial<JobNotification>): string[] =>
    renderNotification(sampleNotification(change), CONTEXT)
      .facts.map(([, value]) => value)
      .filter((value) => value.startsWith('carillon '));

  assert.deepEqual(commands({ happening: 'failed' }), ['carillon run retry r1 --url https://s1']);
  assert.deepEqual(commands({ happening: 'missed' }), ['carillon run retry r1 --url https://s1']);
  assert.deepEqual(commands({ happening: 'missed', run: null }), [
    'carillon job missed backup --since 7d --url https://s1',
  ]);
  assert.deepEqual(commands({ happening: 'recovered' }), []);
});

test('a test notification links to a job only if it is for one', () => {
  assert.equal(renderTestNotification(null, 0, CONTEXT).variables.Link, 'https://s1');
  assert.equal(
    renderTestNotification(sampleNotification().job, 0, CONTEXT).variables.Link,
    'https://s1/ui/jobs/backup',
  );
});
