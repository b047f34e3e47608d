/** What the data of release 841d5fd0 adds: notified incidents, descriptions, owed joins, deletion gaps and restored runs. */
import assert from 'node:assert/strict';
import type { RetryOptions } from '../helpers/call-with-retry.ts';
import { until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { digestOf, drain } from './backlog.ts';
import { type Content, hasExpired, readPages } from './content.ts';
import { assertMatches, assertResponse } from './format-2-content.ts';
import { problemOf } from './level-13-content.ts';
import { ACCEPTED, CREATED } from './level-14-content.ts';
import { assertStep, assertTexts, type Inboxes, type RestoreStep, runOnWorker } from './level-15-content.ts';

type Item = Readonly<Record<string, unknown>>;
type ByName<Value> = Readonly<Record<string, Value>>;
type SentWork = Level16Content['use_level_16'];

export interface Level16Content extends Content {
  readonly texts: ByName<readonly string[]>;
  /** Pieces of the header `Carillon-Warning`, by path. */
  readonly warnings: ByName<readonly string[]>;
  readonly owed: readonly string[];
  readonly replays: ByName<readonly ReplayStep[]>;
  readonly use_level_16: {
    readonly ports: readonly [http: number, mail: number];
    readonly backlog: {
      readonly keys: readonly (readonly [job: string, key: string, run: string])[];
      readonly tasks: readonly (Item & { readonly run: string })[];
      readonly orders: readonly (readonly string[])[];
      readonly failures: readonly (readonly [digest: string, headers: Item])[];
    };
    /** Payloads by job. */
    readonly restored: ByName<readonly string[]>;
    readonly owed_joins: readonly OwedJoin[];
    readonly pair: readonly string[];
    readonly gap: { readonly time: string; readonly version: number };
    /** The keys of the incidents that a receiver has been notified of, by its path. */
    readonly heard: ByName<readonly string[]>;
    readonly incidents: Record<'ended' | 'undelivered' | 'joined' | 'open', readonly Item[]> & {
      readonly error: string;
      readonly silent: readonly string[];
    };
    readonly description: string;
    readonly heartbeat: string;
    /** Event types by receiver. */
    readonly defaults: ByName<readonly string[]>;
  };
}

interface OwedJoin {
  readonly workflow: string;
  readonly root: string;
  /** The query of the retry. */
  readonly retry: string;
  readonly steps: readonly string[];
  readonly join: string;
  readonly results: readonly string[];
}

export interface ReplayStep extends RestoreStep {
  /** The JSON that `run` prints. */
  readonly prints?: Item;
  /** Changes of incidents, by the receiver's path. */
  readonly incidents?: ByName<readonly Item[]>;
}

const NOT_FOUND: RetryOptions = { status: 404 };
/** Covers the hold time of a new leader, and the backoff of a receiver that was unreachable. */
const NOTIFIED_MS_MAX = 150_000;

export async function assertLevel16Content(content: Level16Content, api: ApiClient): Promise<void> {
  await assertTexts(content, api);
  for (const [path, pieces] of Object.entries(content.warnings))
    for (const piece of pieces) await assertWarning(api, path, piece);
  const owed = await readPages(api, '/v1/runs/find?phase=owed&limit=1000');
  assert.deepEqual(owed.map(({ id }) => id).sort(), content.owed);
}

/** Runs the backlog, to check state that no response exposes. */
export async function drainLevel16({ use_level_16: sent, lapses }: Level16Content, api: ApiClient): Promise<void> {
  await api.call('POST', '/v1/resume?all=true');
  await drainBacklog(sent, api);
  await drainRestoredJobs(sent, api);
  for (const owed of sent.owed_joins) await finishOwedJoin(owed, api);
  if (!hasExpired(lapses, 'joins')) {
    await runOnWorker(api, 'seldom', { result: 'seldom' });
    assert.deepEqual(await resultsAt(api, 'pair'), sent.pair);
  }
  await backfillGap(sent, api);
  assert.doesNotMatch((await api.call('GET', '/metrics')).text, /^carillon_damaged/m);
}

/** The open incidents continue where the release left them. */
export async function continueIncidents(content: Level16Content, api: ApiClient, inboxes: Inboxes): Promise<void> {
  const { use_level_16: sent, lapses } = content;
  const { incidents } = sent;
  const site = `http://127.0.0.1:${sent.ports[0]}`;
  const untilRequest = (path: string, text = '') =>
    until(
      `a request to ${path}`,
      async () => inboxes.bodiesAt(path).find((body) => body.includes(text)),
      NOTIFIED_MS_MAX,
    );
  await runOnWorker(api, 'billing', { error: incidents.error });
  await runOnWorker(api, 'described', { error: 'the template is missing' });
  await assertIncidents(sent, inboxes, { '/pager': [...incidents.ended, ...incidents.joined] });
  if (!hasExpired(lapses, 'undelivered incidents')) {
    await assertIncidents(sent, inboxes, { '/late': incidents.undelivered });
    await untilRequest('/late-chat', 'unheard');
  }
  await untilRequest(sent.heartbeat);
  await untilRequest('/chat', sent.description);
  await inboxes.mailTo('owner@example.org');

  const body = { type: 'webhook', url: `${site}/moved`, on: 'incident', labels: { team: 'pager' } };
  await api.call('PUT', '/v1/receivers/pager', { body });
  await assertIncidents(sent, inboxes, { '/moved': incidents.open });
  const notified = ['/pager', '/moved'].flatMap((path) => incidentsAt(inboxes, path).map(({ key }) => key));
  for (const key of incidents.silent) assert.ok(!notified.includes(key), `${key} is acknowledged or resolved`);
  for (const [name, on] of Object.entries(sent.defaults)) {
    const reply = await api.call('PUT', `/v1/receivers/${name}`, { body: { type: 'slack', url: `${site}/${name}` } });
    assert.deepEqual(reply.body['on'], on, name);
  }
}

export async function assertReplayed({ answers = {}, ...step }: ReplayStep, api: ApiClient): Promise<void> {
  await assertStep(step, api);
  // The recording has null for a workflow step that is not owed.
  const withOwed = (key: string, value: Item[]) =>
    key === 'steps' ? value.map((one) => ({ owed: null, ...one })) : value;
  for (const [path, answer] of Object.entries(answers))
    if (answer === null) await api.call('GET', path, NOT_FOUND);
    else assertMatches(JSON.parse((await api.call('GET', path)).text, withOwed), answer, path);
}

/** Each receiver gets these changes, and no incident that it knows is opened again. */
export async function assertIncidents(
  { heard }: SentWork,
  inboxes: Inboxes,
  changes: ByName<readonly Item[]> = {},
): Promise<void> {
  for (const [path, expected] of Object.entries(changes)) {
    for (const incident of expected) {
      const label = `${incident['key']} is ${incident['change']} at ${path}`;
      const find = async () =>
        incidentsAt(inboxes, path).find(({ key, change }) => key === incident['key'] && change === incident['change']);
      assertMatches(await until(label, find, NOTIFIED_MS_MAX), incident, label);
    }
    const reopened = incidentsAt(inboxes, path).filter(
      ({ key, change }) => change === 'opened' && heard[path]?.includes(String(key)),
    );
    assert.deepEqual(reopened, []);
  }
}

function incidentsAt(inboxes: Inboxes, path: string): readonly Item[] {
  return inboxes.bodiesAt(path).flatMap((body) => JSON.parse(body).incident ?? []);
}

async function drainBacklog({ backlog }: SentWork, api: ApiClient): Promise<void> {
  for (const [job, key, id] of backlog.keys) {
    const { body } = await api.call('POST', `/v1/jobs/${job}/run?wait=false`, { ...ACCEPTED, body: { key } });
    assertMatches(body, { repeated: true, run: { id } }, `key ${key}`);
  }
  await api.call('POST', '/v1/queues/backlog/run-now?all=true');
  const delivered = await drain(api, 'backlog', backlog.tasks.length, 1);
  const tasks = new Map(delivered.map((task) => [task.run, { headers: null, ...task, input: digestOf(task.input) }]));
  for (const task of backlog.tasks) assertMatches(tasks.get(task.run), task, task.run);
  for (const order of backlog.orders)
    assert.deepEqual(
      [...tasks.keys()].filter((run) => order.includes(run)),
      order,
    );
  await api.call('POST', '/v1/queues/backlog/failures/retry?all=true');
  const retried = await drain(api, 'backlog', backlog.failures.length, 50);
  assert.deepEqual(retried.map(({ input, headers }) => [digestOf(input), headers]).sort(), backlog.failures.toSorted());
}

async function drainRestoredJobs({ restored }: SentWork, api: ApiClient): Promise<void> {
  for (const [job, inputs] of Object.entries(restored)) {
    await assertResponse(api, `/v1/jobs/${job}`, { paused: { hold: true } });
    await api.call('POST', `/v1/jobs/${job}/resume`);
    await api.call('POST', `/v1/queues/${job}/run-now?all=true`);
    assert.deepEqual(
      (await drain(api, job, inputs.length, 1)).map(({ input }) => input),
      inputs,
    );
  }
  // The restore has taken over the purged runs.
  const { body } = await api.call('POST', '/v1/runs/retry?job=purged&phase=cancelled&timeout=20s');
  assert.equal(body['changed'], 0);
}

async function finishOwedJoin(
  { workflow, root, retry, steps, join, results }: OwedJoin,
  api: ApiClient,
): Promise<void> {
  await api.call('POST', `/v1/workflows/${workflow}/retry${retry}`);
  for (const job of steps) await drain(api, job, 1, 1, { result: job });
  assert.deepEqual(await resultsAt(api, join), results);
  await assertResponse(api, `/v1/workflows/${workflow}?wait=10s`, { state: 'succeeded' });
  await until(`the problem of ${root} ends`, async () => !(await problemOf(api, root, 'failed-workflow')) || undefined);
}

async function resultsAt(api: ApiClient, join: string): Promise<unknown> {
  const [task] = await drain(api, join, 1, 1);
  return task?.parents?.map(({ result }) => result).sort();
}

async function backfillGap({ gap }: SentWork, api: ApiClient): Promise<void> {
  const { body } = await api.call('POST', `/v1/jobs/gap-deleted/versions/${gap.version}/restore`, CREATED);
  assert.equal(body['description'], 'the text of gap-deleted');
  await assertWarning(api, '/v1/jobs/gap-deleted/missed?from=2027-01-01T00:00:00Z', `--from ${gap.time} `);
  await api.call('POST', '/v1/jobs/gap/backfills', { ...ACCEPTED, body: { times: [gap.time], missing: true } });
  assertMatches(await drain(api, 'gap', 1, 1), [{ scheduled_at: gap.time }], 'gap');
}

async function assertWarning(api: ApiClient, path: string, piece: string): Promise<void> {
  const warning = String((await api.call('GET', path)).headers['carillon-warning']);
  assert.ok(warning.includes(piece), `the warning of ${path} lacks ${piece}: ${warning}`);
}
