/** Saves jobs in batches for `carillon job put` and `restore --jobs-only`, and reports each job's outcome. */

import type { Job, PutOutcome } from '../../../api/job-schemas.ts';
import { unknownFieldsError } from '../../../api/jobs/unknown-fields.ts';
import { JOBS_PER_ENTRY_MAX, LIST_JOBS_MAX } from '../../../api/json.ts';
import { aboutJob, CodedError, jobSubject } from '../../../base/errors.ts';
import { failureOf, isRequestError, type Problem } from '../../../client/client.ts';
import { describeDependencies } from '../../../jobs/dependencies.ts';
import { DOCUMENT_FIELDS } from '../../../jobs/job-fields.ts';
import { DEFAULT_RETRY, retryPolicy } from '../../../jobs/runs/retry.ts';
import { relativeTime } from '../common/output.ts';
import { pausedSuffix } from '../common/pause-text.ts';
import { answerOf, cellText, type Document, definedFields, itemsOf, type Session } from '../common/session.ts';
import { putPaused, withSharedPauses } from './carry-over-pauses.ts';
import {
  conflictError,
  LOOKUPS_MAX,
  matchesStored,
  type StoredJobs,
  storedJob,
  storedJobs,
  versionOf,
  withVersions,
} from './stored-jobs.ts';

/** Size limit for a batch. Servers accept a third more, which leaves room for the fields that they add to each job. */
const BYTES_PER_CALL = 384 * 1024;

export interface PutOptions {
  readonly runOnCreate: boolean;
  readonly keepsNext?: boolean;
  /** The `stream_position` of restored jobs, by name. */
  readonly positions?: ReadonlyMap<unknown, string>;
  /** The input is piped, for example from `carillon job get`, and must not overwrite concurrent changes. */
  readonly isPiped: boolean;
}

/** Stores jobs. If one is rejected, the rest of the list is still stored, except for jobs that depend on it. */
export async function putJobs(
  session: Session,
  documents: readonly Document[],
  { runOnCreate, keepsNext, positions = new Map(), isPiped }: PutOptions,
): Promise<number> {
  const isRead = isPiped && documents.length > 1 && documents.some((document) => 'modified_index' in document);
  const context: PutContext = {
    query: { ...(runOnCreate && { runoncreate: 'true' }), ...(keepsNext && { keep_next: 'true' }) },
    isPiped,
    isLong: documents.length > LOOKUPS_MAX,
    ...(isRead ? { stored: await storedJobs(session, documents) } : {}),
    paused: await withSharedPauses(session, documents),
    positions,
  };
  const alone = new Set([...context.paused, ...documents.filter(({ name }) => positions.has(name))]);
  let stored = 0;
  let refused = 0;
  try {
    // Each batch fits in one Raft log entry and so is atomic. An error can then say exactly which jobs were stored.
    for (const batch of batchesOf(documents, alone, JOBS_PER_ENTRY_MAX)) {
      for (const outcome of await putKnown(session, batch, context)) {
        if (outcome instanceof CodedError) {
          if (documents.length === 1 || !isRequestError(outcome)) throw outcome;
          refused += 1;
          session.fail(aboutJob(cellText(documents[stored + refused - 1]?.['name']), outcome));
        } else {
          stored += 1;
          reportStored(session, outcome);
        }
      }
    }
  } catch (error) {
    if (documents.length === 1 || !(error instanceof CodedError)) throw error;
    const next = subjectOf(documents[stored + refused]);
    const left = `${count(documents.length - stored - refused)} left, from ${next} on: put the list again`;
    throw new CodedError(error.code, `${error.message}\n${summaryText(stored, refused)}, ${left}`, { cause: error });
  }
  if (refused > 0) throw new CodedError('invalid', summaryText(stored, refused));
  return 0;
}

/** Splits documents into batches within the server's limits. Each document in `alone` gets its own batch. */
export function* batchesOf(
  documents: readonly Document[],
  alone: ReadonlySet<Document> = new Set(),
  jobsMax = LIST_JOBS_MAX,
): Iterable<readonly Document[]> {
  let batch: Document[] = [];
  let bytes = 0;
  for (const document of documents) {
    const ownBytes = Buffer.byteLength(JSON.stringify(document));
    const isFull = batch.length === jobsMax || bytes + ownBytes > BYTES_PER_CALL;
    if (batch.length > 0 && (isFull || alone.has(document) || alone.has(batch[0] as Document))) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(document);
    bytes += ownBytes;
  }
  if (batch.length > 0) yield batch;
}

