/** Compares a released build's recorded HTTP responses about its jobs with those of the current build. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { ApiClient, Fire } from '../helpers/fires.ts';
import { hasNewDstRule, migratedFields, migratedSettings } from './migration.ts';
import { valueMismatches } from './shape.ts';

type Item = Readonly<Record<string, unknown>>;
type ByJob<Kind = Item> = Readonly<Record<string, readonly Kind[]>>;

/** The expiry times of data with limited retention. */
export type ExpiryTimes = Readonly<Record<string, string>>;

export interface Content {
  readonly jobs: readonly Item[];
  readonly executions: ByJob;
  readonly runs: ByJob;
  readonly fires: ByJob<Item & Fire>;
  /** Recorded since release b34cc85. */
  readonly settings?: Item;
  readonly limits?: readonly Item[];
  /** The overrides of manual runs, by run ID. */
  readonly given?: Readonly<Record<string, Item>>;
  /** Recorded since release 9c52d5a6. */
  readonly lapses?: ExpiryTimes;
}

/** True slightly early, so that nothing expires during a test. */
export function hasExpired(expiryTimes: ExpiryTimes | undefined, label: string): boolean {
  return Date.now() > Date.parse(expiryTimes?.[label] ?? '') - EXPIRY_MARGIN_MS;
}

/** Returns the items of all pages. `path` must have a query. */
export async function readPages(api: ApiClient, path: string): Promise<readonly Item[]> {
  const found: Item[] = [];
  for (let cursor: unknown = ''; cursor !== null;) {
    const { body } = await api.call('GET', `${path}&cursor=${String(cursor)}`);
    found.push(...(body['items'] as readonly Item[]));
    cursor = body['next'] ?? null;
  }
  return found;
}

/** `runs` are the runs that have overrides. */
export async function readContent(api: ApiClient, runs: readonly string[] = []): Promise<Content> {
  const jobs = await readList(api, '/v1/jobs');
  const names = jobs.map(({ name }) => String(name));
  const byJob = async <Kind>(read: (path: string) => Promise<readonly Kind[]>): Promise<ByJob<Kind>> => {
    const lists: [string, readonly Kind[]][] = [];
    for (const name of names) lists.push([name, await read(`/v1/jobs/${encodeURIComponent(name)}`)]);
    return Object.fromEntries(lists);
  };
  return {
    jobs,
    executions: await byJob((path) => readExecutions(api, path)),
    runs: await byJob((path) => readList(api, `${path}/runs`)),
    fires: await byJob((path) => readAllFires(api, path)),
    settings: (await api.call('GET', '/v1/settings')).body,
    limits: await readList(api, '/v1/limits'),
    given: Object.fromEntries(await Promise.all(runs.map((run) => readOverrides(api, run)))),
  };
}

async function readOverrides(api: ApiClient, run: string): Promise<[string, Item]> {
  return [run, (await api.call('GET', `/v1/runs/${run}`)).body['given'] as Item];
}

/** Newest first, however old they are. */
export async function readAllFires(api: ApiClient, jobPath: string): Promise<readonly (Item & Fire)[]> {
  const fires: (Item & Fire)[] = [];
  let cursor = '';
  do {
    const query = `consistent=true&from=1970-01-01T00:00:00Z&to=2098-01-01T00:00:00Z&cursor=${cursor}`;
    const page = await api.call('GET', `${jobPath}/fires?${query}`);
    assert.equal(page.status, 200, page.text);
    fires.push(...(page.body['items'] as (Item & Fire)[]));
    cursor = String(page.body['next'] ?? '');
  } while (cursor !== '');
  return fires;
}

/**
 * Returns a line for each lost, changed or duplicated item. `scheduledJobs` keep firing, so they may have additional
 * items, and their counters and latest times may advance.
 */
