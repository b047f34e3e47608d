/** Handlers that read, delete, enable, pause and acknowledge jobs. */
import { nearestName } from '../base/nearest-name.ts';
import { isJsonMap } from '../jobs/field-kinds.ts';
import { isOver, readUntil, UNTIL } from '../jobs/pause.ts';
import type { Expecting, PauseChange } from '../scheduler/state/intent.ts';
import type { JobView } from '../scheduler/state/views.ts';
import {
  type Answer,
  type ApiContext,
  type Call,
  clockIn,
  clockOf,
  indexHeader,
  pageHeaders,
  withWarnings,
} from './call.ts';
import { jsonOf } from './ignored-input.ts';
import { isPlainJob, jobAnswer, jobPath, writeBriefJob, writeJob, writePause, zoneWarning } from './job-json.ts';
import { OPERATIONS, QUERY_EVERYWHERE } from './operation-table.ts';
import { readExpected, withStoredJob } from './preconditions.ts';
import { unknownJob } from './problem.ts';
import { fault, readFields, readFiresQuery, readJobsQuery, readMetadata, readToCome } from './query.ts';
import { done, submit } from './submit.ts';
import { writeFire } from './views-json.ts';

export const WRITES = {
  get: getJob,
  list: listJobs,
  fires: listFires,
  delete: deleteJob,
  toggle: toggleJob,
  enable: (context: ApiContext, call: Call) => setDisabled(context, call, false),
  disable: (context: ApiContext, call: Call) => setDisabled(context, call, true),
  pause: pauseJobs,
  resume: (context: ApiContext, call: Call) => setPause(context, call, { of: readPauseQuery(call).of, pause: null }),
  take: takeJob,
  unquarantine: unquarantineJob,
};

function deleteJob(context: ApiContext, call: Call): Promise<Answer> {
  const { name } = call;
  return withStoredJob(context, name, async () => {
    const expected = await readExpected(context, call, name);
    const intent = { type: 'delete-job', name, ...expected } as const;
    const { job } = done(await submit(context, call, intent, { body: bodyOf(expected) }), 'job');
    return { status: 200, headers: {}, body: writeJob(job, context.clock.now()), isPlain: isPlainJob(job) };
  });
}

function toggleJob(context: ApiContext, call: Call, disabled?: boolean): Promise<Answer> {
  const { name } = call;
  return withStoredJob(context, name, async () => {
    const expected = await readExpected(context, call, name);
    const intent = { type: 'toggle-job', name, ...(disabled === undefined ? {} : { disabled }), ...expected } as const;
    const result = await submit(context, call, intent, { body: bodyOf(expected) });
    return changed(context, call, done(result, 'job').job);
  });
}

/** The input of the body hash. Without an expected version it stays empty, as in older builds. */
function bodyOf({ expectedIndex }: Expecting): string {
  return expectedIndex === undefined ? '' : `of ${expectedIndex}`;
}

/** Idempotent: a job already in the requested state is left unchanged. */
async function setDisabled(context: ApiContext, call: Call, disabled: boolean): Promise<Answer> {
  const { backend } = context;
  // An older leader would toggle the job regardless of its state.
  await backend.catchUp();
  const found = await backend.job(call.name);
  const isSo = found?.job.job.disabled === disabled && call.ifMatch === undefined;
  return isSo ? changed(context, call, found.job) : toggleJob(context, call, disabled);
}

function changed(context: ApiContext, call: Call, job: JobView): Answer {
  const headers = { Location: jobPath(call.name), ...zoneWarning(context, [job]) };
  return jobAnswer(job, writeJob(job, context.clock.now()), headers);
}

async function pauseJobs(context: ApiContext, call: Call): Promise<Answer> {
  mustReadEnd(call);
  const { of, reason, until } = readPauseQuery(call);
  const untilMs = until === '' ? null : readToCome('until', until, await clockOf(context, call.name));
  const answer = await setPause(context, call, { of, pause: { untilMs, reason } });
  const isShared = of.type !== 'job' && untilMs !== null;
  return withWarnings(answer, isShared ? await otherZones(context, call.query, until) : []);
}

/** Only this many jobs are checked for a different time zone. */
const ZONES_OF_MAX = 500;

/** Warns if `until` would be a different instant in the time zone of one of the paused jobs. */
async function otherZones(context: ApiContext, query: Call['query'], until: string): Promise<readonly string[]> {
  const { nowMs, zone: taken } = clockIn(context);
  const { filter } = readJobsQuery(query, nowMs);
  const { items } = await context.backend.jobs({ ...filter, end: ZONES_OF_MAX });
  // Parse again, so that all zones are compared at the same `nowMs`.
  const untilMs = readUntil(until, nowMs, taken);
  const zones = [...new Set(items.map(({ zone }) => zone))];
  const other = zones.find((zone) => readUntil(until, nowMs, clockIn(context, zone).zone) !== untilMs);
  if (other === undefined) return [];
  return [`until ${until} is read in ${taken.zone}, the zone of the cluster; some of these jobs have ${other}`];
}

