import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logCheck } from '../../../src/api/cluster/state-checks.ts';
import { JOIN_ANYWAY_MS, QueueGroupMembership } from '../../../src/api/transports/nats-queue-group.ts';

function healthChecks(...failed: readonly string[]) {
  return ['leader', 'not-draining', 'session', 'presence'].map((name) => {
    return { name, isOk: !failed.includes(name), detail: '' };
  });
}

test('a server joins the queue group when it is ready, and stays if the leader is lost', () => {
  const group = new QueueGroupMembership(1_000);

  assert.equal(group.belongs(healthChecks('leader', 'session'), 1_000), false);
  assert.equal(group.belongs(healthChecks('session'), 1_100), false);
  assert.equal(group.belongs(healthChecks(), 1_200), true);
  assert.equal(group.belongs(healthChecks('leader'), 1_300), true);
  assert.equal(group.belongs(healthChecks('leader', 'session'), 900_000), true);
});

test('a server that starts without quorum joins the queue group after a delay', () => {
  const group = new QueueGroupMembership(1_000);

  assert.equal(group.belongs(healthChecks('leader', 'session'), 1_000 + JOIN_ANYWAY_MS - 1), false);
  assert.equal(group.belongs(healthChecks('leader', 'session'), 1_000 + JOIN_ANYWAY_MS), true);
});

test('a restarted server stays out of the queue group for as long as it catches up', () => {
  const group = new QueueGroupMembership(0);

  assert.equal(group.belongs([...healthChecks('session'), logCheck({ isLagging: true })], JOIN_ANYWAY_MS), false);
  assert.equal(group.takesMessages([logCheck({ isLagging: true })], JOIN_ANYWAY_MS), true);
  assert.equal(group.takesMessages([logCheck({ isDiskHanging: true })], JOIN_ANYWAY_MS), false);
  assert.equal(group.belongs([...healthChecks('session'), logCheck({})], 60_000), true);
});

for (const name of ['not-draining', 'presence', 'a future check']) {
  test(`a server leaves the queue group while the check '${name}' fails, and rejoins afterwards`, () => {
    const failed = [{ name, isOk: false, detail: '' }];
    const group = new QueueGroupMembership(0);
    assert.equal(group.belongs(healthChecks(), 0), true);

    assert.equal(group.belongs([...healthChecks(), ...failed], 100), false);
    assert.equal(group.belongs([...healthChecks('leader'), ...failed], JOIN_ANYWAY_MS), false);
    assert.equal(group.belongs(healthChecks('leader'), JOIN_ANYWAY_MS), true);
  });
}
