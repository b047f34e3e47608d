/** The leader's side of the node protocol: sessions, leases, dispatching attempts and recording their results. */
import assert from 'node:assert/strict';
import type { Job } from '../../src/jobs/job.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { test } from '../helpers/slow.ts';
import { MINUTE_MS, makeFinish, makeJob, SECOND_MS } from '../scheduler/machine.ts';
import { Server } from '../scheduler/server.ts';

const NATS_MAX_PAYLOAD = 1024 * 1024;

function setup(slots = 8): Server {
  const server = new Server();
  server.lead();
  server.hello('n1', { slots });
  server.advance(2 * SECOND_MS, ['n1']);
  return server;
}

function start(server: Server, changes: Partial<Job> = {}): string {
  const job = makeJob(changes);
  server.submit({ type: 'put-job', job, runOnCreate: false });
  const [response] = server.submit({ type: 'run-job', name: job.name });
  server.settle();
  assert.ok(response?.type === 'done' && response.result.type === 'run', JSON.stringify(response));
  return response.result.run.id;
}

function dispatchedAttempts(server: Server, node = 'n1'): string[] {
  return server.sentTo(node, 'execute').flatMap((message) => message.items.map((item) => item.execution));
}

test("a node's `hello` message opens a session, and a duplicate `hello` is answered with the same session", () => {
  const server = new Server();
  server.lead();

  server.hello('n1');
  server.hello('n1');

  assert.equal(server.commands('open-session').length, 1);
  const session = server.node('n1')?.session;
  assert.deepEqual(
    server.sentTo('n1', 'welcome').map((message) => message.session),
    [session, session],
  );
});

test("the leader's `welcome` reply echoes the send time of the message that it answers", () => {
  const server = new Server();
  server.lead();
  const nodeFields = {
    node: 'n1',
    boot: 1,
    name: 'n1',
    isServer: false,
    tags: {},
    slots: 8,
    version: '',
    knownLevel: KNOWN_LEVEL,
    address: '',
    isDraining: false,
  };
  server.isHolding = true;
  for (const sentAtMs of [100, 700, 600]) server.from({ type: 'hello', ...nodeFields, sentAtMs, wallMs: 0 });
  server.release();
  const session = server.node('n1')?.session ?? 0;

  server.heartbeat('n1', { sentAtMs: 900 });
  server.from({ type: 'hello', ...nodeFields, sentAtMs: 800, wallMs: 0 });

  assert.deepEqual(
    server.sentTo('n1', 'welcome').map((message) => [message.session, message.echoMs]),
    [
      [session, 700],
      [session, 900],
      [session, 800],
    ],
  );
});

test('a leader stops granting leases to nodes when no quorum has recently confirmed its leadership', () => {
  const server = setup();
  const grantedLeases = () => server.sentTo('n1', 'welcome').length;
  server.leader = 's2';
  server.advance(3 * SECOND_MS, ['n1']);
  const before = grantedLeases();

  server.advance(2 * SECOND_MS, ['n1']);
  assert.equal(grantedLeases(), before);
  server.leader = 's1';
  server.advance(SECOND_MS, ['n1']);

  assert(grantedLeases() > before);
});

test('a leader whose machine was suspended grants no leases until a quorum confirms it again', () => {
  const server = setup();
  const grantedLeases = () => server.sentTo('n1', 'welcome').length;
  const before = grantedLeases();
  server.holdsReads = true;
  server.machine.clock.skewMs += 30 * SECOND_MS;

  server.heartbeat('n1');
  assert.equal(grantedLeases(), before);
  server.holdsReads = false;
  server.advance(SECOND_MS, ['n1']);

  assert(grantedLeases() > before);
});

test('a node whose session is being closed gets no `welcome` reply until the closure is committed, and then gets a new session', () => {
  const server = setup();
  const run = start(server);
  server.isHolding = true;
  server.advance(12 * SECOND_MS);
  assert.ok(server.commands('close-session').length > 0);
  const before = server.sentTo('n1', 'welcome').length;

  server.hello('n1');
  server.heartbeat('n1');
  assert.equal(
    server.sentTo('n1', 'welcome').length,
    before,
    'the node could start an attempt that is about to be marked lost',
  );
  server.release();
  server.heartbeat('n1');
  server.advance(SECOND_MS);

  const session = server.node('n1')?.session;
  assert.equal(server.sentTo('n1', 'welcome').at(-1)?.session, session);
  assert.notEqual(session, server.machine.execution(run, 0, 1)?.session);
});