const TAKEN_MS_MAX = 7 * 86_400_000;

async function takeJob(context: ApiContext, call: Call): Promise<Answer> {
  const { until = '8h', release } = readFields(OPERATIONS.take.query, call.query);
  const clock = await clockOf(context, call.name);
  const untilMs = release === 'true' ? null : readToCome('until', until, clock);
  if ((untilMs ?? 0) > clock.nowMs + TAKEN_MS_MAX)
    throw fault('until', until, `${UNTIL}, at most a week ahead`, 'is not allowed');
  // Hash the query, since a relative `until` resolves differently on a retry.
  const intent = { type: 'take-job', name: call.name, untilMs } as const;
  const { job } = done(await submit(context, call, intent, { body: JSON.stringify(call.query) }), 'job');
  return changed(context, call, job);
}

async function unquarantineJob(context: ApiContext, call: Call): Promise<Answer> {
  const { job } = done(await submit(context, call, { type: 'unquarantine-job', name: call.name }), 'job');
  return changed(context, call, job);
}

async function setPause(context: ApiContext, call: Call, change: PauseChange): Promise<Answer> {
  const result = await submit(context, call, { type: 'set-pause', ...change }, { body: JSON.stringify(call.query) });
  if (result.type === 'job') return changed(context, call, result.job);
  const { pauses } = done(result, 'pauses');
  const nowMs = context.clock.now();
  return { status: 200, headers: {}, body: pauses.filter((pause) => !isOver(pause, nowMs)).map(writePause) };
}

/** Requires exactly one of a job name, a label and `all=true`. */
function readPauseQuery({ name, query }: Pick<Call, 'name' | 'query'>) {
  const { reason = '', until = '', all } = readFields(OPERATIONS.pause.query, query);
  const labels = Object.entries(readMetadata(query));
  const [label] = labels;
  if (Number(name !== '') + labels.length + Number(all === 'true') !== 1)
    throw fault(
      'all',
      query['all'],
      'the name of a job, or one metadata[name]=value, or all=true',
      'specify which jobs this applies to',
    );
  if (reason.length > REASON_MAX) throw fault('reason', reason, `at most ${REASON_MAX} characters`, 'is too long');
  const of: PauseChange['of'] =
    label !== undefined ? { type: 'label', label } : name !== '' ? { type: 'job', name } : { type: 'all' };
  return { of, reason, until };
}

const REASON_MAX = 500;

const KNOWN = Object.keys({ ...OPERATIONS.pause.query, ...QUERY_EVERYWHERE });

/** Rejects a misspelt or misplaced `until`. Ignoring it, as other operations would, makes the pause indefinite. */
function mustReadEnd({ query, body }: Pick<Call, 'query' | 'body'>): void {
  for (const [name, value] of Object.entries(query)) {
    if (KNOWN.includes(name.replace(/\[.*$/s, ''))) continue;
    const nearest = nearestName(name, KNOWN);
    throw fault(
      name,
      value,
      KNOWN.join(', '),
      nearest === undefined ? 'is not a field of a pause' : `did you mean ${nearest}?`,
    );
  }
  // Over NATS, these are the query fields checked above.
  const sent = body.byteLength === 0 ? null : jsonOf({ body });
  for (const [name, value] of isJsonMap(sent) ? Object.entries(sent) : [])
    if (!Object.hasOwn(query, name) && nearestName(name, KNOWN) === 'until')
      throw fault(name, value, `?until= in the address, with ${UNTIL}`, 'is not read in the body');
}

async function getJob(context: ApiContext, call: Call): Promise<Answer> {
  const found = await context.backend.job(call.name);
  if (found === undefined) throw unknownJob(call.name);
  const headers = { ...indexHeader(found.index), ...zoneWarning(context, [found.job]) };
  const write = call.isCommandLine === true ? writeBriefJob : writeJob;
  return jobAnswer(found.job, write(found.job, context.clock.now()), headers);
}

async function listJobs(context: ApiContext, call: Call): Promise<Answer> {
  const { filter, warnings } = readJobsQuery(call.query, context.clock.now());
  const page = await context.backend.jobs(filter);
  const headers = { ...pageHeaders(page), ...zoneWarning(context, page.items) };
  const nowMs = context.clock.now();
  const write = call.isCommandLine === true ? writeBriefJob : writeJob;
  const body = page.items.map((view) => write(view, nowMs));
  return withWarnings({ status: 200, headers, body, isPlain: page.items.every(isPlainJob) }, warnings);
}

async function listFires(context: ApiContext, call: Call): Promise<Answer> {
  const { backend } = context;
  const range = readFiresQuery(call.query, await clockOf(context, call.name));
  const page = await backend.fires(call.name, range);
  if (page === undefined) throw unknownJob(call.name);
  return { status: 200, headers: pageHeaders(page), body: { items: page.items.map(writeFire), next: page.next } };
}
