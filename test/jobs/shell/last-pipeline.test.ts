import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { acceptingLastSigpipe } from '../../../src/jobs/shell/last-pipeline.ts';

test('reading $? before the last pipeline does not keep status 141 from being limited to it', () => {
  assert.match(acceptingLastSigpipe('work || exit $?; ls | head') ?? '', /^work \|\| exit \$\?; +\( trap /);
});

test('as documented, any status 141 is a success if the last pipeline may read $?, or with an ERR trap or no parse', () => {
  for (const command of [
    'work && echo $? | head',
    'report() { echo $?; }; work && report | head',
    'trap alert ERR; work && ls | head',
    `work ${'$(date) '.repeat(65)} && ls | head`,
  ])
    assert.equal(acceptingLastSigpipe(command), undefined, command);
});

test('status 141 is accepted only from the last pipeline, also inside a group or subshell', () => {
  const statusOf = (command: string): number | null =>
    spawnSync('sh', ['-c', acceptingLastSigpipe(command) ?? assert.fail(command)]).status;
  const broken = 'true | (exit 141)';

  for (const [open, close] of ['  ', '{}', '()']) {
    assert.equal(statusOf(`${open} true && ${broken}; ${close}`), 0);
    assert.equal(statusOf(`${open} ${broken} && true | true; ${close}`), 141);
  }
});

test('a command that cannot be parsed is not rewritten', () => {
  assert.equal(acceptingLastSigpipe('a; b | "head'), undefined);
});
