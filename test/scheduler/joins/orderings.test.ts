/** Compares the state machine with the model of joins: on a seeded sample, and at full length on all orderings. */
import assert from 'node:assert/strict';
import { testRandom } from '../../helpers/seed.ts';
import { bySize, casesBySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { checkState } from '../invariants.ts';
import { exploreAll, randomOrdering } from './explore.ts';
import type { Graph } from './model.ts';
import { type Event, GRAPHS, type Position, textOf } from './orderings.ts';
import { Replay, seenInModel } from './replay.ts';

function compare(graph: Graph, replay: Replay, events: readonly Event[], { world }: Position): true {
  const [actual, expected] = [replay.seen(), seenInModel(graph, world)];
  if (JSON.stringify(actual) !== JSON.stringify(expected))
    assert.fail(`after ${textOf(events)}\nactual:   ${JSON.stringify(actual)}\nexpected: ${JSON.stringify(expected)}`);
  return true;
}

for (const [name, graph] of Object.entries(GRAPHS)) {
  test(`sampled orderings with one or two interventions agree with the model for ${name}`, { slow: true }, () => {
    const random = testRandom();
    for (let count = 0; count < casesBySize(80); count += 1) {
      const replay = new Replay(graph);
      const events: Event[] = [];
      for (const [event, position] of randomOrdering(graph, random, 1 + (count % 2))) {
        events.push(event);
        replay.apply(event);
        compare(graph, replay, events, position);
      }
      checkState(replay.machine);
    }
  });

  if (bySize({ quick: false, all: false, long: true }))
    test(`all orderings of two cycles and one intervention agree with the model for ${name}`, (t) => {
      const replay = new Replay(graph);

      const count = exploreAll(graph, replay, (events, position) => compare(graph, replay, events, position));

      t.diagnostic(`${count} orderings`);
    });
}
