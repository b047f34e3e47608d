/** `carillon restore --jobs-only`: copies jobs with their calendars, limits and pauses into a running cluster. */

import { isDeepStrictEqual } from 'node:util';
import { writeJob } from '../../../api/job-json.ts';
import { writeJson } from '../../../api/json.ts';
import type { Backup } from '../../../backup/backup-file.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { sortParentsFirst } from '../../../jobs/dependencies.ts';
import { migratedJob } from '../../../jobs/migration.ts';
import { type Pause, reasonSuffix } from '../../../jobs/pause.ts';
import { writeRate } from '../../../jobs/placement/rate-limit.ts';
import { isManualOnly } from '../../../jobs/triggers.ts';
import { calendarsOf } from '../../../scheduler/state/cluster/records.ts';
import { jobView, type RowSource } from '../../../scheduler/state/model/reader.ts';
import type { RecordRow } from '../../../scheduler/state/model/record-rows.ts';
import { decodeRow } from '../../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import type { JobRow, MetaRow } from '../../../scheduler/state/model/rows.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../../scheduler/state/model/settings.ts';
import type { RowAt, StateRow } from '../../../scheduler/state/model/state-row.ts';
import { fetchList } from '../common/pages.ts';
import { type Document, itemsOf, type Session } from '../common/session.ts';
import { keepTypePauses, pauseOf } from '../job/carry-over-pauses.ts';
import { putJobs } from '../job/put.ts';
import { omittedSchedules } from './backup-text.ts';
import { firstTime } from './first-time.ts';
import { restoreSchedules } from './restore-schedules.ts';
import { streamPositions } from './stream-positions.ts';

/** Keys of the backup rows needed to rebuild jobs and calendars. The `meta` row holds the limits and shared pauses. */
const NEEDED = /^(?:job|status|name|calendar|schedules)\/|^meta$/;

interface RestoreOptions {
  readonly isReplacing?: boolean;
  readonly hasSchedules?: boolean;
}

export async function restoreJobs(
  session: Session,
  backup: Backup,
  { isReplacing = false, hasSchedules = false }: RestoreOptions,
): Promise<number> {
  const rows = await readRows(backup);
  const { limits = [], pauses = [], scheduledQueues = 0 } = (rows.get('meta') ?? {}) as Partial<MetaRow>;
  const source: RowSource = { get: <Key extends string>(key: Key) => rows.get(key) as RowAt<Key> | undefined, pauses };
  const summaries = [...rows.values()].filter((row) => row.type === 'schedules');
  const total = summaries.reduce((sum, { count }) => sum + count, 0);
  if (scheduledQueues > 0 && total === 0) {
    const message = `the backup omits ${omittedSchedules(scheduledQueues)}`;
    if (hasSchedules) throw new CodedError('invalid', message);
    session.warn(message);
  } else if (total > 0 && !hasSchedules)
    session.warn(
      `--jobs-only omits ${pluralize(total, 'schedule')} of ${pluralize(summaries.length, 'queue')}: add --schedules to restore them`,
    );
  const stored = itemsOf(await fetchList(session, { operation: 'list' }, {}));
  const streams = new Map(stored.map((job) => [job.name, job.nats_stream]));
  const positions = await streamPositions(session, rows, (name, stream) =>
    isReplacing ? streams.get(name) !== stream : !streams.has(name),
  );
  await restoreLimits(session, limits, isReplacing);
  const createdMs = new Map(stored.map((job) => [job.name, Date.parse(job.created_at)]));
  const unpaused = new Set(stored.filter((job) => job.paused === null).map((job) => job.name));
  const documents: Document[] = [];
  const calendars = new Set(hasSchedules ? summaries.flatMap(({ calendarUses }) => Object.keys(calendarUses)) : []);
  const omitted = { runs: 0, failures: 0 };
  const typePauses = new Map<string, readonly Pause[]>();
  let kept = 0;
  let keepsNext = false;
  let hasGap = false;
  for (const row of rows.values()) {
    if (row.type !== 'job') continue;
    const { openRuns = 0, delayedRuns = 0, failedRuns = 0 } = source.get(keys.status(row.uid)) ?? {};
    // A job that was never deleted still has its runs.
    if (createdMs.get(row.job.name) !== row.createdMs) {
      omitted.runs += openRuns + delayedRuns;
      omitted.failures += failedRuns;
    }
    const document = documentOf(source, row);
    const pause = pauseOf(document);
    if (pause !== undefined && unpaused.has(row.job.name))
      session.warn(
        `job ${row.job.name} is paused in the backup${reasonSuffix(String(pause['reason']))}, but not here: carillon job pause ${row.job.name}${session.where}`,
      );
    const ofTypes = source.get(keys.status(row.uid))?.typePauses;
    if (ofTypes && !streams.has(row.job.name)) typePauses.set(row.job.name, ofTypes);
    const isKept = !isReplacing && streams.has(row.job.name);
    if (isKept) session.print(session.isJson ? '' : `job ${row.job.name} already exists and was kept\n`);
    if (isKept) {
      kept += 1;
      continue;
    }
    hasGap ||= createdMs.get(row.job.name) !== row.createdMs && !isManualOnly(row.job);
    const first = firstTime(row.job.schedule, row.anchorMs);
    keepsNext ||= first !== undefined;
    documents.push({ ...document, ...first });
    for (const name of calendarsOf(row.job)) calendars.add(name);
  }
  if (omitted.runs + omitted.failures > 0)
    session.warn(
      `--jobs-only omits ${pluralize(omitted.runs, 'active run')} and ${pluralize(omitted.failures, 'kept failure')}: restore them from a full backup with --job NAME --merge`,
    );
  if (hasGap) session.note('scheduled times and triggers since the backup are neither run nor recorded as missed');
  if (documents.length === 0)
    session.note(
      kept === 0 ? 'the backup has no jobs' : 'all jobs in the backup already exist: use --replace to overwrite them',
    );
  if (keepsNext && !/^https?:/i.test(session.client.url))
    session.warn(
      "over NATS, a job's @every interval counts from now: repeat this with --replace and an http:// address",
    );
  await restoreCalendars(
    session,
    [...calendars].flatMap((name) => source.get(keys.record('calendar', name)) ?? []),
    isReplacing,
  );
  const code =
    documents.length === 0
      ? 0
      : await putJobs(session, sortParentsFirst(documents), {
          runOnCreate: false,
          keepsNext,
          positions,
          isPiped: false,
        });
  for (const [name, ofTypes] of typePauses)
    await keepTypePauses(session, name, ofTypes).catch((error: unknown) => {
      // The refusal of the job itself has been reported.
      if (code === 0 || !(error instanceof CodedError) || error.code !== 'not-found') throw error;
    });
  if (hasSchedules) await restoreSchedules(session, backup, (uid) => source.get(keys.job(uid)), isReplacing);
  return code;
}

