import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { applyChange } from '../helpers/mutant-build.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { importScript } from '../runner/script.ts';
import { ALL_BUGS } from './bugs.ts';
import { failedAssertion, hasPassed, violatedRules } from './verdicts.ts';

const read = (path: string): string => readFileSync(join(projectRoot(), path), 'utf8');

test('every planted bug still applies to the compiled code', () => {
  for (const change of ALL_BUGS.flatMap(({ changes }) => changes)) {
    const code = read(`dist/src/${change.file}`);
    assert.ok(applyChange(code, change) !== code, `${change.file} is unchanged`);
  }
});

test('every planted bug has a directed test that CI runs', async () => {
  const { SELECTIONS } = await importScript('selection');
  for (const bug of ALL_BUGS) {
    const { file, title } = bug.test;
    const titles = read(`test/${file}.test.ts`).split(/\btest\(\s*['"`]/);
    assert.ok(titles.some((text) => text.startsWith(title)), `${bug.name}: ${file} has no test "${title}"`);
    assert.ok(SELECTIONS.quick(file) || SELECTIONS.ci(file), `${bug.name}: CI does not run ${file}`);
  }
});

test('a skipped or missing test has not passed, and only a failed assertion catches a bug', () => {
  const output = [
    'ok 1 - passes',
    'ok 2 - skipped # SKIP',
    "not ok 3 - crashes\n  error: 'timed out'\n  code: 'ERR_TEST_FAILURE'",
    "not ok 4 - notices\n  error: |-\n    wrong order\n    \n  code: 'ERR_ASSERTION'",
  ].join('\n');
  const titles = ['passes', 'skipped', 'crashes', 'notices', 'missing'];

  assert.deepEqual(titles.filter((title) => hasPassed(output, title)), ['passes']);
  assert.deepEqual(titles.flatMap((title) => failedAssertion(output, title) ?? []), ['wrong order']);
});

test('an incomplete chaos run catches no bug', () => {
  const lines = ['coverage: a', 'order: b: c', 'aborted: d', 'order: e'].map((text) => `    VIOLATION  ${text}`);

  assert.deepEqual(violatedRules(lines.join('\n')), ['order']);
});