export function differences(released: Content, current: Content, scheduledJobs: readonly string[]): readonly string[] {
  const found = compareItems('jobs', released.jobs, current.jobs, ({ name, ...job }) => [
    ...migratedFields(job, jobOf(current, name)),
    ...(scheduledJobs.includes(String(name)) ? CHANGING_FIELDS : []),
    ...(hasExpired(released.lapses, `taken ${String(name)}`) ? ['taken'] : []),
    ...(hasExpired(released.lapses, 'joins') ? ['arrived'] : []),
  ]);
  for (const { name } of released.jobs) {
    const job = String(name);
    const isReplanned = hasNewDstRule(jobOf(released, name), jobOf(current, name));
    for (const label of ['executions', 'runs', 'fires'] as const) {
      const [before, after] = [released[label][job] ?? [], current[label][job] ?? []];
      const mayGrow = scheduledJobs.includes(job) || (label === 'fires' && isReplanned);
      const addedCount = mayGrow ? after.length - before.length : 0;
      // The newest range may have grown since.
      const ignoredFields = (item: Item) => (addedCount >= 0 && mayGrow && item === before[0] ? GROWING_FIELDS : []);
      found.push(
        ...compareItems(
          `${label} of ${job}`,
          before,
          after.slice(addedCount),
          label === 'fires' ? ignoredFields : undefined,
        ),
      );
    }
  }
  if (released.settings !== undefined)
    found.push(...valueMismatches(current.settings, migratedSettings(released.settings), 'settings'));
  for (const label of ['limits', 'given'] as const) {
    if (released[label] !== undefined) found.push(...valueMismatches(current[label], released[label], label));
  }
  return found.slice(0, LINES_MAX);
}

const LINES_MAX = 20;
const EXPIRY_MARGIN_MS = 600_000;
const GROWING_FIELDS = ['last', 'count', 'index'];
const CHANGING_FIELDS = [
  'next',
  'missed',
  'modified_index',
  'status',
  'success_count',
  'error_count',
  'last_success',
  'last_error',
];

function jobOf({ jobs }: Content, name: unknown): Item {
  return jobs.find((job) => job['name'] === name) ?? {};
}

async function readList(api: ApiClient, path: string): Promise<readonly Item[]> {
  const reply = await api.call('GET', `${path}?consistent=true`);
  assert.equal(reply.status, 200, reply.text);
  return reply.items;
}

/** Includes full outputs, of which a list shows only the tails. */
async function readExecutions(api: ApiClient, jobPath: string): Promise<readonly Item[]> {
  const executions: Item[] = [];
  for (const execution of await readList(api, `${jobPath}/executions`)) {
    if (execution['output_truncated'] !== true) {
      executions.push(execution);
      continue;
    }
    const fullExecution = await api.call('GET', `${jobPath}/executions/${String(execution['id'])}`);
    executions.push({ ...execution, output: fullExecution.body['output'] });
  }
  return executions;
}

/** Compares order and count too. Ignores fields that later builds have added. */
function compareItems(
  label: string,
  released: readonly Item[],
  current: readonly Item[],
  ignored: (item: Item) => readonly string[] = () => [],
): string[] {
  const [before, after] = [released.map(keyOf), current.map(keyOf)];
  if (before.join() !== after.join()) return [`${label}: were ${before.join()}; are ${after.join()}`];
  return released.flatMap((item, index) =>
    Object.entries(item)
      .filter(([field, value]) => !ignored(item).includes(field) && !isSame(field, value, current[index] ?? {}))
      .map(
        ([field, value]) =>
          `${label}, ${keyOf(item)}, ${field}: was ${preview(value)}, is ${preview(current[index]?.[field])}`,
      ),
  );
}

/** Fires have no ID, but their first scheduled time is unique within a job. */
function keyOf(item: Item): string {
  return String(item['id'] ?? item['scheduled_at'] ?? item['first']);
}

/** Carillon may append the failure reason to a failed attempt's output. */
function isSame(field: string, released: unknown, item: Item): boolean {
  if (field === 'output_sha256') return createHash('sha256').update(String(item['output'])).digest('hex') === released;
  const current = item[field];
  if (field === 'output' && item['success'] === false) return String(current).startsWith(String(released));
  // A restore's pause, which a release marked only by its reason, now also has a field.
  if (field === 'paused' && (released as Item | null)?.['reason'] === 'restored from a backup')
    return isDeepStrictEqual(current, { ...(released as Item), restore: { earlier_reason: null } });
  return JSON.stringify(current) === JSON.stringify(released);
}

function preview(value: unknown): string {
  return String(JSON.stringify(value)).slice(0, 200);
}
