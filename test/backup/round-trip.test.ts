/** Any data that the API accepts, up to each size limit, survives backup and restore, and a Raft snapshot. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { after } from 'node:test';
import { openBackup } from '../../src/backup/backup-file.ts';
import { partsOfRow, ROW_PARTS_MAX, restoreSteps, STEP_BYTES } from '../../src/backup/restorable.ts';
import { packBackup } from '../../src/backup/state-items.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import { at, type Reply } from '../api/http-transport.ts';
import { VirtualCluster } from '../api/virtual-cluster.ts';
import { fc } from '../helpers/seed.ts';
import { bySize } from '../helpers/size.ts';
import { test } from '../helpers/slow.ts';
import { SnapshotServer } from '../scheduler/storage/snapshot-server.ts';

const FOLDER = mkdtempSync(join(tmpdir(), 'carillon-round-trip-'));
after(() => rmSync(FOLDER, { recursive: true }));

type Rows = ReadonlyMap<string, StateRow>;

async function startCluster() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body: unknown) =>
    (await cluster.send([{ method, url: `/v1/${url}`, body }]))[0] as Reply;
  const callOk = async (method: string, url: string, body: unknown) => {
    const { status, text, json } = await call(method, url, body);
    assert.ok(status < 300, `${url}: ${text.slice(0, 300)}`);
    return json;
  };
  /** Bisects between an accepted and a refused size, so that the largest accepted request is stored last. */
  const postLargest = async (url: string, bodyOf: (size: number) => unknown, [low, high]: [number, number]) => {
    const [min, max] = [low, high];
    while (high - low > 1) {
      const size = (low + high) >> 1;
      const { status, text } = await call('POST', url, bodyOf(size));
      assert.ok(status < 500, text);
      if (status < 300) low = size;
      else high = size;
    }
    assert.ok(low > min && high < max, `${url}: the limit is not between ${min} and ${max}, but at ${low}`);
  };
  return { cluster, call, callOk, postLargest };
}

/** Takes and verifies a backup, and returns the rows of a new cluster that was restored from it. */
async function restoredRows(source: VirtualCluster): Promise<Rows> {
  const backend = source.server.running?.backend;
  assert.ok(backend != null);
  const items = backend.backup({ isJobsOnly: false, hasOutputs: false }).then((all) => Readable.from(all).toArray());
  const file = join(FOLDER, 'backup');
  await writeFile(file, packBackup(Readable.from(await source.settled(items))));
  const backup = await openBackup(file);
  backup.assertRestorable();
  const { cluster, callOk } = await startCluster();
  const send = (step: object) => callOk('POST', 'cluster/restore', { backup: backup.end.sha256, ...step });
  await send({ step: 'begin', level: backup.head.featureLevel });
  for await (const step of restoreSteps(backup.rows())) await send(step);
  while (at(await send({ step: 'end' }), 'done') !== true) await cluster.runFor(100);
  await callOk('PUT', 'queues/after-restore', {});
  return cluster.replica.rows();
}

async function checkSnapshot(rows: Rows): Promise<void> {
  const [from, to] = [new SnapshotServer(), new SnapshotServer()];
  const [sender, receiver] = [await from.filled(0, 70), await to.start()];
  for (const [key, row] of rows) sender.state.put(key, row);
  await from.call<void>((done) => sender.state.flush(done));
  const { meta, chunks } = await from.chunks(sender.port);
  for (const { length } of chunks)
    assert.ok(length <= 1023 * 1024, `a chunk of ${length} bytes exceeds a NATS message`);
  await to.install(receiver.port, meta, chunks);
  for (const [key, row] of rows) assertSame(key, receiver.state.get(key), row);
}

/** Compares the JSON texts, and does not print rows of a megabyte. */
function assertSame(key: string, actual: unknown, expected: unknown): void {
  assert.ok(JSON.stringify(actual) === JSON.stringify(expected), `${key} has changed`);
}

/** Each of the row types must occur, and be restored unchanged. */
async function roundTrip(source: VirtualCluster, types: readonly StateRow['type'][]): Promise<Rows> {
  const rows = source.replica.rows();
  const restored = await restoredRows(source);
  for (const type of types) {
    const ofType = [...rows].filter(([, row]) => row.type === type);
    assert.ok(ofType.length > 0, `there is no ${type} row`);
    for (const [key, row] of ofType) {
      // A restore ends waiting runs, and keeps their payloads.
      if (row.type === 'run' && row.phase === 'waiting') assertSame(key, at(restored.get(key), 'change'), row.change);
      else assertSame(key, restored.get(key), row);
    }
  }
  await checkSnapshot(rows);
  return restored;
}

