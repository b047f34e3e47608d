/** The reference must match the tables in the code. `npm run reference` generates it. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { projectRoot } from './helpers/project-root.ts';

const FOLDER = join(projectRoot(), 'docs/reference');
const { referencePages, WRITTEN_PAGES } = (await import(
  pathToFileURL(join(projectRoot(), 'scripts/reference.mjs')).href
)) as {
  readonly referencePages: () => Readonly<Record<string, string>>;
  readonly WRITTEN_PAGES: object;
};

test('each reference page is up to date', () => {
  const pages = referencePages();

  assert.deepEqual(readdirSync(FOLDER).toSorted(), [...Object.keys(pages), ...Object.keys(WRITTEN_PAGES)].toSorted());
  for (const [name, text] of Object.entries(pages)) {
    assert.ok(readFileSync(join(FOLDER, name), 'utf8') === text, `${name} is out of date: run npm run reference`);
  }
});

test('the limits of each client library are up to date', async () => {
  const { limitFiles } = await import(pathToFileURL(join(projectRoot(), 'scripts/client-limits.mjs')).href);

  for (const [path, text] of Object.entries(limitFiles())) {
    assert.ok(
      readFileSync(join(projectRoot(), path), 'utf8') === text,
      `${path} is out of date: run npm run reference`,
    );
  }
});

test('the generated alerting rules are up to date', async () => {
  const { alertsFile } = await import(pathToFileURL(join(projectRoot(), 'scripts/reference/problems.mjs')).href);

  assert.ok(readFileSync(join(projectRoot(), 'deploy/alerts.yml'), 'utf8') === alertsFile(), 'run npm run reference');
});

test('each generated page is marked below its title, and its headings have distinct anchors', () => {
  const generated = readdirSync(FOLDER).filter((name) => name.endsWith('.md') && !(name in WRITTEN_PAGES));

  for (const name of generated) {
    const text = readFileSync(join(FOLDER, name), 'utf8');
    const anchors = (text.match(/(?<=^#+ ).*/gm) ?? []).map((heading) => heading.toLowerCase().replaceAll(' ', '-'));
    assert.match(text.split('\n')[2] ?? '', /^> Generated .*`npm run reference`/, name);
    assert.deepEqual(anchors, [...new Set(anchors)], name);
  }
});
