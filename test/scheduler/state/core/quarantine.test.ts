/** An exception in `apply` is rolled back and quarantines one job, while the other jobs keep running. */

import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { CodedError } from '../../../../src/base/errors.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { State } from '../../../../src/scheduler/state/core/state.ts';
import type { Command } from '../../../../src/scheduler/state/model/command.ts';
import type { Intent } from '../../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { stateOf } from '../../../../src/scheduler/state/model/run-row.ts';
import type { StateRow } from '../../../../src/scheduler/state/model/state-row.ts';
import type { StatusRow } from '../../../../src/scheduler/state/model/status-row.ts';
import { test } from '../../../helpers/slow.ts';
import { Machine, MINUTE_MS, makeFinish, makeJob, SECOND_MS } from '../../machine.ts';
import { scheduledQueue } from '../../scheduled-queue.ts';
import { leadingServer, put, Server } from '../../server.ts';

function newMachine(): Machine {
  const machine = new Machine();
  machine.node('n1');
  machine.expectsFailures = true;
  return machine;
}

function newServer(slots?: number): Server {
  const server = leadingServer(slots);
  server.machine.expectsFailures = true;
  return server;
}

/** Makes the write of a matching row throw after it took effect. Returns a function that removes the bug. */
function injectBug(context: TestContext, matches: (row: StateRow) => boolean, error = new Error('planted')) {
  const mocks = (['put', 'create', 'replace'] as const).map((method) => {
    const original: (key: string, row: StateRow) => unknown = State.prototype[method];
    return context.mock.method(State.prototype, method, function (this: State, key: string, row: StateRow) {
      const result = original.call(this, key, row);
      if (row !== null && matches(row)) throw error;
      return result;
    });
  });
  return () => {
    for (const { mock } of mocks) mock.restore();
  };
}

const isRunOf = (job: string, state?: string) => (row: StateRow) =>
  row.type === 'run' && row.job === job && (state === undefined || stateOf(row) === state);

function start(server: Server, name: string, terms = {}): string {
  const [response] = server.submit({ type: 'run-job', name, terms });
  assert.ok(response?.type === 'done' && response.result.type === 'run', JSON.stringify(response));
  return response.result.run.id;
}

function finish(server: Server, ...runs: string[]): void {
  server.from({
    type: 'finish',
    node: 'n1',
    boot: 1,
    finishes: runs.map((run) => makeFinish(`${run}-0-1`, 'succeeded')),
  });
  server.advance(0);
}

const RUN_FAULTY: Intent = { type: 'run-job', name: 'faulty' };
const RELEASE: Intent = { type: 'unquarantine-job', name: 'faulty' };

test('a request that throws is rolled back, gets an error and quarantines its job', (context) => {
  const machine = newMachine();
  const uid = machine.put({ name: 'faulty' });
  machine.submit(RUN_FAULTY);
  machine.flush();
  const before = machine.rows();
  injectBug(context, isRunOf('faulty', 'running'));

  const result = machine.submit(RUN_FAULTY, 'second');

  const message = `internal error: the request had no effect, and job 'faulty' is quarantined. The server log has the stack trace`;
  assert.deepEqual(result, { type: 'refused', code: 'internal', message });
  const [failure, ...others] = machine.events;
  assert.ok(failure?.type === 'apply-failed');
  assert.match(failure.stack, /planted\n +at /);
  assert.deepEqual([failure.job, others.map(({ type }) => type)], ['faulty', ['answered']]);
  const quarantine = { sinceMs: machine.nowMs, index: machine.state.meta.appliedIndex, commands: ['run-job'] };
  before.set(keys.status(uid), { ...(before.get(keys.status(uid)) as StatusRow), quarantine });
  const withoutRequests = (rows: Map<string, StateRow>) =>
    new Map([...rows].filter(([, row]) => row.type !== 'request'));
  assert.deepEqual(withoutRequests(machine.rows()), withoutRequests(before));
  assert.deepEqual(machine.submit(RUN_FAULTY, 'second'), result, 'a copy of the request gets the same response');
});

test('a quarantined job refuses a backfill of its queue schedules', (context) => {
  const { machine, name, submit, saveMany, outageUntil, row, runs } = scheduledQueue({}, new Server());
  machine.expectsFailures = true;
  saveMany(1, { schedule: '0 30 * * * *', catchUp: 'none' });
  outageUntil('2026-01-01T13:00:00Z');
  const [range = assert.fail()] = row().fires;
  const slices = [{ key: 'k0', range, times: [[range.firstMs, 0] as const], nextMs: null }];
  const backfill = () => [submit({ type: 'backfill-schedules', name, slices, next: null }).type, runs().length];
  const removeBug = injectBug(context, isRunOf(name));
  assert.deepEqual(backfill(), ['refused', 0]);
  removeBug();

  assert.deepEqual(backfill(), ['refused', 0]);
  submit({ type: 'unquarantine-job', name });
  assert.deepEqual(backfill(), ['schedules', 1]);
});

