import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';

const BUILT = new URL('../../src/', import.meta.url);
const COMMANDS = new URL('cli/commands/', BUILT);
/** Packages have its routes as data. */
const ROUTES = new URL('client/routes.js', BUILT).href;
/** It checks jobs as servers do, and takes longer to load than most calls take. */
const OF_SERVERS = new URL('api/jobs/job-document.js', BUILT).href;

test('commands that ask a server load none of its checks of jobs', () => {
  const files = readdirSync(COMMANDS, { recursive: true, encoding: 'utf8' }).filter((name) =>
    /^(?!rehearse|import.run-import).*\.js$/.test(name),
  );

  const heavy = files.filter((name) => importsOf(new URL(name, COMMANDS).href).has(OF_SERVERS));

  assert.ok(files.length > 50, `${files.length} files`);
  assert.deepEqual(heavy, []);
});

/** All that is loaded with a file. */
function importsOf(file: string): ReadonlySet<string> {
  const found = new Set([file]);
  for (const one of found) {
    if (one === ROUTES) continue;
    const text = readFileSync(new URL(one), 'utf8');
    for (const [, path = ''] of text.matchAll(/^(?:import|export)\s[^'"=;]*['"](\.[^'"]+\.js)['"]/gm))
      found.add(new URL(path, one).href);
  }
  return found;
}
