/** What the data of release 887c6b13 adds: held idempotency keys, acknowledgements, missed times, stream ranges and backfill repairs. */
import assert from 'node:assert/strict';
import { headers, type NatsConnection } from 'nats';
import type { RetryOptions } from '../helpers/call-with-retry.ts';
import { until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { digestOf, drain } from './backlog.ts';
import { type ExpiryTimes, hasExpired } from './content.ts';
import { assertMatches, assertResponse } from './format-2-content.ts';

type Item = Readonly<Record<string, unknown>>;
type ByName<Value> = Readonly<Record<string, Value>>;

export interface Level13Content {
  readonly lapses: ExpiryTimes;
  readonly problems: readonly Item[];
  readonly use_level_13: SentWork;
}

interface SentWork {
  readonly requests: readonly { key: string; path: string; body: Item; ids: readonly string[] }[];
  readonly events: { readonly key: string; readonly runs: ByName<string> };
  readonly drain: ByName<readonly (readonly [run: string, input: unknown])[]>;
  /** Outputs by run. */
  readonly held: ByName<string>;
  readonly interrupted: readonly (readonly [digest: string, headers: Item])[];
  readonly missed: { readonly period: string; readonly times: readonly unknown[] };
  /** Next times by schedule key, once the queue's time zone is UTC. */
  readonly rezoned: ByName<string>;
  readonly ranges: ByName<readonly unknown[]>;
  readonly backfills: readonly { id: string; job: string; resume?: true; inputs: Item; times: readonly string[] }[];
  readonly incomplete: { readonly dates: string; readonly times: readonly string[] };
  readonly large_inputs: Item;
}

const ACCEPTED: RetryOptions = { status: 202 };

export async function assertProblems(
  { problems, lapses }: Pick<Level13Content, 'problems' | 'lapses'>,
  api: ApiClient,
): Promise<void> {
  for (const problem of problems) {
    const label = `problem ${problem['kind']} of ${problem['job']}`;
    if (!hasExpired(lapses, label))
      assertMatches(await problemOf(api, problem['job'], problem['kind']), problem, label);
  }
}

/** Runs the backlog, to check state that no response exposes. */
export async function drainLevel13(sent: SentWork, api: ApiClient, nats: NatsConnection): Promise<void> {
  await repeatRequests(sent, api, nats);
  await api.call('POST', '/v1/resume?all=true');
  await drainQueues(sent, api);
  await retryFailures(sent, api);
  await backfillSchedules(sent, api);
  await readStreams(sent, api, nats);
  await finishBackfills(sent, api);
}

async function repeatRequests({ requests, events }: SentWork, api: ApiClient, nats: NatsConnection): Promise<void> {
  for (const { key, path, body, ids } of requests) {
    const reply = await api.call('POST', path, { ...ACCEPTED, body, headers: { 'Idempotency-Key': key } });
    const expected = ids.map((id) => ({ id }));
    assertMatches(reply.body['runs'] ?? [reply.body['run'] ?? reply.body], expected, key);
  }
  const keyed = headers();
  keyed.set('Idempotency-Key', events.key);
  for (const [subject, id] of Object.entries(events.runs)) {
    const request = () => nats.request(subject, JSON.stringify(subject), { headers: keyed, timeout: 10_000 });
    const reply = await until(`a response on ${subject}`, () => request().catch(() => undefined));
    assertMatches(reply.json(), { run: { id } }, subject);
  }
}

async function drainQueues(sent: SentWork, api: ApiClient): Promise<void> {
  for (const [job, runs] of Object.entries(sent.drain)) {
    const expected = runs.map(([run, input]) => ({ run, input }));
    assertMatches(await drain(api, job, runs.length, 1), expected, job);
  }
  await drain(api, 'summary', 1, 1);
  for (const run of Object.keys(sent.held)) await assertResponse(api, `/v1/runs/${run}`, { state: 'pending' });
  await api.call('POST', '/v1/jobs/held/resume');
  for (const [run, output] of Object.entries(sent.held))
    await assertResponse(api, `/v1/runs/${run}?wait=30s`, { executions: [{ output }] });
}

async function retryFailures({ interrupted }: SentWork, api: ApiClient): Promise<void> {
  const fail = async (job: string, count: number, error: string): Promise<void> => {
    const body = { runs: Array(count).fill({ payload: 'new' }) };
    await api.call('POST', `/v1/queues/${job}/runs`, { ...ACCEPTED, body });
    await drain(api, job, count, count, { error });
  };
  await fail('dead', 1, 'no address for customer 99');
  assert.ok((await problemOf(api, 'dead', 'unretried-failures'))?.['taken']);
  await fail('dead', 1, 'the mail server is down');
  assert.equal((await problemOf(api, 'dead', 'unretried-failures'))?.['taken'], null);

  // The queue keeps two failures in addition to the interrupted runs.
  await fail('interrupted', 3, 'more than keep_failures');
  await api.call('POST', '/v1/queues/interrupted/failures/retry?all=true');
  const retried = await drain(api, 'interrupted', interrupted.length + 2, 50);
  const restored = retried.filter(({ input }) => input !== 'new').map((task) => [digestOf(task.input), task.headers]);
  assertSameItems(restored, interrupted);
}

async function backfillSchedules({ missed, rezoned }: SentWork, api: ApiClient): Promise<void> {
  const backfill = () => api.call('POST', `/v1/queues/reports/schedules/backfill?${missed.period}`);
  await backfill();
  assert.equal((await backfill()).body['enqueued'], 0);
  const tasks = await drain(api, 'reports', missed.times.length, 50);
  const times = tasks.map((task) => [task.schedule_key, task.scheduled_at, task.input]);
  assertSameItems(times, missed.times);

  await api.call('PUT', '/v1/queues/digest', { body: { timezone: 'UTC' } });
  // Since the migration, `plain` inherits too: it gets the new zone and the calendar.
  const { plain: _plain, ...expected } = rezoned;
  await until('the schedules without a zone of their own have moved', async () => {
    const items = (await api.call('GET', '/v1/queues/digest/schedules')).body['items'] as Item[];
    const nextTimes = new Map(items.map(({ key, next }) => [key, next]));
    const isPlainMoved = String(nextTimes.get('plain')).startsWith('2080-01-02T08:');
    return (isPlainMoved && Object.entries(expected).every(([key, next]) => nextTimes.get(key) === next)) || undefined;
  });
}

async function readStreams({ ranges }: SentWork, api: ApiClient, nats: NatsConnection): Promise<void> {
  for (const [job, messages] of Object.entries(ranges)) {
    await api.call('POST', `/v1/jobs/${job}/ranges/run?range=all`, ACCEPTED);
    const inputs = (await drain(api, job, messages.length, 50)).map(({ input }) => input);
    assertSameItems(inputs, messages);
  }
  nats.publish('orders.paid', '{"order": 9}');
  assertMatches(await drain(api, 'orders', 1, 50), [{ input: { order: 9 } }], 'the message after the cursor');
}

async function finishBackfills({ backfills, incomplete, large_inputs }: SentWork, api: ApiClient): Promise<void> {
  for (const { id, job, resume, inputs, times } of backfills) {
    if (resume) await api.call('POST', `/v1/backfills/${id}/resume`);
    const expected = times.map((time) => ({ workflow: { logical_time: time, inputs } }));
    assertMatches(await drain(api, job, times.length, 50), expected, job);
  }
  await api.call('POST', `/v1/jobs/extract/workflows/retry?state=incomplete&date=${incomplete.dates}`);
  const steps = await drain(api, 'load', incomplete.times.length, 50);
  const logicalTimes = steps.map(({ workflow }) => workflow?.['logical_time']);
  assertSameItems(logicalTimes, incomplete.times);
  assertMatches(await drain(api, 'index', 1, 1), [{ workflow: large_inputs }], 'index');
}

export async function problemOf(api: ApiClient, job: unknown, kind: unknown): Promise<Item | undefined> {
  const { body } = await api.call('GET', '/v1/attention?limit=1000&consistent=true');
  const found = (body['items'] as Item[]).find((item) => item['job'] === job && item['kind'] === kind);
  // The recording has null for an absent acknowledgement.
  return found && { taken: null, ...found };
}

export function assertSameItems(actual: readonly unknown[], expected: readonly unknown[]): void {
  const sorted = (items: readonly unknown[]) => items.map((item) => JSON.stringify(item)).sort();
  assert.deepEqual(sorted(actual), sorted(expected));
}
