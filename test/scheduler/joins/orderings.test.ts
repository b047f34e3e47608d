/** Compares the state machine with the model of joins on a seeded sample. `all-orderings.ts` has the whole. */
import assert from 'node:assert/strict';
import { testRandom } from '../../helpers/seed.ts';
import { casesBySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { checkState } from '../invariants.ts';
import { compare, randomOrdering } from './explore.ts';
import { editedGraph, type Graph } from './model.ts';
import { type Event, firstPosition, GRAPHS, positionAfter, rootsOf, textOf } from './orderings.ts';
import { Replay, type Seen } from './replay.ts';

/** What must hold whatever the model says. */
function checkProperties(graph: Graph, { runs, steps, succeeded }: Seen, events: readonly Event[]): void {
  const { parents } = editedGraph(graph);
  // With one root, no newer run can take over the join of a scheduled workflow run.
  if (rootsOf(graph).length === 1 && !events.some(({ type }) => type === 'pause'))
    for (const flow of succeeded.filter((name) => /^a\d/.test(name)))
      assert.ok(!steps.includes(`d@${flow} skipped `), `${flow} succeeds without its join after ${textOf(events)}`);
  if (events.some(({ type }) => ['retry', 'retry-run', 'mark', 'pause'].includes(type))) return;
  const joins = runs.filter((run) => run.startsWith('d@'));
  const used = joins.flatMap((run) => run.split(/[ ,]/).slice(1));
  assert.equal(new Set(used).size, used.length, `a run feeds two joins after ${textOf(events)}`);
  for (const flow of new Set(events.map((event) => event.flow))) {
    const own = parents['d']?.map((job) => `${job}@${flow}`) ?? [];
    if (own.every((run) => steps.includes(`${run} succeeded `)))
      assert.ok(joins.includes(`d@${flow} ${own}`), `${flow} has no join after ${textOf(events)}`);
  }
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
      checkProperties(graph, replay.seen(), events);
      checkState(replay.machine);
    }
  });
}

const SECOND_ROOT = GRAPHS['a diamond with a second root in one branch'] as Graph;
const ADDED_PARENT = GRAPHS['a diamond that gains a third parent'] as Graph;

/** Applies the events and returns the steps, on which the model must agree. */
function stepsAfter(graph: Graph, story: string): Seen['steps'] {
  const events = story.split(', ').map((text): Event => {
    const [type, job = '', flow = ''] = text.split(/[ @]/);
    return { type: type as Event['type'], job, flow };
  });
  const replay = new Replay(graph);
  for (const event of events) replay.apply(event);
  const position = events.reduce((before, event) => positionAfter(graph, before, event), firstPosition(graph, 1));
  compare(graph, replay, events, position);
  return replay.seen().steps;
}

test('a manual run from before a blocked cycle is superseded when a second root continues in the next', () => {
  const steps = stepsAfter(
    SECOND_ROOT,
    'manual b@manual1, succeeded b@manual1, day, failed x@x1, succeeded y@y1, day, succeeded x@x2',
  );

  assert.ok(steps.includes('d@manual1 skipped '));
});

test('if a failure blocks its own cycle and a newer one, a manual run from before the newer one is superseded', () => {
  const steps = stepsAfter(
    SECOND_ROOT,
    'day, day, succeeded x@x2, failed c@x2, manual b@manual1, failed x@x1, succeeded y@y1, succeeded b@manual1, succeeded y@y2',
  );

  assert.ok(steps.includes('d@manual1 skipped '));
});

test('a skip that a failure causes in the next cycle does not close its own, so an earlier manual run is superseded', () => {
  const steps = stepsAfter(
    SECOND_ROOT,
    'manual b@manual1, succeeded b@manual1, day, day, succeeded x@x2, failed x@x1, failed y@y2',
  );

  assert.ok(steps.includes('d@manual1 skipped '));
});

test('a manual run of an added parent completes a waiting join although an older cycle has failed since', () => {
  const steps = stepsAfter(
    ADDED_PARENT,
    'day, day, succeeded a@a2, succeeded b@a2, edit, succeeded c@a2, failed a@a1, manual e@manual1, succeeded e@manual1',
  );

  assert.ok(steps.includes('d@a2 continued manual1'));
});
