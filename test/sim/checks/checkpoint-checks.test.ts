import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CheckpointChecks } from './checkpoint-checks.ts';

const saved = (step: number) => ({ execution: 'r-0-1', fence: 1, step, input: 'a' });
const next = (step?: number) => ({
  execution: 'r-0-2',
  fence: 2,
  input: 'a',
  checkpoint: step ? saved(step) : undefined,
});

test('an attempt without the last acknowledged checkpoint is a violation, also if the acknowledgement is late', () => {
  const [early, late] = [new CheckpointChecks(), new CheckpointChecks()];
  early.acknowledged(saved(2));
  late.started(next(2));

  early.started(next(3));
  assert.throws(() => early.started(next(1)), /was acknowledged/);
  assert.throws(() => early.started(next()), /was acknowledged/);
  late.acknowledged(saved(2));
  assert.throws(() => late.acknowledged(saved(3)), /was acknowledged/);
});
