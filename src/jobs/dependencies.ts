/** Reads, describes and sorts by job dependencies. It works on job documents: JSON that may not be validated yet. */

import { pluralize } from '../base/text/pluralize.ts';
import { after } from './fields/after.ts';
import { parseInstant } from './schedule/time/instant.ts';
import { type JobTriggers, triggersOf } from './triggers.ts';
import type { Json } from './values/field-types.ts';

type Document = Readonly<Record<string, unknown>>;

/** Returns a document's triggers. Invalid values are ignored here; validation rejects them later. */
export function documentTriggers(document: Document): JobTriggers {
  const { parent_job: parent, after: named = null, after_any: afterAny, schedule } = document;
  return triggersOf({
    parentJob: typeof parent === 'string' ? parent : '',
    after: (named === null ? undefined : after.read(named as Json, 'after', [])) ?? null,
    afterAny: afterAny === true,
    schedule: typeof schedule === 'string' ? schedule : '',
  });
}

export function parentsIn(document: Document): readonly string[] {
  return documentTriggers(document).parents;
}

/** Summarises a job's triggers for lists, such as `30 8 * * *, after extract and load`. Empty if there are none. */
export function describeTriggers(document: Document): string {
  const { isScheduled } = documentTriggers(document);
  const schedule = isScheduled && typeof document['schedule'] === 'string' ? document['schedule'] : '';
  const keyed = document['queue_schedules'] as { readonly count: number } | undefined;
  return [schedule, describeDependencies(document), keyed ? pluralize(keyed.count, 'queue schedule') : '']
    .filter((text) => text !== '')
    .join(', ');
}

/** The earlier of a job's own next time and that of its queue schedules. A job without one has Go's zero time. */
export function nextRunTime(document: Document): string {
  const own = String(document['next']);
  const keyed = (document['queue_schedules'] as { readonly next: string | null } | undefined)?.next ?? own;
  const [ownMs = 0, keyedMs = 0] = [parseInstant(own), parseInstant(keyed)];
  return ownMs > 0 && ownMs < keyedMs ? own : keyed;
}

/** Returns a phrase such as `after extract and load` or `after extract failed or load failed`. */
export function describeDependencies(document: Document): string {
  const { parents, ends, isOneEnough } = documentTriggers(document);
  const words = parents.map((name, index) => (ends[index] === 'succeeded' ? name : `${name} ${ends[index]}`));
  return words.length === 0 ? '' : `after ${words.join(isOneEnough ? ' or ' : ' and ')}`;
}

/** Sorts jobs topologically, because a child is rejected until its parents exist. The state machine rejects cycles. */
export function sortParentsFirst<Document extends Readonly<Record<string, unknown>>>(
  documents: readonly Document[],
): readonly Document[] {
  const byName = new Map<unknown, Document>(documents.map((document) => [document['name'], document]));
  const ordered = new Set<Document>();
  const visited = new Set<Document>();
  const stack = documents.toReversed();
  for (let document = stack.at(-1); document !== undefined; document = stack.at(-1)) {
    const parents = visited.has(document) ? [] : parentsIn(document).map((name) => byName.get(name));
    visited.add(document);
    const left = parents.filter((parent) => parent !== undefined && !visited.has(parent)) as Document[];
    stack.push(...left);
    if (left.length > 0) continue;
    ordered.add(document);
    stack.pop();
  }
  return [...ordered];
}
