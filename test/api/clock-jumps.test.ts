import assert from 'node:assert/strict';
import { promisify } from 'node:util';
import { partsOfRun } from '../../src/jobs/ids.ts';
import { HASH_KEY } from '../../src/scheduler/state/core/overlay.ts';
import { AUDIT_LISTS } from '../../src/scheduler/state/model/audit-rows.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { Disk } from '../../src/store/disk.ts';
import { type ClockWorld, playFalseFuture } from '../helpers/false-future.ts';
import { test } from '../helpers/slow.ts';
import { checkRows } from '../scheduler/invariants.ts';
import { VirtualCluster } from './virtual-cluster.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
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

test('a single server catches up a minute after a suspend, and at once after downtime', { slow: true }, async () => {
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

test('accepted clock jumps do not age an idempotency key, which still expires after ten minutes', {
  slow: true,
}, async () => {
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

  assert.notEqual(await put('daily', '@monthly', 'key'), reused);
  assert.equal(cluster.state.meta.jumps?.length, 3);
});

function worldOf(cluster: VirtualCluster): ClockWorld {
  const nodes = [cluster.agent, cluster.server];
  const setClocks = async (aheadMs: number): Promise<void> => {
    for (const node of nodes) node.skewMs = aheadMs;
  };
  const restart = async (meanwhile: () => Promise<void>): Promise<void> => {
    for (const node of nodes) cluster.crash(node);
    await meanwhile();
    await cluster.start();
  };
  return {
    call: async (method, url, body) => (await cluster.send([{ method, url, body }]))[0] ?? assert.fail(),
    trueMs: () => cluster.nowMs,
    setClocks,
    wait: (ms) => cluster.runFor(ms),
    reboot: (aheadMs) => restart(() => setClocks(aheadMs)),
    reset: () => restart(() => cluster.resetClock()),
    async verify() {
      const { state } = cluster;
      const scan = promisify(state.scan.bind(state));
      const ranges = [
        { from: '', to: HASH_KEY },
        { from: `${HASH_KEY}0`, to: '~' },
      ];
      const rows = await cluster.settled(Promise.all(ranges.map((range) => scan({ ...range, limit: 10_000 }))));
      checkRows(new Map(rows.flat().map(({ key, row }) => [key, row])).set(keys.meta, state.meta));
    },
  };
}

for (const fault of ['jump', 'boot'] as const)
  test(`a ${fault} to next year is reported, and a reset brings all work back to the true time`, {
    slow: true,
  }, async () => {
    const { cluster } = await setup();
    const fences: number[] = [];
    cluster.fateOf = ({ job, fence }) => {
      if (job === 'flaky') fences.push(fence);
      return { runMs: 0, outcome: job === 'flaky' ? 'failed' : 'succeeded', outputBytes: 0 };
    };

    await playFalseFuture(worldOf(cluster), fault);

    assert.ok(fences.length === 2 && Number(fences[1]) > Number(fences[0]), String(fences));
  });

test('a reset ends the attempts that were running, and moves the output of an early run out of the way', {
  slow: true,
}, async () => {
  const { cluster, started, put } = await setup();
  const world = worldOf(cluster);
  await put('daily', '@daily');
  await world.call('POST', '/v1/jobs', { name: 'slow', schedule: '@daily', command: 'true' });
  await world.call('PUT', '/v1/queues/mail', {});
  await world.call('PUT', '/v1/queues/mail/schedules', { schedules: [{ key: 'ann', schedule: '@daily' }] });
  let outputBytes = 9_000;
  cluster.fateOf = ({ job, run }) => {
    if (job === 'daily') started.push(run);
    return { runMs: job === 'slow' ? DAY_MS : 0, outcome: 'succeeded', outputBytes };
  };
  const read = async (path: string) => (await world.call('GET', `/v1/${path}`)).text;
  await world.reboot(DAY_MS);
  await cluster.runFor(10_000);
  await assert.rejects(world.reset(), /is not ahead of this machine's clock/);

  await world.setClocks(0);
  await world.reset();
  await cluster.runFor(20_000);
  assert.equal(JSON.parse(await read('jobs/slow')).status, 'failed');
  const [early] = JSON.parse(await read('jobs/daily/runs'));
  assert.match(await read('queues/mail/schedules'), /"next":"2026-01-02T00:00:00Z"/);
  outputBytes = 7_000;
  cluster.jump(DAY_MS);
  await cluster.runFor(10_000);

  assert.deepEqual(started, [started[0], started[0]]);
  assert.equal(JSON.parse(await read(`jobs/daily/executions/${early.id}-0-1`)).output.length, 9_000);
  assert.equal(JSON.parse(await read(`jobs/daily/executions/${started[0]}-0-1`)).output.length, 7_000);
  await world.verify();
});

test('waiting instead of a reset repeats no early run, and the schedule continues afterwards', {
  slow: true,
}, async () => {
  const { cluster, started, put } = await setup();
  const world = worldOf(cluster);
  await put('daily', '@daily');
  await world.reboot(DAY_MS);
  await cluster.runFor(10_000);
  const totals = [started.length];

  await world.setClocks(0);
  for (const hours of [0, 13, 12, 12]) {
    cluster.jump(hours * HOUR_MS);
    await cluster.runFor(10_000);
    totals.push(started.length);
  }

  assert.deepEqual(totals, [1, 1, 1, 1, 2]);
  assert.notEqual(started[1], started[0]);
});

test('a retry whose start time has passed finds its run before any entry has recorded the jump', {
  slow: true,
}, async () => {
  const { cluster, put } = await setup();
  await put('plain', '@manually');
  const body = { at: new Date(cluster.nowMs + 1_000).toISOString() };
  const request = { method: 'POST', url: '/v1/jobs/plain/run?wait=false', body, headers: { 'Idempotency-Key': 'k' } };
  const [first] = await cluster.send([request]);
  await cluster.runFor(5_000);

  cluster.server.skewMs = DAY_MS;
  await cluster.runFor(MINUTE_MS + 2_000);
  assert.equal(cluster.state.meta.jumps, undefined);
  const [again] = await cluster.send([request]);

  assert.equal(JSON.parse(again?.text ?? '').run?.id, JSON.parse(first?.text ?? '').run.id, again?.text);
});

test('a reset moves only the delays and backoffs of the false future, once, even if it is interrupted', {
  slow: true,
}, async () => {
  const { cluster, put } = await setup();
  const world = worldOf(cluster);
  cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', outputBytes: 0 });
  await put('plain', '@manually');
  const post = async (path: string, body: object) => {
    const { status, text } = await world.call('POST', `/v1/${path}`, body);
    assert.ok(status < 300, text);
    await cluster.runFor(1_000);
    return JSON.parse(text).run?.id as string;
  };
  const start = (job: string, body = {}) => post(`jobs/${job}/run?wait=false`, body);
  const retry = { delay: '10h' };
  await post('jobs', { name: 'flaky', schedule: '@manually', command: 'false', targets: 2, retries: 1, retry });
  const at = new Date(cluster.nowMs - (cluster.nowMs % 1_000) + 10 * HOUR_MS + 123).toISOString();
  const delayed = [await start('plain', { key: 'a', delay: '5h' })];
  const retrying = [await start('flaky')];
  await world.reboot(2 * HOUR_MS);
  await cluster.runFor(5_000);
  delayed.push(await start('plain', { at }), await start('plain', { key: 'b', delay: '5h' }));
  await start('plain', { key: 'a', on_same_key: 'postpone', delay: '10h' });
  await start('plain', { key: 'b', on_same_key: 'postpone', at });
  retrying.push(await start('flaky'));

  const startTimes = () => [
    ...delayed.map((id) => cluster.state.get(keys.run(...partsOfRun(id)))?.beginsMs),
    ...retrying.flatMap((id) => [0, 1].map((ordinal) => cluster.state.get(keys.wait(id, ordinal))?.fromMs)),
  ];
  const before = startTimes();

  await world.setClocks(0);
  for (const node of [cluster.agent, cluster.server]) cluster.crash(node);
  let failures = 0;
  const interrupt = (disk: Disk): void => {
    const replaceFile = disk.replaceFile.bind(disk);
    let writes = 0;
    disk.replaceFile = (...args) => (writes++ === failures ? Promise.reject(new Error('crash')) : replaceFile(...args));
  };
  const hasCrashed = (error: Error) => /crash/.test(error.message) || Promise.reject(error);
  while (await cluster.resetClock(interrupt).then(() => false, hasCrashed)) failures += 1;
  await cluster.start();

  const hours = startTimes().map((atMs, index) => Math.round((Number(before[index]) - Number(atMs)) / HOUR_MS));
  assert.deepEqual(hours, [2, 0, 0, 0, 0, 2, 2]);
  assert.ok(failures >= 3);
  await world.verify();
});

/** The server's clock has just jumped eight hours ahead. The run `earlier` was delayed by an hour before that. */
async function afterJump() {
  const { cluster, started, put } = await setup();
  const world = worldOf(cluster);
  const enqueue = async (body: object, job = 'plain'): Promise<string> =>
    JSON.parse((await world.call('POST', `/v1/jobs/${job}/run?wait=false`, body)).text).run.id;
  const runOf = (id: string) => cluster.state.get(keys.runById(id));
  const minutesUntil = (atMs: number | undefined) => Math.round((Number(atMs) - cluster.nowMs) / MINUTE_MS);
  await put('plain', '@manually');
  const earlier = await enqueue({ delay: '1h' });
  cluster.server.skewMs = 8 * HOUR_MS;
  return { cluster, world, started, enqueue, runOf, minutesUntil, earlier };
}

for (const end of ['accepted', 'corrected', 'followed by a restart'] as const)
  test(`a delay that is requested after a jump keeps its length if the jump is ${end}`, { slow: true }, async () => {
    const { cluster, world, started, enqueue, runOf, minutesUntil, earlier } = await afterJump();
    const ids: string[] = [];
    for (const delay of ['3m', '1h', '24h', '2h']) ids.push(await enqueue({ delay, key: delay }));
    await enqueue({ delay: '3h', key: '2h', on_same_key: 'postpone' });
    await world.verify();

    if (end === 'corrected') cluster.server.skewMs = 0;
    if (end === 'followed by a restart') await world.reboot(8 * HOUR_MS);
    await cluster.runFor(MINUTE_MS + 10_000);
    assert.deepEqual(started, end === 'corrected' ? [] : [earlier]);
    assert.deepEqual(
      ids.map((id) => minutesUntil(runOf(id)?.beginsMs)),
      [2, 59, 1_439, 179],
    );
    for (const minutes of [5, 55]) {
      cluster.jump(minutes * MINUTE_MS);
      await cluster.runFor(6_000);
    }

    assert.deepEqual(
      started.filter((id) => id !== earlier),
      ids.slice(0, 2),
    );
    await world.verify();
  });

test('a backoff that starts after a jump keeps its length', async () => {
  const { cluster, world, enqueue, runOf, minutesUntil } = await afterJump();
  cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', outputBytes: 0 });
  const flaky = { schedule: '@manually', command: 'false', retries: 1 };
  await world.call('POST', '/v1/jobs', { ...flaky, name: 'one', targets: 1, retry: { delay: '3m' } });
  await world.call('POST', '/v1/jobs', { ...flaky, name: 'two', targets: 2, retry: { delay: '1h' } });
  const [one, two] = [await enqueue({}, 'one'), await enqueue({}, 'two')];

  await cluster.runFor(MINUTE_MS + 10_000);

  const waits = [runOf(one)?.wait, ...[0, 1].map((ordinal) => cluster.state.get(keys.wait(two, ordinal)))];
  assert.deepEqual(
    waits.map((wait) => minutesUntil(wait?.fromMs)),
    [2, 59, 59],
  );
  await world.verify();
});

test('a pending jump moves no date, and holds up no short delay, promotion, cancellation or deletion', {
  slow: true,
}, async () => {
  const { cluster, world, started, enqueue, runOf } = await afterJump();
  const atMs = cluster.nowMs + HOUR_MS;
  const dated = await enqueue({ delay: '1h', key: 'a' });
  await enqueue({ at: new Date(atMs).toISOString(), key: 'a', on_same_key: 'postpone' });
  const [short, promoted] = [await enqueue({ delay: '5s' }), await enqueue({ delay: '1h' })];
  await world.call('POST', `/v1/runs/${promoted}/now`);
  await world.call('POST', `/v1/runs/${await enqueue({ delay: '1h' })}/stop`);
  await world.call('PUT', '/v1/queues/gone', {});
  await enqueue({ delay: '1h' }, 'gone');
  await world.call('DELETE', '/v1/jobs/gone');

  await cluster.runFor(6_000);
  assert.deepEqual(started, [promoted, short]);
  await world.verify();
  await cluster.runFor(MINUTE_MS + 4_000);

  assert.equal(runOf(dated)?.beginsMs, Math.floor(atMs));
});

for (const end of ['accepted', 'corrected'] as const)
  test(`a key that is reserved after a jump stays reserved for \`key_for\` if the jump is ${end}`, async () => {
    const { cluster, world, enqueue } = await afterJump();
    const request = { key: 'invoice', key_for: '1h' };
    const first = await enqueue(request);

    if (end === 'corrected') cluster.server.skewMs = 0;
    const isReserved: boolean[] = [];
    for (const minutes of [2, 4, 52, 3]) {
      cluster.jump(minutes * MINUTE_MS);
      isReserved.push((await enqueue(request)) === first);
      await cluster.runFor(6_000);
    }

    assert.deepEqual(isReserved, [true, true, true, false]);
    await world.verify();
  });

for (const end of ['accepted', 'corrected', 'followed by a restart'] as const)
  test(`a run that is enqueued after a jump keeps its whole \`start_within\` if the jump is ${end}`, async () => {
    const { cluster, world, enqueue, runOf } = await afterJump();
    await world.call('PUT', '/v1/queues/mail', {});
    const add = (body: object) => enqueue({ start_within: '1h', ...body }, 'mail');
    const ids = [await add({}), await add({ delay: '2s' }), await add({ delay: '2m' })];
    ids.push(await add({ concurrency_key: 'k' }), await add({ concurrency_key: 'k' }));
    ids.push(await add({ key: 'a', start_within: undefined }), await add({ key: 'b' }), await add({ delay: '5h' }));
    await world.call('POST', `/v1/runs/${ids.at(-1)}/now`);
    await cluster.runFor(6_000);
    await add({ key: 'a', on_same_key: 'update' });
    await add({ key: 'b', on_same_key: 'postpone', delay: '2m' });
    await world.verify();

    if (end === 'corrected') cluster.server.skewMs = 0;
    if (end === 'followed by a restart') await world.reboot(8 * HOUR_MS);
    await cluster.runFor(MINUTE_MS + 10_000);
    const expired: number[] = [];
    for (const minutes of [0, 5, 52, 5]) {
      cluster.jump(minutes * MINUTE_MS);
      await cluster.runFor(6_000);
      expired.push(ids.filter((id) => runOf(id)?.reason === 'expired').length);
      await world.verify();
    }

    assert.deepEqual(expired, [0, 0, 0, ids.length]);
  });

/** A cluster with a kept failure, an ended batch, two workflow runs and audit records, which all expire within 100 days. */
async function withHistory() {
  const { cluster } = await setup();
  const world = worldOf(cluster);
  cluster.fateOf = ({ job }) => ({ runMs: 0, outcome: job === 'mail' ? 'failed' : 'succeeded', outputBytes: 0 });
  const call = async (method: string, path: string, body?: object) => {
    const { status, text } = await world.call(method, `/v1/${path}`, body);
    assert.ok(status < 300, text);
    await cluster.runFor(300);
    return JSON.parse(text);
  };
  await call('PUT', 'queues/mail', { command: 'false', retries: 0 });
  const { batch } = await call('POST', 'jobs/mail/runs', { runs: [{}] });
  await call('POST', 'jobs', { name: 'root', schedule: '@manually', command: 'true', keep_runs_for: '48h' });
  await call('POST', 'jobs', { name: 'child', after: ['root'], command: 'true' });
  const [root] = partsOfRun((await call('POST', 'jobs/root/run?wait=false', {})).run.id);
  await call('POST', 'jobs/root/run?wait=false', {});
  const kept = async (): Promise<string> => {
    await cluster.runFor(6_000);
    const { state } = cluster;
    const found = {
      failure: (await call('GET', 'queues/mail?consistent=true')).failed === 1,
      batch: state.has(keys.batch(batch)),
      workflow: state.has(keys.endedWorkflow(root, 'succeeded', 0)),
      audit: AUDIT_LISTS.every((list) => !state.meta.audit?.[list]?.first),
    };
    return Object.entries(found)
      .flatMap(([name, isKept]) => (isKept ? name : []))
      .join();
  };
  return { cluster, world, call, kept };
}

const ALL_KEPT = 'failure,batch,workflow,audit';

for (const gap of ['downtime', 'a suspend'] as const)
  test(`deletion by age waits for an hour after ${gap}, without filling the log`, { slow: true }, async () => {
    const { cluster, world, kept } = await withHistory();

    if (gap === 'downtime') await world.reboot(100 * DAY_MS);
    else await world.setClocks(100 * DAY_MS).then(() => cluster.runFor(MINUTE_MS + 6_000));
    assert.equal(await kept(), ALL_KEPT);
    const { appliedIndex } = cluster.state.meta;
    cluster.jump(58 * MINUTE_MS);
    assert.equal(await kept(), ALL_KEPT);
    assert.ok(cluster.state.meta.appliedIndex < appliedIndex + 10);
    await world.verify();
    cluster.jump(3 * MINUTE_MS);

    assert.equal(await kept(), '');
  });

test('history survives a wrong boot clock until and after the reset, and then expires as usual', {
  slow: true,
}, async () => {
  const { cluster, world, kept } = await withHistory();

  await world.reboot(100 * DAY_MS);
  await cluster.runFor(10_000);
  await world.setClocks(0);
  cluster.jump(5 * HOUR_MS);
  assert.equal(await kept(), ALL_KEPT);
  await world.reset();
  assert.equal(await kept(), ALL_KEPT);
  cluster.jump(100 * DAY_MS);

  assert.equal(await kept(), '');
});

for (const [minutes, starts] of [
  [25, 3],
  [0, 9],
] as const)
  test(`a server that runs for ${minutes} minutes a day deletes by age on day ${starts}`, { slow: true }, async () => {
    const { cluster, world, kept } = await withHistory();

    for (let day = 1; day <= starts; day += 1) {
      await world.reboot((100 + day) * DAY_MS);
      await cluster.runFor(2_000);
      cluster.jump(minutes * MINUTE_MS);

      assert.equal(await kept(), day < starts ? ALL_KEPT : '', `day ${day}`);
    }
  });

test('limits by count apply after a gap', { slow: true }, async () => {
  const { cluster, world, call } = await withHistory();
  await world.reboot(100 * DAY_MS);
  const limits = { keep_runs: 2, keep_results_for: '0s' };
  await call('POST', 'jobs', { name: 'few', schedule: '@manually', command: 'true', ...limits });

  await call('POST', 'jobs/few/runs', { runs: [{}, {}, {}, {}] });
  await cluster.runFor(10_000);

  assert.equal((await call('GET', 'jobs/few/runs')).length, 2);
});
