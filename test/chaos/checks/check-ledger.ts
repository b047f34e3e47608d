/**
 * The rules for accepted work. They apply once an operator has retried every kept failure and ended every delay, so
 * that work which was still waiting or reported as failed has run too.
 */
import { checkEffects } from './check-effects.ts';
import {
  type Change,
  type Delivery,
  EFFECTS,
  type FinalState,
  type Finding,
  findingFor,
  type Item,
  type Ledger,
  selects,
  type Target,
  type Write,
} from './ledger.ts';

/** Parents share 64 KiB for their results, including some overhead. */
const PARENT_RESULT_BYTES = 60_000;
const DISMISSALS: readonly Target['effect'][] = ['cancel', 'discard', 'delete'];

interface Evidence {
  readonly item: Item;
  readonly deliveries: readonly Delivery[];
  readonly children: readonly Delivery[];
  /** The effects of the writes that referred to the item. */
  readonly effects: readonly Target['effect'][];
}

export function checkLedger(ledger: Ledger, state: FinalState): readonly Finding[] {
  const evidence = gatherEvidence(ledger);
  return [
    ...ledger.changes.flatMap((change) => checkChange(change, ledger.writes)),
    ...checkAccounted(evidence, state),
    ...evidence.flatMap((entry) => [...checkContent(entry, state), ...checkRuns(entry, state)]),
    ...checkAttempts(ledger, state),
    ...checkOrder(evidence, state),
    ...checkReplays(ledger),
    ...checkEffects(ledger),
  ];
}

/** The items that a backup must contain: accepted before it began, and done by the original cluster only after it ended. */
export function unfinishedDuring(ledger: Ledger, state: FinalState, fromMs: number, toMs: number): Item[] {
  const isUnfinished = ({ item, deliveries, effects }: Evidence): boolean => {
    if (item.run === undefined || item.answeredMs >= fromMs) return false;
    // The last attempt of a cancelled run may reach its handler late.
    if (effects.includes('cancel') && state.runs[item.run]?.state !== 'succeeded') return false;
    const success = deliveries.find(({ hasSucceeded }) => hasSucceeded);
    if (success === undefined || success.startMs <= toMs) return false;
    // Otherwise it may have been a kept failure, which retention may drop.
    return success.run === item.run || state.jobs[item.job]?.hasShortRetention === false;
  };
  return gatherEvidence(ledger)
    .filter(isUnfinished)
    .map(({ item }) => item);
}

function gatherEvidence(ledger: Ledger): readonly Evidence[] {
  const byTag = Map.groupBy(ledger.deliveries, ({ tag }) => tag);
  const byParent = Map.groupBy(ledger.deliveries, ({ parent }) => parent?.run ?? '');
  const writes = ledger.writes.filter(({ outcome, targets }) => outcome !== 'refused' && targets.length > 0);
  return ledger.items.map((item) => {
    const deliveries = byTag.get(item.tag) ?? [];
    const runs = [...new Set([item.run ?? 'unknown', ...deliveries.map(({ run }) => run)])];
    const effects = writes
      .flatMap(({ settledMs, targets }) => (settledMs > item.sentMs ? targets : []))
      .filter((target) => target.job === item.job && runs.some((run) => selects(target, { ...item, run })))
      .map(({ effect }) => effect);
    return { item, deliveries, effects, children: runs.flatMap((run) => byParent.get(run) ?? []) };
  });
}

function checkChange({ resource, description, fromMs, toMs }: Change, writes: readonly Write[]): Finding[] {
  const concurrent = writes.filter(({ sentMs, settledMs }) => sentMs <= toMs && settledMs >= fromMs);
  const causes = concurrent.filter(({ targets }) =>
    targets.some((target) => EFFECTS[resource.kind].includes(target.effect) && selects(target, resource)),
  );
  if (causes.some(({ outcome }) => outcome !== 'refused')) return [];
  const suspects = (causes.length > 0 ? causes : concurrent).slice(-3).map(({ request }) => request);
  const text = `${description}; the last writes were: ${suspects.join('; ')}`;
  return [{ rule: causes.length > 0 ? 'refusal' : 'scope', text, circumstances: [] }];
}

function* checkAccounted(evidence: readonly Evidence[], state: FinalState): Iterable<Finding> {
  const dropped = new Map<string, number>();
  for (const { item, deliveries, children, effects } of evidence) {
    if (item.outcome !== 'accepted' || effects.some((effect) => DISMISSALS.includes(effect))) continue;
    if (item.isInRange && deliveries.length === 0) continue;
    const job = state.jobs[item.job];
    if (deliveries.some(({ hasSucceeded }) => hasSucceeded)) {
      if (item.region !== undefined && children.length === 0)
        yield findingFor('accounted', item, 'succeeded, but its child never ran');
      continue;
    }
    const reported = state.runs[item.run ?? '']?.state ?? 'missing';
    if (job?.hasShortRetention && ['missing', 'failed'].includes(reported)) {
      const count = (dropped.get(item.job) ?? 0) + 1;
      dropped.set(item.job, count);
      if (count <= job.droppedFailures) continue;
    }
    yield findingFor('accounted', item, `was accepted but never done: ${reported} after ${deliveries.length} attempts`);
  }
}

