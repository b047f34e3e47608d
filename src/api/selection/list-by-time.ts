/** The run list, ordered by time across jobs. It reads the indexes in that order. */

import { pluralize } from '../../base/text/pluralize.ts';
import type { WallClock } from '../../jobs/schedule/time/instant.ts';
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
import { HISTORY_PAGE } from '../runs/definitions.ts';
import type { RunFilter } from '../runs/list-runs.ts';
import { writeListedRuns } from '../runs/listed-json.ts';
import { writeRunCursor } from '../runs/read-handlers.ts';
import { visibilityFor } from '../runs/visibility.ts';
import { LIST_FILTERS, PAYLOAD_PARAMS, VIEW_PARAMS } from './definitions.ts';
import { droppedNote } from './dropped-note.ts';
import { readSelector } from './scan.ts';

const RUNS_DEFAULT = 100;

export async function listRunsByTime(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const filter = readRunsQuery(request, await jobWallClock(context, request.query['job']));
  const isWhole = readFields(PAYLOAD_PARAMS, request.query).payloads === 'true';
  const page = await context.backend.runs.list({ ...filter, loadsPayloads: isWhole && maySeeSecrets(request.rights) });
  if (page === undefined) throw unknownJob(filter.selector.job ?? '');
  const warnings =
    page.isCut === true
      ? [`the list ends after ${pluralize(page.items.length, 'job')}: more jobs may have matching runs`]
      : [];
  const ids = page.items.map(({ run }) => run.id);
  const { obstacles, warnings: surprises } = await checkRetries(context, request, ids);
  const dropped = await droppedNote(context, filter.selector, filter.cursor);
  const headers = { ...indexHeader(page.index), ...warningHeader([...warnings, ...surprises, ...dropped.warnings]) };
  const listed = await writeListedRuns(context, request, page.items, isWhole);
  const items = obstacles
    ? listed.map((run, at) => ({ ...(run as object), retry_obstacle: obstacles.get(ids[at] ?? '')?.code }))
    : listed;
  const next = page.next && writeRunCursor(page.next);
  return { status: 200, headers, body: { items, next, omitted: page.omitted, ...dropped.fields } };
}

export function readRunsQuery(request: Pick<ApiRequest, 'query' | 'rights'>, clock: WallClock): RunFilter {
  const selector = readSelector(request.query, clock, LIST_FILTERS);
  const {
    group,
    view,
    limit = RUNS_DEFAULT,
    cursor = null,
  } = readFields({ ...HISTORY_PAGE, ...VIEW_PARAMS }, request.query);
  const isActivity = view === 'activity';
  return {
    selector: isActivity ? selector : { ...selector, periodOf: 'finish' },
    visible: visibilityFor(request),
    isByJob: group === 'job',
    isActivity,
    limit,
    cursor,
  };
}
