import assert from 'node:assert/strict';
import { LeaderCache, type SweepResult } from '../../src/scheduler/leader/cache/leader-cache.ts';
import { runRow, statusRow } from '../../src/scheduler/state/core/apply-context.ts';
import { test } from '../helpers/slow.ts';
import { makeFinish, makeJob, NOON_MS, SECOND_MS } from '../scheduler/machine.ts';
import { leadingServer, put, Server } from '../scheduler/server.ts';

/** Returns the run ID. */
function startRun(server: Server, name: string): string {
  server.submit({ type: 'put-job', job: makeJob({ name }), runOnCreate: false });
  const [response] = server.submit({ type: 'run-job', name });
  assert.ok(response?.type === 'done' && response.result.type === 'run', JSON.stringify(response));
  return response.result.run.id;
}

test('when many jobs are due at once, the leader starts their runs before recording results, but delays the results only briefly', {
  slow: true,
}, () => {
  const server = leadingServer(2_000);
  for (let number = 0; number < 900; number += 1)
    server.submit({
      type: 'put-job',
      job: makeJob({ name: `job-${number}`, schedule: '10 * * * * *' }),
      runOnCreate: false,
    });
  const [first, second] = [startRun(server, 'first'), startRun(server, 'second')];
  const finish = (run: string) => {
    const finishes = [makeFinish(`${run}-0-1`, 'succeeded')];
    server.scheduler.send({ type: 'from-node', message: { type: 'finish', node: 'n1', boot: 1, finishes } });
  };
  server.onApplied = () => {
    if (server.commands('fire').length === 1) finish(first);
  };

  server.advance(10 * SECOND_MS, ['n1']);

  const types = server.proposed.map(({ type }) => type).filter((type) => type === 'fire' || type === 'finish');
  assert.deepEqual(types, [...Array(8).fill('fire'), 'finish']);

  server.onApplied = () => {};
  server.refuse = (command) => (command.type === 'fire' ? 'overloaded' : null);
  server.advance(50 * SECOND_MS, ['n1']);
  finish(second);
  server.advance(2 * SECOND_MS, ['n1']);

  assert.equal(server.machine.run(second)?.state, 'succeeded');
});

/** Between two sweeps, so that the leader has loaded all jobs. */
const DUE_MS = NOON_MS + 12 * SECOND_MS;

function serverWithBurst(slots: number, jobs: number, changes: Parameters<typeof makeJob>[0] = {}): Server {
  const server = leadingServer(slots);
  for (let number = 0; number < jobs; number += 1)
    put(server, { name: `job-${number}`, schedule: '12 * * * * *', ...changes });
  return server;
}

/** The first 284 jobs have fired. Two full `fire` commands are not committed yet. */
function serverInMidBurst(changes: Parameters<typeof makeJob>[0] = {}): Server {
  const server = serverWithBurst(1_000, 684, changes);
  server.advance(DUE_MS - 1 - server.machine.clock.now(), ['n1']);
  server.isHolding = true;
  server.advance(12, ['n1']);
  server.releaseSome(4);
  return server;
}

function ordered(server: Server): readonly string[] {
  return server.toNodes.flatMap(({ message }) =>
    message.type === 'execute' ? message.items.map(({ execution }) => execution) : [],
  );
}

function report(server: Server, executions: readonly string[], outcome: 'succeeded' | 'failed' = 'succeeded'): void {
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: executions.map((one) => makeFinish(one, outcome)) });
}

function resultsPerEntry(server: Server): readonly number[] {
  return server.commands('finish').map(({ finishes }) => finishes.length);
}

function firesPerEntry(server: Server): readonly number[] {
  return server.commands('fire').map(({ items }) => items.length);
}

function advanceTo(server: Server, atMs: number): void {
  server.advance(atMs - server.machine.clock.now(), ['n1']);
}

test("a burst's first entry is small and gets a head start, and the next ones grow without waiting for its commit", () => {
  const server = serverWithBurst(100, 100);
  advanceTo(server, DUE_MS - 1);
  server.isHolding = true;
  assert.deepEqual(firesPerEntry(server), []);

  advanceTo(server, DUE_MS + 9);

  assert.deepEqual(firesPerEntry(server), [4]);

  advanceTo(server, DUE_MS + 10);

  assert.deepEqual(firesPerEntry(server), [4, 16, 64, 16]);
  assert.deepEqual(ordered(server), [], 'nothing starts before its entry is committed');
});

test('19 due jobs share one entry, and 20 are a burst each time', () => {
  const [few, many] = [serverWithBurst(100, 19), serverWithBurst(100, 20)];

  for (const server of [few, many]) advanceTo(server, DUE_MS + 61 * SECOND_MS);

  assert.deepEqual(firesPerEntry(few), [19, 19]);
  assert.deepEqual(firesPerEntry(many), [4, 16, 4, 16]);
});

