import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warningLines } from '../../../src/executors/attempt-failure.ts';
import { type FailedAttempt, failureCause } from '../../../src/jobs/runs/failure-cause.ts';

const FAILED = { state: 'failed', reason: '' };

function errorOf(changes: Partial<FailedAttempt>): string {
  const attempt = { state: 'failed', reason: 'exit status 3', exitCode: 3, signal: null, outputTail: '', ...changes };
  return failureCause(FAILED, attempt).error;
}

test("the failure cause of a handler is the first line of its error, without the run's output", () => {
  const attempt = { reason: 'Error: no route\n    at send (mail.js:3)', exitCode: null, outputTail: 'sending' };

  assert.equal(errorOf(attempt), 'Error: no route');
});

test('the failure cause of a command is its exit code plus the output line that describes the error', () => {
  const trace = 'starting\n\x1b[31mTypeError: x is undefined\x1b[0m\n    at failHard (a.js:1)\n\nNode.js v22.1.0\n';

  assert.equal(errorOf({ outputTail: trace }), 'exit code 3: TypeError: x is undefined');
  assert.equal(errorOf({ outputTail: 'one\ntwo\n' }), 'exit code 3: two');
  assert.equal(errorOf({}), 'exit code 3');
  assert.equal(errorOf({ outputTail: 'x'.repeat(4_000) }).length, 200);
});

test('the failure cause of a missed run is the reason why it was missed', () => {
  assert.equal(failureCause({ state: 'missed', reason: 'no-target' }, undefined).error, 'missed: no-target');
});

test('a missing command is the failure cause only with exit code 127', () => {
  const outputTail = 'sh: 1: jq: not found\nError: the disk is full\n';

  assert.equal(errorOf({ exitCode: 127, outputTail }), 'exit code 127: jq was not found');
  assert.equal(errorOf({ outputTail }), 'exit code 3: Error: the disk is full');
});

test("a warning from the node does not take the place of the job's last line", () => {
  const outputTail = `db down\n${warningLines(['the error is shortened'])}`;
  const attempt = { state: 'failed', reason: 'exit status 3', exitCode: 3, signal: null, outputTail };

  assert.equal(failureCause(FAILED, attempt).error, 'exit code 3: db down');
});

test('an attempt that a restore interrupted is not blamed on its node', () => {
  const run = { state: 'failed', reason: '' };
  const attempt = { state: 'lost', reason: 'restored', exitCode: null, signal: null, outputTail: '' };

  assert.equal(failureCause(run, attempt).error, 'a restore or recovery interrupted it');
});
