/** Backups are streamed as they are generated. A restore arrives in idempotent steps that return the progress. */

import { backupName } from '../../backup/backup-store.ts';
import { needsParts, ROW_PARTS_MAX, STEP_BYTES, whyUnrestorable } from '../../backup/restorable.ts';
import { packBackup } from '../../backup/state-items.ts';
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import type { Json } from '../../jobs/job.ts';
import { isJsonMap, type JsonMap } from '../../jobs/values/field-types.ts';
import { KNOWN_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import type { RestoredRow, RestoreStep, RowPart } from '../../scheduler/state/model/meta-fields.ts';
import { isStorageKey } from '../../store/storage.ts';
import { parseBody } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { invalidField, isConsistent, readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, requireFeatureLevel, warningHeader } from '../request.ts';
import { expectResult, submit, writeAuditNote } from '../submit.ts';

export const BACKUP_HANDLERS = { backup: getBackup, 'backup-status': getBackupStatus, restore: applyRestoreStep };

/** The response starts at the first of these limits. */
const HELD_BACK_MS = 1_000;
const HELD_BACK_BYTES = 1024 * 1024;
const STALE_WARNING = 'no leader could confirm that this server is up to date: the backup may lack recent changes';

async function getBackupStatus({ backupStatus, hidesBackupLocation }: ApiContext): Promise<ApiResponse> {
  const status = (await backupStatus?.()) ?? { state: 'off' };
  return { status: 200, headers: {}, body: hidesBackupLocation ? { ...status, location: undefined } : status };
}

async function getBackup(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { jobs_only: jobsOnly, outputs } = readFields(OPERATIONS.backup.query, request.query);
  const { backend, clock } = context;
  const mustBeNewest = isConsistent(request.query);
  // By default, continue without a leader: a cluster that has lost quorum needs a backup most.
  const isNewest = await backend.catchUp().then(
    () => true,
    (error: unknown) => (mustBeNewest ? Promise.reject(error) : false),
  );
  const isAudited =
    isNewest && (await writeAuditNote(context, request, { operation: 'backup', about: '' })) === undefined;
  const warnings = isAudited ? [] : [STALE_WARNING];
  const items = await backend.backup({ isJobsOnly: jobsOnly === 'true', hasOutputs: outputs === 'true' });
  const name = backupName(backend.cluster.facts().cluster, clock.now());
  return {
    status: 200,
    headers: {
      'Content-Type': 'application/gzip',
      'Content-Disposition': `attachment; filename="${name}"`,
      'Cache-Control': 'no-store',
      ...warningHeader(warnings),
    },
    body: null,
    file: reportingFailure(context, packBackup(items)),
  };
}

/** Holds back the start of the file: once the headers are sent, a failure can only abort the connection. */
async function* reportingFailure(
  { clock, log }: ApiContext,
  file: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const untilMs = clock.monotonic() + HELD_BACK_MS;
  const held: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of file) {
      held.push(chunk);
      bytes += chunk.length;
      if (bytes >= HELD_BACK_BYTES || clock.monotonic() >= untilMs) yield* held.splice(0);
    }
    yield* held;
  } catch (error) {
    if (error instanceof CodedError) log.error(`a backup failed: ${error.message}`);
    throw error;
  }
}

async function applyRestoreStep(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const step = readStep(parseBody(request.body));
  // For a level that this build does not know, the state machine's refusal gives the required version.
  if (step.step === 'begin' && step.level <= KNOWN_LEVEL) await requireFeatureLevel(context, 'this backup', step.level);
  const result = await submit(context, request, { type: 'restore', ...step }, { body: sha256Hex(request.body) });
  const { after, rows, isDone } = expectResult(result, 'restore').progress;
  return { status: 200, headers: {}, body: { after, rows, done: isDone } };
}

function readStep(value: Json): RestoreStep {
  const fields: JsonMap = isJsonMap(value) ? value : {};
  const { backup, step, level, version, rows } = fields as Readonly<Record<string, Json | undefined>>;
  if (typeof backup !== 'string' || backup === '' || backup.length > NAME_MAX)
    throw invalidField('backup', backup, `the checksum of the file, at most ${NAME_MAX} characters`, 'is missing');
  if (step === 'end') return { backup, step };
  if (step === 'rows') return { backup, step, rows: readRows(rows) };
  if (step === 'part') return { backup, step, ...readPart(fields) };
  if (step !== 'begin') throw invalidField('step', step, 'begin, rows, part or end', 'is not a restore step');
  if (typeof level !== 'number')
    throw invalidField('level', level, 'the feature level of the backup', 'is not a number');
  const keepsWaiting = fields['keep_waiting'] ?? false;
  if (typeof keepsWaiting !== 'boolean')
    throw invalidField('keep_waiting', keepsWaiting, 'true or false', 'is not a boolean');
  return {
    backup,
    step,
    level,
    ...(keepsWaiting && { keepsWaiting }),
    version: typeof version === 'string' ? version.slice(0, NAME_MAX) : '',
  };
}

const NAME_MAX = 128;

/** A row of an unknown kind would halt every server when applied, so it must never reach the Raft log. */
function readRows(rows: Json | undefined): readonly RestoredRow[] {
  const allowed = 'backup rows, in key order';
  if (!Array.isArray(rows)) throw invalidField('rows', rows, allowed, 'is not a list');
  return rows.map((row, index) => {
    const [key, written = null] = Array.isArray(row) ? row : [];
    const name = typeof key === 'string' ? key : '';
    const sent = { key: name, value: textOf(written) };
    const problem = needsParts(sent) ? 'is too large for one step: send it in parts' : whyUnrestorable(sent);
    if (problem !== undefined) throw invalidField(`rows[${index}]`, name, allowed, problem);
    return [name, written];
  });
}

function readPart({ key, index, count, data }: JsonMap): RowPart {
  const isBelow = (value: Json | undefined, end: number): value is number =>
    typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < end;
  if (typeof key !== 'string' || !isStorageKey(key))
    throw invalidField('key', key, 'printable ASCII', 'is not a row key');
  if (!isBelow(count, ROW_PARTS_MAX + 1) || count === 0)
    throw invalidField('count', count, `1 to ${ROW_PARTS_MAX}`, 'is not a number of parts');
  if (!isBelow(index, count)) throw invalidField('index', index, `0 to ${count - 1}`, 'is not the index of a part');
  if (typeof data !== 'string' || data.length > STEP_BYTES || Buffer.from(data, 'base64').toString('base64') !== data)
    throw invalidField('data', null, `at most ${STEP_BYTES} characters of base64`, 'is not a part of a row');
  return { key, index, count, data };
}

/** Returns an empty string, which is not a row, if the value is nested too deeply to serialise. */
function textOf(written: Json): string {
  try {
    return JSON.stringify(written);
  } catch {
    return '';
  }
}
