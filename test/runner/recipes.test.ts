import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';
import { importScript } from './script.ts';

interface Recipe {
  readonly sources: RegExp;
  readonly tests: readonly string[];
  readonly steps: readonly string[];
}

const { RECIPES, checklists, requiredTests } = await importScript('recipes');

test('the sources, tests and other files of every recipe exist', () => {
  const files = readdirSync(join(projectRoot(), 'src'), { recursive: true }).map((file) => `src/${file}`);

  for (const [name, { sources, tests, steps }] of Object.entries<Recipe>(RECIPES)) {
    const paths = [...tests.map((file) => `test/${file}.test.ts`), ...(steps.join(' ').match(/\w+\/[\w./-]+/g) ?? [])];
    assert.ok(
      files.some((file) => sources.test(file)),
      `${name}: no file matches ${sources}`,
    );
    for (const path of paths) assert.ok(existsSync(join(projectRoot(), path)), `${name}: ${path} does not exist`);
  }
});

test('only a change to a table selects its tests and its checklist', () => {
  const [table, other] = ['src/jobs/fields/run-fields.ts', 'src/jobs/runs/retry.ts'];

  assert.ok(requiredTests([other, table]).includes('released/promises'));
  assert.match(checklists([other, table]).join(), /^For a new job field:\n {2}- append its key/);
  assert.deepEqual([requiredTests([other]), checklists([other])], [[], []]);
});
