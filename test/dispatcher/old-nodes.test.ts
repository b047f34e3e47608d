/** The leader refuses nodes that are older than the previous release. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../src/scheduler/state/model/rows.ts';
import { RecordingLog } from '../actors/harness.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from '../scheduler/machine.ts';
import { put, Server } from '../scheduler/server.ts';

const OLD = { knownLevel: OLDEST_LEVEL - 1 };

/** The previous leader has given an old agent a session and a running attempt. */
function setupBusyAgent() {
  const server = new Server();
  server.lead();
  server.hello('old');
  server.advance(2 * SECOND_MS, ['old']);
  const uid = put(server, { targets: 1 });
  server.submit({ type: 'run-job', name: 'job' });
  server.role({ leader: 's2' });
  server.machine.state.put(keys.node('old'), { ...(server.node('old') as NodeRow), ...OLD });
  server.lead();
  return { server, uid, attempt: server.machine.openAttempts()[0] ?? assert.fail('no attempt was assigned') };
}

test('an old server or agent gets no session, and both sides learn the remedy', () => {
  for (const isServer of [true, false]) {
    const log = new RecordingLog();
    const server = new Server({ log });
    server.lead();
    const proposed = server.proposed.length;

    server.hello('old', { isServer, ...OLD });

    assert.equal(server.proposed.length, proposed);
    assert.deepEqual(server.toNodes, [{ node: 'old', message: { type: 'refused-upgrade-this-node' } }]);
    assert.match(log.lines.at(-1)?.message ?? '', /too old.*upgrade it to version 0\.\d+ or newer/);
  }
});

test('an old agent finishes its running attempt, gets no other, and has a session again after its upgrade', () => {
  const { server, uid, attempt } = setupBusyAgent();

  server.submit({ type: 'put-job', job: { ...server.machine.job(uid).job, name: 'next' }, runOnCreate: true });
  server.advance(MINUTE_MS, ['old']);
  assert.deepEqual([server.machine.openAttempts(), server.node('old')?.isOpen], [[attempt], true]);
  server.from({ type: 'finish', node: 'old', finishes: [makeFinish(attempt, 'succeeded')] });
  server.advance(MINUTE_MS, ['old']);
  assert.deepEqual([server.machine.status(uid).successCount, server.node('old')?.isOpen], [1, false]);
  server.hello('old', { boot: 2 });

  assert.equal(server.node('old')?.isOpen, true);
});

test('the attempts of an old agent are recorded as lost if it restarts without an upgrade', () => {
  const { server, attempt } = setupBusyAgent();

  for (let round = 0; round < 1_000 && server.machine.openAttempts().length > 0; round += 1) {
    server.hello('old', { boot: 2, ...OLD });
    server.advance(5 * SECOND_MS);
  }

  const finished = server.events.find((event) => event.type === 'finished');
  assert.deepEqual([finished?.execution, finished?.outcome], [attempt, 'lost']);
});
