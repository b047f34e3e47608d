import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeJob, NEXT_LEVEL, SECOND_MS } from '../machine.ts';
import { Server } from '../server.ts';

test("a request that precedes a new cluster's first command is applied at the current feature level, with all its fields", () => {
  const server = new Server({ firstLevel: NEXT_LEVEL });
  const responses = server.submit({ type: 'put-job', job: makeJob({ graceMs: 5_000 }), runOnCreate: false });

  server.lead();
  server.advance(SECOND_MS);

  const order = server.proposed.map(({ type }) => type);
  assert.deepEqual([...order.slice(0, 2), order.at(-1)], ['raise-level', 'genesis', 'put-job']);
  const [response] = responses;
  assert.ok(response?.type === 'done' && response.result.type === 'job');
  assert.deepEqual([server.machine.state.meta.featureLevel, response.result.job.job.graceMs], [NEXT_LEVEL, 5_000]);
});

test('cluster creation waits until the initial feature level is in the Raft log', () => {
  const server = new Server({ firstLevel: NEXT_LEVEL });
  server.refuse = ({ type }) => (type === 'raise-level' ? 'overloaded' : null);
  server.lead();
  server.advance(SECOND_MS);
  assert.equal(server.machine.state.meta.cluster, '');

  server.refuse = () => null;
  server.advance(SECOND_MS);

  const { cluster, featureLevel } = server.machine.state.meta;
  assert.deepEqual([cluster, featureLevel], ['test', NEXT_LEVEL]);
});

test('no session precedes the initial feature level, although a hello is what tells the leader the time', () => {
  const server = new Server({ firstLevel: NEXT_LEVEL, voters: ['s1', 's2', 's3'] });
  server.lead();

  server.hello('s2', { isServer: true });
  server.advance(SECOND_MS);

  assert.deepEqual([server.proposed[0]?.type, server.node('s2')?.isOpen], ['raise-level', true]);
});
