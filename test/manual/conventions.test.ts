/** Rules that keep the manual and the changelog readable as versions are added. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';

const read = (page: string): string => readFileSync(join(projectRoot(), page), 'utf8');
const titleOf = (section: string): string => section.slice(0, section.indexOf('\n'));

test('each version in the changelog opens with at most five highlights', () => {
  const versions = read('CHANGELOG.md').split(/^## /m).slice(1);

  assert.ok(versions.length > 5);
  for (const version of versions) {
    const [, first = ''] = version.split(/^### /m);
    assert.equal(titleOf(first), 'Highlights', titleOf(version));
    assert.ok(first.split(/^- /m).length - 1 <= 5, titleOf(version));
  }
});

test('guides mention feature levels and earlier versions only in the steps for upgrading and rolling back', () => {
  const guides = ['docs', 'docs/clients']
    .flatMap((folder) => readdirSync(join(projectRoot(), folder)).map((name) => `${folder}/${name}`))
    .filter((page) => page.endsWith('.md') && page !== 'docs/architecture.md');

  const mentions = guides.flatMap((page) =>
    read(page)
      .split(/^## /m)
      .filter((section) => titleOf(section) !== 'Upgrade')
      .flatMap(
        (section) => section.match(/feature\slevel|\blevel\s\d+|\b(?:before|than|since|version)\s0\.\d+/gi) ?? [],
      )
      .map((mention) => `${page}: ${mention}`),
  );

  assert.ok(guides.length > 20);
  assert.deepEqual(mentions, []);
});