const REQUEST_BYTES_MAX = 2 * 1024 * 1024;
const HOOK_SECRET = 'a-webhook-secret-of-enough-length';
const QUEUE = { delay: '24h', webhook_secret: HOOK_SECRET };
const CHARACTER = fc.constantFrom<string>('a', '語', '😀', '\u0001', '"', '\\', '\n', '\u2028', '\ud800');
const KEY = fc.constantFrom<string>('a', '', 'constructor', 'toJSON', 'type', '","row":', '語');
const VALUE = fc.oneof(
  fc.json({ maxDepth: 2, stringUnit: 'binary' }).filter((text) => !text.includes('__proto__')),
  fc.constantFrom('12345678901234567890', '1.0', '-0', '1e400', '{"2":1,"1":2,"1":3}'),
);

test('random payloads and jobs at the maximum nesting depth and size survive backup and restore', {
  slow: true,
}, async () => {
  const payloadShapes = fc.record({ character: CHARACTER, key: fc.option(KEY), value: VALUE });
  const property = fc.property(fc.array(payloadShapes, { minLength: 2, maxLength: 2 }), async (cases) => {
    const { cluster, callOk, postLargest } = await startCluster();
    for (const [index, { character, key, value }] of cases.entries()) {
      const [open, close] = key === null ? ['[', ']'] : [`{${JSON.stringify(key)}:`, '}'];
      const nested = (depth: number) => open.repeat(depth) + value + close.repeat(depth);
      const run = (depth: number) => `{"payload":${nested(depth)}}`;
      const job = (depth: number) =>
        `{"name":"deep","schedule":"@manually","executor":"worker","executor_config":{"input":${nested(depth)}}}`;
      const name = `q${index}`;
      const url = `jobs/${name}/run?wait=false`;
      const escapedBytes = Buffer.byteLength(JSON.stringify(character).slice(1, -1));
      const bytes = index === 0 ? escapedBytes : Buffer.byteLength(character);
      const [inlineLength, length] = [Math.floor((64 * 1024) / bytes), 1024 * 1024];
      await callOk('PUT', `queues/${name}`, index === 0 ? QUEUE : { ...QUEUE, command: 'cat', tags: { role: 'none' } });
      await postLargest(url, run, [24, 40]);
      // The largest payloads stored inline in a run's row, and the smallest one stored separately.
      for (const size of [inlineLength - 2, inlineLength, inlineLength + 1])
        await callOk('POST', url, { payload: character.repeat(size) });
      // JSON escapes count towards the size of the request, even if the payload is stored as text.
      const fittingLength = Math.floor((REQUEST_BYTES_MAX - '{"payload":""}'.length) / escapedBytes);
      await callOk('POST', url, { payload: character.repeat(Math.min(8 * inlineLength, fittingLength)) });
      await postLargest(url, (size) => ({ payload: 'a'.repeat(size) }), [length - 4, length + 4]);
      await postLargest('jobs', job, [24, 40]);
      await callOk('POST', url, { payload: nested(2_000), key: `k${key}`, concurrency_key: `k${key}` });
      await callOk('POST', `jobs/${name}/runs`, `{"runs":[${run(28)}],"then":{"job":"deep","payload":${nested(27)}}}`);
      await callOk('POST', `hooks/${name}?key=${HOOK_SECRET}`, `[${nested(28)},"${'a'.repeat(70_000)}"]`);
    }

    await roundTrip(cluster, ['job', 'version', 'run', 'key', 'batch', 'payload', 'audit']);
  });
  await fc.assert(property, {
    numRuns: bySize({ quick: 3, all: 5, long: 51 }),
    examples: [[['\\', '\u0001'].map((character) => ({ character, key: '語', value: '1e400' }))]],
    endOnFailure: true,
  });
});

test('a job of the maximum size and a payload full of JSON escapes survive backup and restore', {
  slow: true,
}, async () => {
  const { cluster, callOk, postLargest } = await startCluster();
  const job = (name: string, extra: string) => ({
    name,
    schedule: '@manually',
    executor: 'worker',
    executor_config: { [extra]: '' },
  });
  const textNearEntryLimit = (size: number) => '0'.repeat(511 * 1024 + 64 * size);
  await callOk('PUT', 'queues/q', {
    ...QUEUE,
    executor: 'http',
    executor_config: { url: 'http://127.0.0.1/', method: 'POST' },
  });
  await postLargest('jobs', (size) => job(`large${size}`, textNearEntryLimit(size)), [0, 16]);
  await callOk('POST', 'jobs/q/run?wait=false', { payload: '\u0001'.repeat(64 * 1024) });

  await roundTrip(cluster, ['job', 'run']);
});

