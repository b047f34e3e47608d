/**
 * A blackout is a calendar period in which a job must not run. `fireHistory` lines read "outcome count time"; `open`
 * means that the run has no outcome yet.
 */
import assert from 'node:assert/strict';
import type { Job } from '../../../../src/jobs/job.ts';
import { test } from '../../../helpers/slow.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';

/** 21:00 in Tokyo is noon in UTC, when the tests begin. */
const TRADING = ['2026-01-01 21:10-21:30'];
const JOB = { timezone: 'Asia/Tokyo', blackout: ['trading'], retries: 1 };

function setup(changes: Partial<Job> = {}) {
  const server = leadingServer(2);
  const { machine } = server;
  const setBlackout = (closed: readonly string[]) =>
    server.submit({ type: 'set-record', kind: 'calendar', name: 'trading', value: { closed } });
  setBlackout(TRADING);
  const uid = put(server, { ...JOB, ...changes });
  const advance = (ms: number) => server.advance(ms, ['n1']);
  const run = () => {
    server.submit({ type: 'run-job', name: 'job' });
    server.advance(0);
    return machine.openRuns(uid)[0]?.id as string;
  };
  const finish = (execution: string, changes: Parameters<typeof makeFinish>[2] = {}) => {
    machine.nowMs = machine.clock.now();
    const finishes = [makeFinish(execution, 'timed-out', changes)];
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
  };
  return { server, machine, uid, setBlackout, advance, run, finish };
}

test('a blackout kills running attempts, and their retries wait until it ends', { slow: true }, () => {
  const { server, machine, run, advance, finish } = setup();
  const id = run();
  advance(9 * MINUTE_MS);
  assert.deepEqual(server.sentTo('n1', 'cancel'), []);

  advance(MINUTE_MS + 10 * SECOND_MS);
  const [cancel] = server.sentTo('n1', 'cancel');
  assert.deepEqual([cancel?.executions, cancel?.isBlackout], [[`${id}-0-1`], true]);
  finish(`${id}-0-1`, { reason: 'blackout' });
  advance(19 * MINUTE_MS);
  assert.deepEqual([machine.run(id)?.state, machine.execution(id, 0, 2)], ['running', undefined]);

  advance(2 * MINUTE_MS);
  assert.equal(machine.execution(id, 0, 2)?.state, 'assigned');
});

test('during a blackout, manual and event runs wait and scheduled times are skipped', { slow: true }, () => {
  const { server, machine, uid, run, advance } = setup({ schedule: '0 */15 * * * *' });
  advance(12 * MINUTE_MS);
  const manual = run();
  server.submit({ type: 'run-job', name: 'job', isEvent: true });
  advance(10 * MINUTE_MS);
  assert.deepEqual(
    machine.openRuns(uid).map(({ state }) => state),
    ['pending', 'pending'],
  );

  advance(9 * MINUTE_MS);

  assert.equal(machine.run(manual)?.state, 'running');
  assert.deepEqual(machine.fireHistory(uid), ['skipped:calendar 1 12:15:00', 'open 1 12:30:00']);
});

test('a change to a blackout calendar applies immediately to running and waiting runs', () => {
  const { server, machine, run, advance, setBlackout } = setup();
  const id = run();
  advance(MINUTE_MS);

  setBlackout(['mon-sun']);
  const waiting = run();
  advance(10 * SECOND_MS);
  assert.deepEqual(server.sentTo('n1', 'cancel').at(-1)?.executions, [`${id}-0-1`]);
  assert.equal(machine.run(waiting)?.state, 'pending');

  setBlackout(['2020-01-01']);
  advance(SECOND_MS);
  assert.equal(machine.run(waiting)?.state, 'running');
});

test('a retry with no available node sends a `waiting` notification, except during a blackout', () => {
  for (const isBlackout of [true, false]) {
    const notify = { to: ['ops@example.org'], on: ['waiting'] } as const;
    const { server, advance, setBlackout, run, finish } = setup({ targets: 1, notify });
    const id = run();
    advance(SECOND_MS);
    setBlackout([isBlackout ? 'mon-sun' : '2020-01-01']);
    server.submit({ type: 'drain-node', name: 'n1' });
    finish(`${id}-0-1`, { reason: 'blackout' });

    advance(15 * MINUTE_MS);

    assert.equal(server.deliveries.length, isBlackout ? 0 : 1);
  }
});