interface Stored {
  /** Not needed with `--json`. */
  readonly job: Job | undefined;
  readonly text: string;
  readonly isReplaced: boolean;
  /** Unset for single requests, whose warnings the session has already printed. */
  readonly warnings?: string;
  /** Settings that the previous version had and this one lacks. */
  readonly lost?: readonly string[];
}

interface PutContext {
  readonly query?: Readonly<Record<string, string>>;
  readonly isPiped: boolean;
  readonly isLong: boolean;
  readonly paused: ReadonlySet<Document>;
  readonly positions: ReadonlyMap<unknown, string>;
  /** The cluster's current jobs. Set only if the piped documents carry a version (`modified_index`) to check. */
  readonly stored?: StoredJobs;
}

/** Like `putBatch`, but rejects jobs with unknown fields, which a server of 0.17 would drop. */
async function putKnown(
  session: Session,
  batch: readonly Document[],
  context: PutContext,
): Promise<readonly (Stored | CodedError)[]> {
  const errors = batch.map((document) => unknownFieldsError(document, jobSubject(cellText(document['name']))));
  const known = batch.filter((_document, place) => errors[place] === undefined);
  const outcomes = known.length === 0 ? [] : [...(await putBatch(session, known, context))];
  return errors.map((error) => error ?? (outcomes.shift() as Stored | CodedError));
}

/** Returns one outcome per job. Throws errors that are not specific to a job. */
async function putBatch(
  session: Session,
  batch: readonly Document[],
  context: PutContext,
): Promise<readonly (Stored | CodedError)[]> {
  const before = await jobsBefore(session, batch, context);
  const [first = {}] = batch;
  const outcomes =
    batch.length === 1 ? [await putSingle(session, first, context)] : await putTogether(session, batch, context);
  return outcomes.map((outcome, place) => {
    const [was, wanted] = [before[place], batch[place]];
    if (outcome instanceof CodedError || was === undefined || wanted === undefined) return outcome;
    return { ...outcome, lost: lostSettings({ before: was, wanted, after: outcome.job ?? {} }) };
  });
}

async function jobsBefore(
  session: Session,
  batch: readonly Document[],
  { isPiped, isLong }: PutContext,
): Promise<readonly (Document | undefined)[]> {
  // The old jobs are needed only to warn about dropped settings. Skip that for JSON output and long lists.
  if (session.isJson || isLong) return [];
  return Promise.all(
    batch.map(async (document) => {
      // A setting missing from edited `job get` output was removed on purpose.
      if (isPiped && document['modified_index'] !== undefined) return undefined;
      // If the lookup fails, the save will report the problem.
      return storedJob(session, document).catch(() => undefined);
    }),
  );
}

async function putTogether(
  session: Session,
  batch: readonly Document[],
  context: PutContext,
): Promise<readonly (Stored | CodedError)[]> {
  const { query = {}, stored } = context;
  const versioned = stored && withVersions(batch, stored);
  const call =
    versioned === undefined ? ({ operation: 'put-list', query } as const) : ({ operation: 'apply' } as const);
  // No batch operation supports both version checks and --run-on-create.
  const isOneByOne = versioned !== undefined && Object.keys(query).length > 0;
  const reply = isOneByOne ? undefined : await session.ask({ ...call, body: JSON.stringify(versioned ?? batch) });
  const outcomes: (Stored | CodedError)[] = [];
  for (const [place, item] of (reply === undefined ? [] : itemsOf(reply)).entries()) {
    const outcome = readItem(item, session.where);
    outcomes.push(
      outcome instanceof CodedError ? await resolveConflict(session, batch[place] ?? {}, outcome) : outcome,
    );
  }
  if (reply === undefined) for (const document of batch) outcomes.push(await putSingle(session, document, context));
  return outcomes;
}

/** Treats a version conflict as success if the stored job already matches the document. */
async function resolveConflict(session: Session, document: Document, error: CodedError): Promise<Stored | CodedError> {
  if (error.code !== 'changed') return error;
  const stored = (await matchesStored(session, document)) ? await storedJob(session, document) : undefined;
  if (stored === undefined) return conflictError(error, document, session.where);
  return { job: stored, text: JSON.stringify(stored), isReplaced: true };
}

