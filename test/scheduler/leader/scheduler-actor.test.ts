/**
 * The leader's scheduling loop. `fireHistory` lines read "outcome count time"; `open` means that the run has no outcome
 * yet.
 */
import assert from 'node:assert/strict';
import { COMMAND_ITEMS_MAX, COMMAND_TARGETS_MAX } from '../../../src/scheduler/state/model/command.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { MINUTE_MS, makeJob, NOON_MS, SECOND_MS } from '../machine.ts';
import { put, Server, leadingServer as setup } from '../server.ts';

test('the first leader writes the cluster-creating `genesis` command once, before it handles any request', () => {
  const server = new Server({ settings: { defaultZone: 'Europe/Berlin' } });
  server.isHolding = true;
  server.lead();
  server.role({ role: 'leader', leader: 's1', isReady: true });
  const responses = server.submit({ type: 'put-job', job: makeJob({ schedule: '@daily' }), runOnCreate: false });

  server.release();
  server.advance(SECOND_MS);

  assert.equal(server.commands('genesis').length, 1);
  const [response] = responses;
  assert.ok(response?.type === 'done' && response.result.type === 'job');
  assert.equal(response.result.job.zone, 'Europe/Berlin');
});

test('the cluster-creating `genesis` command is proposed again if Raft rejects it', () => {
  const server = new Server();
  server.refuse = (command) => (command.type === 'genesis' ? 'overloaded' : null);
  server.lead();
  server.refuse = () => null;

  server.advance(10 * SECOND_MS);

  assert.equal(server.machine.state.meta.cluster, 'test');
});

test('a job fires exactly at its scheduled time, and its run is assigned to a node', () => {
  const server = setup();
  const uid = put(server, { schedule: '10 * * * * *' });
  server.advance(NOON_MS + 10 * SECOND_MS - 1 - server.machine.clock.now(), ['n1']);
  assert.equal(server.commands('fire').length, 0);

  server.advance(1, ['n1']);

  const [fire] = server.commands('fire');
  assert.equal(fire?.nowMs, NOON_MS + 10 * SECOND_MS);
  assert.deepEqual(
    fire?.items.map((item) => item.targets.map((target) => target.node)),
    [['n1']],
  );
  assert.equal(server.machine.openRuns(uid)[0]?.state, 'running');
});

test('a leader whose clock briefly went backwards still fires on time', () => {
  const server = setup();
  put(server, { schedule: '10 * * * * *' });
  server.machine.clock.skewMs = -60 * MINUTE_MS;
  server.advance(SECOND_MS, ['n1']);
  server.machine.clock.skewMs = 0;

  server.advance(NOON_MS + 10 * SECOND_MS + 500 - server.machine.clock.now(), ['n1']);

  assert.equal(server.commands('fire').length, 1);
});

test('a job that a clock jump makes due fires in the next pass, without waiting for the sweep', () => {
  const server = setup();
  put(server, { schedule: '0 5 * * * *' });

  server.machine.clock.skewMs = 5 * MINUTE_MS;
  put(server, { name: 'prompts-a-pass', schedule: '@manually' });
  server.advance(100, ['n1']);

  assert.equal(server.commands('fire').length, 1);
});

test('jobs that are due at the same time are batched into shared Raft commands', { slow: true }, () => {
  const server = setup(2_000);
  for (let number = 0; number < 1_200; number += 1) put(server, { name: `job-${number}`, schedule: '10 * * * * *' });

  server.advance(10 * SECOND_MS, ['n1']);

  const sizes = server.commands('fire').map((command) => command.items.length);
  assert.deepEqual(sizes, [4, 16, 64, ...Array(5).fill(COMMAND_ITEMS_MAX), 116]);
});

test('multi-node jobs that are due together are batched up to the maximum number of target nodes per command', {
  slow: true,
}, () => {
  const server = setup(200);
  const nodes = Array.from({ length: 20 }, (_, number) => `n${number + 1}`);
  for (const node of nodes.slice(1)) server.hello(node, { slots: 200 });
  for (let number = 0; number <= 4 + 16 + COMMAND_TARGETS_MAX / nodes.length; number += 1)
    put(server, { name: `job-${number}`, schedule: '10 * * * * *', targets: 'all' });

  server.advance(10 * SECOND_MS, nodes);

  assert.deepEqual(
    server.commands('fire').map(({ items }) => items.flatMap(({ targets }) => targets).length),
    [4 * nodes.length, 16 * nodes.length, COMMAND_TARGETS_MAX, nodes.length],
  );
});