test('a leader does not mistake its own stall for a node failure: sessions stay open and manual runs start', () => {
  const server = setup();
  start(server);

  // The leader's timers expire without being handled.
  server.machine.clock.advance(20 * SECOND_MS);
  server.advance(100);
  start(server, { name: 'by-hand' });
  server.advance(6 * SECOND_MS, ['n1']);
  assert.deepEqual([server.commands('close-session').length, server.commands('refuse').length], [0, 0]);

  server.advance(13 * SECOND_MS);
  assert.equal(server.node('n1')?.isOpen, false, 'a real failure is still detected');
});

test('a `close-session` command that Raft rejected is proposed again, even if the node sends a heartbeat meanwhile', () => {
  const server = setup();
  server.refuse = (command) => (command.type === 'close-session' ? 'overloaded' : null);
  server.advance(12 * SECOND_MS);
  server.heartbeat('n1');
  server.refuse = () => null;
  assert.equal(server.node('n1')?.isOpen, true);

  server.advance(5 * SECOND_MS);

  assert.equal(server.node('n1')?.isOpen, false);
});

test('a `hello` message from an earlier boot of a node adds no Raft log entry', () => {
  const server = setup();
  server.hello('n1', { boot: 2 });
  const before = server.commands('open-session').length;

  for (let second = 0; second < 5; second += 1) {
    server.hello('n1', { boot: 1 });
    server.advance(SECOND_MS);
  }

  assert.equal(server.commands('open-session').length, before);
});

test('an assigned attempt is dispatched once, with its fencing token, session and start deadline', () => {
  const server = setup();
  const run = start(server, { startWithinMs: MINUTE_MS });

  const [message] = server.sentTo('n1', 'execute');
  const [item] = message?.items ?? [];
  assert.equal(item?.execution, `${run}-0-1`);
  assert.equal(item?.fence, server.machine.execution(run, 0, 1)?.fence);
  assert.equal(item?.session, server.node('n1')?.session);
  assert.equal(item?.startByMs, server.machine.run(run)?.startByMs);
  assert.equal(dispatchedAttempts(server).length, 1);
});

