/**
 * Default values are not stored, so changing one would change every stored job, and make servers diverge during an
 * upgrade. The changelog cannot list exceptions.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';
import { type RowDefaults, readReleased, rowDefaultsOf } from './interface-table.ts';

test('the default values that the latest release omits from stored rows are unchanged and in the same order', async () => {
  const current = await rowDefaultsOf(projectRoot());

  for (const [label, fields] of Object.entries(readReleased<RowDefaults>('defaults.json'))) {
    const released = Object.entries(fields);
    assert.deepEqual(Object.entries(current[label] ?? {}).slice(0, released.length), released, label);
  }
});
