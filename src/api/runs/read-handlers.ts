/** Handlers that read runs and their attempts. */

import { CodedError } from '../../base/errors.ts';
import { MASK } from '../../base/text/mask-sign.ts';
import { fullJob } from '../../jobs/job.ts';
import { decisiveAttempt } from '../../jobs/runs/describe-outcome.ts';
import type { Checkpoint } from '../../scheduler/state/model/checkpoint-rows.ts';
import type { FinishedRun } from '../../scheduler/state/model/intent.ts';
import type { AttemptView } from '../../scheduler/state/model/views.ts';
import { maySeeSecrets } from '../access/redact.ts';
import { type JsonOut, RawJson } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { quotedName, unknownJob } from '../problem.ts';
import { readExecutionsQuery, readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  pageHeaders,
  type Query,
  warningHeader,
  whileWaiting,
} from '../request.ts';
import { writeAttempt, writeInstantOrNull, writeOverrides, writeRun, writeRunOptions } from '../view-json.ts';
import { ARRIVAL_MS, readActiveOutputs, readOutputs } from './read-output.ts';
import { runAsSupplied } from './run-as-supplied.ts';
import type { RunCursor } from './run-cursor.ts';
import { RunExplainer } from './run-explainer.ts';
import { unknownRun } from './unknown-run.ts';

export const RUN_READ_HANDLERS = {
  'run-get': getRun,
  runs: listRuns,
  executions: listExecutions,
  execution: getExecution,
  busy: listBusy,
};

/** With `wait`, first waits for the run to finish. */
async function getRun(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  const waitMs = readRunWait(request.query);
  const ended =
    waitMs === null ? undefined : await whileWaiting(context, () => backend.runs.untilEnded(request.id, waitMs));
  // Only the stored run says what has become of its work after a failure.
  const stored = ended?.run.state === 'succeeded' ? undefined : await backend.runs.get(request.id);
  const found = stored?.run.repair === undefined ? (ended ?? stored) : stored;
  if (found === undefined || (request.name !== '' && found.run.job !== request.name))
    throw await unknownRun(context, request.id, request.name);
  const executions = await writeAttempts(context, found.executions, null, ended && ARRIVAL_MS);
  const next_try_at = writeInstantOrNull(found.nextTryMs ?? null);
  const telling = decisiveAttempt(found.executions, ({ state }) => state);
  const explanation = await new RunExplainer(context).fields({ run: found.run, telling });
  const job = found.run.change === undefined ? undefined : (await backend.jobs.toRun(found.run.job, false))?.job;
  return {
    status: 200,
    headers: indexHeader(found.index),
    body: {
      ...writeRun(found.run),
      ...writeRunOptions(found.run),
      ...explanation,
      ...writeOverrides(runAsSupplied(found.run), job && fullJob(job)),
      checkpoint: stored?.checkpoint && shownCheckpoint(request, stored.checkpoint),
      next_try_at,
      executions,
    },
  };
}

/** A handler that receives a secret may have put it into its checkpoint, which is stored as it was saved. */
function shownCheckpoint({ rights }: ApiRequest, { data, mayHaveSecret }: Checkpoint): JsonOut {
  return mayHaveSecret && !maySeeSecrets(rights) ? MASK : new RawJson(data);
}

async function listRuns(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { start, end } = readExecutionsQuery({ _start: request.query['_start'], _end: request.query['_end'] });
  const page = await context.backend.runs.ofJob(request.name, { end });
  if (page === undefined) throw unknownJob(request.name);
  const headers = { ...pageHeaders(page), ...truncationWarning(page, 'runs') };
  return { status: 200, headers, body: page.items.slice(start, end ?? undefined).map(writeRun) };
}

async function listExecutions(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { outputBytesMax, ...order } = readExecutionsQuery(request.query);
  const page = await context.backend.executions.list(request.name, order);
  if (page === undefined) throw unknownJob(request.name);
  const outputs = await readOutputs(context, page.items, outputBytesMax);
  const body = outputs.map(({ view, output }) => writeAttempt(view, output, 'listed'));
  const headers = { ...pageHeaders(page), ...truncationWarning(page, 'executions') };
  return { status: 200, headers, body };
}

async function getExecution(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { outputBytesMax } = readExecutionsQuery(request.query);
  const found = await context.backend.executions.get(request.name, request.id);
  if (found === undefined)
    throw new CodedError('not-found', `job ${quotedName(request.name)} has no execution ${quotedName(request.id)}`);
  const [body = null] = await writeAttempts(context, [found], outputBytesMax);
  return { status: 200, headers: indexHeader(found.index), body };
}

async function listBusy(context: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  const page = await context.backend.executions.active();
  const outputs = await readActiveOutputs(context, page.items);
  const body = outputs.map(({ view, output }) => writeAttempt(view, output));
  return { status: 200, headers: pageHeaders(page), body };
}

export async function writeFinishedRun(context: ApiContext, ended: FinishedRun): Promise<JsonOut> {
  const executions = await writeAttempts(context, ended.executions, null, ARRIVAL_MS);
  const { id, state, phase, reason, workflow } = ended.run;
  return { id, state, phase, reason, workflow: workflow?.id, executions };
}

async function writeAttempts(
  context: ApiContext,
  views: readonly AttemptView[],
  bytesMax: number | null,
  waitMs?: number,
): Promise<JsonOut[]> {
  const outputs = await readOutputs(context, views, bytesMax, waitMs);
  return outputs.map(({ view, output }) => writeAttempt(view, output));
}

function truncationWarning(
  page: { readonly total: number; readonly isCut?: boolean },
  what: string,
): Record<string, string> {
  return warningHeader(page.isCut === true ? [`only the newest ${page.total} ${what} are listed: there are more`] : []);
}

export function writeRunCursor({ list, at, run }: RunCursor): string {
  return [list, at, run].join('.');
}

export function readRunWait(query: Query): number | null {
  return readFields(OPERATIONS['run-get'].query, query).wait ?? null;
}
