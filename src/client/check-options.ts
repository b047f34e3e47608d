/** Rejects unknown options, with advice for the option names of other queue libraries. */
import { equivalentOf, type OptionOwner } from '../base/text/foreign-names.ts';
import { withNearestName } from '../base/text/nearest-name.ts';

/** Advice that refers to this library's own options. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  ['idempotencyKey', 'use requestId, or key with key_for to deduplicate for longer'],
  ['retries', 'set it on the queue or the run'],
  ['timeout', 'set it on the queue, or attempt_timeout on the run; signal limits the call'],
]);

/** Also catches BullMQ's `add(name, data)`, whose data would pass for options. */
export function checkOptions(method: string, options: object, known: readonly string[], owner?: OptionOwner): void {
  const [name] = Object.entries(options).find(([key, value]) => value !== undefined && !known.includes(key)) ?? [];
  if (name === undefined) return;
  const ours = owner && equivalentOf(owner, name);
  const advice = ours === undefined ? ADVICE.get(name) : `use ${ours}`;
  const described = advice === undefined ? withNearestName(name, known) : `${name} (${advice})`;
  const allowed = ours === undefined ? `; allowed: ${known.join(', ')}` : '';
  throw new TypeError(`${method}: unknown option ${described}${allowed}`);
}