test('a job has at most one `fire` command in flight, and is replanned if that command is rejected', () => {
  const server = setup();
  put(server, { schedule: '* * * * * *' });
  server.isHolding = true;
  server.advance(2 * SECOND_MS, ['n1']);
  const items = server.commands('fire').flatMap((command) => command.items);
  assert.equal(items.length, 1);
  server.release();

  server.refuse = (command) => (command.type === 'fire' ? 'overloaded' : null);
  server.advance(SECOND_MS, ['n1']);
  server.refuse = () => null;
  server.advance(SECOND_MS, ['n1']);

  const uid = server.machine.uid('job') as string;
  assert.equal(server.machine.status(uid).cursorMs, Math.floor(server.machine.clock.now() / SECOND_MS) * SECOND_MS);
});

test('a proposal that Raft rejects fails its request on overload, and is retried on leadership errors', () => {
  for (const code of ['overloaded', 'not-leader', 'no-leader'] as const) {
    const server = setup();
    server.refuse = (command) => (command.type === 'put-job' ? code : null);
    const responses = server.submit({ type: 'put-job', job: makeJob(), runOnCreate: false });
    server.advance(200, ['n1']);
    server.refuse = () => null;
    server.advance(200, ['n1']);

    const [response] = responses;
    if (code === 'overloaded') assert.equal(response?.type === 'failed' && response.code, 'overloaded');
    else assert.equal(response?.type, 'done', code);
  }
});

test("slots are not overbooked by a job's catch-up runs", () => {
  const server = setup(3);
  const uid = put(server, { schedule: '* * * * * *', startWithinMs: 10 * MINUTE_MS });
  server.machine.clock.skewMs += 30 * SECOND_MS;

  server.advance(2 * SECOND_MS, ['n1']);

  assert.equal(server.machine.openRuns(uid).filter((run) => run.state === 'running').length, 3);
  for (const command of server.commands('fire')) {
    assert.ok(command.items.flatMap((item) => item.targets).length <= 3);
  }
});

test('a slot that comes free goes to the run that waited longest', () => {
  const server = setup(1);
  const uid = put(server, { schedule: '* * * * * *', startWithinMs: MINUTE_MS });
  server.advance(3 * SECOND_MS, ['n1']);
  const runs = server.machine.openRuns(uid).reverse();
  assert.deepEqual(
    runs.slice(0, 2).map((run) => run.state),
    ['running', 'pending'],
  );

  server.machine.nowMs = server.machine.clock.now();
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [finishOf(`${runs[0]?.id}-0-1`, server)] });
  server.advance(1, ['n1']);

  assert.equal(server.machine.run(runs[1]?.id as string)?.state, 'running');
});

function finishOf(execution: string, server: Server) {
  const nowMs = server.machine.clock.now();
  return {
    execution,
    outcome: 'succeeded' as const,
    reason: '',
    startedAtMs: nowMs,
    finishedAtMs: nowMs,
    exitCode: 0,
    signal: null,
    result: null,
    outputTail: '',
    outputBytes: 0,
    storedBytes: 0,
  };
}

test('runs that match no node do not block the runs behind them', { slow: true }, () => {
  const server = setup();
  for (let number = 0; number < 1_100; number += 1) {
    put(server, { name: `lost-${number}`, schedule: '@hourly', tags: { role: 'gpu' } });
  }
  for (let step = 0; step < 6; step += 1) {
    server.machine.clock.skewMs += 10 * MINUTE_MS;
    server.advance(SECOND_MS, ['n1']);
  }
  server.advance(5 * SECOND_MS, ['n1']);
  const uid = put(server, { schedule: '* * * * * *', tags: { role: 'web' }, startWithinMs: MINUTE_MS });
  server.advance(2 * SECOND_MS, ['n1']);
  assert.ok(server.machine.state.meta.waits > 1_100);

  server.hello('n2', { tags: { role: 'web' } });
  const oldest = server.machine.openRuns(uid).at(-1)?.id as string;
  server.advance(SECOND_MS, ['n1', 'n2']);

  assert.equal(server.machine.run(oldest)?.state, 'running');
});

