import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';
import { bySize } from '../helpers/size.ts';
import { BuiltCopy } from '../mutants/built-copy.ts';
import { searchSeeds } from '../mutants/simulator-mode.ts';
import { PLANTED_BUGS } from './bugs/planted-bugs.ts';

/** Only bugs that are caught within a few seeds; `npm run sim:planted` runs all of them. */
const SEEDS_MAX = 3;
const PLANTED_MAX = bySize({ quick: 1, all: 1, long: PLANTED_BUGS.length });
const EVENTS = bySize({ quick: 4_000, all: 4_000, long: 20_000 });

test('the patch for each deliberately injected bug matches exactly one place in the compiled code', async () => {
  for (const bug of PLANTED_BUGS) {
    for (const { file, find } of [bug, ...(bug.also ?? [])]) {
      const text = await readFile(new URL(`../../src/${file}`, import.meta.url), 'utf8');

      assert.equal(text.split(find).length - 1, 1, `${bug.name}: '${find}' in ${file}`);
    }
  }
});

test('all 14 classic Raft bugs are among the bugs injected to test the simulator', () => {
  const planted = new Set(PLANTED_BUGS.map(({ reference }) => reference));

  for (let reference = 1; reference <= 14; reference += 1) assert(planted.has(reference), `bug ${reference}`);
});

test('the simulator detects bugs planted into a copy of the build', async (context) => {
  const quick = PLANTED_BUGS.filter(({ seedsMax }) => seedsMax <= SEEDS_MAX);
  assert(quick.length >= 6);
  const copy = new BuiltCopy(projectRoot(), 0);
  context.after(() => copy.close());

  for (const bug of quick.slice(0, PLANTED_MAX)) {
    await context.test(bug.name, async () => {
      const { isKilled, detail } = await searchSeeds(copy, bug, { from: 1, events: EVENTS });

      assert(isKilled, detail);
    });
  }
});