test("a retry's start deadline is the time of its assignment plus the job's `start_within`", () => {
  const server = setup();
  const run = start(server, { retries: 1, startWithinMs: 30 * SECOND_MS });
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${run}-0-1`, 'failed')] });
  server.advance(1_500, ['n1']);

  const item = server.sentTo('n1', 'execute').at(-1)?.items[0];
  assert.equal(item?.execution, `${run}-0-2`);
  assert.equal(item?.startByMs, (server.machine.execution(run, 0, 2)?.assignedMs ?? 0) + 30 * SECOND_MS);
});

test('a run with start_within 0 still gets one second to reach its node', () => {
  const server = setup();
  server.submit({ type: 'put-job', job: makeJob({ startWithinMs: 0 }), runOnCreate: true });
  server.advance(0);

  const [item] = server.sentTo('n1', 'execute').flatMap(({ items }) => items);
  assert.equal(item?.startByMs, server.machine.state.meta.loggedMs + SECOND_MS);
});

test("an attempt's result is proposed to Raft once, and acknowledged to the node only after it is committed", () => {
  const server = setup();
  const run = start(server);
  server.isHolding = true;
  const finishes = [makeFinish(`${run}-0-1`, 'succeeded')];
  for (let times = 0; times < 3; times += 1) server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
  assert.deepEqual(server.sentTo('n1', 'acknowledge'), []);

  server.release();

  assert.equal(server.commands('finish').length, 1);
  assert.deepEqual(
    server.sentTo('n1', 'acknowledge').map((message) => message.executions),
    [[`${run}-0-1`]],
  );
});

test('a result reported for an unknown attempt is acknowledged', () => {
  const server = setup();

  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish('0-1-s1-0-1', 'succeeded')] });

  assert.deepEqual(
    server.sentTo('n1', 'acknowledge').map((message) => message.executions),
    [['0-1-s1-0-1']],
  );
});

test('an attempt result that Raft rejected is accepted when the node resends it', () => {
  const server = setup();
  const run = start(server);
  server.refuse = (command) => (command.type === 'finish' ? 'overloaded' : null);
  const finishes = [makeFinish(`${run}-0-1`, 'succeeded')];
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
  server.refuse = () => null;
  assert.deepEqual(server.sentTo('n1', 'acknowledge'), []);

  server.from({ type: 'finish', node: 'n1', boot: 1, finishes });

  assert.equal(server.sentTo('n1', 'acknowledge').length, 1);
  assert.equal(server.machine.run(run)?.state, 'succeeded');
});

test('an `execute` message that the node does not answer is resent with backoff', () => {
  const server = setup();
  start(server, { startWithinMs: 60 * MINUTE_MS });

  server.advance(5 * MINUTE_MS, ['n1']);

  const times = dispatchedAttempts(server).length;
  assert.ok(times >= 4 && times <= 12, `${times} times in five minutes`);
});

test('a new leader immediately resends the `execute` messages for active attempts', () => {
  const server = setup();
  const run = start(server, { startWithinMs: 60 * MINUTE_MS });
  server.toNodes.length = 0;
  server.role({ role: 'follower', leader: 's2' });
  server.advance(SECOND_MS);

  server.lead();
  server.advance(100, ['n1']);

  assert.deepEqual(dispatchedAttempts(server), [`${run}-0-1`]);
});

test('an unresponsive node loses its session after the lease period plus a safety margin, and its attempts are marked lost a minute later', () => {
  const server = setup();
  const run = start(server);
  server.advance(6 * SECOND_MS);
  assert.equal(server.node('n1')?.isOpen, true);

  server.advance(8 * SECOND_MS);
  assert.equal(server.node('n1')?.isOpen, false);
  server.advance(50 * SECOND_MS);
  assert.equal(server.machine.execution(run, 0, 1)?.state, 'assigned');
  server.advance(15 * SECOND_MS);

  assert.equal(server.machine.execution(run, 0, 1)?.state, 'lost');
  assert.equal(server.machine.run(run)?.state, 'failed');
});

test('an attempt on an unresponsive node is marked lost without the one-minute grace period if its job has `on_lost: retry` or the node was replaced', () => {
  for (const [changes, name] of [
    [{ onLost: 'retry', retries: 1 }, 'n2'],
    [{}, 'n1'],
  ] as const) {
    const server = setup();
    const run = start(server, changes);

    server.hello('n2', { name });
    server.advance(14 * SECOND_MS, ['n2']);

    assert.equal(server.machine.execution(run, 0, 1)?.state, 'lost', name);
  }
});

test('setting `on_lost: retry` during a run does not shorten the wait before its attempt on an unresponsive node is marked lost and retried', () => {
  const server = setup();
  const run = start(server);
  const retrying = { onLost: 'retry', retries: 1 } as const;
  server.submit({ type: 'put-job', job: makeJob(retrying), runOnCreate: false });
  const laterRun = start(server, retrying);
  const retryFlags = server
    .sentTo('n1', 'execute')
    .flatMap(({ items }) => items.map((item) => item.isTriedAgain ?? false));
  assert.deepEqual(retryFlags, [false, true]);

  server.hello('n2');
  server.advance(14 * SECOND_MS, ['n2']);
  assert.equal(server.machine.execution(laterRun, 0, 1)?.state, 'lost');
  assert.equal(server.machine.execution(run, 0, 1)?.state, 'assigned');
  server.advance(60 * SECOND_MS, ['n2']);

  assert.equal(server.machine.execution(run, 0, 1)?.state, 'lost');
  assert.deepEqual(new Set(dispatchedAttempts(server, 'n2')), new Set([`${laterRun}-0-2`, `${run}-0-2`]));
});

test('an attempt survives a short partition of its node, and no overlapping run starts', () => {
  const server = setup();
  server.hello('n2');
  const job = { schedule: '*/10 * * * * *', concurrency: 'forbid', targets: 1, tags: {} } as const;
  server.submit({ type: 'put-job', job: makeJob(job), runOnCreate: false });
  const uid = server.machine.uid('job') as string;
  server.advance(9 * SECOND_MS, ['n1', 'n2']);
  const run = server.machine.openRuns(uid)[0]?.id as string;
  const node = server.machine.execution(run, 0, 1)?.node as string;
  const other = node === 'n1' ? 'n2' : 'n1';

  server.advance(30 * SECOND_MS, [other]);
  assert.equal(server.node(node)?.isOpen, false);
  server.heartbeat(node);
  server.advance(10 * SECOND_MS, [other, node]);
  assert.equal(server.machine.openRuns(uid)[0]?.id, run);
  server.from({ type: 'finish', node, boot: 1, finishes: [makeFinish(`${run}-0-1`, 'succeeded')] });
  server.advance(0);

  assert.equal(server.machine.run(run)?.state, 'succeeded');
  assert.equal(server.sentTo(other, 'execute').length, 0);
});

test("a new leader waits for the lease period plus a safety margin before closing any node's session", () => {
  const server = setup();
  start(server);
  server.advance(4 * SECOND_MS);
  server.role({ role: 'follower', leader: 's2' });
  server.lead();

  server.advance(6_900);

  assert.equal(server.commands('close-session').length, 0);
});

test('a restarted node is asked to reconcile the active attempts of its previous session', () => {
  const server = setup();
  const run = start(server);

  server.hello('n1', { boot: 2 });
  server.advance(100);

  const { session } = server.machine.execution(run, 0, 1) as { readonly session: number };
  assert.deepEqual(server.sentTo('n1', 'reconcile').at(-1)?.executions, [{ execution: `${run}-0-1`, session }]);
  assert.equal(server.machine.run(run)?.state, 'running');
});

test("a node's heartbeat opens a new session if its session was closed, and a heartbeat with a stale session ID is answered with the current ID", () => {
  const server = setup();
  const { session } = server.node('n1') as { readonly session: number };
  server.advance(15 * SECOND_MS);
  assert.equal(server.node('n1')?.isOpen, false);

  server.heartbeat('n1');
  server.advance(0);
  const next = server.node('n1')?.session;
  assert.notEqual(next, session);
  server.heartbeat('n1', { session, sentAtMs: 7 });

  assert.equal(server.sentTo('n1', 'welcome').at(-1)?.session, next);
});

test('a node that keeps sending heartbeats keeps its session and its attempts', () => {
  const server = setup();
  const run = start(server);

  server.advance(60 * SECOND_MS, ['n1']);

  assert.equal(server.commands('close-session').length, 0);
  assert.equal(server.machine.run(run)?.state, 'running');
});

test('a burst of new sessions causes a bounded number of node scans', () => {
  const server = new Server();
  server.lead();
  let scans = 0;
  const { state } = server.machine;
  const scan = state.scan.bind(state);
  state.scan = (range, done) => {
    if (range.from === 'node/') scans += 1;
    scan(range, done);
  };

  for (let number = 0; number < 200; number += 1) {
    const node = `n${number}`;
    server.from({
      type: 'hello',
      node,
      boot: 1,
      name: node,
      isServer: false,
      tags: {},
      slots: 1,
      version: '',
      knownLevel: KNOWN_LEVEL,
      address: '',
      isDraining: false,
      sentAtMs: 0,
      wallMs: 0,
    });
  }
  server.advance(SECOND_MS);

  assert.ok(scans <= 10, `${scans} scans for 200 sessions`);
});

test('no message to a node exceeds the NATS payload limit', { slow: true }, () => {
  const server = setup(400);
  const input = 'x'.repeat(60_000);
  for (let number = 0; number < 100; number += 1) {
    start(server, { name: `job-${number}`, executorConfig: { command: input } });
  }
  server.role({ role: 'follower', leader: 's2' });
  server.lead();
  server.advance(100, ['n1']);
  const finishes = Array.from({ length: 15_000 }, (_, number) =>
    makeFinish(`0-zzzzzzzzzz-h${'a'.repeat(26)}-${number}-1`, 'succeeded'),
  );
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
  server.advance(0);

  const acknowledged = server.sentTo('n1', 'acknowledge').flatMap((message) => message.executions);
  assert.equal(acknowledged.length, 15_000);
  assert.ok(dispatchedAttempts(server).length >= 200);
  for (const { message } of server.toNodes) {
    const bytes = Buffer.byteLength(JSON.stringify(message));
    assert.ok(bytes < NATS_MAX_PAYLOAD / 2, `${message.type} of ${bytes} bytes`);
  }
});

test('attempt results whose output consists of control characters still fit in log entries', { slow: true }, () => {
  const server = setup(200);
  const runs = Array.from({ length: 100 }, (_, number) => start(server, { name: `job-${number}` }));
  server.refuse = (_, bytes) => (bytes > 512 * 1024 ? 'too-large' : null);

  const outputTail = '\u0001'.repeat(4_096);
  const finishes = runs.map((run) => makeFinish(`${run}-0-1`, 'succeeded', { outputTail }));
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
  server.advance(0);

  assert.deepEqual(new Set(runs.map((run) => server.machine.run(run)?.state)), new Set(['succeeded']));
});

test('a run that cannot be delivered to its assigned node immediately starts on another node', () => {
  const server = setup();
  server.hello('n2');
  server.advance(SECOND_MS, ['n1', 'n2']);
  server.exitedNodes.add('n1');

  const runs = Array.from({ length: 8 }, (_, number) => start(server, { name: `job-${number}`, targets: 1 }));
  server.advance(SECOND_MS, ['n2']);

  const started = dispatchedAttempts(server, 'n2').map((execution) => execution.slice(0, execution.lastIndexOf('-0-')));
  assert.deepEqual(started.toSorted(), runs.toSorted());
  assert.deepEqual(
    new Set(server.commands('finish').flatMap(({ finishes }) => finishes.map(({ reason }) => reason))),
    new Set(['node-gone']),
  );
});

test('an unreachable node gets work again after its next heartbeat', () => {
  const server = setup();
  server.exitedNodes.add('n1');
  const run = start(server, { targets: 1 });
  server.advance(SECOND_MS);
  assert.deepEqual(dispatchedAttempts(server), []);

  server.exitedNodes.delete('n1');
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(dispatchedAttempts(server), [`${run}-0-2`]);
});
