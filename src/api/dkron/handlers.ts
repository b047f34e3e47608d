/** Handlers for compatibility with the Dkron scheduler: job import, history deletion, statistics and shutdown. */

import { CodedError, jobSubject, type ValidationError } from '../../base/errors.ts';
import { DAY_MS } from '../../base/time-units.ts';
import { sortParentsFirst } from '../../jobs/dependencies.ts';
import type { Json } from '../../jobs/job.ts';
import { withPreviousMeaning } from '../../jobs/kept-values.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { choice, count, time } from '../../jobs/values/field-types.ts';
import type { WarningReason } from '../../jobs/warning.ts';
import type { ImportedResults } from '../../scheduler/state/model/intent.ts';
import type { Problem } from '../common-schemas.ts';
import { isPlainJob, writeJob } from '../job-json.ts';
import { hasNumberOfTargets } from '../jobs/choose-defaults.ts';
import type { SaveRequest } from '../jobs/mistakes.ts';
import { putList } from '../jobs/put-list.ts';
import { withFieldNames } from '../jobs/unknown-fields.ts';
import { checkJson, parseBody, shorten } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { afterWrite } from '../partial-write.ts';
import { describeFaults, invalid, problem, VALIDATION_ERRORS_MAX } from '../problem.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, clusterNow, warningHeader } from '../request.ts';
import { droppedNote } from '../selection/dropped-note.ts';
import { expectResult, requestIdOf, submit } from '../submit.ts';

export const DKRON_HANDLERS = {
  'restore-jobs': restoreJobs,
  'note-results': importResults,
  'delete-executions': deleteExecutions,
  stats: readStats,
  leave,
};

type Document = Readonly<Record<string, Json>>;

const IMPORT_BATCH_SIZE = 100;

async function restoreJobs(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const file = fileInForm(request.body, 'file');
  if (file === undefined)
    throw new CodedError('invalid', 'the form has no field named file: send it with curl -F file=@jobs.json');
  const jobs = sortParentsFirst(readDocuments(parseBody(file))).map((document) => ({
    document,
    earlier: readImportedResults(document),
  }));
  const requestId = shorten(requestIdOf(context, request), 200);
  const hasTargets = hasNumberOfTargets(context.backend.cluster.facts());
  const results: string[] = [];
  const dropped = new Set<string>();
  let saved = 0;
  try {
    for (let start = 0; start < jobs.length; start += IMPORT_BATCH_SIZE) {
      const some = jobs.slice(start, start + IMPORT_BATCH_SIZE);
      const body = Buffer.from(JSON.stringify(some.map(({ document }) => asRestored(document, hasTargets))));
      const part: SaveRequest = { ...request, requestId: `${requestId} ${start}`, body, isRestore: true };
      const list = await putList(context, part);
      const outcomes = list.body as readonly {
        readonly problem?: Problem;
        readonly warnings?: readonly string[];
        readonly warning_reasons?: readonly (WarningReason | null)[];
      }[];
      for (const { warnings = [], warning_reasons: reasons } of outcomes)
        for (const [index, warning] of warnings.entries())
          if (reasons?.[index] === 'field-not-stored') dropped.add(warning);
      const reasons = outcomes.map(
        ({ problem }) =>
          problem && (problem.subject && problem.errors ? describeFaults(problem.errors) : problem.detail),
      );
      saved += reasons.filter((reason) => reason === undefined).length;
      const earlier = some.flatMap((job, index) =>
        reasons[index] === undefined && hasRun(job.earlier) ? [job.earlier] : [],
      );
      await submitResults(context, { ...request, requestId: `${requestId} ${start} results` }, earlier);
      results.push(...some.map(({ earlier: { name } }, index) => outcomeText(name, reasons[index])));
    }
  } catch (error) {
    throw saved === 0 ? error : afterWrite(error, `${saved} of ${jobs.length} jobs were saved`);
  }
  const headers = warningHeader([...dropped]);
  // Dkron also returns the list encoded as a string.
  return { status: 200, headers, body: JSON.stringify(results) };
}

/** The file may come from Dkron or from any release, so its own `defaults` say nothing that the fields do not. */
function asRestored({ defaults: _defaults, ...document }: Document, hasTargets: boolean): Document {
  return withPreviousMeaning(document, hasTargets);
}

function outcomeText(name: string, reason: string | undefined): string {
  if (reason === undefined) return `success create ${name}`;
  return `fail create ${name}: ${reason}`;
}

