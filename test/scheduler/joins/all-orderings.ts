/** Compares the state machine with the model on all orderings, for the graphs whose name contains the argument. */
import assert from 'node:assert/strict';
import { compare, exploreAll } from './explore.ts';
import { GRAPHS } from './orderings.ts';
import { Replay } from './replay.ts';

const SHOWN_MAX = 20;

const graphs = Object.entries(GRAPHS).filter(([name]) => name.includes(process.argv[2] ?? ''));
assert.ok(graphs.length > 0, `no such graph; allowed: ${Object.keys(GRAPHS).join(', ')}`);
for (const [name, graph] of graphs) {
  const replay = new Replay(graph);
  let [transitions, failures] = [0, 0];
  const count = exploreAll(graph, replay, (events, position) => {
    transitions += 1;
    try {
      return compare(graph, replay, events, position);
    } catch (error) {
      if (++failures <= SHOWN_MAX) process.stdout.write(`${error}\n`);
      process.exitCode = 1;
      return false;
    }
  });
  process.stdout.write(`${name}: ${count} orderings, ${transitions} transitions, ${failures} disagreements\n`);
}