async function readRows({ rows }: Backup): Promise<ReadonlyMap<string, StateRow>> {
  const found = new Map<string, StateRow>();
  for await (const batch of rows()) {
    for (const { key, value } of batch) if (NEEDED.test(key)) found.set(key, decodeRow(Buffer.from(value)));
  }
  return found;
}

export function documentOf(source: RowSource, row: JobRow): Document {
  const job = migratedJob(row.job, source.get(keys.meta)?.settings ?? DEFAULT_CLUSTER_SETTINGS);
  return JSON.parse(writeJson(writeJob(jobView(source, { ...row, job }), Date.now()))) as Document;
}

export async function restoreLimits(
  session: Session,
  limits: NonNullable<MetaRow['limits']>,
  isReplacing: boolean,
): Promise<void> {
  if (limits.length === 0) return;
  const { ask, print, isJson } = session;
  const known = new Set(itemsOf(await ask({ operation: 'limits' })).map(({ name }) => name));
  for (const { name, units, rate } of limits) {
    const isKept = known.has(name) && !isReplacing;
    if (!isKept)
      await ask({
        operation: 'limit-set',
        name,
        query: { units: String(units), rate: rate ? writeRate(rate) : 'none' },
      });
    if (!isJson) print(`limit ${name} ${isKept ? 'already exists and was kept' : `has ${units} units`}\n`);
  }
}

/** Must run before jobs are saved: a job that refers to a missing calendar is rejected. */
export async function restoreCalendars(
  { ask, print, isJson }: Session,
  calendars: readonly RecordRow<'calendar'>[],
  isReplacing: boolean,
): Promise<void> {
  if (calendars.length === 0) return;
  const known = new Map(itemsOf(await ask({ operation: 'calendars' })).map(({ name, closed }) => [name, closed]));
  for (const { name, value } of calendars) {
    const here = known.get(name);
    if (isDeepStrictEqual(here, value.closed)) continue;
    const isKept = here !== undefined && !isReplacing;
    if (!isKept) await ask({ operation: 'calendar-put', name, body: JSON.stringify({ closed: value.closed }) });
    const now = isKept ? 'already exists and was kept, although the backup has different closed days' : 'is set';
    if (!isJson) print(`calendar ${name} ${now}\n`);
  }
}
