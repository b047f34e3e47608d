import assert from 'node:assert/strict';
import { test } from '../helpers/slow.ts';
import { makeFinish, makeJob, SECOND_MS } from '../scheduler/machine.ts';
import { Server } from '../scheduler/server.ts';

/** After this long a new leader knows which nodes are alive, and rejects runs that match none. */
const NODE_DISCOVERY_MS = 8 * SECOND_MS;

/** A leader with two nodes, and a job that targets one or all of them. */
function setup(targets: 'all' | number = 1): Server {
  const server = new Server();
  server.lead();
  server.hello('n1', { name: 'one' });
  server.hello('n2', { name: 'two' });
  server.submit({ type: 'put-job', job: makeJob({ targets }), runOnCreate: false });
  return server;
}

function start(server: Server): string {
  const [response] = server.submit({ type: 'run-job', name: 'job' });
  assert.ok(response?.type === 'done' && response.result.type === 'run', JSON.stringify(response));
  return response.result.run.id;
}

function assignedNodes(server: Server, run: string): string[] {
  const { targets = 0 } = server.machine.run(run) ?? {};
  return Array.from({ length: targets }, (_, ordinal) => server.machine.execution(run, ordinal, 1)?.node ?? '').sort();
}

test('a drained node gets no new runs, and its running attempts continue', () => {
  const server = setup('all');
  const before = start(server);

  server.submit({ type: 'drain-node', name: 'one' });
  const after = start(server);
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${before}-0-1`, 'succeeded')] });

  assert.deepEqual(assignedNodes(server, before), ['n1', 'n2']);
  assert.deepEqual(assignedNodes(server, after), ['n2']);
  assert.equal(server.machine.execution(before, 0, 1)?.state, 'succeeded');
  assert.deepEqual(server.sentTo('n1', 'cancel'), []);
});

test('a node stays drained across a restart, a failover and a day offline, until it is undrained', {
  slow: true,
}, () => {
  const server = setup();
  server.submit({ type: 'drain-node', name: 'one' });

  server.leave('n1');
  for (let hours = 0; hours < 24; hours += 1) server.advance(3_600 * SECOND_MS, []);
  server.role({ role: 'follower', leader: 's2' });
  server.lead();
  server.hello('n1', { name: 'one', boot: 2 });
  server.hello('n2', { name: 'two', boot: 2 });
  const drained = [start(server), start(server), start(server), start(server)];
  server.submit({ type: 'drain-node', name: 'two' });
  server.submit({ type: 'undrain-node', name: 'one' });
  server.advance(SECOND_MS, ['n1', 'n2']);
  const undrained = start(server);

  for (const run of drained) assert.deepEqual(assignedNodes(server, run), ['n2']);
  assert.deepEqual(assignedNodes(server, undrained), ['n1']);
});

test('a node can be drained by ID prefix, and the error for an unknown node lists the known nodes', () => {
  const server = setup();
  server.hello('0123456789abcdef', { name: 'three' });
  server.advance(NODE_DISCOVERY_MS, ['n1', 'n2']);

  const [byId] = server.submit({ type: 'drain-node', name: '01234567' });
  const [unknown] = server.submit({ type: 'drain-node', name: 'four' });

  assert.ok(byId?.type === 'done');
  assert.deepEqual(byId.result, { type: 'node', node: '0123456789abcdef', name: 'three' });
  assert.ok(unknown?.type === 'done' && unknown.result.type === 'refused');
  assert.equal(unknown.result.code, 'not-found');
  assert.equal(unknown.result.message, "there is no node 'four'; there are: one, three, two");
});

test('a manual run that matches only drained nodes is rejected with their names', () => {
  const server = setup();
  for (const name of ['one', 'two']) server.submit({ type: 'drain-node', name });
  server.advance(NODE_DISCOVERY_MS, ['n1', 'n2']);

  const [response] = server.submit({ type: 'run-job', name: 'job' });

  assert.ok(response?.type === 'done' && response.result.type === 'refused');
  assert.match(response.result.message, /drained: one, two/);
});

test('undraining a node restores its stored record to what it was before the drain', () => {
  const server = setup();
  const before = server.node('n1');

  server.submit({ type: 'drain-node', name: 'one' });
  const drained = server.node('n1');
  server.submit({ type: 'undrain-node', name: 'one' });

  assert.equal(drained?.isDrained, true);
  assert.deepEqual(server.node('n1'), before);
});