test('a new leader expires no pending runs until the node lease and its safety margin have elapsed', () => {
  const server = setup();
  const uid = put(server, { schedule: '10 * * * * *', tags: { role: 'gpu' }, startWithinMs: SECOND_MS });
  server.advance(8.5 * SECOND_MS, ['n1']);
  assert.equal(server.machine.status(uid).openRuns, 1);
  server.role({ role: 'follower', leader: 's2' });
  server.advance(30 * SECOND_MS);

  server.lead();
  // Until then, a matching node may be alive without having reported.
  server.advance(7 * SECOND_MS - 1, ['n1']);
  assert.deepEqual(server.machine.fireHistory(uid), ['open 1 12:00:10']);
  server.advance(2 * SECOND_MS, ['n1']);
  assert.deepEqual(server.machine.fireHistory(uid), ['missed:no-target 1 12:00:10']);
});

test('a new leader waits for heartbeats instead of rejecting a run for lack of nodes', () => {
  const server = setup();
  put(server, {});
  server.role({ role: 'follower', leader: 's2' });
  server.lead();

  const responses = server.submit({ type: 'run-job', name: 'job' });
  server.advance(500, []);
  assert.equal(responses.length, 0);
  server.advance(500, ['n1']);

  const [response] = responses;
  assert.equal(response?.type === 'done' && response.result.type === 'run' && response.result.run.state, 'running');
});

test('an established leader immediately rejects a run that matches no node', () => {
  const server = setup();
  put(server, { tags: { role: 'gpu' } });

  const [response] = server.submit({ type: 'run-job', name: 'job' });

  assert.equal(response?.type === 'done' && response.result.type === 'refused' && response.result.code, 'not-found');
});

test('an assignment to a closed session releases its slot', () => {
  const server = setup(1);
  const uid = put(server, { schedule: '10 * * * * *', startWithinMs: 10 * MINUTE_MS });
  server.isHolding = true;
  server.advance(9 * SECOND_MS, ['n1']);
  server.submit({ type: 'put-job', job: makeJob({ name: 'other' }), runOnCreate: false });
  server.hello('n1', { boot: 2, slots: 1 });
  server.held.sort(
    (left, right) =>
      (entryText(left).includes('open-session') ? 0 : 1) - (entryText(right).includes('open-session') ? 0 : 1),
  );
  const renumbered = server.held
    .splice(0)
    .map((entry, offset) => ({ ...entry, index: server.machine.state.meta.appliedIndex + 1 + offset }));
  server.held.push(...renumbered);

  server.release();
  server.advance(SECOND_MS, ['n1']);

  assert.equal(server.machine.openRuns(uid)[0]?.state, 'running');
});

function entryText(entry: { readonly data: Uint8Array }): string {
  return Buffer.from(entry.data).toString('utf8');
}

test('a request in flight is not proposed twice', () => {
  const server = setup();
  server.isHolding = true;
  server.submit({ type: 'put-job', job: makeJob(), runOnCreate: false });

  server.advance(2_400, ['n1']);

  assert.equal(server.commands('put-job').length, 1);
});

test('concurrent edits of one job cost one log entry each', () => {
  const server = setup();
  const owners = Array.from({ length: 3 }, (_, number) => `owner-${number}`);
  server.isHolding = true;

  const responses = owners.map((owner) =>
    server.submit({ type: 'put-job', job: makeJob({ owner }), runOnCreate: false }),
  );
  server.release();
  server.advance(SECOND_MS, ['n1']);

  const results = responses.flat().map((response) => response.type === 'done' && response.result);
  assert.deepEqual(
    results.map((result) => result && result.type === 'job' && result.job.job.owner),
    owners,
  );
  assert.equal(server.commands('put-job').length, owners.length);
});

