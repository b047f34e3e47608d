/** What the data of release b4f45f00 adds: sets of defaults, stored receivers, owed work, maintenance periods and joins. */
import assert from 'node:assert/strict';
import type { NatsConnection } from 'nats';
import type { RetryOptions } from '../helpers/call-with-retry.ts';
import { until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { drain, type Task } from './backlog.ts';
import { type Content, hasExpired, readPages } from './content.ts';
import { assertMatches, assertResponse } from './format-2-content.ts';
import { assertSameItems, problemOf } from './level-13-content.ts';
import type { ReceiverSecrets, Receivers } from './stored-receivers.ts';

type Item = Readonly<Record<string, unknown>>;
type ByName<Value> = Readonly<Record<string, Value>>;
type Lists<Name extends string> = Readonly<Record<Name, readonly string[]>>;

export interface Level14Content extends Content {
  readonly receivers: readonly Item[];
  readonly messages: readonly Item[];
  readonly undelivered: Item;
  readonly owed: readonly string[];
  /** Responses after a restore of the backup, by path. */
  readonly restored: ByName<unknown>;
  readonly use_level_14: SentWork;
}

interface SentWork {
  /** The state in which a run ends, by job. */
  readonly outcomes: ByName<string>;
  readonly receivers: ReceiverSecrets;
  readonly pay: Lists<'waiting' | 'kept' | 'owed'>;
  readonly export: Lists<'rest' | 'owed'> & { readonly backfill: string };
  readonly invoice: Lists<'times' | 'owed'>;
  readonly reports: Lists<'owed'> & { readonly query: string };
  /** Outputs by run. */
  readonly held: ByName<string>;
}

/** The old defaults took their failures for successes. */
const CORRECTED_JOBS = ['old-pipe', 'old-status', 'old-redirect', 'chosen-old'];

export const CREATED: RetryOptions = { status: 201 };
export const ACCEPTED: RetryOptions = { status: 202 };

export async function assertLevel14Content(content: Level14Content, api: ApiClient): Promise<void> {
  const { body } = await api.call('GET', '/v1/messages');
  assertReceivers(body, content.receivers);
  const owed = await readPages(api, '/v1/runs/find?phase=owed&limit=1000');
  assertSameItems(
    owed.map(({ id }) => id),
    content.owed,
  );
  if (hasExpired(content.lapses, 'messages')) return;
  await assertResponse(api, '/v1/attention', { undelivered: content.undelivered });
  for (const message of content.messages) {
    const found = (body['items'] as Item[]).find(({ since }) => since === message['since']);
    assertMatches(found, message, 'notification');
  }
}

export async function assertRestored({ restored }: Level14Content, api: ApiClient): Promise<void> {
  const { '/v1/messages': messages, ...answers } = restored;
  assertReceivers((await api.call('GET', '/v1/messages')).body, (messages as Item)['receivers'] as Item[]);
  for (const [path, answer] of Object.entries(answers)) await assertResponse(api, path, answer);
}

/** No receiver has a `problem`, whose absence the recording may give as null. */
export function assertReceivers({ receivers }: Item, recorded: readonly Item[]): void {
  const withProblem = (receiver: Item): Item => ({ problem: null, ...receiver });
  assertMatches((receivers as Item[]).map(withProblem), recorded.map(withProblem), 'receivers');
}

/** Runs the backlog, to check state that no response exposes. */
export async function drainLevel14(
  content: Level14Content,
  api: ApiClient,
  receivers: Receivers,
  nats: NatsConnection,
): Promise<void> {
  const { use_level_14: sent } = content;
  receivers.open();
  await api.call('POST', '/v1/resume?all=true');
  await assertDefaults(sent, api, receivers);
  await receivers.assertNotified(String((await runJob(api, 'alert'))['id']));
  await repairExports(content, api);
  await repairQueues(sent, api);
  await releaseHeldRuns(sent, api);
  await assertAcknowledgements(content, api);
  if (!hasExpired(content.lapses, 'joins')) await finishJoins(api);
  nats.publish('parcels.sent', '{"parcel": 4}');
  await assertDelivers(api, 'parcels', 'input', [{ parcel: 3 }, { parcel: 4 }]);
  assert.doesNotMatch((await api.call('GET', '/metrics')).text, /^carillon_damaged/m);
}

async function assertDefaults({ outcomes }: SentWork, api: ApiClient, receivers: Receivers): Promise<void> {
  for (const [job, state] of Object.entries(outcomes))
    assertMatches(await runJob(api, job), { state: CORRECTED_JOBS.includes(job) ? 'failed' : state }, job);
  for (const name of ['old-pipe', 'new-pipe', 'created-now']) {
    const body = { name, schedule: '@manually', command: 'false | sort' };
    const { pipefail = false, targets = null } = (await api.call('POST', '/v1/jobs', { ...CREATED, body })).body;
    assert.equal(pipefail, true, name);
    // The cluster's explicit `default-targets` takes precedence.
    if (name === 'created-now') assert.equal(targets, null);
  }
  const payload = `\${secret:word}`;
  await runJob(api, 'post', { payload });
  assertMatches(await receivers.requestTo('/post'), { headers: { 'x-word': 'made-up-word' }, body: payload }, 'post');
}

async function repairExports({ runs, use_level_14: sent }: Level14Content, api: ApiClient): Promise<void> {
  const known = new Set(runs['export']?.filter((run) => run['finished_at']).map(({ id }) => id));
  const assertExported = async (times: readonly string[]): Promise<void> => {
    const { items } = await api.call('GET', '/v1/jobs/export/runs?consistent=true');
    const added = items.filter(({ id }) => !known.has(id));
    assertSameItems(
      added.map((run) => run['scheduled_at']),
      times,
    );
    for (const { id } of added) {
      await assertResponse(api, `/v1/runs/${id}?wait=30s`, { executions: [{ output: 'Paris' }] });
      known.add(id);
    }
  };
  await api.call('PUT', '/v1/limits/gate?units=1');
  await until('the backfill has finished', async () => {
    const { body } = await api.call('GET', `/v1/backfills/${sent.export.backfill}`);
    return body['finished_at'] ?? undefined;
  });
  await assertExported(sent.export.rest);
  await api.call('POST', '/v1/runs/retry?job=export&timeout=20s');
  await assertExported(sent.export.owed);
}

async function repairQueues({ pay, invoice, reports }: SentWork, api: ApiClient): Promise<void> {
  await assertDelivers(api, 'pay', 'input', pay.waiting);
  await api.call('POST', '/v1/queues/pay/failures/retry?all=true');
  await assertDelivers(api, 'pay', 'input', pay.kept);
  await api.call('POST', '/v1/runs/retry?job=pay&phase=owed&timeout=20s');
  await assertDelivers(api, 'pay', 'input', pay.owed);
  await api.call('POST', '/v1/jobs/invoice/backfills', { ...ACCEPTED, body: { times: invoice.times, missing: true } });
  await assertDelivers(api, 'invoice', 'scheduled_at', invoice.owed);
  await api.call('POST', `/v1/queues/reports/schedules/backfill?${reports.query}`);
  await assertDelivers(api, 'reports', 'scheduled_at', reports.owed);
  for (const job of ['pay', 'export', 'invoice'])
    assert.equal((await api.call('POST', `/v1/runs/retry?job=${job}&timeout=20s`)).body['changed'], 0, job);
}

/** The pause holds a new run too, although the job has `on_pause: run`. */
async function releaseHeldRuns({ held }: SentWork, api: ApiClient): Promise<void> {
  const { body } = await api.call('POST', '/v1/jobs/held/run?wait=false', { ...ACCEPTED, body: { payload: 'three' } });
  const outputs = { ...held, [String((body['run'] as Item)['id'])]: 'three' };
  for (const run of Object.keys(outputs)) await assertResponse(api, `/v1/runs/${run}`, { state: 'pending' });
  await api.call('POST', '/v1/jobs/held/resume');
  for (const [run, output] of Object.entries(outputs))
    await assertResponse(api, `/v1/runs/${run}?wait=30s`, { executions: [{ output }] });
}

async function assertAcknowledgements({ lapses }: Level14Content, api: ApiClient): Promise<void> {
  const isCoveredAfter = async (job: string, outcome: Item): Promise<boolean> => {
    await api.call('POST', `/v1/queues/${job}/runs`, { ...ACCEPTED, body: { runs: [{ payload: 'new' }] } });
    await drain(api, job, 1, 1, outcome);
    return Boolean((await problemOf(api, job, 'unretried-failures'))?.['taken']);
  };
  if (!hasExpired(lapses, 'taken serviced'))
    for (const outcome of [{}, { error: 'another error' }]) assert.ok(await isCoveredAfter('serviced', outcome));
  assert.equal(await isCoveredAfter('known', { error: 'no file for 2027-02-03' }), true);
  assert.equal(await isCoveredAfter('known', { error: 'the disk is full' }), false);
}

async function finishJoins(api: ApiClient): Promise<void> {
  await api.call('POST', '/v1/jobs/right/run?wait=false', ACCEPTED);
  for (const [job, arrived, missing] of [
    ['revenue', 'counted', 'priced'],
    ['both', 'left', 'right'],
  ] as const) {
    await drain(api, missing, 1, 50, { result: missing });
    const results = (await drain(api, job, 1, 50)).map(({ parents }) => parents?.map(({ result }) => result).sort());
    assert.deepEqual(results, [[arrived, missing]]);
  }
}

export async function runJob(api: ApiClient, job: string, body: Item = {}): Promise<Item> {
  return (await api.call('POST', `/v1/jobs/${job}/run?timeout=60s`, { body })).body['run'] as Item;
}

async function assertDelivers(
  api: ApiClient,
  job: string,
  field: keyof Task,
  values: readonly unknown[],
): Promise<void> {
  const tasks = await drain(api, job, values.length, 50);
  assertSameItems(
    tasks.map((task) => task[field]),
    values,
  );
}
