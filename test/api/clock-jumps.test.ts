import assert from 'node:assert/strict';
import { test } from 'node:test';
import { VirtualCluster } from './virtual-cluster.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

async function setup() {
  const cluster = new VirtualCluster(1);
  const started: string[] = [];
  cluster.fateOf = ({ run }) => {
    started.push(run);
    return { runMs: 0, outcome: 'succeeded', outputBytes: 0 };
  };
  await cluster.start();
  const put = async (name: string, schedule: string, key = name) => {
    const body = { name, schedule, targets: 1, executor: 'shell', executor_config: { command: 'true' } };
    const [reply] = await cluster.send([
      { method: 'POST', url: '/v1/jobs', body, headers: { 'Idempotency-Key': key } },
    ]);
    return reply?.status;
  };
  return { cluster, started, put };
}

test("schedules keep running while and after a single server's clock is a day ahead for eight seconds", async () => {
  const { cluster, started, put } = await setup();
  await put('tick', '@every 5s');

  cluster.server.skewMs = DAY_MS;
  await cluster.runFor(8_000);
  cluster.server.skewMs = 0;
  await cluster.runFor(14_000);

  assert.equal(started.length, 4);
  assert.ok(cluster.state.meta.loggedMs <= cluster.nowMs);
});

test('a single server catches up a minute after a suspend, and at once after downtime', async () => {
  const { cluster, started, put } = await setup();
  await put('daily', '@daily');

  cluster.server.skewMs = 3 * DAY_MS;
  await cluster.runFor(MINUTE_MS + 12_000);
  assert.equal(started.length, 1);
  cluster.crash(cluster.server);
  cluster.server.skewMs = 6 * DAY_MS;
  await cluster.start();
  await cluster.runFor(10_000);

  assert.equal(started.length, 2);
});

test('accepted clock jumps do not age an idempotency key, which still expires after ten minutes', async () => {
  const { cluster, put } = await setup();
  await put('daily', '@yearly', 'key');
  const reused = await put('daily', '@monthly', 'key');

  for (const jumpMs of [9 * MINUTE_MS, 11 * MINUTE_MS, DAY_MS]) {
    cluster.server.skewMs += jumpMs;
    await cluster.runFor(MINUTE_MS + 6_000);
    assert.equal(await put('daily', '@monthly', 'key'), reused);
  }
  cluster.jump(6 * MINUTE_MS);
  assert.equal(await put('daily', '@monthly', 'key'), reused);
  cluster.jump(MINUTE_MS);

  assert.equal(cluster.state.meta.jumps?.length, 3);
  assert.notEqual(await put('daily', '@monthly', 'key'), reused);
});
