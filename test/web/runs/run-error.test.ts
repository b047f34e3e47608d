import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { WholeRun } from '../../../src/api/runs/schemas.ts';
import { errorLineOf } from '../../../web/runs/run-error.ts';

const runWith = (output: string) =>
  ({
    executions: [{ outcome: 'failed', reason: 'exit status 2', exit_code: 2, signal: null, output }],
  }) as unknown as WholeRun;

test("a run's page shows the line that explains its failure, as incidents do, and not a closing summary", () => {
  const cause = 'tar: orders.tar: Cannot open: No such file or directory';

  const line = errorLineOf(
    runWith(`${'copying\n'.repeat(9_000)}${cause}\ntar: Error is not recoverable: exiting now\nexit status 2\n`),
  );

  assert.equal(line, cause);
});
