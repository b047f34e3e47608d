/** `carillon restore --jobs-only --schedules`: streams a backup's queue schedules into a running cluster. */

import { BODY_BYTES_MAX, writeJson } from '../../../api/json.ts';
import { writeSchedule } from '../../../api/queue-schedules/schedule-json.ts';
import { SCHEDULES_MAX } from '../../../api/queue-schedules/schemas.ts';
import type { Backup } from '../../../backup/backup-file.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { retrying } from '../../../client/retry.ts';
import type { ItemOf } from '../../../client/typed-call.ts';
import { isMigrated, OLD_DEFAULTS } from '../../../jobs/fields/defaults-field.ts';
import { migratedTiming } from '../../../jobs/migration.ts';
import { hasDayCycle } from '../../../jobs/schedule/schedule.ts';
import { escaped } from '../../../scheduler/state/model/key-parts.ts';
import { decodeRow } from '../../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import { kindOfKey } from '../../../scheduler/state/model/row-kinds.ts';
import type { JobRow } from '../../../scheduler/state/model/rows.ts';
import type { ScheduleRow } from '../../../scheduler/state/model/schedule-rows.ts';
import { everyItem } from '../common/pages.ts';
import type { Session } from '../common/session.ts';
import { firstTime } from './first-time.ts';

/** Leaves room for the schedule that exceeds it. */
const BATCH_BYTES = BODY_BYTES_MAX / 4;
/** After this many invalid schedules, the rest of their queue is skipped, since finding each one takes several requests. */
const INVALID_MAX = 20;
const PROGRESS_EVERY = 50_000;

/** `queueOf` selects the queues. A refusal does not keep other queues from being restored, and throws at the end. */
export async function restoreSchedules(
  given: Session,
  backup: Backup,
  queueOf: (uid: string) => JobRow | undefined,
  isReplacing: boolean,
): Promise<void> {
  const session = { ...given, ask: retrying(given.ask, given.retryPolicy) };
  const counts: Counts = { read: 0, restored: 0, kept: 0 };
  let past = 0;
  let current: QueueRestore | undefined;
  for await (const rows of backup.rows())
    for (const { key, value } of rows) {
      if (kindOfKey(key) !== 'schedule') continue;
      const queue = queueOf(keys.uidAtEnd(key.split('/', 2).join('/')));
      // The schedules of a deleted queue are purged gradually.
      if (queue === undefined) continue;
      const row = decodeRow<ScheduleRow>(Buffer.from(value));
      if (hasPassed(row)) {
        past += 1;
        if (row.nextMs !== null)
          session.warn(
            `queue ${queue.job.name}: schedule ${JSON.stringify(row.key)} (${row.timing.schedule}) had not run at the time of the backup: enqueue its run unless it has run since`,
          );
        continue;
      }
      if (current?.queue !== queue) {
        await current?.flush();
        current = new QueueRestore(session, queue, counts, isReplacing);
      }
      await current.add(row);
      if (++counts.read % PROGRESS_EVERY === 0) session.note(`${counts.read} schedules so far`);
    }
  await current?.flush();
  if (past > 0) session.warn(`omitted ${pluralize(past, '@at schedule')} whose time has passed`);
  const { read, restored, kept } = counts;
  const summary = `restored ${pluralize(restored, 'queue schedule')}${kept === 0 ? '' : `, and kept ${kept} that already existed`}`;
  if (session.isJson) session.note(summary);
  else session.print(`${summary}\n`);
  if (restored + kept < read)
    throw new CodedError('invalid', `${pluralize(read - restored - kept, 'queue schedule')} could not be restored`);
}

/** Saving a recent `@at` time would run it at once, although it may have run already. */
function hasPassed({ timing, nextMs }: ScheduleRow): boolean {
  return /@at\s/i.test(timing.schedule) && (nextMs ?? 0) <= Date.now();
}

type Counts = Record<'read' | 'restored' | 'kept', number>;

