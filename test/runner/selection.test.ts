import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';
import { importScript } from './script.ts';

const { SELECTIONS, LISTED, isListed } = await importScript('selection');
const { SUITES } = await importScript('long-suites');

const names = readdirSync(join(projectRoot(), 'test'), { recursive: true, encoding: 'utf8' }).flatMap(
  (file) => /^(.+)\.test\.ts$/.exec(file)?.[1] ?? [],
);

test('every test file runs in CI or in a long suite', () => {
  const items = Object.keys(SUITES).flatMap((suite) => SUITES[suite].items);
  const isInLongSuite = (name: string) => items.some(({ file }) => file === name);

  const omitted = names.filter((name) => !SELECTIONS.quick(name) && !SELECTIONS.ci(name) && !isInLongSuite(name));

  assert.deepEqual(omitted, []);
});

test('every entry of the selection lists matches a test file', () => {
  const stale = LISTED.filter((entry: string) => !names.some((name) => isListed(name, [entry])));

  assert.deepEqual(stale, []);
});
