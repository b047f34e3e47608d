/** Runs of a `forbid` job that were held for more than ten minutes, and are then released. */
import assert from 'node:assert/strict';
import type { Job } from '../../../../src/jobs/job.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';

const LONG_MS = 11 * MINUTE_MS;

function setup(changes: Partial<Job> = {}) {
  const server = leadingServer(4);
  const { machine } = server;
  const advance = (ms = 3 * SECOND_MS): void => {
    server.advance(ms, ['n1']);
    checkState(machine);
  };
  const setBlackout = (closed: readonly string[]): void => {
    server.submit({ type: 'set-record', kind: 'calendar', name: 'freeze', value: { closed } });
    advance();
  };
  setBlackout([]);
  const job = {
    targets: 1,
    natsSubjects: ['orders'],
    concurrency: 'forbid',
    blackout: ['freeze'],
    ...changes,
  } as const;
  const uid = put(server, job);
  const edit = (overrides: Partial<Job>): void => {
    put(server, { ...job, ...overrides });
    advance();
  };
  const pause = (isActive: boolean): void => {
    const requested = isActive ? { untilMs: null, reason: '' } : null;
    server.submit({ type: 'set-pause', of: { type: 'job', name: 'job' }, pause: requested });
    advance();
  };
  /** Returns the ID of the event's run, or the error code. */
  const sendEvent = (): string => {
    const [response] = server.submit({ type: 'run-job', name: 'job', isEvent: true });
    advance();
    const result = response?.type === 'done' ? response.result : undefined;
    return result?.type === 'run' ? result.run.id : result?.type === 'refused' ? result.code : '';
  };
  const end = (execution: string, outcome: 'succeeded' | 'failed' = 'succeeded'): void => {
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, outcome)] });
    advance();
  };
  const executing = (): readonly string[] => machine.openAttempts().filter((id) => id.startsWith(`${uid}-`));
  /** Finishes every attempt as it starts, and returns how many ran at once at each step. */
  const drain = (): readonly number[] => {
    const counts: number[] = [];
    for (let current = executing(); current.length > 0; current = executing()) {
      counts.push(current.length);
      for (const execution of current) end(execution);
    }
    return counts;
  };
  const blockers = {
    pause,
    blackout: (isActive: boolean) => setBlackout(isActive ? ['thu'] : []),
    'no node': (isActive: boolean) => edit(isActive ? { tags: { role: 'absent' } } : {}),
  };
  return { server, machine, uid, blockers, advance, edit, sendEvent, end, executing, drain };
}

test("with `concurrency: forbid`, a second event is rejected however long the first event's run has been waiting", {
  slow: true,
}, () => {
  for (const kind of ['pause', 'blackout', 'no node'] as const) {
    const { blockers, advance, sendEvent, executing } = setup();
    blockers[kind](true);
    const first = sendEvent();
    advance(LONG_MS);

    const second = sendEvent();
    blockers[kind](false);

    assert.deepEqual([second, executing()], ['conflict', [`${first}-0-1`]], kind);
  }
});

test('a run that combines events with `gather` does not overlap an earlier run that a pause has delayed', {
  slow: true,
}, () => {
  const { blockers, advance, sendEvent, drain } = setup({ gatherMs: 10 * SECOND_MS });
  blockers.pause(true);
  sendEvent();
  advance(LONG_MS);
  sendEvent();
  advance(MINUTE_MS);

  blockers.pause(false);
  const first = drain();
  advance(MINUTE_MS);

  assert.deepEqual([...first, ...drain()], [1, 1]);
});

test('a retry delayed by a pause does not overlap a run triggered by a later event', () => {
  const { blockers, advance, sendEvent, end, drain } = setup({ retries: 1 });
  const first = sendEvent();
  blockers.pause(true);
  end(`${first}-0-1`, 'failed');
  advance(LONG_MS);
  sendEvent();

  blockers.pause(false);

  assert.deepEqual(drain(), [1, 1]);
});

test('an event run delayed by a blackout does not overlap a later run triggered by the parent job', {
  slow: true,
}, () => {
  for (const concurrency of ['forbid', 'queue'] as const) {
    const { server, blockers, advance, edit, sendEvent, end, drain } = setup({ concurrency, natsSubjects: null });
    put(server, { name: 'parent', targets: 1 });
    blockers.blackout(true);
    edit({ parentJob: 'parent' });
    sendEvent();
    advance(LONG_MS);
    server.submit({ type: 'run-job', name: 'parent' });
    advance();
    end(server.sentTo('n1', 'execute').at(0)?.items[0]?.execution as string);

    blockers.blackout(false);

    assert.deepEqual(drain(), [1, 1], concurrency);
  }
});

test('an event run delayed while its job was disabled does not overlap a later scheduled run', () => {
  const { machine, uid, blockers, advance, edit, sendEvent, drain } = setup();
  blockers['no node'](true);
  sendEvent();
  edit({ disabled: true });
  advance(LONG_MS);
  edit({ schedule: '0 12 12 * * *', tags: { role: 'absent' } });
  advance(MINUTE_MS);

  edit({});

  assert.deepEqual(drain(), [1, 1]);
  assert.deepEqual(machine.fireHistory(uid), ['ran 1 12:12:00']);
});

test('events accepted before the job forbade overlaps run serially', () => {
  const { blockers, edit, sendEvent, drain } = setup();
  edit({ concurrency: 'allow' });
  blockers.pause(true);
  for (let events = 0; events < 3; events += 1) sendEvent();
  edit({});

  blockers.pause(false);

  assert.deepEqual(drain(), [1, 1, 1]);
});

test('manual runs delayed by a blackout start together, even with `concurrency: forbid`', () => {
  const { server, blockers, advance, drain } = setup();
  blockers.blackout(true);
  for (let runs = 0; runs < 2; runs += 1) server.submit({ type: 'run-job', name: 'job' });
  advance(LONG_MS);

  blockers.blackout(false);

  assert.deepEqual(drain(), [2]);
});

test('with `concurrency: forbid`, the state machine starts only one of two event runs, even if the leader assigns both', () => {
  const { machine, uid, blockers, edit, sendEvent } = setup();
  edit({ concurrency: 'allow' });
  blockers.blackout(true);
  const runs = [sendEvent(), sendEvent()];
  edit({});
  const targets = [machine.node('n2')];

  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: runs.map((run) => ({ run, ordinal: null, targets })) });

  assert.deepEqual(
    machine.openRuns(uid).map(({ state }) => state),
    ['pending', 'running'],
  );
});
