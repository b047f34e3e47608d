/** The libraries' own unit tests, which need no server. Those of the TypeScript library are in `test/client/`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';
import { runProgram } from './programs.ts';

test('the unit tests of the Python library pass', async () => {
  const options = { cwd: join(projectRoot(), 'clients/python'), environment: { PYTHONPATH: 'src' } };

  const { errors } = await runProgram(['python3', '-B', '-m', 'unittest'], options);

  assert.match(errors, /^Ran [1-9]\d* tests.*\n\nOK$/m);
});

test('the unit tests of the Go library pass', async () => {
  const { out } = await runProgram(['go', 'test', '-count=1', './...'], { cwd: join(projectRoot(), 'clients/go') });

  assert.match(out, /^ok /m);
});
