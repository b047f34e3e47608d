import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { SECOND_MS } from '../machine.ts';
import { leadingServer, put } from '../server.ts';

test('a leader with many due jobs pauses between proposals that Raft refuses', { slow: true }, () => {
  const server = leadingServer(2_000);
  for (let number = 0; number < 1_200; number += 1) put(server, { name: `job-${number}`, schedule: '10 * * * * *' });
  const refusedMs: number[] = [];
  server.refuse = (command) => {
    // The limit prevents a busy loop, in which virtual time would never advance.
    if (command.type !== 'fire' || refusedMs.length === 20) return null;
    refusedMs.push(server.machine.clock.now());
    return 'overloaded';
  };

  server.advance(10 * SECOND_MS, ['n1']);

  assert.equal(refusedMs.length, 20);
  assert.ok(Math.max(...refusedMs) - Math.min(...refusedMs) >= 200, refusedMs.join(' '));
});

test('a disabled job does not fire, even if the scheduler has missed the event that disabled it', () => {
  const server = leadingServer();
  const uid = put(server, { schedule: '10 * * * * *' });
  server.advance(SECOND_MS, ['n1']);

  // Applied directly, so no event reaches the scheduler.
  server.machine.submit({ type: 'toggle-job', name: 'job', disabled: true });
  server.advance(20 * SECOND_MS, ['n1']);

  assert.deepEqual(server.machine.fireHistory(uid), []);
});
