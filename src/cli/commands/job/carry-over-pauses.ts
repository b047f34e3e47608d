/**
 * Carries over the pauses of jobs exported from another cluster. Saving a job does not store its pause, so a new job
 * would otherwise fire. An existing job keeps its current pause state, so a file can be applied repeatedly.
 */

import { CodedError } from '../../../base/errors.ts';
import { isRequestError } from '../../../client/client.ts';
import { activeTypePauses, type Pause, reasonSuffix } from '../../../jobs/pause.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { metadataQuery } from '../common/name-values.ts';
import { isPaused, pauseText } from '../common/pause-text.ts';
import { cellText, type Document, definedFields, itemsOf, type Session } from '../common/session.ts';

/** Returns the document's `paused` field, unless the pause has expired. */
export function pauseOf({ paused }: Document): Document | undefined {
  const isPause = paused !== null && typeof paused === 'object';
  return isPause && isPaused(paused, Date.now()) ? (paused as Document) : undefined;
}

/**
 * In a cluster without jobs, recreates the shared (label or all-jobs) pauses, so that they can be resumed together. In
 * any other cluster they would affect unrelated jobs. Returns the documents that still need an individual pause.
 */
export async function withSharedPauses(
  session: Session,
  documents: readonly Document[],
): Promise<ReadonlySet<Document>> {
  const { ask, note, where } = session;
  const paused = documents.filter((document) => pauseOf(document) !== undefined);
  const shared = paused.filter((document) => pauseOf(document)?.['label'] !== undefined);
  if (shared.length === 0 || documents.length === 1) return new Set(paused);
  if (itemsOf(await ask({ operation: 'list', query: { _end: '1' } })).length > 0) return new Set(paused);
  const pauses = new Map(shared.map((document) => [pauseOf(document)?.['label'], pauseOf(document)]));
  for (const [label, pause] of pauses) {
    const of = label === null ? { all: 'true' } : metadataQuery([cellText(label)]);
    await ask({ operation: 'pause', query: { ...of, ...pauseQuery(pause) } });
    const flags = label === null ? '--all' : `--label ${cellText(label)}`;
    note(`${pauseText(pause)}, as in the source cluster; to resume them: carillon job resume ${flags}${where}`);
  }
  return new Set(paused.filter((document) => !shared.includes(document) || holdsRuns(pauseOf(document))));
}

/** Creates a paused job: saves it disabled, pauses it, then saves it as given. */
export async function putPaused<Outcome extends { readonly isReplaced: boolean; readonly text: string }>(
  session: Session,
  document: Document,
  put: (document: Document) => Promise<Outcome | CodedError>,
): Promise<Outcome | CodedError> {
  const first = await put({ ...document, disabled: true });
  if (first instanceof CodedError) return first;
  const name = cellText(document['name']);
  const pause = pauseOf(document);
  // A shared pause in this cluster may already cover the job.
  const isCovered = pause?.['label'] !== undefined && pauseOf(JSON.parse(first.text) as Document) !== undefined;
  const call = {
    operation: 'pause',
    name,
    query: pauseQuery(isCovered ? { until: pause['hold_until'] } : pause),
  } as const;
  try {
    if (holdsRuns(pause)) await session.ask({ ...call, query: { ...call.query, hold: 'true' } });
    else if (!isCovered) await session.ask(call);
  } catch (error) {
    if (!(error instanceof CodedError && isRequestError(error))) throw error;
    return new CodedError(error.code, `job ${name} is stored, but disabled: it could not be paused: ${error.message}`);
  }
  const last = await put(document);
  return last instanceof CodedError ? last : { ...last, isReplaced: first.isReplaced };
}

/** Pauses the types of a restored job again, unless their pauses have ended. */
export async function keepTypePauses(
  { ask, warn, where }: Session,
  name: string,
  typePauses: readonly Pause[] | null,
): Promise<void> {
  for (const { runType: type = '', reason, untilMs } of activeTypePauses({ typePauses }, Date.now())) {
    const end = untilMs !== null && { until: writeInstant(untilMs) };
    await ask({ operation: 'pause', name, query: { type, reason, ...end } });
    warn(
      `type ${type} of job ${name} is paused, as before the restore${reasonSuffix(reason)}; to end that: carillon queue resume ${name} --type ${type}${where}`,
    );
  }
}

function holdsRuns(pause: Document | undefined): boolean {
  return pause?.['hold'] === true || Date.parse(String(pause?.['hold_until'])) > Date.now();
}

function pauseQuery(pause: Document | undefined): Readonly<Record<string, string>> {
  const { reason, until } = pause ?? {};
  const text = (value: unknown) => (typeof value === 'string' && value !== '' ? value : undefined);
  return definedFields({ reason: text(reason), until: text(until) });
}
