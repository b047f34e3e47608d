import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeJob, NEXT_LEVEL, SECOND_MS } from '../scheduler/machine.ts';
import { Server } from '../scheduler/server.ts';

/** A leader that tracks node executors, with a job that needs `executor` and targets all nodes. */
function setup(executor = 'container'): Server {
  const server = new Server();
  server.servers.add('s1');
  server.lead();
  server.hello('s1', { isServer: true, knownLevel: NEXT_LEVEL, executors: ['shell'] });
  server.submit({ type: 'put-job', job: makeJob({ executor, targets: 'all' }), runOnCreate: false });
  return server;
}

function countDispatched(server: Server, node: string): number {
  return server.sentTo(node, 'execute').flatMap(({ items }) => items).length;
}

test('a run goes only to nodes that have the executor of its job', () => {
  const server = setup();
  server.hello('n1', { executors: ['shell', 'container'] });
  server.hello('n2', { executors: ['shell', 'http'] });
  server.hello('old');

  server.submit({ type: 'run-job', name: 'job' });

  assert.deepEqual(
    ['s1', 'n1', 'n2', 'old'].map((node) => countDispatched(server, node)),
    [0, 1, 0, 0],
  );
});

test('a node whose row lists no executors gets shell, http and function jobs', () => {
  for (const executor of ['shell', 'http', 'function']) {
    const server = setup(executor);
    server.hello('old');

    server.submit({ type: 'run-job', name: 'job' });

    assert.equal(countDispatched(server, 'old'), 1);
  }
});

test('a run is rejected, with an explanation, if no node has the executor that its job requires', () => {
  const server = setup();
  server.advance(8 * SECOND_MS, ['s1']);

  const [response] = server.submit({ type: 'run-job', name: 'job' });

  assert.match(JSON.stringify(response), /no node that matches has the executor 'container'/);
});

test("a change to a node's executors is recorded once from its heartbeats, without a new session", () => {
  const server = setup();
  server.hello('n1', { executors: ['shell'] });

  server.heartbeat('n1', { executors: ['shell', 'container'] });
  server.submit({ type: 'run-job', name: 'job' });
  server.heartbeat('n1', { isContent: true });
  server.heartbeat('n1', { executors: ['shell', 'container'] });

  assert.equal(countDispatched(server, 'n1'), 1);
  assert.deepEqual(
    server.commands('note-executors').map(({ node }) => node),
    ['n1'],
  );
  assert.equal(server.commands('open-session').length, 2);
});

test("a new cluster records each node's executors without waiting for a heartbeat", () => {
  const server = new Server();
  server.servers.add('s1');
  server.lead();

  server.hello('s1', { isServer: true, knownLevel: NEXT_LEVEL, executors: ['shell', 'nats'] });

  assert.deepEqual(server.node('s1')?.executors, ['shell', 'nats']);
});

test("a new cluster records a node's executors even if the node's session is still uncommitted during the leader's periodic check", () => {
  const server = new Server();
  server.servers.add('s1');
  server.lead();
  server.advance(4.9 * SECOND_MS);
  server.isHolding = true;
  server.hello('s1', { isServer: true, knownLevel: NEXT_LEVEL, executors: ['shell', 'nats'] });

  server.advance(200);
  server.release();

  assert.deepEqual(server.node('s1')?.executors, ['shell', 'nats']);
});

test("if no executors are recorded for a node, the leader records them from the node's next heartbeat", () => {
  const server = new Server();
  server.lead();
  server.hello('n1');
  assert.equal(server.node('n1')?.executors, undefined);

  server.heartbeat('n1', { executors: ['shell', 'container'] });

  assert.deepEqual(server.node('n1')?.executors, ['shell', 'container']);
});
