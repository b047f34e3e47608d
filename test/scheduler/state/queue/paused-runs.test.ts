import assert from 'node:assert/strict';
import type { PauseChange } from '../../../../src/scheduler/state/model/intent.ts';
import { test } from '../../../helpers/slow.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';

const JOB = { type: 'job', name: 'job' } as const;
const PAUSE_SCOPES: readonly PauseChange['of'][] = [JOB, { type: 'label', label: ['team', 'db'] }, { type: 'all' }];
const LABELLED = { metadata: { team: 'db' }, startWithinMs: 60 * MINUTE_MS };

/** A leader with one node. Tests occupy its slots with the job `busy`. */
function setup(slots = 1) {
  const server = leadingServer(slots);
  const pause = (scope: PauseChange['of'], untilMs: number | null = null) =>
    server.submit({ type: 'set-pause', of: scope, pause: { untilMs, reason: '' } });
  const resume = (scope: PauseChange['of']) => server.submit({ type: 'set-pause', of: scope, pause: null });
  const advance = (ms: number) => server.advance(ms, ['n1']);
  const run = (name: string) => {
    server.submit({ type: 'run-job', name });
    const uid = server.machine.uid(name) as string;
    return server.machine.openRuns(uid)[0]?.id as string;
  };
  const finish = (execution: string, outcome: 'succeeded' | 'failed') => {
    server.machine.nowMs = server.machine.clock.now();
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, outcome)] });
  };
  const stateOf = (id: string) => server.machine.run(id)?.state;
  return { server, pause, resume, advance, run, finish, stateOf };
}

test('a pause by job, label or cluster holds waiting runs until it is lifted', { slow: true }, () => {
  for (const scope of PAUSE_SCOPES) {
    const { server, pause, resume, advance, run, finish, stateOf } = setup();
    put(server, { name: 'busy' });
    const uid = put(server, { schedule: '30 0 * * * *', ...LABELLED });
    const busy = run('busy');
    advance(MINUTE_MS);
    const waiting = server.machine.openRuns(uid)[0]?.id as string;

    pause(scope);
    finish(`${busy}-0-1`, 'succeeded');
    advance(20 * MINUTE_MS);
    assert.equal(stateOf(waiting), 'pending', scope.type);
    resume(scope);
    advance(SECOND_MS);

    assert.equal(stateOf(waiting), 'running', scope.type);
  }
});

test('a retry waits until a timed pause expires', () => {
  const { server, pause, advance, run, finish } = setup();
  put(server, { retries: 1, ...LABELLED });
  const id = run('job');
  advance(500);
  finish(`${id}-0-1`, 'failed');

  pause({ type: 'all' }, server.machine.clock.now() + 10 * MINUTE_MS);
  advance(10 * MINUTE_MS - SECOND_MS);
  const retryDuringPause = server.machine.execution(id, 0, 2);
  advance(2 * SECOND_MS);

  assert.deepEqual([retryDuringPause, server.machine.execution(id, 0, 2)?.state], [undefined, 'assigned']);
});

test('a manual run from before a pause waits, but one started during it runs and is retried', () => {
  const { server, pause, advance, run, finish, stateOf } = setup();
  put(server, { name: 'busy' });
  put(server, { retries: 1, ...LABELLED });
  const busy = run('busy');
  const before = run('job');
  advance(SECOND_MS);

  pause(JOB);
  advance(SECOND_MS);
  const duringPause = run('job');
  finish(`${busy}-0-1`, 'succeeded');
  advance(SECOND_MS);
  assert.deepEqual([stateOf(before), stateOf(duringPause)], ['pending', 'running']);
  finish(`${duringPause}-0-1`, 'failed');
  advance(5 * SECOND_MS);

  assert.equal(server.machine.execution(duringPause, 0, 2)?.state, 'assigned');
  assert.equal(stateOf(before), 'pending');
});

test('a paused run does not withhold slots or concurrency limit units from other jobs', () => {
  const { server, pause, advance, run, finish, stateOf } = setup();
  server.submit({ type: 'set-limit', name: 'db', units: 1 });
  put(server, { name: 'busy', limits: { db: 1 } });
  put(server, { limits: { db: 1 }, ...LABELLED });
  put(server, { name: 'other', limits: { db: 1 } });
  const [busy, pausedRun, other] = [run('busy'), run('job'), run('other')] as const;
  advance(SECOND_MS);

  pause(JOB);
  finish(`${busy}-0-1`, 'succeeded');
  advance(SECOND_MS);

  assert.deepEqual([stateOf(pausedRun), stateOf(other)], ['pending', 'running']);
});
