/** The libraries' own unit tests, which need no server. Those of the TypeScript library are in `test/client/`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { runProgram } from './programs.ts';

test('the unit tests of the Python library pass, with Pydantic from PyPI and without skips', async () => {
  const [cwd, venv] = [join(projectRoot(), 'clients/python'), await temporaryDirectory()];
  const python = join(venv, 'bin/python');
  // The tests start many interpreters, which share compiled modules through a folder outside the checkout.
  const environment = { PYTHONPATH: 'src', PYTHONDONTWRITEBYTECODE: '', PYTHONPYCACHEPREFIX: join(venv, 'bytecode') };
  await runProgram(['python3', '-m', 'venv', venv]);
  const flags = ['--disable-pip-version-check', '--no-compile', '--requirement', 'requirements-test.txt'];
  await runProgram([python, '-m', 'pip', 'install', ...flags], { cwd });

  const { errors } = await runProgram([python, '-m', 'unittest'], { cwd, environment });

  assert.match(errors, /^Ran [1-9]\d* tests.*\n\nOK$/m);
});

test('the unit tests of the Go library pass', async () => {
  const { out } = await runProgram(['go', 'test', '-count=1', './...'], { cwd: join(projectRoot(), 'clients/go') });

  assert.match(out, /^ok /m);
});
