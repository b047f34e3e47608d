/**
 * The queues, batches and workflow runs in the data of releases from 5c8facfa on. `place` is an opaque value that a
 * worker sends back with its next poll.
 */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { type ExpiryTimes, hasExpired } from './content.ts';
import { valueMismatches } from './shape.ts';

type Item = Readonly<Record<string, unknown>>;
type ByName<Value> = Readonly<Record<string, Value>>;

export interface Backlog {
  readonly lapses?: ExpiryTimes;
  readonly whole_runs: ByName<Item>;
  /** The runs whose delay, backoff or snooze ended within a day of the recording. */
  readonly timers: ByName<ByName<string>>;
  readonly queues: ByName<Item>;
  readonly kept_failures: ByName<Item>;
  readonly batches: readonly Item[];
  readonly batch_results: ByName<readonly Item[]>;
  readonly workflows: readonly Item[];
  readonly join_tokens: readonly Item[];
  readonly identities: readonly Item[];
  readonly use_queues: {
    readonly keys: ByName<string>;
    readonly drain: ByName<RecordedQueue>;
    readonly failures: ByName<readonly [digest: string]>;
    readonly batches: ByName<{ readonly input: unknown; readonly counts: Item }>;
    readonly workflows: ByName<string>;
  };
}

interface RecordedQueue {
  readonly slots: number;
  readonly order: 'all' | 'key' | null;
  readonly runs: readonly (readonly [id: string, digest: string, attempt: number, concurrencyKey: string | null])[];
}

export interface Task {
  readonly execution: string;
  readonly run: string;
  readonly input: unknown;
  readonly attempt: number;
  readonly type?: string;
  readonly checkpoint?: unknown;
  readonly headers?: Item;
  readonly workflow?: Item;
  readonly parents?: readonly Item[];
  readonly schedule_key?: string;
  readonly scheduled_at?: string;
  /** The number of the response that delivered it. Order within one response is unspecified. */
  readonly response: number;
}

const DRAIN_MS_MAX = 180_000;

/** Before 0.17, a run that a restore had interrupted was wrongly blamed on its node. The names of stored error groups stay. */
function withCorrectedLosses(released: Backlog): Backlog {
  const text = 'a restore or recovery interrupted it';
  const corrected = structuredClone(released);
  const failures = Object.values(corrected.kept_failures).flatMap(({ items }) => items as readonly Item[]);
  for (const [id, run] of Object.entries(corrected.whole_runs)) {
    const last = (run['executions'] as readonly Item[] | undefined)?.at(-1);
    if (run['why'] !== 'its node died' || last?.['reason'] !== 'restored') continue;
    Object.assign(run, { why: text });
    for (const failure of failures) if (failure['run'] === id) Object.assign(failure, { error: text });
  }
  return corrected;
}

export async function assertBacklog(recorded: Backlog, api: ApiClient): Promise<void> {
  const released = withCorrectedLosses(recorded);
  const read = async (path: string): Promise<Item> => JSON.parse((await api.call('GET', path)).text) as Item;
  const expect = async (path: string, expected: unknown): Promise<void> =>
    assert.deepEqual(valueMismatches(await read(path), expected, path), []);

  for (const [id, run] of Object.entries(released.whole_runs)) {
    const isDue = id in released.timers && run['state'] === 'delayed';
    await expect(`/v1/runs/${id}`, isDue ? { id, payload: run['payload'] } : run);
  }
  const backlogOf = (counts: Item): number =>
    Number(counts['waiting']) + Number(counts['delayed']) + Number(counts['retrying']);
  const jobsWithTimers = new Set(Object.keys(released.timers).map((id) => released.whole_runs[id]?.['job']));
  for (const [job, counts] of Object.entries(released.queues)) {
    if (jobsWithTimers.has(job)) assert.equal(backlogOf(await read(`/v1/queues/${job}`)), backlogOf(counts), job);
    else await expect(`/v1/queues/${job}`, counts);
  }
  for (const [job, failures] of Object.entries(released.kept_failures))
    await expect(`/v1/queues/${job}/failures?limit=1000`, failures);
  for (const batch of released.batches) await expect(`/v1/batches/${batch['id']}`, batch);
  for (const [id, items] of Object.entries(released.batch_results))
    await expect(`/v1/batches/${id}/results?limit=1000`, { items });
  for (const workflow of released.workflows)
    if (!hasExpired(released.lapses, `workflow ${workflow['id']}`))
      await expect(`/v1/workflows/${workflow['id']}`, workflow);
  await expect('/v1/join-tokens', released.join_tokens);
  const isLasting = ({ name }: Item): boolean => !hasExpired(released.lapses, `identity ${name}`);
  const { items } = await api.call('GET', '/v1/identities');
  assert.deepEqual(valueMismatches(items.filter(isLasting), released.identities.filter(isLasting), 'identities'), []);
}