class QueueRestore {
  readonly queue: JobRow;
  readonly #session: Session;
  readonly #counts: Counts;
  /** The cluster lists schedules in the backup's order, so one pass over both finds the existing ones. */
  #existing: AsyncGenerator<ItemOf<'queue-schedules'>> | undefined;
  /** Its next schedule, which has been read ahead. */
  #next: ItemOf<'queue-schedules'> | undefined;
  /** The types that have the latest key. Their order may differ from the backup's. */
  #found = { key: '', types: new Set<string | undefined>() };
  #batch: { readonly key: string; readonly type: string | undefined; readonly json: string }[] = [];
  #bytes = 0;
  #invalid = 0;
  #isRefused = false;
  #keepsNext = false;

  constructor(session: Session, queue: JobRow, counts: Counts, isReplacing: boolean) {
    this.queue = queue;
    this.#session = session;
    this.#counts = counts;
    const query = { limit: String(SCHEDULES_MAX), consistent: 'true' };
    if (!isReplacing)
      this.#existing = everyItem(session, { operation: 'queue-schedules', name: queue.job.name, query });
  }

  async add(row: ScheduleRow): Promise<void> {
    if (this.#isRefused) return;
    const first = firstTime(row.timing.schedule, row.anchorMs);
    this.#keepsNext ||= first !== undefined || hasDayCycle(row.timing.schedule);
    const { job } = this.queue;
    const timing = isMigrated(job) ? row.timing : migratedTiming(row, this.queue, job.defaults === OLD_DEFAULTS);
    const json = writeJson({ ...(writeSchedule({ ...row, timing }, job) as object), ...first });
    this.#bytes += Buffer.byteLength(json);
    if (this.#batch.push({ key: row.key, type: row.terms?.type, json }) === SCHEDULES_MAX || this.#bytes >= BATCH_BYTES)
      await this.flush();
  }

  async flush(): Promise<void> {
    const missing: string[] = [];
    this.#bytes = 0;
    try {
      for (const { key, type, json } of this.#batch.splice(0))
        if (await this.#exists(key, type)) this.#counts.kept += 1;
        else missing.push(json);
      if (missing.length > 0) await this.#save(missing);
    } catch (error) {
      if (!(error instanceof CodedError) || !['invalid', 'not-found', 'conflict', 'forbidden'].includes(error.code))
        throw error;
      this.#isRefused = true;
      this.#session.warn(`skipping the remaining schedules of queue ${this.queue.job.name}: ${error.message}`);
    }
  }

  async #exists(key: string, type: string | undefined): Promise<boolean> {
    if (this.#found.key !== key) this.#found = { key, types: new Set() };
    while (this.#existing !== undefined) {
      const next: ItemOf<'queue-schedules'> | undefined = this.#next ?? (await this.#existing.next()).value;
      this.#next = next !== undefined && escaped(next.key) > escaped(key) ? next : undefined;
      if (this.#next !== undefined) break;
      if (next === undefined) this.#existing = undefined;
      else if (next.key === key) this.#found.types.add(next.type);
    }
    return this.#found.types.has(type);
  }

  /** One invalid schedule fails its whole request, so the halves are then sent separately. */
  async #save(schedules: readonly string[]): Promise<void> {
    const { name } = this.queue.job;
    try {
      const body = `{${this.#keepsNext ? '"keep_next":true,' : ''}"schedules":[${schedules.join()}]}`;
      await this.#session.ask({ operation: 'queue-schedule', name, body });
      this.#counts.restored += schedules.length;
    } catch (error) {
      if (!(error instanceof CodedError) || error.code !== 'invalid' || this.#invalid === INVALID_MAX) throw error;
      if (schedules.length === 1) {
        this.#invalid += 1;
        return this.#session.warn(`queue ${name}: ${error.message}`);
      }
      await this.#save(schedules.slice(0, schedules.length >> 1));
      await this.#save(schedules.slice(schedules.length >> 1));
    }
  }
}
