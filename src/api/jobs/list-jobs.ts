/** Lists jobs. An unfiltered list by name reads just its page from disk; all others use the job index. */
import { pause } from '../../base/system-clock.ts';
import type { Job, Json } from '../../jobs/job.ts';
import { hasPauseEnded, pausedThroughMs, pausesOf, type SharedPause } from '../../jobs/pause.ts';
import { withoutPlainSecrets } from '../../jobs/secrets/plain-secrets.ts';
import { WRITTEN_INPUT } from '../../jobs/values/raw-input.ts';
import { jobView } from '../../scheduler/state/model/reader.ts';
import { type KeyOfKind, keys, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { hasMetadata, hasText, type JobScope } from '../state/job-filters.ts';
import { type Order, type Page, selectPage } from '../state/page.ts';

export interface JobFilter extends JobScope, Order<keyof typeof SORT_KEYS> {
  readonly metadata: Readonly<Record<string, string>>;
  /** Case-insensitive substring of the name or display name; '' matches all. */
  readonly text: string;
  /** Comma-separated: `success`, `failed`, `partially_failed`, `untriggered` or `missed`. Others match nothing. */
  readonly status: string | null;
  /** `true` or `false`. Other values match nothing. */
  readonly disabled: string | null;
  /** Selects jobs that are, or are not, paused at `nowMs`. */
  readonly paused?: { readonly isPaused: boolean; readonly nowMs: number };
  /** Lowercase search words; see `hasWords`. */
  readonly words?: readonly string[];
  /** Case-insensitive substring of an executor option or environment variable. */
  readonly uses?: string;
  readonly calendar?: string;
  readonly receiver?: string;
  readonly isRoot?: boolean;
}

export const ALL_JOBS = {
  metadata: {},
  text: '',
  status: null,
  disabled: null,
  sort: 'name',
  isDescending: false,
} as const;

interface JobSource {
  readonly reader: DiskReader;
  readonly marks: SparseNameIndex;
  readonly entries: () => Promise<Iterable<JobEntry>>;
}

export async function listJobs({ reader, marks, entries }: JobSource, filter: JobFilter): Promise<Page<JobView>> {
  if (isPlain(filter)) return listByName(reader, marks, filter);
  const { start, end } = filter;
  const compare = comparator(filter, reader.pauses);
  const [fitsEntry, uses] = [jobPredicate(filter, reader.pauses), filter.uses?.toLowerCase()];
  // The index has no commands, so the jobs that pass the other filters are read from disk.
  const fits = (entry: JobEntry): boolean =>
    fitsEntry(entry) && (uses === undefined || usesText(reader.get(keys.job(entry.uid))?.job, uses));
  const selection = { fits, compare, start, end, ...(uses !== undefined && { itemsPerTurn: SEARCHES_PER_TURN }) };
  const { items, total } = await selectPage(await entries(), selection);
  const source = reader.asSource();
  const views: JobView[] = [];
  for (const [at, { uid }] of items.entries()) {
    const row = reader.get(keys.job(uid));
    // It may have been deleted meanwhile.
    if (row !== undefined && reader.get(keys.status(uid)) !== undefined) views.push(jobView(source, row));
    if (at % VIEWS_PER_TURN === VIEWS_PER_TURN - 1) await pause();
  }
  return { items: views, total };
}

const VIEWS_PER_TURN = 200;
const SEARCHES_PER_TURN = 100;

function isPlain(filter: JobFilter): boolean {
  return (
    filter.sort === 'name' &&
    !filter.isDescending &&
    filter.text === '' &&
    filter.status === null &&
    filter.disabled === null &&
    filter.paused === undefined &&
    filter.words === undefined &&
    filter.uses === undefined &&
    filter.calendar === undefined &&
    filter.receiver === undefined &&
    filter.isRoot === undefined &&
    filter.fits === undefined &&
    Object.keys(filter.metadata).length === 0
  );
}

const NAMES_PER_SAMPLE = 200;
const NAMES_PER_SCAN = 10 * NAMES_PER_SAMPLE;

/** A sparse index of every 200th job name, for seeking to a deep page. Rebuilt when a job is added or removed. */
export class SparseNameIndex {
  #namesIndex = -1;
  #marks: readonly string[] = [];

  /** Returns the last sampled key at or before `start`, with its position. */
  async before(reader: DiskReader, start: number): Promise<{ readonly from: string; readonly position: number }> {
    if (start < NAMES_PER_SAMPLE) return { from: FIRST_NAME, position: 0 };
    const namesIndex = reader.get(keys.meta)?.namesIndex ?? 0;
    if (namesIndex !== this.#namesIndex) {
      const marks: string[] = [];
      for await (const rows of reader.pages(FIRST_NAME, NAMES_END, NAMES_PER_SCAN))
        for (let at = 0; at < rows.length; at += NAMES_PER_SAMPLE) marks.push(rows[at]?.key ?? '');
      this.#marks = marks;
      this.#namesIndex = namesIndex;
    }
    const mark = Math.min(Math.floor(start / NAMES_PER_SAMPLE), this.#marks.length - 1);
    return mark <= 0
      ? { from: FIRST_NAME, position: 0 }
      : { from: this.#marks[mark] ?? FIRST_NAME, position: mark * NAMES_PER_SAMPLE };
  }
}

const [FIRST_NAME, NAMES_END] = rangeOf('name');

async function listByName(
  reader: DiskReader,
  marks: SparseNameIndex,
  { start, end }: JobFilter,
): Promise<Page<JobView>> {
  const total = reader.get(keys.meta)?.jobs ?? 0;
  const items: JobView[] = [];
  const source = reader.asSource();
  const until = Math.min(end ?? total, total);
  let { from, position } = await marks.before(reader, start);
  while (position < until) {
    const limit = Math.min(1_000, until - position);
    const rows = await reader.page(from, NAMES_END, limit);
    for (const { key } of rows) {
      position += 1;
      if (position <= start) continue;
      const uid = reader.get(key as KeyOfKind<'name'>)?.uid;
      const row = uid === undefined ? undefined : reader.get(keys.job(uid));
      if (row !== undefined) items.push(jobView(source, row));
    }
    const last = rows.at(-1);
    if (last === undefined || rows.length < limit) break;
    from = `${last.key}\0`;
  }
  return { items, total };
}

function jobPredicate(
  { status, disabled, paused, text, words = [], calendar, receiver, isRoot, metadata, fits }: JobFilter,
  pauses: readonly SharedPause[],
): (job: JobEntry) => boolean {
  const statuses = status?.split(',') ?? null;
  const hasStatus = (job: JobEntry): boolean =>
    statuses === null ||
    statuses.includes(job.status || 'untriggered') ||
    (job.isMissed && statuses.includes('missed'));
  const isPaused = (job: JobEntry, nowMs: number): boolean =>
    pausesOf(job, job.paused, pauses).some((pause) => !hasPauseEnded(pause, nowMs));
  return (job) =>
    (paused === undefined || isPaused(job, paused.nowMs) === paused.isPaused) &&
    hasWords(job, words) &&
    (disabled === null || String(job.disabled) === disabled) &&
    hasText(job, text) &&
    hasStatus(job) &&
    (isRoot === undefined || isRoot === (job.workflowRuns !== undefined)) &&
    hasMetadata(job, metadata) &&
    (calendar === undefined || job.timing.exceptions?.calendars?.[calendar] !== undefined) &&
    (receiver === undefined || job.receivers?.includes(receiver) === true) &&
    fits?.(job) !== false;
}

/** A null key means "never". */
const SORT_KEYS = {
  name: ({ name }) => name,
  displayname: ({ displayName }) => displayName,
  schedule: ({ timing }) => timing.job.schedule,
  success_count: ({ successCount }) => successCount,
  error_count: ({ errorCount }) => errorCount,
  last_success: ({ lastSuccessMs }) => lastSuccessMs,
  last_error: ({ lastErrorMs }) => lastErrorMs,
  next: nextStart,
} satisfies Record<string, (job: JobEntry, pauses: readonly SharedPause[]) => string | number | null>;

/** A paused job starts no earlier than the end of its pause, and never if the pause is indefinite. */
function nextStart({ nextMs, paused, metadata }: JobEntry, pauses: readonly SharedPause[]): number | null {
  if (nextMs === null || (paused === null && pauses.length === 0)) return nextMs;
  const pausedUntilMs = pausedThroughMs(pausesOf({ metadata }, paused, pauses));
  return pausedUntilMs === Number.POSITIVE_INFINITY ? null : Math.max(nextMs, pausedUntilMs);
}

/** Null keys come last in either direction. Ties are broken by name. */
function comparator(
  { sort, isDescending, words = [] }: JobFilter,
  pauses: readonly SharedPause[],
): (left: JobEntry, right: JobEntry) => number {
  const keyOf: (job: JobEntry, pauses: readonly SharedPause[]) => string | number | null = SORT_KEYS[sort];
  const sign = isDescending ? -1 : 1;
  const byHit = words.length > 0 && sort === 'name';
  return (left, right) => {
    const nearer = byHit ? searchRank(left, words) - searchRank(right, words) : 0;
    if (nearer !== 0) return nearer;
    const [a, b] = [keyOf(left, pauses), keyOf(right, pauses)];
    if (a === b) return left.name < right.name ? -1 : 1;
    if (a === null || b === null) return a === null ? 1 : -1;
    return a < b ? -sign : sign;
  };
}

/** Searches only the masked values, or the matches would reveal a secret letter by letter. `text` must be lowercase. */
function usesText(job: Job | undefined, text: string): boolean {
  const { [WRITTEN_INPUT]: _written, ...options } = job?.executorConfig ?? {};
  const contains = (value: Json): boolean =>
    typeof value === 'object' ? Object.values(value ?? {}).some(contains) : String(value).toLowerCase().includes(text);
  return Object.entries({ executor_config: options, env: job?.env ?? null }).some(([field, value]) =>
    contains(withoutPlainSecrets(field, value)),
  );
}

type Named = Pick<Job, 'name' | 'displayName' | 'metadata' | 'owner'>;

/** `words` must be lowercase. */
function hasWords(job: Named, words: readonly string[]): boolean {
  if (words.length === 0) return true;
  const labels = Object.entries(job.metadata ?? {}).map((label) => label.join('='));
  const text = [job.name, job.displayName, job.owner, ...labels].join('\n').toLowerCase();
  return words.every((word) => text.includes(word));
}

/** Search rank: exact name first, then name prefix, then other name matches, then matches in other fields. */
function searchRank({ name }: Pick<Job, 'name'>, words: readonly string[]): number {
  const [first = ''] = words;
  if (words.length === 1 && name === first) return 0;
  if (name.startsWith(first)) return 1;
  if (words.every((word) => name.includes(word))) return 2;
  return words.some((word) => name.includes(word)) ? 3 : 4;
}
