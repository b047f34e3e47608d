/** The roster is the leader's registry of nodes and their slots. `lackFor` explains why no node can run a job. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RUN_TARGETS_MAX } from '../../../../src/jobs/placement/placement.ts';
import { DEFAULT_LIMITS } from '../../../../src/raft/core/state.ts';
import { Roster } from '../../../../src/scheduler/leader/cache/roster.ts';
import { encodeCommand } from '../../../../src/scheduler/state/model/command.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../../../src/scheduler/state/model/rows.ts';
import { Machine, makeJob, SECOND_MS } from '../../machine.ts';
import { Server } from '../../server.ts';

function rowsOf(...names: readonly string[]): NodeRow[] {
  const machine = new Machine();
  return names.map((name) => {
    machine.node(name);
    return machine.state.get(keys.node(name)) as NodeRow;
  });
}

test('a job can select nodes by the built-in tags server and version', () => {
  const roster = new Roster();
  const [server, agent] = rowsOf('n1', 'n2') as [NodeRow, NodeRow];
  for (const row of [
    { ...server, isServer: true },
    { ...agent, isServer: false },
  ]) {
    roster.register({ ...row, isOpen: true });
    roster.setLive(row.node, true);
  }
  const job = makeJob({ tags: { server: 'false', version: agent.version } });

  const placed = roster.place(job, 'all', () => 0);

  assert.deepEqual(placed, { type: 'placed', targets: [{ node: agent.node, session: agent.session }] });
});

test('the explanation of why a job has no available node counts the matching, full and drained nodes', () => {
  const roster = new Roster();
  const [full, drained, other] = rowsOf('n1', 'n2', 'n3') as [NodeRow, NodeRow, NodeRow];
  for (const row of [
    { ...full, slots: 1 },
    { ...drained, isDrained: true as const },
    { ...other, isServer: true },
  ]) {
    roster.register({ ...row, isOpen: true });
    roster.setLive(row.node, true);
  }
  roster.opened(full.node, '0-1-s1-0-1');

  const shortage = roster.lackFor(makeJob({ tags: { server: 'false' } }));

  assert.deepEqual(shortage, { matching: 2, full: 1, drained: 1 });
});

test('the explanation of why a job has no available node counts the matching nodes that lack its executor', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.roster.register({ ...(machine.roster.row('n1') as NodeRow), executors: ['http'] });

  assert.deepEqual(machine.roster.lackFor(makeJob()), { matching: 1, full: 0, drained: 0, incapable: 1 });
});

test("`setLive` reports changes in a node's availability, except for drained or unknown nodes", () => {
  const roster = new Roster();
  const [working, drained] = rowsOf('n1', 'n2') as [NodeRow, NodeRow];
  roster.load([working, { ...drained, isDrained: true }]);

  const changes = ['n1', 'n2', 'unknown'].map((node) => [
    roster.setLive(node, false, { isAwaited: true }),
    roster.setLive(node, false),
    roster.setLive(node, true),
    roster.setLive(node, true),
    roster.setLive(node, false),
    roster.setLive(node, false, { isFull: true }),
  ]);

  assert.deepEqual(changes, [[false, true, true, false, true, false], Array(6).fill(false), Array(6).fill(false)]);
});

test('a run with the maximum number of target nodes fits in one log entry, and a run with more is rejected', () => {
  const machine = new Machine();
  machine.put();
  for (let number = 0; number < RUN_TARGETS_MAX; number += 1) machine.node(String(number).padStart(32, '0'));
  const run = { type: 'run-job', name: 'job' } as const;

  const largest = machine.completed(run);
  assert.ok(largest.type === 'command' && largest.targets.length === RUN_TARGETS_MAX);
  // Allow 12 more digits per target: session IDs are log indexes, which grow over time.
  assert.ok(encodeCommand(largest.command).length + 12 * RUN_TARGETS_MAX < DEFAULT_LIMITS.entryBytesMax);

  machine.node('one-more');
  const refused = machine.submit(run);
  assert.match(refused.type === 'refused' ? refused.message : '', /at most 5000 targets/);
});

test("a slot still used by a deleted job's run is not reassigned", () => {
  const server = new Server();
  server.lead();
  server.hello('n1', { slots: 1 });
  const dispatched = () => server.sentTo('n1', 'execute').flatMap(({ items }) => items.map(({ job }) => job));
  const sendHeartbeatsFor = (seconds: number, held: number) => {
    for (let tick = 0; tick < 2 * seconds; tick += 1) {
      server.heartbeat('n1', { held });
      server.advance(SECOND_MS / 2);
    }
  };
  for (const name of ['hung', 'next']) {
    server.submit({ type: 'put-job', job: makeJob({ name, schedule: '@manually' }), runOnCreate: false });
  }
  sendHeartbeatsFor(1, 0);
  server.submit({ type: 'run-job', name: 'hung' });
  server.submit({ type: 'delete-job', name: 'hung' });

  server.submit({ type: 'run-job', name: 'next' });
  sendHeartbeatsFor(12, 1);
  assert.deepEqual(dispatched(), ['hung']);
  sendHeartbeatsFor(2, 0);

  assert.deepEqual(dispatched(), ['hung', 'next']);
});

test("a deleted job's unstarted attempt frees its slot once the node reports that it is idle", () => {
  const roster = new Roster();
  const [row] = rowsOf('n1') as [NodeRow];
  roster.register({ ...row, isOpen: true, slots: 2 });
  roster.setLive(row.node, true);
  roster.opened(row.node, '0-1-hx-0-1');
  roster.orphan('0-1');
  roster.boundOrphans(row.node, row.boot, 0);
  for (const execution of ['0-2-hx-0-1', '0-2-hy-0-1']) roster.opened(row.node, execution);
  // One attempt ended just before the node's report.
  roster.closed(row.node, '0-2-hx-0-1');
  roster.boundOrphans(row.node, row.boot, 2);

  const placed = roster.place(makeJob({}), 1, () => 0);

  assert.equal(placed.type, 'placed');
});

test('a node that has not yet reported to a new leader counts as silent, not as out of disk space', () => {
  const roster = new Roster();

  roster.load(rowsOf('n1'));

  assert.equal(roster.isSilent('n1'), true);
  assert.deepEqual(roster.fullFor(makeJob()), []);
});