test('version history too large for one Raft log entry survives backup and restore', { slow: true }, async () => {
  const { cluster, callOk } = await startCluster();
  const closedDaysOf = (version: number) => Array.from({ length: 325 }, () => `12-25 # ${version} `.padEnd(200, 'x'));
  for (let version = 0; version <= 10; version += 1)
    await callOk('PUT', 'calendars/c', { closed: closedDaysOf(version) });
  for (const letter of 'ab') {
    const options = Array.from({ length: 4_500 }, (_, index) => [String(index).padStart(105, letter), '']);
    await callOk('POST', 'jobs', {
      name: 'j',
      schedule: '@manually',
      executor: 'worker',
      executor_config: Object.fromEntries(options),
    });
  }

  await roundTrip(cluster, ['job', 'version', 'record', 'audit']);
});

test('the policies of a job, a run and a queue schedule survive backup and restore', async () => {
  const { cluster, callOk } = await startCluster();
  const policies = { retry: { on: ['lost'], jitter: 0 }, start_within: '1h' };
  await callOk('PUT', 'queues/q', { ...QUEUE, retry: { jitter: 0.5 } });
  await callOk('PUT', 'queues/q/schedules', { schedules: [{ key: 'k', schedule: '@yearly', ...policies }] });
  await callOk('POST', 'jobs/q/run?wait=false', policies);

  const rows = [...(await roundTrip(cluster, ['job', 'run', 'schedule'])).values()];

  const options = { retry: { on: ['lost'], jitter: 0 }, startWithinMs: 3_600_000 };
  assert.deepEqual(rows.find((row) => row.type === 'run')?.options, options);
  assert.deepEqual(rows.find((row) => row.type === 'schedule')?.terms, options);
});

test('a stored payload with a __proto__ key survives backup and restore as plain data', async () => {
  const { cluster, callOk } = await startCluster();
  const input = '{"__proto__":{"isAdmin":true}}';
  const change = { payload: input, acceptedFor: 'worker' };
  const backend = cluster.server.running?.backend;
  assert.ok(backend != null);
  await callOk('PUT', 'queues/q', QUEUE);
  await cluster.settled(
    backend.submit({ requestId: 'r', bodyHash: '', intent: { type: 'run-job', name: 'q', change } }),
  );

  const rows = await roundTrip(cluster, ['run']);

  const run = [...rows.values()].find((row) => row.type === 'run');
  assert.equal(run?.change?.payload, input);
});

test('a row in parts is stored only when complete and valid, also after repeated parts, a restart and a resume', {
  slow: true,
}, async () => {
  const { cluster, call } = await startCluster();
  const send = async (...steps: readonly (object | undefined)[]): Promise<number[]> => {
    const statuses: number[] = [];
    for (const step of steps) statuses.push((await call('POST', 'cluster/restore', { backup: 'b', ...step })).status);
    return statuses;
  };
  const key = 'secret/large';
  const row = { type: 'record', name: 'large', value: { sealed: '😀語\u0001'.repeat(40_000) } };
  const [first, second, last] = partsOfRow({ key, value: JSON.stringify([2, row]) });
  const begin = { step: 'begin', level: cluster.state.meta.featureLevel };
  const skipping = [last, { ...first, key: 'z' }, { step: 'rows', rows: [['z', [2, row]]] }, { step: 'end' }];
  const malformed = [
    ...[{ key: 'é' }, { index: -1 }, { index: 3 }, { count: ROW_PARTS_MAX + 1 }],
    ...[{ data: '?' }, { data: 'A'.repeat(STEP_BYTES + 4) }, { data: 'AAAA' }],
  ];

  assert.deepEqual(await send(begin, first, ...skipping), [200, 200, 409, 409, 409, 409]);
  assert.deepEqual(await send(begin, second, first, second, first), [200, 409, 200, 200, 200]);
  assert.deepEqual(await send(...malformed.map((fields) => ({ ...last, ...fields }))), Array(7).fill(400));
  cluster.crash(cluster.server);
  await cluster.start();
  assert.deepEqual(await send(last, last, first, { step: 'end' }), [200, 200, 200, 200]);

  const rows = cluster.replica.rows();
  assertSame(key, rows.get(key), row);
  assert.ok([...rows.values()].every(({ type }) => type !== 'payload'));
});

test('the options of a waiting follow-up survive backup and restore', async () => {
  const { cluster, callOk } = await startCluster();
  await callOk('PUT', 'queues/mail', QUEUE);
  await callOk('POST', 'jobs/mail/runs', '{"runs":[{}],"then":{"job":"mail","type":"digest","retries":0}}');

  const restored = await roundTrip(cluster, ['batch', 'batch-part']);

  const terms = [...restored.values()].flatMap((row) => (row.type === 'batch-part' ? [row.terms] : []));
  assert.deepEqual(terms, [{ retries: 0, type: 'digest' }]);
});
