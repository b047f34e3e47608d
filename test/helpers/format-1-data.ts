/** Data in format 1, written by the frozen server, and the check that a node has all of it. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { connect } from '../../src/client/connect.ts';
import { type DevNode, type Reply, startDevNode, temporaryDirectory, until } from './dev-node.ts';

export interface Format1Data {
  /** A directory whose log has an acknowledged entry that its state lacks. Start nodes only on copies. */
  readonly killed: string;
  /** The same data after a graceful shutdown. */
  readonly stopped: string;
  readonly backup: string;
  /** What the frozen server serves from this data. */
  readonly contents: unknown;
}

type Headers = Readonly<Record<string, string>>;

/** The payloads of the runs of the job `waiting`, in order. A restore or a recovery ends these runs. */
export const WAITING = ['first', 'second', 'third'];

const environment = { CARILLON_TEST_FORMAT_2: '0' };
const FINISHED_RUNS = 150;
/** Their payloads are large and incompressible, so that a test has time to interrupt the conversion. */
const DELAYED_RUNS = 800;
const PAYLOAD_BYTES = 6_000;
const KILLS_MAX = 5;

export async function createFormat1Data(): Promise<Format1Data> {
  let node = await startDevNode({ environment });
  const killed = node.directory;
  await populate(node);
  // The state is written once per second, which may happen just before the kill.
  for (let kills = 1; !(await killWithUnappliedEntry(node)); kills += 1) {
    assert.ok(kills < KILLS_MAX, 'no kill has left an unapplied entry');
    node = await startDevNode({ environment, directory: killed });
  }

  const reference = await startDevNode({ environment, directory: await copyOf(killed) });
  const contents = await contentsOf(reference);
  assert.equal(contents.finished.length, FINISHED_RUNS + 1);
  assert.ok(contents.delayed.length > DELAYED_RUNS);
  const backup = join(await temporaryDirectory(), 'backup.jsonl.gz');
  await succeed(reference, 'backup', backup);
  await reference.stop();
  return { killed, stopped: reference.directory, backup, contents };
}

export async function succeed(node: DevNode, ...args: readonly string[]): Promise<void> {
  const { code, error } = await node.cli(...args);
  assert.equal(code, 0, error);
}

export async function copyOf(directory: string, parent?: string): Promise<string> {
  const copy = join(parent ?? (await temporaryDirectory()), 'data');
  await cp(directory, copy, { recursive: true });
  return copy;
}

/** Reads selected fields, because later builds may add others. */
export async function contentsOf(node: DevNode, headers: Headers = {}) {
  const read = async (path: string, fields: readonly string[]): Promise<unknown[][]> => {
    const { status, text } = await node.call('GET', path, { headers });
    assert.equal(status, 200, `${path}: ${text}`);
    const body = JSON.parse(text);
    const items: Reply['items'] = Array.isArray(body) ? body : (body.items ?? [body]);
    for (const field of fields) assert.ok(field in (items[0] ?? {}), `${path} has no ${field}: ${text.slice(0, 900)}`);
    return items.map((item) => fields.map((field) => item[field]));
  };
  const delayed = await read('/v1/runs?state=delayed&limit=1000&consistent=true', ['id', 'key', 'begins_at']);
  const samples = [delayed[0], delayed[DELAYED_RUNS / 2], delayed.at(-1)];
  return {
    delayed,
    payloads: await Promise.all(samples.map((run) => read(`/v1/runs/${run?.[0]}`, ['payload']))),
    jobs: await read('/v1/jobs', ['name', 'schedule', 'timezone', 'executor_config', 'success_count']),
    finished: await read('/v1/runs?state=succeeded&limit=1000', ['id', 'job', 'created_at', 'finished_at']),
    results: await read('/v1/jobs/queue/executions', ['id', 'result']),
    outputs: await read('/v1/jobs/report/executions', ['id', 'output']),
    limits: await read('/v1/limits', ['name', 'units']),
  };
}

async function populate(node: DevNode): Promise<void> {
  await until(
    'the node is at feature level 10, the last of data format 1',
    async () => (await node.call('GET', '/v1/cluster')).body['feature_level'] === 10 || undefined,
  );
  const carillon = await connect(node.url, { note: () => {} });
  const enqueue = (name: string, runs: readonly object[]) => carillon.call('run-many', { name, body: { runs } });
  await carillon.put({ name: 'report', schedule: '@every 9000h', timezone: 'Asia/Tokyo', command: 'echo Grüße' });
  for (const name of ['queue', 'later', 'waiting'])
    await carillon.put({ name, schedule: '@manually', executor: 'worker' });
  await node.call('POST', '/v1/jobs/report/run');
  await node.call('PUT', '/v1/limits/database?units=7');
  await enqueue(
    'waiting',
    WAITING.map((payload) => ({ payload })),
  );
  await enqueue(
    'queue',
    Array.from({ length: FINISHED_RUNS }, (_unused, payload) => ({ payload })),
  );
  const worker = carillon.work('queue', () => randomUUID(), { slots: 50 });
  for (let sent = 0; sent < DELAYED_RUNS; sent += 100) await enqueue('later', Array.from({ length: 100 }, delayedRun));
  await until(
    'the queue is empty',
    async () => (await carillon.call('get', { name: 'queue' })).success_count === FINISHED_RUNS || undefined,
  );
  await worker.close();
  await carillon.close();
}

function delayedRun(): { readonly key: string; readonly delay: string; readonly payload: string } {
  return { key: randomUUID(), delay: '240h', payload: randomBytes(PAYLOAD_BYTES).toString('base64') };
}

/** Enqueues two runs, and returns whether the stored state has only the first. */
async function killWithUnappliedEntry(node: DevNode): Promise<boolean> {
  const [applied, unapplied] = [delayedRun(), delayedRun()];
  const enqueue = (run: object) => node.call('POST', '/v1/jobs/later/runs', { body: { runs: [run] } });
  await enqueue(applied);
  // A read makes the node write its state.
  await node.call('GET', '/v1/jobs/later?consistent=true');
  const { status, text } = await enqueue(unapplied);
  await node.stop('SIGKILL');
  assert.ok(status === 202 && !text.includes('problem'), text);

  const state = new ClassicLevel(await copyOf(join(node.directory, 'state')));
  const rows = await state.values().all();
  await state.close();
  const isStored = ({ key }: { readonly key: string }): boolean => rows.some((row) => row.includes(key));
  return isStored(applied) && !isStored(unapplied);
}