function* checkContent({ item, deliveries, children, effects }: Evidence, state: FinalState): Iterable<Finding> {
  if (/problem:(unauthorized|forbidden)/.test(item.detail ?? ''))
    yield findingFor('access', item, `had valid credentials, but got ${item.detail}`);
  if (!item.isOversized && item.outcome !== 'accepted' && blamesInput(item.detail ?? ''))
    yield findingFor('valid', item, `was within the limits, but got ${item.detail}`);
  if (item.outcome === 'refused' && deliveries.length > 0)
    yield findingFor('refusal', item, `ran despite ${item.detail}`);
  for (const { job, run, payload } of deliveries) {
    if (payload !== item.payload || job !== item.job)
      yield findingFor('payload', item, `was sent as ${item.payload}, and reached ${job} as ${payload}`);
    const record = state.runs[run];
    if (record === undefined && state.jobs[job]?.hasShortRetention === false && !effects.includes('delete'))
      yield findingFor('result', item, `has no record of run ${run}`);
    const success = record?.attempts.find(({ outcome }) => outcome === 'succeeded');
    if (success !== undefined && success.result !== item.result)
      yield findingFor('result', item, `returned ${item.result}, which was stored as ${success.result}`);
  }
  for (const { job, region } of [...deliveries, ...children]) {
    if (region !== item.region)
      yield findingFor('inputs', item, `has the input ${item.region}, but ${job} saw ${region}`);
  }
  for (const { parent } of children) {
    if (parent === undefined || state.runs[parent.run]?.state !== 'succeeded') continue;
    if (parent.result !== item.result && (parent.result !== null || item.resultBytes < PARENT_RESULT_BYTES))
      yield findingFor('result', item, `returned ${item.result}, but its child saw ${parent.result}`);
  }
}

/** The CLI prints no code, only what is allowed. Status 408 has the code `invalid`, but means a slow connection. */
function blamesInput(detail: string): boolean {
  return /problem:(invalid|too-large)|\ballowed: /.test(detail) && !/status\W+408/.test(detail);
}

/** An item gets a further run only from an operator's retry, after the previous run has failed. */
function* checkRuns({ item, deliveries, children, effects }: Evidence, state: FinalState): Iterable<Finding> {
  const runsOf = (attempts: readonly Delivery[]): string[] => [...new Set(attempts.map(({ run }) => run))];
  const successesOf = (runs: string[]): number => runs.filter((run) => state.runs[run]?.state === 'succeeded').length;
  const runs = runsOf(deliveries);
  const retries = effects.filter((effect) => effect === 'retry').length;
  if (runs.length > 1 + retries || successesOf(runs) > 1) yield findingFor('repeat', item, `ran as ${runs.join(', ')}`);
  if (successesOf(runsOf(children)) > 1) yield findingFor('repeat', item, `has the children ${runsOf(children)}`);
}

function* checkAttempts({ items, deliveries }: Ledger, state: FinalState): Iterable<Finding> {
  const tags = new Set(items.map(({ tag }) => tag));
  for (const [run, attempts] of Map.groupBy(deliveries, (delivery) => delivery.run)) {
    const [{ job, tag, parent }] = attempts as [Delivery];
    const finding = (rule: Finding['rule'], text: string): Finding => ({
      rule,
      text: `run ${run} of ${job} ${text}`,
      circumstances: [],
    });
    const numbers = attempts.map(({ attempt }) => attempt);
    const retries = state.jobs[job]?.retries ?? 0;
    const recorded = state.runs[run]?.attempts ?? [];
    const success = recorded.find(({ outcome }) => outcome === 'succeeded')?.attempt;
    if (parent === undefined && !tags.has(tag)) yield finding('payload', `has the unknown payload "${tag}"`);
    if (new Set(numbers).size < numbers.length) yield finding('repeat', `started an attempt twice: ${numbers}`);
    // A lost attempt may be repeated without using a retry, unless the job has none.
    const used = retries === 0 ? attempts.length : recorded.filter(({ outcome }) => outcome === 'failed').length;
    if (used > retries + 1) yield finding('repeat', `had ${used} attempts with ${retries} retries`);
    if (success === undefined) continue;
    if (numbers.some((number) => number > success)) yield finding('repeat', 'started again after it had succeeded');
    if (!attempts.some(({ hasSucceeded }) => hasSucceeded))
      yield finding('result', 'succeeded although its handler failed');
  }
}

function* checkOrder(evidence: readonly Evidence[], state: FinalState): Iterable<Finding> {
  const keyed = evidence
    .filter(({ item }) => item.concurrencyKey !== undefined)
    .map(({ item, deliveries }) => ({ item, attempts: deliveries.filter(({ run }) => run === item.run) }));
  // A lost or cancelled attempt may reach its handler late, but then with an older fencing token.
  const wasAwaited = ({ run, attempt }: Delivery): boolean =>
    state.runs[run]?.attempts.some((record) => record.attempt === attempt && record.outcome === 'succeeded') ?? false;
  for (const group of Map.groupBy(keyed, ({ item }) => `${item.job} ${item.concurrencyKey}`).values()) {
    for (const [
      index,
      {
        item,
        attempts: [first],
      },
    ] of group.entries()) {
      if (first === undefined) continue;
      const overtaken = group.slice(0, index).find(({ item: earlier, attempts }) => {
        const isOrdered =
          earlier.answeredMs < item.sentMs || (item.sequence !== undefined && earlier.sequence === item.sequence);
        return (
          isOrdered &&
          attempts.some((late) => late.endMs > first.startMs && (late.fence >= first.fence || wasAwaited(late)))
        );
      });
      if (overtaken !== undefined) yield findingFor('order', item, `started before ${overtaken.item.tag} had finished`);
    }
  }
}

function* checkReplays({ items, replays }: Ledger): Iterable<Finding> {
  for (const { tag, run } of replays) {
    const item = items.find((candidate) => candidate.tag === tag);
    if (item?.run !== undefined && item.run !== run)
      yield findingFor('idempotency', item, `got ${run ?? 'a refusal'} when repeated with its idempotency key`);
  }
}
