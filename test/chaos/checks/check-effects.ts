/** The rules that an acknowledged write took effect, and that a response told the truth. */
import { isDeepStrictEqual } from 'node:util';
import {
  EFFECTS,
  type Finding,
  findingFor,
  type Item,
  type Ledger,
  selects,
  type Target,
  type Write,
} from './ledger.ts';

export function* checkEffects(ledger: Ledger): Iterable<Finding> {
  const { items, deliveries, writes, sightings, comparisons } = ledger;
  for (const item of items) {
    const first = deliveries.find(({ tag }) => tag === item.tag);
    if (first === undefined) continue;
    const cancellation = cancellationWhileWaiting(item, writes);
    if (cancellation !== undefined) yield findingFor('effect', item, `started despite ${describe(cancellation)}`);
    else if (first.startMs < (item.pausedUntilMs ?? 0)) yield findingFor('effect', item, 'started during a pause');
  }
  for (const [name, { resource, firstMs, lastMs }] of Object.entries(sightings)) {
    const removes = (target: Target): boolean =>
      EFFECTS[resource.kind].includes(target.effect) && selects(target, resource) && !mayBePartial(target);
    const write = writes.find((one) => isBetween(one, firstMs, lastMs) && one.targets.some(removes));
    if (write !== undefined) yield { rule: 'effect', text: `${name} outlasted ${describe(write)}`, circumstances: [] };
  }
  for (const { rule, subject, actual, expected, circumstances = [] } of comparisons) {
    if (isDeepStrictEqual(actual, expected)) continue;
    const text = `${subject}: ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`;
    yield { rule, text, circumstances };
  }
}

/** The write that cancelled the item while a delay or a pause kept it from starting. */
export function cancellationWhileWaiting(item: Item, writes: readonly Write[]): Write | undefined {
  if (item.outcome !== 'accepted') return undefined;
  const having = (effect: Target['effect']): Write[] =>
    writes.filter(({ targets }) => targets.some((target) => target.effect === effect && selects(target, item)));
  const promotions = having('promote').filter(({ outcome }) => outcome !== 'refused');
  const delayedUntilMs = item.hasLongDelay ? Math.min(...promotions.map(({ sentMs }) => sentMs)) : 0;
  const heldUntilMs = Math.max(delayedUntilMs, item.pausedUntilMs ?? 0);
  return having('cancel').find((write) => isBetween(write, item.answeredMs, heldUntilMs));
}

function isBetween({ sentMs, completedMs }: Write, fromMs: number, toMs: number): boolean {
  return completedMs !== undefined && fromMs <= sentMs && completedMs <= toMs;
}

/** A retry of a whole job covers only the runs that are still in its history. */
function mayBePartial({ effect, run, key }: Target): boolean {
  return effect === 'retry' && (run ?? key) === undefined;
}

function describe({ request, response }: Write): string {
  return `${request}, which returned ${response}`;
}