test('an edit just before the due time keeps a job out of the burst', () => {
  const server = serverWithBurst(100, 30);
  advanceTo(server, DUE_MS - 1);
  const uid = put(server, { name: 'job-0', schedule: '40 * * * * *' });

  advanceTo(server, DUE_MS + 10);

  assert.equal(ordered(server).length, 29);
  assert.equal(statusRow(server.machine.state, uid).openRuns, 0);
});

test('routine results give the last runs of a burst a quarter of a second to start', () => {
  const server = serverWithBurst(100, 30);
  advanceTo(server, DUE_MS + 10);

  report(server, ordered(server));
  advanceTo(server, DUE_MS + 250);

  assert.deepEqual(resultsPerEntry(server), []);

  advanceTo(server, DUE_MS + 310);

  assert.deepEqual(resultsPerEntry(server), [30]);
});

for (const type of ['stop-run', 'act-on-runs'] as const)
  test(`${type} does not cancel a run whose success the leader holds`, () => {
    const server = serverWithBurst(100, 30);
    advanceTo(server, DUE_MS + 10);
    report(server, ordered(server));
    const { id, job } = server.machine.run(ordered(server)[0]?.replace(/-0-1$/, '') ?? '') ?? assert.fail();

    const [response] = server.submit(
      type === 'stop-run' ? { type, run: id } : { type, name: job, action: 'cancel', runs: [id], selector: '' },
    );

    assert.equal(response?.type, 'done');
    assert.deepEqual(
      server.proposed.slice(-2).map((command) => command.type),
      ['finish', type],
    );
    assert.equal(server.machine.run(id)?.state, 'succeeded');
    assert.notEqual(runRow(server.machine.state, id).isStopped, true);
  });

test('the jobs of a burst that find no slot become pending runs at once, so that a later pause keeps them', () => {
  const server = serverWithBurst(4, 30);

  advanceTo(server, DUE_MS + 10);

  assert.equal(server.machine.state.meta.waits, 26);
});

test('a single due job starts before the state is flushed', () => {
  const server = serverWithBurst(4, 1);

  advanceTo(server, DUE_MS + 20);

  assert.equal(ordered(server).length, 1);
  assert.equal(server.storedIndex, server.machine.state.meta.appliedIndex - 1);

  advanceTo(server, DUE_MS + 50);

  assert.equal(server.storedIndex, server.machine.state.meta.appliedIndex);
});

test('under a steady stream of due jobs, the state is still flushed within two seconds', { slow: true }, () => {
  const server = serverWithBurst(10_000, 250, { schedule: '* * * * * *', jitterMs: 900 });
  server.advance(2 * SECOND_MS, ['n1']);
  const { appliedIndex } = server.machine.state.meta;

  server.advance(2 * SECOND_MS, ['n1']);

  assert.ok(server.storedIndex >= appliedIndex);
});

test('a job with NATS subjects is flushed at once in a burst, so that servers subscribe', () => {
  const server = serverWithBurst(100, 30);
  advanceTo(server, DUE_MS + 10);

  put(server, { name: 'mail', natsSubjects: ['mail'] });
  server.advance(20);

  assert.equal(server.storedIndex, server.machine.state.meta.appliedIndex);
});

test('routine results wait until the last fire of a burst is applied, but a failure does not', { slow: true }, () => {
  const server = serverInMidBurst();

  report(server, ordered(server).slice(0, 150));
  report(server, ordered(server).slice(150, 151), 'failed');
  server.advance(2 * SECOND_MS, ['n1']);

  assert.deepEqual(resultsPerEntry(server), [1]);

  server.release();

  assert.deepEqual(resultsPerEntry(server), [1, 100, 50]);
});

test('the result of a job that forbids overlap does not wait for the last fire', { slow: true }, () => {
  const server = serverInMidBurst({ concurrency: 'forbid' });

  report(server, ordered(server).slice(0, 1));

  assert.deepEqual(resultsPerEntry(server), [1]);
});

test('a result does not wait if its loss would repeat the run', { slow: true }, () => {
  const server = serverInMidBurst({ onLost: 'retry', retries: 1 });

  report(server, ordered(server).slice(0, 1));

  assert.deepEqual(resultsPerEntry(server), [1]);
});

test('routine results wait for at most five seconds, and their orders are not repeated', { slow: true }, () => {
  const server = serverInMidBurst();

  report(server, ordered(server));
  server.advance(5 * SECOND_MS + 50, ['n1']);

  assert.deepEqual(resultsPerEntry(server), [100, 100, 84]);

  server.advance(5 * SECOND_MS, ['n1']);

  assert.equal(ordered(server).length, 284);
});

test('in a long burst, only the results that have waited for five seconds are recorded', { slow: true }, () => {
  const server = serverInMidBurst();

  report(server, ordered(server).slice(0, 10));
  server.advance(3 * SECOND_MS, ['n1']);
  report(server, ordered(server).slice(10));
  server.advance(2 * SECOND_MS + 50, ['n1']);

  assert.deepEqual(resultsPerEntry(server), [10]);
});

