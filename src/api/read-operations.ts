/** Handlers that read jobs, runs, executions, members and health. */
import { counted } from '../base/counted.ts';
import { CodedError } from '../base/errors.ts';
import { tellingAttempt } from '../jobs/outcome-words.ts';
import { oldZoneWarning } from '../jobs/zone-names.ts';
import type { FinishedRun } from '../scheduler/state/intent.ts';
import type { ExecutionView, JobView } from '../scheduler/state/views.ts';
import { whyNoLeader } from './backend/disk-facts.ts';
import { LIST_MAX } from './backend/list-executions.ts';
import { type Answer, type ApiContext, type Call, clockOf, warningHeader, withWarnings } from './call.ts';
import { checkText, warningsOf } from './health-checks.ts';
import { isPlainJob, jobAnswer, writeBriefJob, writeJob } from './job-json.ts';
import { type JsonOut, shorten } from './json-text.ts';
import { problem } from './problem.ts';
import { readExecutionsQuery, readFiresQuery, readJobsQuery } from './query.ts';
import { ARRIVAL_MS, readOpenOutputs, readOutputs } from './read-output.ts';
import { RunWords } from './run-words.ts';
import { readRunsQuery, readRunWait, writeRunPlace } from './runs-query.ts';
import {
  writeExecution,
  writeFire,
  writeGiven,
  writeInstantOrNull,
  writeLeader,
  writeListedRun,
  writeMember,
  writeRun,
} from './views-json.ts';

export const READS = {
  get: getJob,
  list: listJobs,
  'run-get': getRun,
  runs: listRuns,
  'run-list': listAllRuns,
  executions: listExecutions,
  execution: getExecution,
  fires: listFires,
  busy: listBusy,
  members: listMembers,
  leader: getLeader,
  isleader: getIsLeader,
  health: getHealth,
};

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

/** With `wait`, first waits for the run to finish. */
async function getRun(context: ApiContext, call: Call): Promise<Answer> {
  const { backend } = context;
  const waitMs = readRunWait(call.query);
  const ended = waitMs === null ? undefined : await whileWaiting(context, () => backend.untilEnded(call.id, waitMs));
  const found = ended ?? (await backend.run(call.id));
  if (found === undefined || (call.name !== '' && found.run.job !== call.name)) {
    const whose = call.name === '' ? 'there is' : `job ${shown(call.name)} has`;
    throw new CodedError('not-found', `${whose} no run ${shown(call.id)}`);
  }
  const executions = await writeExecutions(context, found.executions, null, ended && ARRIVAL_MS);
  const next_try_at = writeInstantOrNull(found.nextTryMs ?? null);
  const telling = tellingAttempt(found.executions, ({ state }) => state);
  const why = await new RunWords(context).why({ run: found.run, telling });
  return {
    status: 200,
    headers: indexHeader(found.index),
    body: {
      ...writeRun(found.run),
      ...(why === '' ? {} : { why }),
      ...writeGiven(found.run),
      next_try_at,
      executions,
    },
  };
}

/** Runs `wait`, enforcing the limit on waiting requests across all transports. */
export async function whileWaiting<Value>(context: ApiContext, wait: () => Promise<Value>): Promise<Value> {
  const { waiting, unlessRevoked } = context;
  if (waiting.count >= waiting.countMax) {
    const advice = 'ask without waiting, or try again';
    throw new CodedError('overloaded', `${waiting.countMax} calls wait for runs already: ${advice}`);
  }
  waiting.count += 1;
  // A wait abandoned by a token revocation still counts until it ends.
  const waited = wait().finally(() => {
    waiting.count -= 1;
  });
  return unlessRevoked?.(waited) ?? waited;
}

async function listAllRuns(context: ApiContext, call: Call): Promise<Answer> {
  const filter = readRunsQuery(call.query, await clockOf(context, call.query['job']));
  const page = await context.backend.allRuns(filter);
  if (page === undefined) throw unknownJob(filter.job ?? '');
  const next = page.next === null ? null : writeRunPlace(page.next);
  const warnings =
    page.isCut === true
      ? [`the list ends after ${counted(page.items.length, 'job')}: there may be more with such runs`]
      : [];
  const headers = { ...indexHeader(page.index), ...warningHeader(warnings) };
  const words = new RunWords(context);
  const items = await Promise.all(page.items.map(async (item) => writeListedRun(item, await words.why(item))));
  return { status: 200, headers, body: { items, next } };
}

async function listRuns(context: ApiContext, call: Call): Promise<Answer> {
  const { start, end } = readExecutionsQuery({ _start: call.query['_start'], _end: call.query['_end'] });
  const page = await context.backend.runs(call.name);
  if (page === undefined) throw unknownJob(call.name);
  const headers = { ...pageHeaders(page), ...cutWarning(page, 'runs') };
  return { status: 200, headers, body: page.items.slice(start, end ?? undefined).map(writeRun) };
}

