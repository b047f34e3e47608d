import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import type { RunsStep } from '../../../../src/api/backup/job-restore-step.ts';
import { RunSender } from '../../../../src/cli/commands/backup/restore-runs.ts';
import { RESTORED_RUNS_MAX } from '../../../../src/scheduler/state/model/job-restore.ts';

test('many small runs are restored in order, in steps that the server accepts', async (t) => {
  const runs = Array.from({ length: 2 * RESTORED_RUNS_MAX + 1 }, (_, createdMs) => ({ createdMs }));
  const sender = new RunSender({} as never, {} as never, {} as never, {} as never);
  const steps: Partial<RunsStep>[] = [];
  t.mock.method(sender, 'send', async (step: Partial<RunsStep>) => steps.push(step));

  await sender.sendRuns(Readable.from(runs));

  assert.deepEqual(
    steps.map(({ position }) => position),
    [0, RESTORED_RUNS_MAX, 2 * RESTORED_RUNS_MAX],
  );
  assert.deepEqual(
    steps.flatMap((step) => step.runs),
    runs,
  );
});
