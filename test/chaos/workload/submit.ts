/** Submits work by each public route, and records what the caller was told. */
import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { jetstream } from '@nats-io/jetstream';
import { chance, pick } from '../../sim/draw.ts';
import type { Item, Outcome, Replay } from '../checks/ledger.ts';
import { STALL_MS_MAX } from '../cluster/wait.ts';
import type { Api, Response } from './api.ts';
import { type JobRole, WEBHOOK_SECRET } from './jobs.ts';
import { LONG_DELAY } from './resources.ts';
import type { Submission, Team } from './team.ts';
import {
  drawSmall,
  fingerprint,
  jsonBytes,
  PAYLOAD_BYTES_MAX,
  REQUEST_BYTES_MAX,
  type TextShape,
  textOf,
} from './texts.ts';

export type Route = 'run' | 'enqueue' | 'batch' | 'nats-run' | 'nats-enqueue' | 'webhook' | 'subject';

/** What a step specifies about an item. The rest is drawn. */
export interface Order {
  readonly tag?: string;
  readonly payload?: TextShape;
  readonly result?: TextShape;
  readonly failures?: number;
  readonly hold?: () => Promise<void>;
  readonly region?: string;
  readonly options?: {
    readonly delay?: string;
    readonly key?: string;
    readonly on_same_key?: string;
    readonly concurrency_key?: string;
    readonly headers?: Readonly<Record<string, string>>;
    readonly priority?: number;
    readonly inputs?: { readonly region: string };
  };
}

export interface Draft {
  readonly item: Item;
  readonly payload: unknown;
}

interface RunOutcome {
  readonly id?: string;
  readonly repeated?: boolean;
  readonly problem?: { readonly status: number; readonly code: string };
}

/** Adds an item to the ledger, before it is sent. */
export function draft(team: Team, role: JobRole, route: string, order: Order, sequence?: string): Draft {
  const { random, world } = team;
  const { tag = `${team.options.name}#${team.nextSerial()}`, result = drawSmall(random), region, options = {} } = order;
  const text = textOf(tag, order.payload ?? drawSmall(random));
  const payload = role === 'shell' ? text : { text, ...(options.inputs === undefined && { region }) };
  const resultText = textOf(tag, result);
  const failures = order.failures ?? (chance(random, 0.1) ? pick(random, [1, 3]) : 0);
  const item: Item = {
    tag,
    job: team.job(role),
    route,
    payload: fingerprint(text),
    result: fingerprint(resultText),
    resultBytes: jsonBytes(resultText),
    isOversized: jsonBytes(payload) > PAYLOAD_BYTES_MAX,
    ...(options.key && { key: options.key }),
    ...(options.delay === LONG_DELAY && { hasLongDelay: true }),
    // A delayed run takes its turn when it is due.
    ...(options.concurrency_key && !options.delay && { concurrencyKey: options.concurrency_key }),
    ...(region && { region }),
    ...(sequence && { sequence }),
    sentMs: performance.now(),
    answeredMs: Number.POSITIVE_INFINITY,
    outcome: 'unknown',
    circumstances: world.hasOldNodes ? ['previous-release'] : world.rollbackBuild === null ? [] : ['previous-level'],
  };
  world.ledger.items.push(item);
  const durationMs = chance(random, 0.03) ? 500 : 5;
  world.witness.behaviours.set(tag, { result, failures, hold: order.hold ?? (() => pause(durationMs)) });
  return { item, payload };
}

export function settle(item: Item, outcome: Outcome, run?: string, detail?: string): void {
  Object.assign(item, { outcome, detail, answeredMs: performance.now() }, outcome === 'accepted' && { run });
}

