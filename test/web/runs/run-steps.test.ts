import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Execution, WholeRun } from '../../../src/api/runs/schemas.ts';
import { stepsOf } from '../../../web/runs/run-steps.ts';

const time = (second: number) => new Date(Date.UTC(2026, 11, 21, 3, 0, second)).toISOString();

test('the wait for a retry starts when the previous attempt ends', () => {
  const attempt = {
    id: 'r-0-1',
    attempt: 1,
    node_name: 'n1',
    outcome: 'failed',
    exit_code: 1,
    signal: null,
    reason: '',
  };
  const failed = { ...attempt, started_at: time(1), finished_at: time(5) } as Execution;
  const times = { scheduled_at: time(0), created_at: time(0), finished_at: null, next_try_at: time(30) };
  const run = { ...times, reason: '', executions: [failed] } as unknown as WholeRun;

  const wait = stepsOf(run, run.executions, Date.parse(time(12)), 'UTC').at(-1);

  assert.deepEqual(
    [wait?.name, wait?.fromMs, wait?.toMs],
    ['waiting to retry', Date.parse(time(5)), Date.parse(time(12))],
  );
});

test("a delayed run shows its start time in the viewer's time zone", () => {
  const times = { scheduled_at: null, created_at: time(0), begins_at: time(30), finished_at: null };
  const run = {
    ...times,
    state: 'delayed',
    begins_at: time(30),
    wait_phrase: `until ${time(30)}`,
    executions: [],
  } as unknown as WholeRun;

  const wait = stepsOf(run, [], Date.parse(time(12)), 'Asia/Tokyo').at(-1);

  assert.match(wait?.took ?? '', /^until .*12:00:30 /);
});

test('a multi-node run is not shown as waiting to retry while a hidden attempt is still running', () => {
  const attemptFields = { id: 'r-0-1', attempt: 1, node_name: 'n1', outcome: 'succeeded', started_at: time(1) };
  const finishedAttempt = {
    ...attemptFields,
    finished_at: time(5),
    exit_code: 0,
    signal: null,
    reason: '',
  } as unknown as Execution;
  const runningAttempt = { ...finishedAttempt, id: 'r-1-1', node_name: 'n2', outcome: null } as unknown as Execution;
  const times = { scheduled_at: time(0), created_at: time(0), finished_at: null };
  const run = { ...times, executions: [finishedAttempt, runningAttempt] } as unknown as WholeRun;

  const steps = stepsOf(run, [finishedAttempt], Date.parse(time(12)), 'UTC');

  assert.equal(steps.at(-1)?.name, 'on n1');
});