test('concurrent backfills of one job cost one log entry each', () => {
  const server = setup();
  const uid = put(server, { schedule: '* * * * * *', disabled: true });
  server.advance(30 * SECOND_MS, ['n1']);
  server.submit({ type: 'toggle-job', name: 'job', disabled: false });
  server.submit({ type: 'set-pause', of: { type: 'job', name: 'job' }, pause: { untilMs: null, reason: '' } });
  const [skipped] = server.machine.fires(uid);
  assert.equal(skipped?.count, 30);
  server.isHolding = true;

  const responses = Array.from({ length: 20 }, (_, offset) =>
    server.submit({ type: 'run-job', name: 'job', scheduledAtMs: skipped.firstMs + offset * SECOND_MS }),
  );
  server.release();
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    responses.map(([response]) => response?.type === 'done' && response.result.type),
    responses.map(() => 'run'),
  );
  assert.equal(server.commands('run-job').length, 20);
});

test('the leader purges a deleted job completely', { slow: true }, () => {
  const server = setup();
  const uid = put(server, { schedule: '* * * * * *', tags: { role: 'gpu' }, startWithinMs: 60 * MINUTE_MS });
  server.advance(400 * SECOND_MS, ['n1']);
  assert.ok(server.machine.status(uid).openRuns > 300);

  server.submit({ type: 'delete-job', name: 'job' });
  server.advance(SECOND_MS, ['n1']);

  assert.equal(server.machine.state.get(keys.purge(uid)), undefined);
  assert.equal(server.machine.state.meta.waits, 0);
});

test("no command exceeds Raft's entry size limit, however much is due", { slow: true }, () => {
  const server = new Server();
  server.lead();
  const nodes = Array.from({ length: 400 }, (_, number) => `node-with-a-long-name-${number}`);
  for (const node of nodes) server.hello(node, { slots: 40 });
  server.advance(2 * SECOND_MS, nodes);
  put(server, { schedule: '* * * * * *' });
  server.machine.clock.skewMs += 55 * SECOND_MS;

  server.advance(3 * SECOND_MS, nodes);

  const largest = Math.max(...server.proposedBytes);
  assert.ok(largest < 256 * 1024, `${largest} bytes`);
});

test('a late rejection from an earlier term does not release a current slot reservation', () => {
  const server = setup(1);
  const uid = put(server, { schedule: '* * * * * *', startWithinMs: MINUTE_MS });
  put(server, { name: 'by-hand' });
  server.isHolding = true;
  server.holdsReplies = true;
  server.submit({ type: 'run-job', name: 'by-hand' }, 'one');
  const [lateReply] = server.replies;
  server.discardHeld();
  server.role({ role: 'follower', leader: null });
  server.isHolding = true;
  server.holdsReplies = false;
  server.lead();
  server.heartbeat('n1');
  server.advance(100, ['n1']);
  assert.equal(server.commands('run-job').length, 2);

  lateReply?.({ type: 'refused', code: 'not-leader', leader: null });
  server.settle();
  server.advance(1_100, ['n1']);

  const assignedTargets = server.commands('fire').flatMap((command) => command.items.flatMap((item) => item.targets));
  assert.deepEqual(assignedTargets, []);
  assert.equal(server.machine.status(uid).openRuns, 0);
});

test('with thousands of nodes, a burst of due jobs is split across several commands and still fires on time', {
  slow: true,
}, () => {
  const server = setup(100);
  const rows = Array.from({ length: 5_000 }, (_, number) => {
    const row = server.node('n1');
    assert.ok(row !== undefined);
    return { ...row, node: `far-${number}`, name: `far-${number}` };
  });
  for (const row of rows) server.machine.state.put(keys.node(row.node), row);
  server.lead();
  server.advance(6 * SECOND_MS, ['n1']);
  for (let number = 0; number < 100; number += 1) put(server, { name: `job-${number}`, schedule: '30 * * * * *' });

  server.advance(NOON_MS + 30 * SECOND_MS + 10 - server.machine.clock.now(), ['n1']);

  const fires = server.commands('fire').map(({ nowMs, items }) => [nowMs - NOON_MS, items.length]);
  assert.deepEqual(fires, [[30 * SECOND_MS, 4], ...[16, 20, 20, 20, 20].map((jobs) => [30 * SECOND_MS + 10, jobs])]);
});

