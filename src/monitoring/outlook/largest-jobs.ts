/**
 * Finds the jobs that use the most disk space, without counters and without visiting each job.
 *
 * A job's rows of one kind are adjacent, and LevelDB knows the size of a key range from its file indexes. The search
 * keeps splitting the largest range until it belongs to one job, and then measures that job's ranges of all kinds.
 */

import type { JobDiskUsage } from '../../api/disk/schemas.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import { OUTPUT_PREFIX } from '../../executors/results/output-store.ts';
import { parseUid, uidFromKey, uidKey, uidOfAttempt } from '../../jobs/ids.ts';
import { keys, prefixOf } from '../../scheduler/state/model/row-keys.ts';
import { KIND_NAMES, type KindName, ROW_KINDS } from '../../scheduler/state/model/row-kinds.ts';
import { endOfPrefix } from '../../store/storage.ts';

const JOBS_MAX = 20;
/** A job's rank within one kind is not its overall rank, so more are measured than listed. */
const CANDIDATES_MAX = 2 * JOBS_MAX;
/** Enough to find a range with 1% of the data among any number of jobs. Smaller ones may be missed. */
const STEPS_MAX = 500;
/** The rows that are counted of a range that is still in LevelDB's write buffer. */
const BUFFERED_ROWS_MAX = 1_000;

type Column = Exclude<keyof JobDiskUsage, 'name' | 'bytes'>;

/** Rows whose keys continue with a job's uid after `prefix`. */
interface Table {
  readonly reader: DiskReader;
  readonly prefix: string;
  readonly column: Column;
  readonly isPadded: boolean;
}

interface Range {
  readonly table: Table;
  readonly from: string;
  readonly to: string;
  readonly bytes: number;
}

const COLUMNS: Partial<Record<KindName, Column>> = {
  payload: 'payload_bytes',
  pinnedPayload: 'payload_bytes',
  pinnedPayloads: 'payload_bytes',
  fire: 'schedule_bytes',
  schedule: 'schedule_bytes',
  schedulesDue: 'schedule_bytes',
  scheduleVariants: 'schedule_bytes',
};

/** Largest first. `keptOutputs` has the size of each attempt's output files. */
export async function largestJobs(
  state: DiskReader,
  output: DiskReader,
  keptOutputs: ReadonlyMap<string, number> = new Map(),
): Promise<readonly JobDiskUsage[]> {
  const tables = await openTables(state, output);
  const jobs: JobDiskUsage[] = [];
  const kept = sumByJob(keptOutputs);
  for (const uid of new Set([...(await findCandidates(tables)), ...[...kept.keys()].slice(0, JOBS_MAX)])) {
    const keptBytes = kept.get(uid) ?? 0;
    const name = state.get(keys.job(uid))?.job.name ?? null;
    const job = { name, bytes: keptBytes, run_bytes: 0, payload_bytes: 0, schedule_bytes: 0, output_bytes: keptBytes };
    await Promise.all(
      tables.map(async (table) => {
        const bytes = await bytesOfJob(table, uid);
        job[table.column] += bytes;
        job.bytes += bytes;
      }),
    );
    jobs.push(job);
  }
  return jobs.sort((left, right) => right.bytes - left.bytes).slice(0, JOBS_MAX);
}

/** Largest first. */
function sumByJob(outputs: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const [execution, bytes] of outputs) {
    const uid = uidOfAttempt(execution);
    if (uid !== undefined) sums.set(uid, (sums.get(uid) ?? 0) + bytes);
  }
  return new Map([...sums].sort(([, left], [, right]) => right - left));
}

/** Omits empty kinds, and the small indexes that are sorted by time. */
async function openTables(state: DiskReader, output: DiskReader): Promise<readonly Table[]> {
  const tables: Table[] = [];
  const open = async (reader: DiskReader, prefix: string, column: Column = 'run_bytes'): Promise<void> => {
    const [first] = await reader.page(prefix, endOfPrefix(prefix), 1);
    const uid = first && ownerOf(prefix, first.key);
    if (first && uid) tables.push({ reader, prefix, column, isPadded: first.key.startsWith(prefix + uidKey(uid)) });
  };
  for (const kind of KIND_NAMES.filter((name) => ROW_KINDS[name].owner === 'job')) {
    await open(state, prefixOf(kind), COLUMNS[kind]);
    if (ROW_KINDS[kind].type === 'index') await open(state, prefixOf('page') + prefixOf(kind), COLUMNS[kind]);
  }
  await open(output, OUTPUT_PREFIX, 'output_bytes');
  return tables;
}

async function findCandidates(tables: readonly Table[]): Promise<ReadonlySet<string>> {
  const ranges: Range[] = [];
  const add = async (table: Table, from: string, to: string): Promise<void> => {
    const bytes = await table.reader.fileBytes(from, to);
    ranges.push({ table, from, to, bytes });
  };
  for (const table of tables) await add(table, table.prefix, endOfPrefix(table.prefix));
  const uids = new Set<string>();
  for (let step = 0; step < STEPS_MAX && uids.size < CANDIDATES_MAX; step += 1) {
    const largest = ranges.sort((left, right) => left.bytes - right.bytes).pop();
    if (largest === undefined) break;
    const { table, from, to } = largest;
    const [[first], [last]] = await Promise.all([table.reader.page(from, to, 1), table.reader.page(from, to, 1, true)]);
    if (first === undefined || last === undefined) continue;
    const uid = ownerOf(table.prefix, first.key);
    if (uid !== ownerOf(table.prefix, last.key)) {
      const middle = keyBetween(first.key, last.key);
      await Promise.all([add(table, first.key, middle), add(table, middle, endOfPrefix(last.key))]);
    } else if (uid !== undefined) uids.add(uid);
  }
  return uids;
}

async function bytesOfJob({ reader, prefix, isPadded }: Table, uid: string): Promise<number> {
  const from = prefix + (isPadded ? uidKey(uid) : uid);
  // The separators `-` and `/` sort before `0`, and longer uids do not.
  const to = `${from}0`;
  const bytes = await reader.fileBytes(from, to);
  if (bytes > 0) return bytes;
  const rows = await reader.page(from, to, BUFFERED_ROWS_MAX);
  return rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

function ownerOf(prefix: string, key: string): string | undefined {
  const text = /^\w+-\w+/.exec(key.slice(prefix.length))?.[0] ?? '';
  return parseUid(text) === undefined ? uidFromKey(text) : text;
}

/** Returns a key after `first` and not after `last`. */
function keyBetween(first: string, last: string): string {
  const at = [...last].findIndex((character, index) => character !== first[index]);
  return last.slice(0, at) + String.fromCharCode(Math.ceil(((first.codePointAt(at) ?? 0) + last.charCodeAt(at)) / 2));
}
