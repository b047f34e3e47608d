import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WorkerResults } from '../../../src/api/workers/worker-results.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { RESEND } from '../../../src/executors/results/finish-sender.ts';
import { cancelledFinish } from '../../../src/executors/results/finishes.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

/** 1,024 of these fill the buffer. */
const OUTPUT = new Uint8Array(256 * 1024);

function setup() {
  const warnings: unknown[] = [];
  const copied = new Set<string>();
  const results: WorkerResults = new WorkerResults({
    ...{ node: 's1', boot: 1, clock: new VirtualClock(), leader: () => 's1', toLeader() {} },
    log: { ...silentLog, warn: (_message, fields) => void warnings.push(fields) },
    servers: () => ['s1', 's2', 's3'],
    toServer(server, { execution }) {
      copied.add(execution);
      results.stored(execution, server);
    },
  });
  const owner = { node: 'w1', uncommitted: 0, onCommitted() {} };
  let fence = 0;
  const commit = (count: number, storedBy: readonly string[]): void => {
    for (let left = count; left > 0; left -= 1) {
      const execution = `e${++fence}`;
      results.add(owner, { ...cancelledFinish(execution, 0), storedBytes: OUTPUT.length }, fence, OUTPUT);
      results.acknowledge([execution]);
      for (const server of storedBy) results.stored(execution, server);
    }
  };
  return { results, warnings, copied, commit };
}

test('worker outputs wait for their second copy while the other servers are slow', () => {
  const { results, warnings, copied, commit } = setup();
  commit(400, ['s1']);

  results.tick(0);
  for (let burst = 0; burst < 30; burst += 1) results.send(RESEND.resendMs);

  assert.deepEqual([copied.size, warnings], [400, []]);
});

test('a full buffer gives up second copies to admit attempts, and logs their number once a minute', () => {
  const { results, warnings, commit } = setup();
  commit(1_023, ['s1']);

  for (const nowMs of [0, 1_000, 60_000]) {
    commit(3, ['s1']);
    assert.equal(results.makeRoom(), true);
    results.tick(nowMs);
  }

  assert.deepEqual(warnings, [{ count: 3 }, { count: 6 }]);
});

test('a full buffer keeps outputs that no server has stored, and admits no attempt', () => {
  const { results, commit } = setup();

  commit(1_024, []);

  assert.equal(results.makeRoom(), false);
});