async function listExecutions(context: ApiContext, call: Call): Promise<Answer> {
  const { outputBytesMax, ...order } = readExecutionsQuery(call.query);
  const page = await context.backend.executions(call.name, order);
  if (page === undefined) throw unknownJob(call.name);
  const outputs = await readOutputs(context, page.items, outputBytesMax);
  const body = outputs.map(({ view, output }) => writeExecution(view, output, 'listed'));
  const headers = { ...pageHeaders(page), ...cutWarning(page, 'executions') };
  return { status: 200, headers, body };
}

async function getExecution(context: ApiContext, call: Call): Promise<Answer> {
  const { outputBytesMax } = readExecutionsQuery(call.query);
  const found = await context.backend.execution(call.name, call.id);
  if (found === undefined)
    throw new CodedError('not-found', `job ${shown(call.name)} has no execution ${shown(call.id)}`);
  const [body = null] = await writeExecutions(context, [found], outputBytesMax);
  return { status: 200, headers: indexHeader(found.index), body };
}

async function listFires(context: ApiContext, call: Call): Promise<Answer> {
  const { backend } = context;
  const range = readFiresQuery(call.query, await clockOf(context, call.name));
  const page = await backend.fires(call.name, range);
  if (page === undefined) throw unknownJob(call.name);
  return { status: 200, headers: pageHeaders(page), body: { items: page.items.map(writeFire), next: page.next } };
}

async function listBusy(context: ApiContext, _call: Call): Promise<Answer> {
  const page = await context.backend.busy();
  const outputs = await readOpenOutputs(context, page.items);
  const body = outputs.map(({ view, output }) => writeExecution(view, output));
  return { status: 200, headers: pageHeaders(page), body };
}

async function listMembers(context: ApiContext, _call: Call): Promise<Answer> {
  const page = await context.backend.members();
  return { status: 200, headers: pageHeaders(page), body: page.items.map(writeMember) };
}

async function getLeader(context: ApiContext, _call: Call): Promise<Answer> {
  const page = await context.backend.members();
  const leader = page.items.find((view) => view.isLeader);
  if (leader === undefined) {
    const { checks } = await context.backend.health();
    return problem('no-leader', whyNoLeader(checks) ?? 'no server leads now: an election takes about a second');
  }
  return { status: 200, headers: indexHeader(page.index), body: writeLeader(leader) };
}

async function getIsLeader(context: ApiContext, _call: Call): Promise<Answer> {
  const { isLeader } = await context.backend.health();
  const body = isLeader ? 'I am a leader' : 'I am a follower';
  return { status: isLeader ? 200 : 404, headers: {}, body };
}

async function getHealth(context: ApiContext, _call: Call): Promise<Answer> {
  const health = await context.backend.health();
  const issues = health.checks.filter((check) => !check.isOk).map(checkText);
  const warnings = warningsOf(health.checks);
  const isHealthy = issues.length === 0;
  const body = {
    status: isHealthy ? 'healthy' : 'unhealthy',
    ...(isHealthy ? {} : { issues }),
    ...(warnings.length === 0 ? {} : { warnings }),
    leader: health.isLeader,
    leader_name: health.leader?.name ?? null,
    term: health.term,
    applied_index: health.appliedIndex,
    commit_index: health.commitIndex,
    zone_data: context.zones.version,
  };
  return { status: isHealthy ? 200 : 503, headers: {}, body };
}

/** The run as returned to a caller that waited for it. */
export async function writeFinishedRun(context: ApiContext, ended: FinishedRun): Promise<JsonOut> {
  const executions = await writeExecutions(context, ended.executions, null, ARRIVAL_MS);
  return { id: ended.run.id, state: ended.run.state, reason: ended.run.reason, executions };
}

async function writeExecutions(
  context: ApiContext,
  views: readonly ExecutionView[],
  bytesMax: number | null,
  waitMs?: number,
): Promise<JsonOut[]> {
  const outputs = await readOutputs(context, views, bytesMax, waitMs);
  return outputs.map(({ view, output }) => writeExecution(view, output));
}

export function unknownJob(name: string): CodedError {
  return new CodedError('not-found', `there is no job ${shown(name)}`);
}

function shown(name: string): string {
  return `'${shorten(JSON.stringify(name).slice(1, -1), 78)}'`;
}

export function indexHeader(index: number): Record<string, string> {
  return { 'X-Carillon-Index': String(index) };
}

function pageHeaders(page: { readonly total: number; readonly index: number }): Record<string, string> {
  return { 'X-Total-Count': String(page.total), ...indexHeader(page.index) };
}

/** Warns about stored time zones that are no longer accepted, naming the first job that uses each. */
export function zoneWarning({ zones }: ApiContext, jobs: readonly JobView[]): Record<string, string> {
  const named = new Map(jobs.toReversed().map(({ zone, job }) => [zone, job.name]));
  const warnings = [...named].flatMap(([zone, name]) => {
    const warning = oldZoneWarning(zones, zone);
    return warning === undefined ? [] : [`job ${name}: ${warning}`];
  });
  return warningHeader(warnings);
}

function cutWarning(page: { readonly isCut?: boolean }, what: string): Record<string, string> {
  return warningHeader(page.isCut === true ? [`only the newest ${LIST_MAX} ${what} are listed: there are more`] : []);
}
