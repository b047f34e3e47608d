/** Derives from the operation table the requests that read the whole state, so that a new read is checked without being listed. */
import { OPERATION_ENTRIES, type OperationName } from '../../../src/api/operation-table.ts';
import type { Reading } from '../checks/check-restored-view.ts';
import type { Api } from './api.ts';

export type Read = Pick<Reading, 'operation' | 'path'>;
type Entry = Readonly<Record<string, unknown>>;

/** The name of a calendar, a secret and a queue schedule that no step changes. */
export const LASTING = 'lasting';
/** `events` is an endless stream. */
export const READ_OPERATIONS = OPERATION_ENTRIES.filter(([name, { isRead }]) => isRead && name !== 'events');

const RUNS = ['/v1/runs/find?job=:job', 'id'] as const;
const BATCHES = ['/v1/runs/count?job=:job&by=batch', 'value'] as const;
/** For each route with `:id`: the list, and the field of its entries, that supplies the values. */
export const ID_SOURCES: Readonly<Partial<Record<OperationName, readonly [path: string, field: string]>>> = {
  'run-get': RUNS,
  logs: RUNS,
  batch: BATCHES,
  'batch-results': BATCHES,
  execution: ['/v1/jobs/:job/executions', 'id'],
  version: ['/v1/jobs/:job/versions', 'version'],
  backfill: ['/v1/backfills?job=:job', 'id'],
  workflow: ['/v1/workflows?job=:job', 'id'],
};
const HOUR_MS = 3_600_000;
const READERS = 6;

/** The reads that cover all jobs, or none. */
export function generalReads(): Read[] {
  return templates().filter(({ path }) => !/:(job|id)\b/.test(path));
}

/** Lists are read whole. Of their entries, only the newest and the oldest are also read one by one. */
export async function jobReads(admin: Api, job: string): Promise<Read[]> {
  const lists = new Map<string, readonly Entry[]>();
  const idsFor = async (operation: string): Promise<unknown[]> => {
    const [path, field] = ID_SOURCES[operation as OperationName] ?? [];
    if (path === undefined || field === undefined) throw new Error(`add ${operation} to ID_SOURCES`);
    const entries = lists.get(path) ?? entriesOf(await admin.read(path.replace(':job', job)));
    lists.set(path, entries);
    const ids = entries.flatMap((entry) => entry[field] ?? []);
    return ids.filter((_, index) => index === 0 || index === ids.length - 1);
  };
  const reads: Read[] = [];
  for (const { operation, path } of templates().filter((read) => /:(job|id)\b/.test(read.path)))
    for (const id of path.includes(':id') ? await idsFor(operation) : [''])
      reads.push({ operation, path: path.replace(':job', job).replace(':id', String(id)) });
  return reads;
}

export async function readAll(api: Api, reads: readonly Read[]): Promise<Reading[]> {
  const readings: Reading[] = [];
  const remaining = reads.values();
  const reader = async (): Promise<void> => {
    for (const { operation, path } of remaining) {
      const { status, body, text } = await api.send(`GET ${path}`);
      readings.push({ operation, path, status, body: body ?? text });
    }
  };
  await Promise.all(Array.from({ length: READERS }, reader));
  return readings;
}

/** Periods are explicit, so that a later request gets the same response. */
function templates(): Read[] {
  const [from, to] = [new Date(Date.now() - 6 * HOUR_MS).toJSON(), new Date().toJSON()];
  const common = { limit: 1_000, timeout: '5s', from, to, since: from, until: to };
  const own: Partial<Record<OperationName, Entry>> = {
    logs: { from: undefined },
    version: { from: undefined },
    score: { limit: 200 },
    upcoming: { from: Date.now() + 6 * HOUR_MS, to: Date.now() + 7 * HOUR_MS },
    failures: { limit: 500 },
    backfills: { limit: 500 },
    'run-list': { until: undefined, phase: 'active,finished' },
    'run-count': { by: 'job' },
    'run-search': { text: '#1', limit: 20 },
    'queue-schedule-fires': { key: LASTING },
    'queue-schedule-why': { key: LASTING },
  };
  return READ_OPERATIONS.flatMap(([operation, { http, query = {} }]) => {
    const fields = Object.entries({ ...common, ...own[operation] })
      .filter(([name, value]) => name in query && value !== undefined)
      .map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`);
    const paths = http.map((route) => `${route.replace('GET ', '').replace(':calendar', LASTING)}?${fields.join('&')}`);
    if ('job' in query) paths.push(`${paths[0]}&job=:job`);
    return paths.map((path) => ({ operation, path }));
  });
}

function entriesOf(body: Entry): readonly Entry[] {
  return (body['items'] ?? body['groups'] ?? body) as readonly Entry[];
}
