import assert from 'node:assert/strict';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { test } from '../helpers/slow.ts';
import { MINUTE_MS, makeFinish, makeJob, NEXT_LEVEL, SECOND_MS } from '../scheduler/machine.ts';
import { Server } from '../scheduler/server.ts';

const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** A leader with a job that targets one node. */
function setup(): Server {
  const server = new Server();
  server.lead();
  server.submit({ type: 'put-job', job: makeJob({ targets: 1 }), runOnCreate: false });
  return server;
}

function startRun(server: Server): string {
  const [response] = server.submit({ type: 'run-job', name: 'job' });
  assert.ok(response?.type === 'done' && response.result.type === 'run', JSON.stringify(response));
  return response.result.run.id;
}

test('a draining node gets no new runs, but its heartbeats and results are still acknowledged', () => {
  const server = setup();
  server.hello('n1');
  const before = server.sentTo('n1', 'welcome').length;
  server.heartbeat('n1', { isDraining: true });
  server.hello('n2');

  const runs = [startRun(server), startRun(server)];
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish('0-1-s1-0-1', 'succeeded')] });

  assert.deepEqual(
    runs.map((run) => server.machine.execution(run, 0, 1)?.node),
    ['n2', 'n2'],
  );
  assert.equal(server.sentTo('n1', 'welcome').length, before + 1);
  assert.equal(server.sentTo('n1', 'acknowledge').length, 1);
});

test("a new leader learns from a node's `hello` message that it is draining, and treats it as draining until it restarts", () => {
  const server = setup();
  server.hello('n1');
  server.role({ role: 'follower', leader: 's2' });
  server.lead();

  server.hello('n1', { isDraining: true });
  server.hello('n2');
  const first = startRun(server);
  server.hello('n1', { boot: 2 });
  server.advance(3 * SECOND_MS, ['n1']);
  const second = startRun(server);

  assert.equal(server.machine.execution(first, 0, 1)?.node, 'n2');
  assert.equal(server.machine.execution(second, 0, 1)?.node, 'n1');
});

test('a draining node gets no new session', () => {
  const server = setup();
  server.hello('n1', { isDraining: true });

  assert.equal(server.commands('open-session').length, 0);
});

test('a draining worker can move to another server, and gets no new runs there', () => {
  const server = setup();
  server.servers.add('s1');
  server.hello('s1', { isServer: true, knownLevel: NEXT_LEVEL, slots: 1 });
  server.hello('w', { via: 's2' });

  server.hello('w', { via: 's3', boot: 2, isDraining: true });

  assert.equal(server.node('w')?.via, 's3');
  assert.equal(server.sentTo('w', 'welcome').at(-1)?.boot, 2);
  assert.equal(server.machine.execution(startRun(server), 0, 1)?.node, 's1');
});

test("a node's `leave` request is confirmed once its session is closed, and a repeated request is confirmed again", () => {
  const server = setup();
  server.hello('n1');
  const session = server.node('n1')?.session ?? 0;
  server.isHolding = true;

  for (let times = 0; times < 3; times += 1) server.leave('n1');
  assert.deepEqual(server.sentTo('n1', 'left'), []);
  assert.deepEqual(
    server.commands('close-session').map(({ hasLeft }) => hasLeft),
    [true],
  );
  server.release();
  server.from({ type: 'leave', node: 'n1', boot: 1, session });

  const confirmation = { type: 'left', boot: 1, session };
  assert.deepEqual(server.sentTo('n1', 'left'), [confirmation, confirmation]);
  assert.deepEqual([server.node('n1')?.isOpen, server.node('n1')?.hasLeft], [false, true]);
});

test("a node's `leave` request that Raft rejected is proposed again by the periodic sweep", () => {
  const server = setup();
  server.hello('n1');
  server.refuse = (command) => (command.type === 'close-session' ? 'overloaded' : null);
  server.leave('n1');
  server.refuse = () => null;

  server.advance(5 * SECOND_MS);

  assert.equal(server.node('n1')?.hasLeft, true);
});

test('a late heartbeat or `hello` message does not bring back a node that has left', () => {
  const server = setup();
  server.hello('n1');
  server.leave('n1');
  const before = server.sentTo('n1', 'welcome').length;

  server.heartbeat('n1');
  server.hello('n1');

  assert.equal(server.node('n1')?.isOpen, false);
  assert.equal(server.commands('open-session').length, 1);
  assert.equal(server.sentTo('n1', 'welcome').length, before);
});

