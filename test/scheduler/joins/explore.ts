/** Takes the model and the state machine through all orderings, or through a random one. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import type { Random } from '../../../src/base/random.ts';
import { pick } from '../../helpers/seed.ts';
import { chance } from '../../sim/draw.ts';
import type { Graph } from './model.ts';
import {
  type Event,
  firstPosition,
  isIntervention,
  type Position,
  positionAfter,
  possibleEvents,
  textOf,
} from './orderings.ts';
import { type Replay, seenInModel } from './replay.ts';

/** Called after each event. Returns whether to continue the ordering. */
export type Visit = (events: readonly Event[], position: Position) => boolean;

/**
 * Tries every possible event in every reachable state, with one intervention, and returns the number of orderings.
 * Orderings that lead to the same state of the model, and to the same waiting runs, share their continuations. So do
 * mirror images, in the graphs that would otherwise take hours.
 */
export function exploreAll(graph: Graph, replay: Replay, visit: Visit): number {
  const counts = new Map<string, number>();
  const explore = (position: Position, path: readonly Event[]): number => {
    const facts = [...factsOf(position), ...replay.waitingRuns()];
    const key = keyOf(facts);
    const known = counts.get(key);
    if (known !== undefined) return known;
    const events = possibleEvents(graph, position);
    let count = Number(events.every(isIntervention));
    for (const event of events)
      replay.tryOut(event, () => {
        const [next, longer] = [positionAfter(graph, position, event), [...path, event]];
        if (visit(longer, next)) count += explore(next, longer);
      });
    counts.set(key, count);
    if (isMirrored(graph)) counts.set(keyOf(facts.map(mirror)), count);
    return count;
  };
  return explore(firstPosition(graph, 1), []);
}

const keyOf = (facts: string[]): string => hash('sha1', facts.sort().join(';'), 'base64');
const isMirrored = ({ parents }: Graph): boolean => 'j' in parents;
/** Swaps the two branches of the diamond. A join's parent runs stay sorted. */
const mirror = (fact: string): string =>
  fact.replace(/\b[bc]\b/g, (job) => (job === 'b' ? 'c' : 'b')).replace(/^(d@\S+ \S+) (c@\S+),(b@\S+)/, '$1 $3,$2');

/** Keeps the order of two runs only where the model reads it. */
function factsOf({
  world: { runs, pools, flows, day, paused, isEdited },
  interventions,
  failedDays,
}: Position): string[] {
  const all = Object.entries(runs);
  const facts = all.map(([id, { job, flow, state, rank = -1, since, isSettled, parents }]) => {
    const isOrdered = flow.startsWith('manual') && Object.values(pools).some((pool) => pool.runs.includes(id));
    const twin = all.find(
      ([other, run]) =>
        other !== id &&
        run.job === job &&
        `${run.flow}${flow}`.includes('backfill') &&
        !`${run.flow}${flow}`.includes('2'),
    );
    const earlier = isOrdered
      ? all.filter(([, run]) => run.job === job && (run.rank ?? rank) < rank).map(([other]) => other)
      : [];
    return `${id} ${state} ${parents} ${isSettled} ${earlier.sort()} ${state !== 'succeeded' && (twin?.[1].rank ?? since) < since}`;
  });
  for (const [key, pool] of Object.entries(pools))
    if (pool.runs.length > 0 || pool.blocked)
      facts.push(`${key} ${pool.runs} ${pool.blocked?.cycle} ${pool.blocked?.overtakenBy}`);
  for (const [at, flow] of flows.entries()) {
    facts.push(`${at} ${flow.id} ${flow.day} ${flow.follows} ${flow.upstream} ${flow.isRetried} ${flow.isCancelled}`);
    for (const [job, step] of Object.entries(flow.steps))
      facts.push(`${at} ${job} ${step.continuedIn ?? step.state} ${step.isOwed === true}`);
  }
  return [...facts, `${day} ${paused} ${isEdited} ${interventions} ${failedDays}`];
}

/** Yields the events of one ordering, each with the position after it. */
export function* randomOrdering(
  graph: Graph,
  random: Random,
  interventions: number,
): Iterable<readonly [Event, Position]> {
  for (let position = firstPosition(graph, interventions); ;) {
    const events = possibleEvents(graph, position);
    if (events.length === 0) return;
    const intervenes =
      events.every(isIntervention) || (position.interventions > 0 && chance(random, interventions / 10));
    // Most failures would otherwise be those of roots.
    const mayFail = chance(random, 0.4);
    const event = pick(
      random,
      events.filter((one) => isIntervention(one) === intervenes && (mayFail || one.type !== 'failed')),
    );
    position = positionAfter(graph, position, event);
    yield [event, position];
  }
}

export function compare(graph: Graph, replay: Replay, events: readonly Event[], { world }: Position): true {
  const [actual, expected] = [replay.seen(), seenInModel(graph, world)];
  if (JSON.stringify(actual) !== JSON.stringify(expected))
    assert.fail(`after ${textOf(events)}\nactual:   ${JSON.stringify(actual)}\nexpected: ${JSON.stringify(expected)}`);
  return true;
}