test('a server that replays the failed log entry after a crash has the same state', (context) => {
  const machine = newMachine();
  machine.put({ name: 'faulty' });
  machine.submit(RUN_FAULTY);
  machine.flush();
  injectBug(context, isRunOf('faulty', 'running'));
  machine.submit(RUN_FAULTY);
  const hash = machine.state.rowHash();

  machine.crash(seededRandom(1), 'prefix');

  assert.deepEqual([machine.state.rowHash(), machine.state.meta.quarantined], [hash, 1]);
});

test('a quarantined job refuses runs until it is released, and the release is audited', (context) => {
  const machine = newMachine();
  machine.put({ name: 'faulty' });
  const fix = injectBug(context, isRunOf('faulty'));
  machine.submit(RUN_FAULTY);
  fix();
  const requests: Intent[] = [
    RUN_FAULTY,
    { type: 'run-jobs', name: 'faulty', runs: [{}], isLast: true },
    { type: 'put-job', job: makeJob({ name: 'faulty' }), runOnCreate: true },
  ];
  const codes = requests.map((intent) => machine.submit(intent)).map((result) => 'code' in result && result.code);

  machine.submit(RELEASE);

  assert.deepEqual(codes, ['conflict', 'conflict', 'conflict']);
  assert.equal(machine.submit(RUN_FAULTY).type, 'run');
  assert.equal(machine.state.meta.quarantined, undefined);
  const audited = [...machine.rows().values()].filter(
    (row) => row.type === 'audit' && row.operation === 'unquarantine',
  );
  assert.equal(audited.length, 1);
});

test('when firing one job throws, the other jobs in the log entry still fire, and the job loses no scheduled time once released', {
  slow: true,
}, (context) => {
  const server = newServer(1_000);
  const faulty = put(server, { name: 'faulty', schedule: '* * * * * *' });
  const healthy = put(server, { name: 'healthy', schedule: '* * * * * *' });
  const fix = injectBug(context, isRunOf('faulty'));
  server.advance(2 * MINUTE_MS, ['n1']);
  const count = (uid: string) => server.machine.fires(uid).reduce((sum, fire) => sum + fire.count, 0);
  const proposed = server.commands('fire').flatMap(({ items }) => items.filter(({ uid }) => uid === faulty));
  assert.deepEqual([count(faulty), proposed.length], [0, 1]);
  assert.equal(server.machine.status(healthy).openRuns, 120);

  fix();
  server.submit(RELEASE);
  server.advance(2 * SECOND_MS, ['n1']);

  assert.deepEqual([count(faulty), count(healthy)], [122, 122]);
});

test("a quarantined job's waiting and delayed runs cause no log entries, and start once the job is released", {
  slow: true,
}, (context) => {
  const server = newServer(1);
  put(server, { name: 'faulty' });
  put(server, { name: 'healthy' });
  const first = start(server, 'healthy');
  const blockedRuns = [
    start(server, 'faulty'),
    start(server, 'faulty'),
    start(server, 'faulty', { delayMs: 10 * SECOND_MS }),
  ];
  const last = start(server, 'healthy');
  const fix = injectBug(context, isRunOf('faulty', 'running'));
  finish(server, first);
  server.advance(20 * SECOND_MS, ['n1']);
  finish(server, last);
  const proposed = server.proposed.length;
  server.advance(30 * MINUTE_MS, ['n1']);
  const states = (runs: string[]) => runs.map((run) => server.machine.run(run)?.state);
  assert.deepEqual(states([...blockedRuns, last]), ['pending', 'pending', 'delayed', 'succeeded']);
  assert.deepEqual(server.proposed.slice(proposed), []);

  fix();
  server.submit(RELEASE);
  for (const _run of blockedRuns) {
    server.advance(3 * SECOND_MS, ['n1']);
    finish(server, ...blockedRuns.filter((run) => server.machine.run(run)?.state === 'running'));
  }

  assert.deepEqual(states(blockedRuns), ['succeeded', 'succeeded', 'succeeded']);
});