test('with `concurrency: forbid`, a run still pending at the next scheduled time does not keep that time from firing', () => {
  const server = setup();
  const uid = put(server, { schedule: '*/10 * * * * *', tags: { role: 'gpu' }, concurrency: 'forbid' });

  server.advance(45 * SECOND_MS, ['n1']);

  assert.deepEqual(server.machine.fireHistory(uid), ['missed:no-target 3 12:00:10-12:00:30', 'open 1 12:00:40']);
});

test('scheduled times that fall due while the only node shuts down are caught up after its restart', () => {
  const server = setup();
  const uid = put(server, { schedule: '*/10 * * * * *' });
  server.hello('s1');
  server.advance(25 * SECOND_MS, ['s1']);

  server.heartbeat('s1', { isDraining: true });
  server.advance(20 * SECOND_MS);
  assert.deepEqual(server.machine.fireHistory(uid), ['open 1 12:00:10', 'open 1 12:00:20']);
  server.lead();
  server.hello('s1', { boot: 2 });
  server.advance(SECOND_MS, ['s1']);

  const caughtUp = ['open 1 12:00:30', 'open 1 12:00:40'];
  assert.deepEqual(server.machine.fireHistory(uid).slice(2), caughtUp);
});

test('a burst of jobs for one node is deferred, and does not delay jobs for other nodes', { slow: true }, () => {
  const server = new Server();
  server.lead();
  server.hello('n1', { slots: 1, tags: { zone: 'near' } });
  server.hello('n2', { slots: 8, tags: { zone: 'far' } });
  server.advance(2 * SECOND_MS, ['n1', 'n2']);
  for (let number = 0; number < 400; number += 1) {
    put(server, { name: `near-${number}`, schedule: '* * * * * *', tags: { zone: 'near:1' } });
  }
  const remote = put(server, { name: 'far', schedule: '* * * * * *', tags: { zone: 'far:1' } });

  server.advance(10 * SECOND_MS, ['n1', 'n2']);

  const fireItems = server.commands('fire').flatMap(({ items }) => items);
  assert.ok(fireItems.filter(({ uid }) => uid === remote).length >= 8);
  const burst = fireItems.filter(({ uid }) => uid !== remote);
  assert.ok(burst.length < 2_000, `${burst.length} fire items for 4,000 scheduled times`);
  assert.ok(
    burst.some(({ plan, reason }) => plan === 'missed' && reason === 'no-target'),
    'expired times are missed',
  );
});

test('a paused job costs about one log entry a minute, and runs immediately when resumed', () => {
  const server = setup();
  const uid = put(server, { schedule: '* * * * * *' });
  const pause = (requested: { untilMs: number | null; reason: string } | null) =>
    server.submit({ type: 'set-pause', of: { type: 'all' }, pause: requested });
  server.advance(2 * SECOND_MS, ['n1']);
  pause({ untilMs: null, reason: '' });
  const before = server.commands('fire').length;

  server.advance(130 * SECOND_MS, ['n1']);
  assert.equal(server.commands('fire').length - before, 3);
  pause(null);
  server.advance(SECOND_MS, ['n1']);

  const history = server.machine.fireHistory(uid);
  assert.ok(
    history.some((line) => line.startsWith('skipped:paused 129 ')),
    `${history}`,
  );
  assert.match(history.at(-1) ?? '', /^open 1 /);
});

test('scheduled times skipped by a pause stay skipped, even if the job gets no slot before the next pause', {
  slow: true,
}, () => {
  const server = setup(1);
  const uid = put(server, { schedule: '*/2 * * * * *' });
  const pause = (requested: { untilMs: null; reason: string } | null) =>
    server.submit({ type: 'set-pause', of: { type: 'job', name: 'job' }, pause: requested });
  const advanceTo = (seconds: number) =>
    server.advance(NOON_MS + seconds * SECOND_MS - server.machine.clock.now(), ['n1']);
  pause({ untilMs: null, reason: '' });
  for (let number = 0; number < 2_000; number += 1) put(server, { name: `crowd-${number}`, schedule: '0 * * * * *' });
  advanceTo(60.5);

  pause(null);
  advanceTo(69.5);
  pause({ untilMs: null, reason: '' });
  advanceTo(140);

  assert.deepEqual(server.machine.fireHistory(uid).slice(0, 2), [
    'skipped:paused 29 12:00:04-12:01:00',
    'missed:no-target 3 12:01:02-12:01:06',
  ]);
});