test('the state is not flushed while full fire commands keep arriving', { slow: true }, () => {
  const server = serverInMidBurst();
  server.advance(800, ['n1']);
  const { storedIndex } = server;

  for (let entry = 0; entry < 2; entry += 1) {
    server.releaseSome(1);
    server.advance(800, ['n1']);
  }

  assert.equal(server.storedIndex, storedIndex);

  server.advance(SECOND_MS, ['n1']);

  assert.equal(server.storedIndex, server.machine.state.meta.appliedIndex);
});

test("while many jobs wait for slots, a node's slots are refilled together, and results share an entry", {
  slow: true,
}, () => {
  const server = serverWithBurst(4, 400);
  server.advance(DUE_MS + 11 - server.machine.clock.now(), ['n1']);

  for (const execution of ordered(server).slice(0, 3)) report(server, [execution]);

  assert.equal(ordered(server).length, 4);

  report(server, ordered(server).slice(3));

  assert.equal(ordered(server).length, 8);

  report(server, ordered(server).slice(4, 5));
  server.advance(10, ['n1']);

  assert.equal(ordered(server).length, 9, 'longer runs delay a free slot only briefly');
  assert.deepEqual(resultsPerEntry(server), []);

  server.advance(1_550, ['n1']);

  assert.deepEqual(resultsPerEntry(server), [5]);
});

test('during a burst, sweeps read the upcoming jobs, and only every sixth reads the overdue ones again', () => {
  const server = leadingServer();
  const overdue = put(server, { name: 'overdue', schedule: '10 * * * * *' });
  const upcoming = put(server, { name: 'upcoming', schedule: '15 * * * * *' });
  const cache = new LeaderCache(server.machine.state);
  const read: string[][] = [];
  const take = (_error: unknown, found: SweepResult): void => {
    cache.take(found);
    read.push(found.due.map(([uid]) => uid));
  };

  for (let sweep = 0; sweep < 7; sweep += 1) {
    cache.sweep(DUE_MS, take, true);
    server.advance(50);
  }

  assert.deepEqual(read, [[overdue, upcoming], ...Array(5).fill([upcoming]), [overdue, upcoming]]);
});

test('a failure does not overtake an earlier success of its job', { slow: true }, () => {
  const server = serverWithBurst(4, 400);
  const manual = startRun(server, 'report');
  const uid = put(server, { name: 'report', schedule: '9 * * * * *' });
  server.advance(DUE_MS + 11 - server.machine.clock.now(), ['n1']);
  const scheduled = ordered(server).filter((execution) => !execution.startsWith(manual));

  report(server, scheduled);
  report(server, [`${manual}-0-1`], 'failed');
  server.advance(2 * SECOND_MS, ['n1']);

  assert.equal(statusRow(server.machine.state, uid).status, 'failed');
  assert.deepEqual(resultsPerEntry(server), [2, 2]);
});

test('the success of an ephemeral job does not wait, since it must prevent the next run', { slow: true }, () => {
  const server = serverInMidBurst({ ephemeral: true });

  report(server, ordered(server).slice(0, 1));

  assert.deepEqual(resultsPerEntry(server), [1]);
});

test("the results of the leader's own node do not wait, because a failover would lose them", () => {
  const voters = ['s1', 's2', 's3'];
  const server = new Server({ voters });
  server.lead();
  server.advance(3 * SECOND_MS);
  for (const node of voters) server.hello(node, { slots: node === 's1' ? 100 : 0 });
  server.advance(SECOND_MS);
  for (const node of voters) server.hello(node, { slots: node === 's1' ? 100 : 0 });
  for (let number = 0; number < 30; number += 1) put(server, { name: `job-${number}`, schedule: '12 * * * * *' });
  server.advance(DUE_MS + 10 - server.machine.clock.now(), voters);

  server.from({
    type: 'finish',
    node: 's1',
    boot: 1,
    finishes: ordered(server).map((one) => makeFinish(one, 'succeeded')),
  });

  assert.deepEqual(resultsPerEntry(server), [30]);
});

test('the results of a stopping node do not wait for the last fire', { slow: true }, () => {
  const server = serverInMidBurst();
  report(server, ordered(server).slice(0, 2));

  server.heartbeat('n1', { isDraining: true });
  server.advance(50);
  report(server, ordered(server).slice(2, 3));

  assert.deepEqual(resultsPerEntry(server), [2, 1]);
});

test('the results of a node that falls silent do not wait for the last fire', { slow: true }, () => {
  const server = serverInMidBurst();
  report(server, ordered(server).slice(0, 2));

  server.advance(4 * SECOND_MS);

  assert.deepEqual(resultsPerEntry(server), [2]);
});
