/** Compares the state machine with the model on all orderings, for the graphs whose name contains the argument. */
import assert from 'node:assert/strict';
import { compare, exploreAll } from './explore.ts';
import { GRAPHS } from './orderings.ts';
import { Replay } from './replay.ts';

const graphs = Object.entries(GRAPHS).filter(([name]) => name.includes(process.argv[2] ?? ''));
assert.ok(graphs.length > 0, `no such graph; allowed: ${Object.keys(GRAPHS).join(', ')}`);
for (const [name, graph] of graphs) {
  const replay = new Replay(graph);
  const count = exploreAll(graph, replay, (events, position) => compare(graph, replay, events, position));
  process.stdout.write(`${name}: ${count} orderings agree with the model\n`);
}
