import { textMatcher } from '../../base/text/text-matcher.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';
import { redactPayload } from '../access/redact.ts';
import { unknownJob } from '../problem.ts';
import { invalidField, readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, indexHeader, jobWallClock } from '../request.ts';
import { endingLine } from '../runs/output-text.ts';
import { runAsSupplied } from '../runs/payload-policy.ts';
import { shownPayload, writeRun } from '../view-json.ts';
import { SEARCH_OPERATIONS, writeSearchCursor } from './definitions.ts';

export const SEARCH_HANDLERS = { 'run-search': searchRuns };

const HITS_DEFAULT = 100;

async function searchRuns(context: ApiContext, { query, rights }: ApiRequest): Promise<ApiResponse> {
  const fields = readFields(SEARCH_OPERATIONS['run-search'].query, query);
  const { text, job = null, state: states = null, limit = HITS_DEFAULT, cursor = null } = fields;
  if (text === undefined) throw invalidField('text', '', 'the text to find', 'is required');
  const clock = await jobWallClock(context, job);
  const [sinceMs, untilMs] = [fields.since?.(clock) ?? 0, fields.until?.(clock) ?? Number.POSITIVE_INFINITY];
  if (sinceMs > untilMs) throw invalidField('since', query['since'], "a time before 'until'", "is later than 'until'");
  // Redact before matching, or a caller could guess a secret letter by letter.
  const payloadOf = (run: RunView): string | undefined => {
    const { change } = runAsSupplied(context, run);
    const payload = change && shownPayload(change);
    return payload && redactPayload(rights, payload);
  };
  const page = await context.backend.search.runs({
    match: textMatcher(text),
    payloadOf,
    // Responses show an error in both forms, which differ for a timeout.
    errorOf: ({ state, reason }) => endingLine({ outcome: state, reason }) + reason,
    job,
    states,
    sinceMs,
    untilMs,
    limit,
    cursor,
  });
  if (page === undefined) throw unknownJob(job ?? '');
  const body = {
    items: page.hits.map((hit) => ({ ...hit, run: writeRun(hit.run) })),
    next: page.next && writeSearchCursor(page.next),
    scanned: page.scanned,
    total: page.total,
    skipped_payloads: page.skippedPayloads,
    partial_outputs: page.partialOutputs,
  };
  return { status: 200, headers: indexHeader(page.index), body };
}