/** Sends one request. Only the routes for lists take several orders. */
export async function submit(team: Team, role: JobRole, via: Route, orders: readonly Order[]): Promise<Item[]> {
  const { world, random } = team;
  const name = team.job(role);
  const requestId = randomUUID();
  const drafts = orders.map((order) => draft(team, role, via, order, requestId));
  const items = drafts.map(({ item }) => item);
  const runs = drafts.map(({ payload }, index) => ({ payload, ...orders[index]?.options }));
  const followUp = via === 'batch' ? draft(team, 'summary', 'follow-up', {}) : undefined;
  const requests: Record<Route, readonly [string, unknown]> = {
    run: [`POST /v1/jobs/${name}/run?wait=false`, runs[0]],
    enqueue: [`POST /v1/queues/${name}/runs`, { runs }],
    // biome-ignore lint/suspicious/noThenProperty: the name of the API field
    batch: [`POST /v1/jobs/${name}/runs`, { runs, then: { job: team.job('summary'), payload: followUp?.payload } }],
    'nats-run': ['NATS carillon.chaos.api.job.run', { name, wait: false, ...runs[0] }],
    'nats-enqueue': ['NATS carillon.chaos.api.queue.enqueue', { name, runs }],
    webhook: [`POST /v1/hooks/${name}`, runs[0]?.payload],
    subject: [`NATS ${team.options.name}.events`, runs[0]?.payload],
  };
  const [route, body] = requests[via];
  if (jsonBytes(body) > REQUEST_BYTES_MAX) for (const item of items) item.isOversized = true;
  const api = via === 'webhook' ? world.admin.as(WEBHOOK_SECRET) : team.options.runner;
  const response = await api.send(route, body, requestId);
  const outcomes = outcomesOf(response);
  for (const [index, item] of items.entries()) {
    const { id, repeated, problem } = outcomes[index] ?? {};
    const isDuplicate = repeated && item.key !== undefined && (runs[index]?.on_same_key ?? 'keep') === 'keep';
    const detail = JSON.stringify(problem ?? (isDuplicate ? 'a duplicate key' : response.text)).slice(0, 200);
    if (id !== undefined && !isDuplicate) settle(item, 'accepted', id);
    else settle(item, response.isCertain && problem?.status !== 504 ? 'refused' : 'unknown', undefined, detail);
  }
  if (followUp !== undefined) settleFollowUp(followUp.item, response);
  const submission = { token: api.options.token, route, body, requestId, items };
  const isRepeated = chance(random, 0.25);
  if (items.every(({ outcome }) => outcome === 'accepted')) {
    // A fault may cause a refusal, and retention may have removed the run.
    if (isRepeated) world.ledger.replays.push(...(await replay(api, submission)).filter(({ run }) => run !== null));
    if (runs.every(({ delay, key }) => delay === LONG_DELAY && key === undefined)) world.submissions.push(submission);
  }
  return items;
}

export async function replay(api: Api, { token, route, body, requestId, items }: Submission): Promise<Replay[]> {
  const outcomes = outcomesOf(await api.as(token).send(route, body, requestId));
  return items.map(({ tag }, index) => ({ tag, run: outcomes[index]?.id ?? null }));
}

/** Makes concurrent `enqueue` calls. Goroutines have no order. */
export async function submitByLibrary(team: Team, role: JobRole, orders: readonly Order[], key = ''): Promise<Item[]> {
  const { name, application } = team.options;
  const sequence = name === 'go' ? undefined : randomUUID();
  const drafts = orders.map((order) =>
    draft(team, role, name, { ...order, options: { concurrency_key: key } }, sequence),
  );
  const payloads = drafts.map(({ payload }) => payload);
  const outcomes = await application.enqueue({ queue: team.job(role), payloads, concurrency_key: key });
  return drafts.map(({ item }, index) => {
    const { id, code = '', error } = outcomes[index] ?? {};
    // Any other error may follow a retry whose outcome is unknown.
    const failure = ['invalid', 'too-large'].includes(code) ? 'refused' : 'unknown';
    settle(
      item,
      id === undefined ? failure : 'accepted',
      id,
      (code ? `problem:${code} ${error}` : error)?.slice(0, 200),
    );
    return item;
  });
}

export async function submitByCli(team: Team, role: JobRole, order: Order): Promise<void> {
  const { item, payload } = draft(team, role, 'cli', order);
  const file = join(team.world.directory, `${team.options.name}.payload`);
  await writeFile(file, typeof payload === 'string' ? payload : JSON.stringify(payload));
  const args = ['queue', 'enqueue', item.job, '--payload-file', file, '--request-id', randomUUID()];
  const { code, out, error } = await team.command(args, []);
  settle(item, code === 0 ? 'accepted' : 'unknown', out.trim(), error);
}

/** Returns the message's sequence number. */
export async function publish(team: Team, order: Order): Promise<number> {
  const { item, payload } = draft(team, 'stream', 'jetstream', order);
  const client = jetstream(team.world.jetStream, { timeout: STALL_MS_MAX });
  const { seq } = await client.publish(`${team.options.name}.stream.orders`, JSON.stringify(payload));
  team.published.set(seq, item);
  settle(item, 'accepted');
  return seq;
}

/** If a later part of the request is refused, the response warns that the follow-up is refused with it. */
function settleFollowUp(item: Item, { outcome, isCertain, warning = '' }: Response): void {
  if (!warning.includes(`'${item.job}' will not start`)) settle(item, outcome);
  else settle(item, isCertain ? 'refused' : 'unknown', undefined, warning);
}

function outcomesOf({ outcome, body }: Response): readonly RunOutcome[] {
  if (outcome !== 'accepted') return [];
  const { runs, run, repeated = false } = body as { runs?: RunOutcome[]; run?: RunOutcome; repeated?: boolean };
  return runs ?? [{ ...run, repeated }];
}
