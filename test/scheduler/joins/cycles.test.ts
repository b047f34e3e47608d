/** Examples of the rules of joins, also with slots stored before level 15. An event without a verb is a success. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { checkState } from '../invariants.ts';
import { ReleasedMachine } from '../released-machine.ts';
import type { Graph } from './model.ts';
import { type Event, GRAPHS } from './orderings.ts';
import { Replay } from './replay.ts';

const [DIAMOND, LONGER, GATED, ROOTS, SPLIT] = [
  'a diamond',
  'a longer diamond',
  'a longer diamond with an approval',
  'independent roots by date',
  'a diamond with a second root in one branch',
].map((name) => GRAPHS[name]);
const THIRD: Graph = { parents: { x: [], ...LONGER?.parents, d: ['b', 'c', 'x'] }, match: 'newest' };

function eventOf(text: string): Event {
  const [type, place = ''] = /^\w+@/.test(text) ? ['succeeded', text] : text.split(' ');
  const [job = '', flow = ''] = place.split('@');
  return { type: type as Event['type'], job, flow };
}

function play(replay: Replay, events: readonly string[]): void {
  for (const text of events) replay.apply(eventOf(text));
  checkState(replay.machine);
}

function joinsAfter(graph: Graph | undefined, story: string, serial?: string): string {
  const replay = new Replay(graph as Graph);
  if (serial) replay.machine.put({ name: serial, after: graph?.parents[serial] ?? [], concurrency: 'forbid' });
  play(replay, story.split(', '));
  return runsOfJoin(replay);
}

function runsOfJoin(replay: Replay): string {
  return replay
    .seen()
    .runs.filter((run) => run.startsWith('d'))
    .join('; ');
}

const EARLY = 'manual b@m, b@m, day, a@a1';
for (const [name, graph, story, expected] of [
  ['an earlier manual run does not stand in after an upstream failure', LONGER, `${EARLY}, failed g@a1, c@a1`, ''],
  ['an earlier manual run does not stand in after a rejection', GATED, `${EARLY}, reject g@a1, c@a1`, ''],
  ['a manual run does not bypass an open approval', GATED, 'day, a@a1, c@a1, manual b@m, b@m, reject g@a1', ''],
  ['an earlier manual run does not stand in for a cancelled run', DIAMOND, `${EARLY}, cancelled b@a1, c@a1`, ''],
  ['an earlier manual run does not stand in for a paused job', LONGER, `${EARLY}, pause b, g@a1, c@a1`, ''],
  ['an independent third parent does not admit an earlier manual run', THIRD, `${EARLY}, failed g@a1, c@a1, x@x1`, ''],
  [
    'a manual run completes the join once the hanging run fails',
    DIAMOND,
    'day, a@a1, c@a1, manual b@m, b@m, failed b@a1',
    'd@m b@m,c@a1',
  ],
  [
    "a manual run waits for today's sibling",
    DIAMOND,
    'day, a@a1, c@a1, failed b@a1, day, a@a2, failed b@a2, manual b@m, b@m, c@a2',
    'd@m b@m,c@a2',
  ],
  [
    "a manual run waits for today's sibling after an upstream failure",
    LONGER,
    'day, a@a1, c@a1, failed g@a1, day, a@a2, failed g@a2, manual g@m, g@m, b@m, c@a2',
    'd@m b@m,c@a2',
  ],
  [
    "a manual run waits for today's sibling after a cancellation",
    DIAMOND,
    'day, a@a1, c@a1, failed b@a1, day, a@a2, cancelled b@a2, manual b@m, b@m, c@a2',
    'd@m b@m,c@a2',
  ],
  [
    'an earlier manual run does not stand in after the root has failed',
    DIAMOND,
    'manual b@m, b@m, day, failed a@a1, manual c@n, c@n',
    '',
  ],
] as const)
  test(name, () => {
    assert.equal(joinsAfter(graph, story), expected);
  });

for (const [graph, story, expected] of [
  [DIAMOND, 'day, a@a1, b@a1, c@a1', 'd@a1 b@a1,c@a1'],
  [DIAMOND, 'day, a@a1, failed b@a1, c@a1, manual b@m, b@m, manual b@n, b@n', 'd@m b@m,c@a1'],
  [DIAMOND, 'day, a@a1, failed b@a1, c@a1, retry @a1, b@a1, manual b@m, b@m', "d@a1 b@a1',c@a1"],
  [LONGER, `${EARLY}, failed g@a1, retry @a1, c@a1, g@a1, b@a1`, 'd@a1 b@a1,c@a1'],
  [THIRD, 'day, a@a1, g@a1, b@a1, c@a1, manual a@m, cancel @m, x@x1', 'd@x1 b@a1,c@a1,x@x1'],
  [THIRD, 'day, a@a1, g@a1, b@a1, c@a1, manual a@m, failed a@m, x@x1', 'd@x1 b@a1,c@a1,x@x1'],
  [THIRD, 'day, a@a1, g@a1, failed b@a1, c@a1, day, a@a2, g@a2, b@a2, c@a2, x@x1', 'd@x1 b@a2,c@a2,x@x1'],
  [THIRD, `${EARLY}, failed g@a1, c@a1, x@x1`, ''],
  [DIAMOND, 'day, a@a1, failed b@a1, day, manual b@m, failed a@a2, b@m, c@a1', 'd@m b@m,c@a1'],
  [LONGER, 'day, a@a1, c@a1, manual b@m, b@m, cancelled g@a1', 'd@m b@m,c@a1'],
  [LONGER, 'day, a@a1, c@a1, manual b@m, failed g@a1, b@m', 'd@m b@m,c@a1'],
  [DIAMOND, 'day, manual b@m, b@m, cancelled a@a1, manual c@n, c@n', 'd@n b@m,c@n'],
  [ROOTS, 'day, x@x1, y@y1', 'd@y1 x@x1,y@y1'],
  [THIRD, 'day, a@a1, x@x1, g@a1, failed b@a1, c@a1, manual b@m, b@m', 'd@m b@m,c@a1,x@x1'],
  [SPLIT, 'day, x@x1, y@y1, c@x1, manual b@m, b@m, b@y1, manual b@n, b@n', 'd@y1 b@y1,c@x1'],
  [SPLIT, 'day, x@x1, y@y1, c@x1, failed b@y1, manual b@m, b@m', 'd@m b@m,c@x1'],
  [SPLIT, 'day, x@x1, y@y1, failed c@x1, b@y1, retry @x1, c@x1, manual c@m, c@m', "d@x1 b@y1,c@x1'"],
] as const)
  test(`a join has the same runs wherever it is upgraded from level 14 in: ${story}`, { slow: true }, () => {
    const events = story.split(', ');
    for (const at of events.keys()) {
      const machine = new ReleasedMachine(14);
      const replay = new Replay(graph as Graph, machine);
      play(replay, events.slice(0, at));

      machine.upgrade();
      play(replay, events.slice(at));

      assert.equal(runsOfJoin(replay), expected, `before event ${at}`);
    }
  });

test('runs that wait only for an independent parent outlast a failed root and an older blocked cycle', () => {
  const first = 'day, a@a1, g@a1, c@a1';
  const rerun = `${first}, b@a1, manual b@m, b@m, manual a@n, failed a@n, x@x1`;
  const overtaken = `${first}, day, a@a2, g@a2, b@a2, c@a2, cancelled b@a1, x@x2`;

  assert.deepEqual(
    [joinsAfter(THIRD, rerun), joinsAfter(THIRD, overtaken)],
    ['d@x1 b@m,c@a1,x@x1', 'd@x2 b@a2,c@a2,x@x2'],
  );
});

test('a manual run stands in for the step that it overlapped, unless it is from before the cycle', () => {
  const joins = (start: string) => joinsAfter(DIAMOND, `${start}, a@a1, c@a1, b@m`, 'b');

  assert.deepEqual([joins('day, manual b@m'), joins('manual b@m, day')], ['d@m b@m,c@a1', '']);
});

test('a manual run does not bypass an upstream run that started after it', () => {
  assert.equal(joinsAfter(LONGER, 'day, manual b@m, b@m, a@a1, c@a1, failed g@a1'), '');
});

test('a manual repair that is running when the next cycle starts still completes its own', () => {
  const story = 'day, a@a1, c@a1, failed b@a1, manual b@m, day, a@a2, c@a2, b@m, b@a2';

  assert.equal(joinsAfter(DIAMOND, story), 'd@a2 b@a2,c@a2; d@m b@m,c@a1');
});

test('behind independent roots, a cycle is as new as the workflow run that has its steps', () => {
  const roots = 'day, x@x1, day, y@y2, x@x2, y@y1';
  const story = `${roots}, j@y1, b@y1, failed c@y1, j@y2, failed c@y2, manual c@m, c@m, b@y2`;

  assert.equal(joinsAfter(GRAPHS['a diamond behind roots by newest run'], story), 'd@m b@y2,c@m');
});

test('a manual run that is retried during the next cycle completes that one', () => {
  const story = 'day, a@a1, c@a1, failed b@a1, manual b@m, failed b@m, manual a@n, a@n, failed b@n, retry @m, b@m, c@n';

  assert.equal(joinsAfter(DIAMOND, story), "d@m b@m',c@n");
});

test('simultaneous manual repairs of two cycles are joined with each other, whereas retries are not', () => {
  const story = 'day, a@a1, c@a1, failed b@a1, manual b@m, day, a@a2, failed c@a2, manual c@n, c@n, b@m, b@a2';
  const retries = 'day, a@a1, c@a1, failed b@a1, retry @a1, day, a@a2, failed c@a2, retry @a2, c@a2, b@a1, b@a2';

  assert.equal(joinsAfter(DIAMOND, story), 'd@m b@m,c@n');
  assert.equal(joinsAfter(DIAMOND, retries), "d@a1 b@a1',c@a1; d@a2 b@a2,c@a2'");
});

test("a join does not run in a manual workflow run with a substitute for that run's own parent", () => {
  const graph: Graph = {
    parents: { a: [], g: ['a'], b: ['g'], c: ['g'], e: ['a'], d: ['b', 'c', 'e'] },
    match: 'newest',
  };
  const [start, repair] = ['day, a@a1, g@a1, failed b@a1', 'manual g@m, g@m, b@m, c@m'];

  assert.equal(joinsAfter(graph, `${start}, c@a1, ${repair}, e@a1`), 'd@m b@m,c@m,e@a1');
  assert.doesNotMatch(joinsAfter(graph, `${start}, ${repair}, c@a1, e@a1`), /d@m b@m,c@a1/);
});

for (const [name, graph, story, expected] of [
  [
    'an older cycle in which no parent has run does not displace a newer blocked one',
    SPLIT,
    'day, day, x@x2, failed c@x2, failed x@x1, manual b@m, b@m, manual c@n, c@n',
    'd@x2',
  ],
  [
    "a parent's failure closes an older cycle, even if its workflow run lacks an added parent",
    GRAPHS['a diamond that gains a third parent'],
    'day, day, a@a2, b@a2, edit, a@a1, b@a1, c@a1, failed e@a1, failed c@a2, manual e@m, e@m, manual c@n, c@n',
    'd@a2',
  ],
] as const)
  test(name, () => {
    const replay = new Replay(graph as Graph);

    play(replay, story.split(', '));

    const completed = replay.seen().steps.flatMap((step) => /^(\S+) upstream-failed n$/.exec(step)?.[1] ?? []);
    assert.deepEqual(completed, [expected]);
  });

test('a newer blocked workflow run that reaches only some parents does not admit a manual run from before the cycle', () => {
  const parents = { x: [], y: [], b: ['x', 'y'], e: ['x', 'y'], c: ['x'], d: ['b', 'c', 'e'] };
  const replay = new Replay({ parents, match: 'newest' });
  const story = 'manual c@o, c@o, day, failed y@y1, failed x@x1, manual b@m, b@m, manual e@n, e@n';

  for (const text of story.split(', ')) replay.apply(eventOf(text));

  assert.ok(replay.seen().steps.includes('d@o skipped '));
});
