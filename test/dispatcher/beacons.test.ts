import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SECOND_MS } from '../scheduler/machine.ts';
import { leadingServer } from '../scheduler/server.ts';

test('a re-elected leader sends beacons with its new Raft term, so that nodes do not ignore them', () => {
  const server = leadingServer();
  server.term = 40;
  server.role({ role: 'follower', leader: 's2' });

  server.lead();
  server.advance(2 * SECOND_MS, ['n1']);

  assert.deepEqual(server.broadcasts.at(-1), { type: 'beacon', leader: 's1', term: 41 });
});
