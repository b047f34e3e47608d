import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { acceptingLastSigpipe } from '../../../src/jobs/shell/last-pipeline.ts';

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
