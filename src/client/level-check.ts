/**
 * A server before 0.17 only warns about a field that it does not know. It would enqueue a run without its type, or cancel
 * the runs of every type. So the library and the CLI read the cluster's feature level before they first send such a field.
 */
import { CodedError } from '../base/errors.ts';
import { levelOf } from '../base/features.ts';
import { type Client, type ClientCall, type ClientOperation, parseReply, throwIfError } from './client.ts';
import { RUN_TERMS } from './run-terms.ts';

type Fields = Readonly<Record<string, unknown>>;

const LEVEL = levelOf('run-types');
/** Short, so that a retry soon reaches another server. */
const TIMEOUT_MS = 5_000;

/** A request in flight, or true once the cluster has the level, which never falls. */
const checks = new WeakMap<Client, Promise<string | undefined> | true>();

/** Throws `conflict` if the cluster is too old for `option`. It does not retry, and concurrent callers share a request. */
export async function requireLevel(client: Client, option: string): Promise<void> {
  const check = checks.get(client) ?? startCheck(client);
  const obstacle = check === true ? undefined : await check;
  if (obstacle === undefined) return;
  throw new CodedError('conflict', `cannot use ${option} until the cluster has feature level ${LEVEL}: ${obstacle}`, {
    reason: 'upgrade-pending',
  });
}

/** Whether `requireLevel` is known to succeed. */
export function hasLevel(client: Client): boolean {
  return checks.get(client) === true;
}

/** Like `requireLevel`, for whatever a serialised request contains. */
export async function requireLevelFor(client: Client, { operation, query = {}, body }: ClientCall): Promise<void> {
  if (hasLevel(client)) return;
  const option = newOptionOfCall(operation, query, NEW_OPTIONS[operation] && parsed(body));
  if (option !== undefined) await requireLevel(client, option);
}

/** Returns the first option of a request that needs the level. */
export function newOptionOfCall(operation: ClientOperation, query: Fields, body: unknown): string | undefined {
  // The type of a receiver is older.
  if (isGiven(query['type']) && !operation.startsWith('receiver-')) return 'type';
  if (query['by'] === 'type') return 'counts by type';
  return NEW_OPTIONS[operation]?.(Object(body));
}

/** For a run or a queue schedule. */
export function newOptionOfRun(run: Fields): string | undefined {
  if (isGiven(run['type'])) return 'type';
  if (isGiven(run['retry'])) return "a run's retry";
  return isGiven(run['start_within']) ? "a run's start_within" : undefined;
}

export function newOptionOfRuns(runs: unknown): string | undefined {
  return firstIn(runs, newOptionOfRun);
}

const NEW_OPTIONS: { readonly [Name in ClientOperation]?: (body: Fields) => string | undefined } = {
  run: newOptionOfRun,
  enqueue: (body) => firstIn(body['runs'] ?? body, newOptionOfRun),
  'run-many': (body) => firstIn(body['runs'] ?? body, newOptionOfRun) ?? newOptionOfFollowUp(Object(body['then'])),
  'queue-schedule': (body) => firstIn(body['schedules'] ?? body, newOptionOfRun),
  put: newOptionOfJob,
  'queue-put': newOptionOfJob,
  'put-list': (body) => firstIn(body, newOptionOfJob),
  apply: (body) => firstIn(body, newOptionOfJob),
  work: (body) => (isGiven(body['types']) ? "a worker's types" : undefined),
};

function newOptionOfFollowUp(followUp: Fields): string | undefined {
  const name = ['type', 'only_if', ...RUN_TERMS].find((field) => isGiven(followUp[field]));
  return name && `then.${name}`;
}

function newOptionOfJob(job: Fields): string | undefined {
  return Number(Object(job['retry']).jitter ?? 0) === 0 ? undefined : 'retry.jitter';
}

function firstIn(list: unknown, optionOf: (item: Fields) => string | undefined): string | undefined {
  if (!Array.isArray(list)) return undefined;
  for (const item of list) {
    const option = optionOf(Object(item));
    if (option !== undefined) return option;
  }
  return undefined;
}

function isGiven(value: unknown): boolean {
  return value !== undefined && value !== null && value !== '';
}

function parsed(body = '{}'): unknown {
  try {
    return JSON.parse(body);
  } catch {
    // The server explains what is wrong with it.
    return undefined;
  }
}

function startCheck(client: Client): Promise<string | undefined> {
  const check = readObstacle(client).finally(() => {
    if (!hasLevel(client)) checks.delete(client);
  });
  checks.set(client, check);
  return check;
}

/** Returns what keeps the cluster from the level, if anything. */
async function readObstacle(client: Client): Promise<string | undefined> {
  try {
    const reply = await client.call({ operation: 'cluster', timeoutMs: TIMEOUT_MS });
    const { feature_level: level, level_issues: issues } = parseReply(throwIfError(reply, client));
    if (Number(level) >= LEVEL) return void checks.set(client, true);
    return [...(Array.isArray(issues) ? issues : []), 'upgrade the cluster to 0.17'].join('; ');
  } catch (error) {
    // The caller's own request has not been sent, so its outcome is known.
    const isUnanswered = error instanceof CodedError && error.code === 'outcome-unknown';
    throw isUnanswered ? new CodedError('no-leader', error.message, { cause: error.cause }) : error;
  }
}
