/**
 * Takes a release's state machine through all orderings, and prints the shortest example of each kind of difference from
 * the model. The arguments are the commit, and a word that selects graphs.
 */
import { cp, mkdtemp, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { projectRoot } from '../../helpers/project-root.ts';
import { releasedBuild } from '../../helpers/released-build.ts';
import { exploreAll } from './explore.ts';
import type { Graph } from './model.ts';
import { GRAPHS, isIntervention, textOf } from './orderings.ts';
import { type Replay, type Seen, seenInModel } from './replay.ts';

const [commit, word = ''] = process.argv.slice(2);
const ReleasedReplay = await loadReplay(await releasedBuild(commit));
for (const [name, graph] of Object.entries(GRAPHS).filter(([one]) => one.includes(word))) {
  const kinds = [...differencesIn(graph)].map(([kind, { count, example }]) => `  ${count} × ${kind}\n    ${example}\n`);
  process.stdout.write(`${name}: ${kinds.length} kinds of difference\n${kinds.join('')}`);
}

/** Loads this checkout's test code on top of the release's source. */
async function loadReplay(release: string): Promise<typeof Replay> {
  const folder = await mkdtemp(join(projectRoot(), '.build/joins-'));
  try {
    const [tests, storage] = [join(projectRoot(), 'dist/test'), join(projectRoot(), 'dist/test/store')];
    await cp(tests, join(folder, 'test'), { recursive: true, filter: (path) => path !== storage });
    // The in-memory storage keeps this checkout's source, because it imports modules that the release may lack.
    await symlink(storage, join(folder, 'test/store'));
    await symlink(join(release, 'dist/src'), join(folder, 'src'));
    return (await import(pathToFileURL(join(folder, 'test/scheduler/joins/replay.js')).href)).Replay;
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** An ordering ends at the first difference in runs, because its later events may not be possible in the release. */
function differencesIn(graph: Graph): Map<string, { count: number; example: string }> {
  const replay = new ReleasedReplay(graph);
  const kinds = new Map<string, { count: number; example: string }>();
  const byLength: string[] = [];
  exploreAll(graph, replay, (events, { world }) => {
    const [actual, expected] = [replay.seen(), seenInModel(graph, world)];
    const hasSameRuns = String(actual.runs) === String(expected.runs);
    const [released, modelled] = hasSameRuns ? [factsOf(actual), factsOf(expected)] : [actual.runs, expected.runs];
    const only = (facts: readonly string[], others: readonly string[]) =>
      facts.filter((fact) => !others.includes(fact)).join('; ') || 'none';
    const difference = `release: ${only(released, modelled)}; model: ${only(modelled, released)}`;
    byLength[events.length] = difference;
    if (String(released) === String(modelled) || difference === byLength[events.length - 1]) return true;
    const action = events.find(isIntervention)?.type ?? 'no intervention';
    const kind = `${action}, then ${events.at(-1)?.type}: ${difference
      .replace(/\b[bcgxy]@/g, 'parent@')
      .replace(/@[axy]/g, '@day')
      .replace(/backfill1./g, 'backfill')}`;
    const example = `${textOf(events)} → ${difference}`;
    const known = kinds.get(kind) ?? { count: 0, example };
    kinds.set(kind, {
      count: known.count + 1,
      example: example.length < known.example.length ? example : known.example,
    });
    return hasSameRuns;
  });
  return kinds;
}

function factsOf({ steps, owed }: Seen): string[] {
  return [...steps, ...owed.map((run) => `${run} owed`)];
}