async function putSingle(session: Session, document: Document, context: PutContext): Promise<Stored | CodedError> {
  const { query = {}, isPiped, paused, positions } = context;
  const position = definedFields({ stream_position: positions.get(document['name']) });
  const isRead = isPiped && document['modified_index'] !== undefined;
  const stored = isRead || paused.has(document) ? await storedJob(session, document) : undefined;
  const ifMatch = isRead ? versionOf(document, stored) : undefined;
  const put = async (wanted: Document): Promise<Stored | CodedError> => {
    const call = { operation: 'put', body: JSON.stringify(wanted), ifMatch } as const;
    try {
      // `putPaused` first saves a disabled copy of the job. Do not apply --run-on-create to that copy.
      const reply = await session.ask(
        { ...call, query: { ...position, ...(wanted === document && query) } },
        subjectOf(document),
      );
      const isReplaced = reply.header('Carillon-Replaced') === 'true';
      return { job: session.isJson ? undefined : answerOf(reply), text: reply.text, isReplaced };
    } catch (error) {
      if (!(error instanceof CodedError && isRequestError(error))) throw error;
      return resolveConflict(session, document, error);
    }
  };
  return paused.has(document) && stored === undefined ? putPaused(session, document, put) : put(document);
}

function readItem({ outcome, job, warnings, problem }: PutOutcome, where: string): Stored | CodedError {
  if (outcome === 'refused') return failureOf(problem as Problem, where);
  const stored = { job, text: JSON.stringify(job), isReplaced: outcome !== 'created' };
  return Array.isArray(warnings) ? { ...stored, warnings: warnings.join('; ') } : stored;
}

export function reportStored(
  { isJson, print, warn, where }: Session,
  { job, text, isReplaced, warnings, lost = [] }: Stored,
): void {
  if (warnings !== undefined) warn(`${subjectOf(job)}: ${warnings}`);
  if (isJson || job === undefined) return print(`${text}\n`);
  // Make an accidental overwrite visible.
  const place = isReplaced ? ' in place of the one before' : '';
  print(`job ${cellText(job.name)} is stored${place}, ${pausedSuffix(job) || nextText(job, where)}\n`);
  if (lost.length > 0) warn(`${subjectOf(job)}: the job lost: ${lost.join(', ')}`);
}

function subjectOf(document: Document | undefined): string {
  return `job ${cellText(document?.['name'])}`;
}

function nextText(job: Job, where: string): string {
  if (job.disabled === true) return 'disabled';
  const next = relativeTime(job.next, Date.now(), job.zone);
  if (next !== '-') return `next ${next}`;
  const parents = describeDependencies(job);
  if (parents !== '') return `runs ${parents}`;
  if (job.nats_stream)
    return `runs for messages of stream ${cellText(job.nats_stream)}; if none start: carillon job why ${cellText(job.name)}${where}`;
  const hook = typeof job.webhook === 'string' ? `; its webhook is POST ${job.webhook}` : '';
  return `with no scheduled time${hook}; to run it: carillon job run ${cellText(job.name)}${where}`;
}

function summaryText(stored: number, refused: number): string {
  return `${stored} ${stored === 1 ? 'job is' : 'jobs are'} stored, ${count(refused)} refused`;
}

function count(jobs: number): string {
  return `${jobs} ${jobs === 1 ? 'is' : 'are'}`;
}

export interface Replacement {
  readonly before: Document;
  /** The submitted document. A setting that it contains is never reported as lost. */
  readonly wanted: Document;
  readonly after: Document;
}

/** Lists what `job put` dropped, such as `retries 3`: users often do not expect it to replace the whole job. */
export function lostSettings({ before, wanted, after }: Replacement): readonly string[] {
  return DOCUMENT_FIELDS.flatMap(({ json, kind, standard }) => {
    const normal = standard === null ? null : kind.write(standard);
    const isSet = (value: unknown) => !isBlank(value) && value !== normal;
    if (REPLACED.has(json) || wanted[json] !== undefined || !isSet(before[json]) || isSet(after[json])) return [];
    return [`${json} ${shown(json, before[json])}`];
  });
}

/** Fields never reported as lost, because changing them is the usual purpose of `job put`. */
const REPLACED: ReadonlySet<string> = new Set(['command', 'executor', 'executor_config', 'schedule']);

/** Show only the names in this field: the values may be secrets. */
const SECRET = 'env';

/** Servers return every `retry` option; show only those that differ from the default. */
const DEFAULT_RETRY_FIELDS = retryPolicy.write(DEFAULT_RETRY) as Readonly<Record<string, unknown>>;

function shown(field: string, value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  if (Array.isArray(value)) return value.join(' and ');
  const texts = Object.entries(value)
    .filter(([name, own]) => field !== 'retry' || textOf(own) !== textOf(DEFAULT_RETRY_FIELDS[name]))
    .map(([name, own]) => (field === SECRET ? name : `${name}=${textOf(own)}`));
  return texts.join(' ');
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function isBlank(value: unknown): boolean {
  if (value === undefined || value === null || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