function readDocuments(value: Json): readonly Document[] {
  if (!Array.isArray(value))
    throw new CodedError('invalid', 'the file must contain a list of jobs, as returned by GET /v1/jobs');
  return value.map((item, index) => {
    checkJson(item);
    if (item !== null && typeof item === 'object' && !Array.isArray(item)) return withFieldNames(item as Document);
    throw new CodedError('invalid', `item ${index + 1} of the list is not a job`);
  });
}

async function importResults(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const documents = readDocuments(parseBody(request.body));
  const jobs = await submitResults(context, request, documents.map(readImportedResults));
  const nowMs = clusterNow(context);
  const body = jobs.map((result, index) => {
    const name = String(documents[index]?.['name']);
    if (result.type === 'job') return { name, outcome: result.change, job: writeJob(result.job, nowMs) };
    const message = result.type === 'refused' ? result.message : `job '${name}' was modified concurrently`;
    return { name, outcome: 'refused', problem: problem('not-found', message).body };
  });
  return { status: 200, headers: {}, body };
}

async function submitResults(context: ApiContext, request: ApiRequest, results: readonly ImportedResults[]) {
  if (results.length === 0) return [];
  const intent = { type: 'note-results', results } as const;
  return expectResult(await submit(context, request, intent, { body: JSON.stringify(results) }), 'jobs').jobs;
}

const COUNT = count(0, Number.MAX_SAFE_INTEGER);
const STATUS = choice('success', 'failed', 'partially_failed', '');

function readImportedResults(document: Document): ImportedResults {
  const faults: ValidationError[] = [];
  const read = <Value>(
    kind: { read(value: Json, field: string, faults: ValidationError[]): Value | undefined },
    field: string,
  ) =>
    document[field] === undefined || document[field] === null ? undefined : kind.read(document[field], field, faults);
  const results = {
    name: String(document['name']),
    successCount: read(COUNT, 'success_count') ?? 0,
    errorCount: read(COUNT, 'error_count') ?? 0,
    lastSuccessMs: read(time, 'last_success') ?? null,
    lastErrorMs: read(time, 'last_error') ?? null,
    status: read(STATUS, 'status') ?? '',
  };
  if (faults.length > 0) throw invalid(jobSubject(results.name), faults.slice(0, VALIDATION_ERRORS_MAX));
  return results;
}

function hasRun({ successCount, errorCount, status }: ImportedResults): boolean {
  return successCount > 0 || errorCount > 0 || status !== '';
}

async function deleteExecutions(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { job } = expectResult(await submit(context, request, { type: 'forget-runs', name: request.name }), 'job');
  return { status: 200, headers: {}, body: writeJob(job, clusterNow(context)), isPlain: isPlainJob(job) };
}

async function readStats(context: ApiContext, { query }: ApiRequest): Promise<ApiResponse> {
  const { backend, clock } = context;
  const { days = 30 } = readFields(OPERATIONS.stats.query, query);
  const fromMs = (Math.floor(clock.now() / DAY_MS) - days + 1) * DAY_MS;
  const counts = await backend.fires.ended({ fromMs, stepMs: DAY_MS, steps: days });
  const stats = counts.map(({ succeeded, failed }, day) => ({
    date: writeInstant(fromMs + day * DAY_MS).slice(0, 10),
    success_count: succeeded,
    failed_count: failed,
  }));
  const { warnings } = await droppedNote(context, { sinceMs: fromMs });
  return { status: 200, headers: warningHeader(warnings), body: { stats } };
}

async function leave(context: ApiContext): Promise<ApiResponse> {
  context.leave();
  return { status: 200, headers: {}, body: { leaving: true } };
}

/**
 * Extracts a field from a multipart form. Returns undefined if the field is missing, or the whole body if it is not a
 * form. The boundary is read from the first line, so the content type is not needed.
 */
export function fileInForm(body: Uint8Array, field: string): Uint8Array | undefined {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  const boundary = /^--[^\r\n]{1,70}(?=\r\n)/.exec(bytes.toString('latin1', 0, 80))?.[0];
  if (boundary === undefined) return body;
  const end = `\r\n${boundary}`;
  for (let start = boundary.length + 2; start < bytes.length;) {
    const head = bytes.indexOf('\r\n\r\n', start);
    const next = bytes.indexOf(end, head);
    if (head < 0 || next < 0) return undefined;
    const [, name] =
      /^content-disposition:[^\r\n]*;\s*name="?([^"\r\n;]*)"?/im.exec(bytes.toString('utf8', start, head)) ?? [];
    if (name === field) return bytes.subarray(head + 4, next);
    start = next + end.length + 2;
  }
  return undefined;
}