test('a `leave` request from a different session or boot of the node does not close its current session', () => {
  const server = setup();
  server.hello('n1');
  const session = server.node('n1')?.session ?? 0;
  server.hello('n1', { boot: 2 });

  server.from({ type: 'leave', node: 'n1', boot: 1, session });
  server.from({ type: 'leave', node: 'n1', boot: 1, session: session + 100 });

  assert.equal(server.commands('close-session').length, 0);
  assert.deepEqual(
    server.sentTo('n1', 'left'),
    [{ type: 'left', boot: 1, session }],
    'only the earlier session is confirmed as closed',
  );
});

test('attempts still assigned to a node that leaves are marked refused and reassigned', () => {
  const server = setup();
  server.hello('n1');
  const run = startRun(server);

  server.leave('n1');
  server.hello('n2');
  server.advance(SECOND_MS, ['n2']);

  const { state, reason } = server.machine.execution(run, 0, 1) ?? {};
  assert.deepEqual([state, reason], ['refused', 'node-gone']);
  assert.equal(server.machine.execution(run, 0, 2)?.node, 'n2');
});

test('attempts from an earlier session of a node that leaves are marked lost', () => {
  const server = setup();
  server.hello('n1');
  const run = startRun(server);
  server.hello('n1', { boot: 2 });
  // The node's reply to the reconcile request never arrives.
  server.leave('n1');
  server.advance(SECOND_MS);

  assert.equal(server.machine.execution(run, 0, 1)?.state, 'lost');
});

test('a result that is still uncommitted when its node leaves is recorded, and the attempt is not marked refused', () => {
  const server = setup();
  server.hello('n1');
  const run = startRun(server);
  server.isHolding = true;
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${run}-0-1`, 'succeeded')] });
  server.leave('n1');

  server.release();
  server.advance(6 * SECOND_MS);

  assert.equal(server.machine.execution(run, 0, 1)?.state, 'succeeded');
  assert.equal(server.machine.state.meta.lateFinishes, 0);
});

test("an agent's record is deleted ten minutes after it leaves or a day after it times out, but a server's only after its removal from the cluster", {
  slow: true,
}, () => {
  const server = setup();
  server.servers.add('server');
  server.hello('left');
  server.hello('silent');
  server.hello('server', { isServer: true });
  server.leave('left');
  server.leave('server');
  const knownNodes = () => ['left', 'silent', 'server'].filter((node) => server.node(node) !== undefined);

  server.advance(10 * MINUTE_MS - SECOND_MS);
  assert.deepEqual(knownNodes(), ['left', 'silent', 'server']);
  server.advance(6 * SECOND_MS);
  assert.deepEqual(knownNodes(), ['silent', 'server']);
  server.advance(DAY_MS - 11 * MINUTE_MS);
  assert.deepEqual(knownNodes(), ['silent', 'server']);
  server.advance(11 * MINUTE_MS);
  assert.deepEqual(knownNodes(), ['server']);
  server.servers.delete('server');
  server.advance(6 * SECOND_MS);
  assert.deepEqual(knownNodes(), []);

  assert.equal(server.commands('forget-nodes').length, 3);
});

test('the record of a node that has left is deleted as soon as another node takes its name', () => {
  const server = setup();
  server.hello('old', { name: 'a1' });
  server.leave('old');
  server.hello('new', { name: 'a1' });

  server.advance(6 * SECOND_MS);

  assert.deepEqual([server.node('old'), server.node('new')?.name], [undefined, 'a1']);
});

test("an agent's record is not deleted while the agent has active attempts", () => {
  const server = setup();
  server.hello('n1');
  const run = startRun(server);
  server.refuse = (command) => (command.type === 'finish' ? 'overloaded' : null);
  server.leave('n1');
  server.advance(11 * MINUTE_MS);
  assert.notEqual(server.node('n1'), undefined);

  server.refuse = () => null;
  server.advance(11 * SECOND_MS);

  assert.equal(server.machine.execution(run, 0, 1)?.state, 'refused');
  assert.equal(server.node('n1'), undefined);
});

test('the records of agents that have left are deleted in batches of 100', () => {
  const server = setup();
  for (let number = 0; number < 250; number += 1) {
    server.hello(`n${number}`);
    server.leave(`n${number}`);
  }

  server.advance(11 * MINUTE_MS);

  const sizes = server.commands('forget-nodes').map(({ nodes }) => nodes.length);
  assert.deepEqual(sizes, [100, 100, 50]);
  assert.equal(server.machine.state.get(keys.node('n249')), undefined);
});

test('a late `hello` message from a node whose record was deleted opens a session, which then times out', () => {
  const server = setup();
  server.hello('n1');
  server.leave('n1');
  server.advance(11 * MINUTE_MS);
  assert.equal(server.node('n1'), undefined);

  server.hello('n1');
  assert.equal(server.node('n1')?.isOpen, true);
  server.advance(12 * SECOND_MS);

  assert.deepEqual([server.node('n1')?.isOpen, server.node('n1')?.hasLeft], [false, false]);
});
