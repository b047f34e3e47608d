/** What the data of release b9ba543a adds: options per run, queue schedules, backfills, approvals, search and NATS logins. */
import assert from 'node:assert/strict';
import { connect } from 'nats';
import type { RetryOptions } from '../helpers/call-with-retry.ts';
import { until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { assertDelivered, assertKeysHeld, digestOf, drain, type Task } from './backlog.ts';
import { type ExpiryTimes, hasExpired, readPages } from './content.ts';
import { migratedResponse } from './migration.ts';
import { valueMismatches } from './shape.ts';

type Item = Readonly<Record<string, unknown>>;
type ByName<Value> = Readonly<Record<string, Value>>;
/** What a worker must receive, with the digest of the payload as `input`. */
type ExpectedTask = Item & { readonly run: string; readonly input: string; readonly attempt: number };

export interface Format2Content {
  readonly lapses: ExpiryTimes;
  /** Responses by path. */
  readonly answers: ByName<Item>;
  readonly calendars: readonly Item[];
  readonly large_results: ByName<string>;
  readonly searches: ByName<readonly string[]>;
  readonly by_key: ByName<readonly string[]>;
  readonly metrics_token: string;
  readonly token_texts: ByName<string>;
  readonly nats_logins: { readonly ca: string; readonly opens: ByName<boolean> };
  readonly use_format_2: {
    readonly keys: ByName<string>;
    readonly drain: ByName<RecordedQueue>;
    readonly failures: ByName<readonly ExpectedTask[]>;
    readonly follow_up: Item;
    readonly workflows: ByName<string>;
    readonly backfill: { readonly id: string; readonly times: readonly string[]; readonly states: readonly string[] };
    readonly on_agent: { readonly run: string; readonly output: string };
    readonly held: Item;
    readonly tick: Item;
  };
}

interface RecordedQueue {
  readonly slots: number;
  readonly order: 'all' | 'key' | null;
  readonly tasks: readonly ExpectedTask[];
  /** Concurrency keys by run. */
  readonly keys?: ByName<string>;
  /** Some runs wait for a timer. */
  readonly now?: true;
}

export async function assertAnswers(released: Format2Content, api: ApiClient): Promise<void> {
  for (const [path, answer] of Object.entries({ ...released.answers, '/v1/calendars': released.calendars }))
    if (!hasExpired(released.lapses, path)) await assertResponse(api, path, answer);
}

export async function assertResultsAndKeys(released: Format2Content, api: ApiClient): Promise<void> {
  for (const [id, digest] of Object.entries(released.large_results)) {
    const [attempt] = (await api.call('GET', `/v1/runs/${id}`)).body['executions'] as Item[];
    assert.equal(digestOf(attempt?.['result']), digest);
  }
  for (const [key, ids] of Object.entries(released.by_key))
    assertMatches(
      await readPages(api, `/v1/runs?key=${key}`),
      ids.map((id) => ({ id })),
      key,
    );
}

export async function assertFormat2Content(released: Format2Content, api: ApiClient): Promise<void> {
  await assertResultsAndKeys(released, api);
  for (const [query, ids] of Object.entries(released.searches))
    assertMatches(
      await readPages(api, `/v1/search?${query}`),
      ids.map((id) => ({ run: { id } })),
      query,
    );
  const headers = { Authorization: `Bearer ${released.metrics_token}` };
  for (const [path, status] of Object.entries({ '/metrics': 200, '/v1/jobs': 403 }))
    assert.equal((await api.call('GET', path, { headers, status } as RetryOptions)).status, status);
}

export async function assertNatsLogins(released: Format2Content, address: string): Promise<void> {
  const { ca, opens } = released.nats_logins;
  for (const [user, isValid] of Object.entries(opens)) {
    const logIn = () => connect({ servers: address, user, pass: String(released.token_texts[user]), tls: { ca } });
    // The logins are loaded a moment after the start.
    if (isValid) await (await until(`${user} logs in`, () => logIn().catch(() => undefined))).close();
    else await assert.rejects(logIn, /authorization/i);
  }
}

/** Runs the backlog, to check state that no response exposes. */
export async function drainFormat2(released: Format2Content, api: ApiClient): Promise<void> {
  const { use_format_2: recorded } = released;
  await assertKeysHeld(recorded.keys, api);
  await api.call('POST', '/v1/resume?all=true');
  for (const [job, { tasks, keys, now, ...queue }] of Object.entries(recorded.drain)) {
    if (now) await api.call('POST', `/v1/queues/${job}/run-now?all=true`);
    const delivered = await drain(api, job, tasks.length, queue.slots);
    const runs = tasks.map(({ run, input, attempt }) => [run, input, attempt, keys?.[run] ?? null] as const);
    assertDelivered({ ...queue, runs }, delivered);
    for (const task of tasks)
      assertTask(
        delivered.find(({ run }) => run === task.run),
        task,
      );
  }
  assertMatches(await drain(api, 'summary', 1, 1), [recorded.follow_up], 'follow-up');
  for (const [job, tasks] of Object.entries(recorded.failures)) {
    await api.call('POST', `/v1/queues/${job}/failures/retry?all=true`);
    const delivered = await drain(api, job, tasks.length, 50);
    for (const { run: failed, ...task } of tasks) {
      const { body } = await api.call('GET', `/v1/runs/${failed}`);
      assertTask(
        delivered.find(({ run }) => run === body['retried_as']),
        task,
      );
    }
  }
  await finishWorkflows(released, api);
  const { run, output } = recorded.on_agent;
  await assertResponse(api, `/v1/runs/${run}?wait=30s`, { executions: [{ node_name: 'a1', output }] });
}

/** Takes about 25 s, until the lease of the attempt that was running at the shutdown has expired. */
export async function assertInterruptedWork({ use_format_2: recorded }: Format2Content, api: ApiClient): Promise<void> {
  assertTask((await drain(api, 'held', 1, 1))[0], recorded.held);
  // The first round takes what has piled up.
  await drain(api, 'ticks', 1, 50);
  assertTask((await drain(api, 'ticks', 1, 1))[0], recorded.tick);
}

async function finishWorkflows({ use_format_2: recorded, lapses }: Format2Content, api: ApiClient): Promise<void> {
  const { failed, half, marked, pending } = recorded.workflows;
  const assertSucceeds = (id?: string) => assertResponse(api, `/v1/workflows/${id}?wait=10s`, { state: 'succeeded' });
  await api.call('POST', `/v1/workflows/${failed}/mark?step=load&as=skipped`);
  assertMatches(await drain(api, 'load', 1, 1), [{ parents: [{ result: 'extract half' }] }], 'load');
  for (const job of ['report', 'tidy']) await drain(api, job, 3, 3);
  for (const id of [failed, half, marked]) await assertSucceeds(id);
  if (!hasExpired(lapses, `workflow ${pending}`)) {
    await api.call('POST', `/v1/workflows/${pending}/mark?step=deploy&as=approved`);
    assertMatches(await drain(api, 'deploy', 1, 1), [{ parents: [{ result: 'build pending' }] }], 'deploy');
    await assertSucceeds(pending);
  }
  const { id, times, states } = recorded.backfill;
  for (const time of times)
    for (const job of ['nightly', 'publish'])
      assertMatches(await drain(api, job, 1, 1), [{ workflow: { logical_time: time } }], job);
  await assertResponse(api, `/v1/backfills/${id}?consistent=true`, { results: states.map((state) => ({ state })) });
}

function assertTask(task: Task | undefined, expected: Item): void {
  assert.ok(task, `not delivered: ${JSON.stringify(expected)}`);
  assertMatches({ headers: null, ...task, input: digestOf(task.input) }, expected, task.run);
}

export async function assertResponse(api: ApiClient, path: string, expected: unknown): Promise<void> {
  const response: unknown = JSON.parse((await api.call('GET', path)).text);
  assertMatches(response, migratedResponse(path, expected, response), path);
}

export function assertMatches(value: unknown, expected: unknown, label: string): void {
  assert.deepEqual(valueMismatches(value, expected, label), []);
}
