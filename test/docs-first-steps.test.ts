/** What a new user copies from the documentation must need no flag to be correct, and must install our own packages. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectRoot } from './helpers/project-root.ts';

const read = (page: string): string => readFileSync(join(projectRoot(), page), 'utf8');
const PAGES: readonly string[] = [
  'README.md',
  'clients/python/README.md',
  'clients/typescript/README.md',
  ...['docs', 'examples'].flatMap((folder) =>
    readdirSync(join(projectRoot(), folder), { recursive: true }).map((name) => `${folder}/${name}`),
  ),
].filter((path) => path.endsWith('.md') && !/node_modules|internals/.test(path));

test('no page selects a set of defaults or literal payloads', () => {
  const setting =
    /defaults\W{1,3}202[67]|202[67] defaults|literal.payloads`|--literal-payloads|CARILLON_LITERAL_PAYLOADS/i;

  assert.ok(PAGES.length > 20, `only ${PAGES.length} pages were found`);
  assert.deepEqual(
    PAGES.filter((page) => setting.test(read(page))),
    [],
  );
});

test('every page that installs the Python library warns about its name on PyPI, and never requires it by name alone', () => {
  const installing = PAGES.filter((page) => /pip install .*clients\/python/.test(read(page)));
  const byName = /\b(?:pip3? install|uv add|poetry add)\b.* ['"]?carillon(?:-client)?(?![\w/-]|(?:\[\w+\])? @)/;

  assert.ok(installing.length > 0);
  for (const page of installing) assert.ok(/on\sPyPI\sis\san\sunrelated/.test(read(page)), page);
  for (const page of PAGES) for (const line of codeLines(read(page))) assert.doesNotMatch(line, byName, page);
});

/** Returns inline code and the lines of code blocks, in order and without comments. */
function codeLines(text: string): string[] {
  return [...text.matchAll(/^ *```\w*\n(.*?)^ *```|`([^`]+)`/gms)]
    .flatMap(([, block, inline = '']) => block?.split(/(?<!\\)\n/) ?? [inline])
    .map((line) => line.replaceAll(/\s+/g, ' ').replace(/ # .*/, ''));
}
