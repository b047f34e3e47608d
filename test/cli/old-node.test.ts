import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';

function stderrOn(version: string): string {
  const pretend = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
  const main = join(projectRoot(), 'dist/src/main.js');
  return spawnSync(process.execPath, ['--import', pretend, main, '--version'], { encoding: 'utf8' }).stderr;
}

test('the command warns if Node.js is too old', () => {
  assert.equal(stderrOn('24.21.0'), 'carillon: Node.js 24.21.0 is too old; install version 26 or later\n');
  assert.equal(stderrOn('26.0.0'), '');
});