/** Runs the backlog, to check state that no response exposes. */
export async function drainBacklog({ use_queues: recorded, timers }: Backlog, api: ApiClient): Promise<void> {
  await assertKeysHeld(recorded.keys, api);
  await api.call('POST', '/v1/resume?all=true');
  for (const [job, queue] of Object.entries(recorded.drain)) {
    const runs = queue.runs.filter(([id]) =>
      Object.values(timers[id] ?? {}).every((time) => Date.parse(time) < Date.now()),
    );
    assertDelivered({ ...queue, runs }, await drain(api, job, runs.length, queue.slots));
  }

  await api.call('POST', '/v1/queues/dead/failures/retry?all=true');
  const digests = Object.values(recorded.failures).map(([digest]) => digest);
  const retried = await drain(api, 'dead', digests.length, 50);
  assert.deepEqual(retried.map(({ input }) => digestOf(input)).sort(), digests.sort());

  const followUps = Object.entries(recorded.batches).map(([id, { input, counts }]) => ({
    input,
    batch: { id, ...counts },
  }));
  assert.deepEqual(valueMismatches(await drain(api, 'summary', followUps.length, 1), followUps, 'follow-ups'), []);

  await api.call('POST', `/v1/workflows/${recorded.workflows['failed']}/retry`);
  for (const [job, count] of Object.entries({ clean: 1, enrich: 3, load: 3 })) await drain(api, job, count, count);
  for (const id of Object.values(recorded.workflows))
    assert.equal((await api.call('GET', `/v1/workflows/${id}?wait=10s`)).body['state'], 'succeeded');
}

export async function assertKeysHeld(runsByKey: ByName<string>, api: ApiClient): Promise<void> {
  for (const [key, id] of Object.entries(runsByKey)) {
    const { body } = await api.call('POST', '/v1/jobs/results/run', { body: { key } });
    assert.deepEqual(valueMismatches(body, { repeated: true, run: { id } }, `key ${key}`), []);
  }
}

export function assertDelivered({ runs, order }: RecordedQueue, delivered: readonly Task[]): void {
  assert.equal(delivered.length, runs.length);
  const byRun = new Map(delivered.map((work) => [work.run, work]));
  const lastResponses = new Map<string | null, number>();
  for (const [id, digest, attempt, key] of runs) {
    const work = byRun.get(id);
    assert.ok(work, `${id} was not delivered`);
    assert.deepEqual([id, digestOf(work.input), work.attempt], [id, digest, attempt]);
    const scope = order === 'key' ? key : null;
    if (order !== null) assert.ok(work.response >= (lastResponses.get(scope) ?? 0), `${id} overtook an earlier run`);
    lastResponses.set(scope, work.response);
  }
}

/** Acts as a worker until `count` attempts have ended. They succeed unless `outcome` has an error. */
export async function drain(
  api: ApiClient,
  job: string,
  count: number,
  slots: number,
  outcome: Item = {},
): Promise<readonly Task[]> {
  const worker = { worker: randomBytes(16).toString('hex'), jobs: [job], slots, wait: '1s' };
  const delivered = new Map<string, Task>();
  const unacknowledged = new Set<string>();
  let place: unknown = null;
  let response = 0;
  const poll = async (): Promise<true | undefined> => {
    const runs = [...unacknowledged].map((execution) => ({ execution, ended: true, ...outcome }));
    const { body } = await api.call('POST', '/v1/work', { body: { ...worker, place, runs } });
    place = body['place'];
    response += 1;
    for (const execution of body['done'] as string[]) unacknowledged.delete(execution);
    for (const work of body['start'] as Task[]) {
      delivered.set(work.execution, { ...work, response });
      unacknowledged.add(work.execution);
    }
    return (delivered.size >= count && unacknowledged.size === 0) || undefined;
  };
  await until(`${count} runs of ${job} are delivered`, poll, DRAIN_MS_MAX);
  await api.call('POST', '/v1/work', { body: { ...worker, place, leaving: true } });
  return [...delivered.values()];
}

export function digestOf(payload: unknown): string {
  return hash('sha256', canonicalJson(payload)).slice(0, 16);
}

/** The format of the recorded digests: Python's `json.dumps(value, sort_keys=True)`. */
function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(', ')}]`;
  if (typeof value !== 'object' || value === null)
    return JSON.stringify(value).replace(/[^ -~]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
  const fields = Object.keys(value)
    .sort()
    .map((name) => `${canonicalJson(name)}: ${canonicalJson((value as Item)[name])}`);
  return `{${fields.join(', ')}}`;
}
