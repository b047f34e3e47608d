import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { startHeartbeat } from '../../src/monitoring/heartbeat.ts';
import { readReceiver } from '../../src/api/notifications/read-receiver.ts';
import type { Notify } from '../../src/jobs/fields/notify.ts';
import { type Rules, recipientsOf } from '../../src/messages/routing.ts';
import type { NotificationConfig } from '../../src/messages/sender.ts';
import { withStoredReceivers } from '../../src/messages/stored-receivers.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { createSender } from './create-sender.ts';

const SLACK = { type: 'slack', url: 'http://127.0.0.1/' };
const OWNER = 'ann@example.org';

function stored(body: object): NotificationConfig {
  const { route, options } = readReceiver(Buffer.from(JSON.stringify(body)), undefined, true);
  return withStoredReceivers(createSender({}).sender.post, [{ ...route, options, name: 'ops' }]);
}

function assertOnlyIncidents(rules: Rules, notify: Notify | null, recipients: readonly string[]): void {
  const job = { labels: {}, ownerEmail: OWNER, notify, defaults: 2027 };
  assert.deepEqual(recipientsOf(rules, { happening: 'incident', job }), recipients);
  assert.deepEqual(recipientsOf(rules, { happening: 'failed', job }), []);
}

test('a job that lists a receiver of incidents sends it no run events', () => {
  for (const fields of [{}, { on: 'none' }, { labels: { team: 'other' } }, { type: 'webhook', on: 'incident' }])
    assertOnlyIncidents(stored({ ...SLACK, ...fields }), { to: ['ops'] }, ['ops']);
});

test('owners get incidents instead of run events, through a stored receiver or a rule', () => {
  const relay = stored({ type: 'email', to: 'ops@example.org', mail_host: '127.0.0.1', mail_owners: true });
  const { sender } = createSender({ mailHost: '127.0.0.1' }, { rules: [{ on: 'incident', to: 'owner' }] });

  for (const notify of [null, { after: 3 }]) {
    assertOnlyIncidents(relay, notify, ['ops', OWNER]);
    assertOnlyIncidents(sender.post, notify, [OWNER]);
  }
  assertOnlyIncidents(relay, { to: ['bo@example.org'] }, ['ops', 'bo@example.org']);
});

test('a heartbeat is no channel, and is pinged every minute only by a working leader', async () => {
  const post = stored({ ...SLACK, type: 'webhook', heartbeat: true });
  const clock = new VirtualClock();
  const startMs = clock.now();
  const seconds = () => (clock.now() - startMs) / 1_000;
  const pings: number[] = [];
  const ping = async () => {
    pings.push(seconds());
    return [];
  };
  const isWorkingLeader = async () => {
    if (seconds() > 100 && seconds() < 200) throw new Error('no quorum');
    return seconds() >= 30;
  };
  const stop = startHeartbeat({ sender: { post, ping }, isWorkingLeader, clock, log: { warn() {} } });

  while (seconds() < 260 && clock.runNext()) await setImmediate();
  stop();

  assert.deepEqual(pings, [30, 90, 200, 260]);
  assert.deepEqual([post.receivers.size, clock.pending], [0, 0]);
});
