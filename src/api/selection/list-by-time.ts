/** The run list, ordered by time across jobs. It reads the indexes in that order, and shares the selector's conditions. */

import { pluralize } from '../../base/text/pluralize.ts';
import { RUN_PHASES, type RunPhase, type RunState } from '../../jobs/run.ts';
import { maySeeSecrets } from '../access/redact.ts';
import { checkRetries } from '../failures/start-review.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  jobWallClock,
  warningHeader,
} from '../request.ts';
import type { RunFilter } from '../runs/list-runs.ts';
import { writeListedRuns } from '../runs/listed-json.ts';
import { readRunsQuery, writeRunCursor } from '../runs/read-handlers.ts';
import { LIST_SELECTOR, PAYLOAD_PARAMS, VIEW_PARAMS } from './definitions.ts';
import { type DroppedNote, droppedNote } from './dropped-note.ts';
import { matchesRun } from './run-fields.ts';
import { readSelector } from './scan.ts';
import { selectsAll } from './selector.ts';
import { visibilityFor } from './visibility.ts';

export async function listRunsByTime(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const filter = await readFilter(context, request);
  const isWhole = readFields(PAYLOAD_PARAMS, request.query).payloads === 'true';
  const page = await context.backend.runs.list({ ...filter, loadsPayloads: isWhole && maySeeSecrets(request.rights) });
  if (page === undefined) throw unknownJob(filter.job ?? '');
  const warnings =
    page.isCut === true
      ? [`the list ends after ${pluralize(page.items.length, 'job')}: more jobs may have matching runs`]
      : [];
  const ids = page.items.map(({ run }) => run.id);
  const { obstacles, warnings: surprises } = await checkRetries(context, request, ids);
  const dropped = await droppedNoteOf(context, filter);
  const headers = { ...indexHeader(page.index), ...warningHeader([...warnings, ...surprises, ...dropped.warnings]) };
  const listed = await writeListedRuns(context, request, page.items, isWhole);
  const items = obstacles
    ? listed.map((run, at) => ({ ...(run as object), retry_obstacle: obstacles.get(ids[at] ?? '')?.code }))
    : listed;
  const next = page.next && writeRunCursor(page.next);
  return { status: 200, headers, body: { items, next, omitted: page.omitted, ...dropped.fields } };
}

function droppedNoteOf(context: ApiContext, filter: RunFilter): Promise<DroppedNote> {
  const { job, metadata: labels, sinceMs, untilMs, cursor, states, text: jobText } = filter;
  const selector = { job: job ?? undefined, labels, sinceMs: sinceMs ?? undefined, untilMs: untilMs ?? undefined };
  return droppedNote(context, selector, { cursor, states, jobText });
}

async function readFilter(context: ApiContext, request: ApiRequest): Promise<RunFilter> {
  const { query } = request;
  const clock = await jobWallClock(context, query['job']);
  const filter = readRunsQuery(query, clock);
  const isActivity = readFields(VIEW_PARAMS, query).view === 'activity';
  const fields = [...Object.keys(LIST_SELECTOR), ...(isActivity ? ['since', 'until'] : [])];
  const selector = readSelector(Object.fromEntries(fields.map((name) => [name, query[name]])), clock);
  if (selectsAll(selector) && !isActivity) return filter;
  const { phases = RUN_PHASES } = selector;
  const visible = visibilityFor(request);
  return {
    ...filter,
    ...(isActivity && { activity: { phases } }),
    states: filter.states ?? phases.flatMap(statesOf),
    where: (row, reader) => matchesRun(reader, row, selector, visible),
  };
}

/** The inverse of `stateOf`. */
function statesOf(phase: RunPhase): readonly RunState[] {
  if (phase === 'waiting') return ['delayed', 'pending', 'running'];
  return phase === 'retrying' ? ['pending', 'running'] : [phase];
}
