import assert from 'node:assert/strict';
import { seededRandom } from '../../../src/base/random.ts';
import { SEED } from '../../helpers/seed.ts';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { UndoCluster } from './undo-cluster.ts';
import { UndoStory } from './undo-story.ts';

const STORIES = bySize({ quick: 1, all: 4, long: 40 });
const STEPS = 40;

for (let story = 0; story < STORIES; story += 1)
  test(`whatever is deleted, purged and undone, a run executes once or is reported (${story})`, {
    slow: true,
  }, async (t) => {
    const undoing = new UndoStory(await UndoCluster.start(t), seededRandom(1_000 * SEED + story));

    for (let step = 0; step < STEPS; step += 1) await undoing.step();

    const faults = await undoing.balance();
    assert.ok(faults.length === 0, `${faults.join(', ')}\n${undoing.log.join('\n')}`);
  });
