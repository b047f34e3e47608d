/** Compares the state machine with the model of joins on a seeded sample. `all-orderings.ts` has the whole. */
import { testRandom } from '../../helpers/seed.ts';
import { casesBySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { checkState } from '../invariants.ts';
import { compare, randomOrdering } from './explore.ts';
import { type Event, GRAPHS } from './orderings.ts';
import { Replay } from './replay.ts';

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
}
