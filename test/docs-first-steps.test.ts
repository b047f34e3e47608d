/** What a new user copies from the documentation must select the recommended defaults, and install our own packages. */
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
].filter((path) => path.endsWith('.md') && !/node_modules|internals|upgrade-notes/.test(path));

/** Agents have no such setting. */
const START = /\b(?:npm start|npm run dev|carillon (?:dev|server)|helm install)\b/;
/** These commands read the setting from a file, which the page must have written before. */
const START_FROM_FILE = /\b(?:docker compose\b.* up|systemctl enable --now carillon@server)\b/;
const SETTING = /defaults[ =]2027|"defaults": 2027/i;

/** Text around the commands that are only mentioned, or that start no new cluster. */
const EXEMPT: Readonly<Record<string, readonly string[]>> = {
  'README.md': ['`npm start` prints'],
  'docs/api.md': ['`carillon dev` prints'],
  'docs/migrate.md': ['| `carillon server`;'],
  'docs/operations.md': ['carillon server --config server.json'],
  'docs/production.md': ['`helm install` prints'],
  'docs/reference/nodes.md': [
    '`docker compose up --detach --no-recreate`',
    'before any `docker compose up`',
    'docker compose up --detach s1 s2 s3',
    'In step 7, `docker compose up --detach`',
  ],
  'docs/reference/security.md': ['| `npm start` |', '| `helm install` |', 'such as `carillon dev`'],
  'docs/reference/settings.md': ['a flag of `carillon dev`'],
  'docs/reference/web-ui.md': ['including `carillon dev`'],
  'examples/nestjs/README.md': ['$ npm start &'],
  'examples/nextjs/README.md': ['$ npm start &'],
};

test('every documented command that starts a new cluster selects the recommended defaults', () => {
  const commands = PAGES.flatMap((page) => {
    const text = (EXEMPT[page] ?? []).reduce((rest, exempt) => rest.replace(exempt, ''), read(page));
    return codeLines(text).flatMap((line, at, lines) => {
      if (START.test(line)) return [{ page, line, isSet: SETTING.test(line) }];
      if (!START_FROM_FILE.test(line)) return [];
      const setting = line.includes('compose') ? 'CARILLON_DEFAULTS=2027' : '"defaults": 2027';
      return [{ page, line, isSet: lines.slice(0, at + 1).some((earlier) => earlier.includes(setting)) }];
    });
  });

  assert.ok(commands.length > 20, `only ${commands.length} commands were found`);
  assert.deepEqual(
    commands.filter(({ isSet }) => !isSet).map(({ page, line }) => `${page}: ${line}`),
    [],
  );
});

test('every page that installs the Python library warns about its name on PyPI, and never requires it by name alone', () => {
  const installing = PAGES.filter((page) => /pip install .*clients\/python/.test(read(page)));
  const byName = /\b(?:pip3? install|uv add|poetry add)\b.* ['"]?carillon(?![\w/-]|(?:\[\w+\])? @)/;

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