test('a result that cannot be recorded stays on its node until the job is released from quarantine', (context) => {
  const server = newServer();
  put(server, { name: 'faulty' });
  put(server, { name: 'healthy' });
  const [faulty, healthy] = [start(server, 'faulty'), start(server, 'healthy')];
  const acknowledged = () => server.sentTo('n1', 'acknowledge').flatMap(({ executions }) => executions);
  const fix = injectBug(context, isRunOf('faulty', 'succeeded'));
  finish(server, faulty, healthy);
  fix();
  finish(server, faulty);
  assert.deepEqual(acknowledged(), [`${healthy}-0-1`]);

  server.submit(RELEASE);
  finish(server, faulty);

  assert.deepEqual(acknowledged(), [`${healthy}-0-1`, `${faulty}-0-1`]);
  assert.equal(server.machine.run(faulty)?.state, 'succeeded');
});

test('the result of a running attempt is recorded during a quarantine that had another cause', (context) => {
  const server = newServer();
  put(server, { name: 'faulty' });
  const running = start(server, 'faulty');
  injectBug(context, isRunOf('faulty', 'running'));
  server.submit(RUN_FAULTY);

  finish(server, running);

  assert.deepEqual([server.machine.run(running)?.state, server.machine.state.meta.quarantined], ['succeeded', 1]);
});

test('a child that cannot start is quarantined and misses its trigger; its parent and sibling are not affected', (context) => {
  const server = newServer();
  const parent = put(server, { name: 'parent' });
  const [faulty, sibling] = ['faulty', 'sibling'].map((name) =>
    put(server, { name, schedule: '', parentJob: 'parent' }),
  );
  injectBug(context, isRunOf('faulty'));

  finish(server, start(server, 'parent'));

  const { machine } = server;
  assert.deepEqual([machine.status(parent).status, machine.status(parent).quarantine], ['success', null]);
  assert.match(machine.fireHistory(faulty as string).join(), /^missed:quarantined 1 [\d:]+$/);
  assert.equal(machine.status(sibling as string).openRuns, 1);
});

test('an exception for one job of a bulk save rejects only that job', (context) => {
  const machine = newMachine();
  injectBug(context, (row) => row.type === 'job' && row.job.name === 'faulty');
  const jobs = ['one', 'faulty', 'two'].map((name) => ({ job: makeJob({ name }), runOnCreate: false }));

  const result = machine.submit({ type: 'put-jobs', jobs });

  assert.deepEqual(result.type === 'jobs' && result.jobs.map(({ type }) => type), ['job', 'refused', 'job']);
  const { jobs: count, applyFailedMs } = machine.state.meta;
  assert.deepEqual([machine.uid('faulty'), count, applyFailedMs], [undefined, 2, machine.nowMs]);
});

test('deleting a quarantined job ends its quarantine', (context) => {
  const machine = newMachine();
  machine.put({ name: 'faulty' });
  injectBug(context, isRunOf('faulty'));
  machine.submit(RUN_FAULTY);

  machine.submit({ type: 'delete-job', name: 'faulty' });

  assert.deepEqual([machine.uid('faulty'), machine.state.meta.quarantined], [undefined, undefined]);
});

test('an exception while the leader prepares a request refuses that request only', (context) => {
  const server = newServer();
  put(server, { name: 'faulty' });
  const { mock } = context.mock.method(server.machine.schedules, 'isBlackout', () => assert.fail('planted'));

  const [response] = server.submit(RUN_FAULTY);

  assert.equal(response?.type === 'done' && 'code' in response.result && response.result.code, 'internal');
  mock.restore();
  start(server, 'faulty');
});

test('a storage error is rethrown instead of quarantining the job', (context) => {
  const machine = newMachine();
  machine.put({ name: 'faulty' });
  injectBug(context, isRunOf('faulty'), new CodedError('storage-failed', 'planted'));

  assert.throws(() => machine.submit(RUN_FAULTY), { code: 'storage-failed' });
});

test('a corrupt row throws instead of quarantining the job', () => {
  const machine = newMachine();
  const uid = machine.put({ name: 'faulty' });
  machine.flush();
  machine.state.storage.write([{ type: 'put', key: keys.status(uid), value: Buffer.from('[2,{"ty') }], () => {});
  machine.clock.advance(0);
  machine.state.replaceStorage(machine.state.storage);

  assert.throws(() => machine.submit({ type: 'delete-job', name: 'faulty' }), { code: 'storage-failed' });
});

test('a command from a newer build throws instead of quarantining a job', () => {
  const machine = newMachine();

  assert.throws(() => machine.apply({ type: 'future', nowMs: 0 } as never as Command), { code: 'newer-directory' });
});
