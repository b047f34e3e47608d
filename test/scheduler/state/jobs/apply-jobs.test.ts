/**
 * Saving, toggling and deleting jobs. `machine.completed` builds the command that the leader would propose, without
 * applying it. `fireHistory` lines read "outcome count time"; `open` means that the run has no outcome yet.
 */
import assert from 'node:assert/strict';
import { apply } from '../../../../src/scheduler/state/apply.ts';
import { jobRow } from '../../../../src/scheduler/state/core/apply-context.ts';
import { type Command, decodeCommand } from '../../../../src/scheduler/state/model/command.ts';
import { jobView } from '../../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow, NameRow } from '../../../../src/scheduler/state/model/rows.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../../../src/scheduler/state/model/settings.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeJob, NOON_MS, SECOND_MS } from '../../machine.ts';

test('a new job gets a uid from its log index, a first scheduled time and an entry in the index of due jobs', () => {
  const machine = new Machine();

  const uid = machine.put({ schedule: '0 * * * * *' });

  assert.equal(uid, '0-1');
  assert.equal(machine.status(uid).nextMs, NOON_MS + MINUTE_MS);
  assert.equal(machine.state.meta.jobs, 1);
  checkState(machine);
});

test('editing a job keeps its uid, its counters and the start of its `@every` interval, and increments its generation', () => {
  const machine = new Machine();
  const node = machine.node('n1');
  const uid = machine.put({ schedule: '@every 60s' });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [node]);
  machine.finish(`${uid}-s${NOON_MS + MINUTE_MS}-0-1`, 'succeeded');

  machine.nowMs += 30 * SECOND_MS;
  assert.equal(machine.put({ schedule: '@every 40s' }), uid);

  const { generation, anchorMs } = machine.job(uid);
  assert.deepEqual({ generation, anchorMs }, { generation: 2, anchorMs: NOON_MS });
  assert.equal(machine.status(uid).nextMs, NOON_MS + 2 * MINUTE_MS, 'the interval counts from its original start');
  assert.equal(machine.status(uid).successCount, 1);
  checkState(machine);
});

test('editing a job that is due first fires the due time, exactly once', () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: '0 * * * * *' });
  machine.nowMs += MINUTE_MS;

  machine.put({ schedule: '30 * * * * *' });

  assert.deepEqual(machine.fireHistory(uid), ['open 1 12:01:00']);
  assert.equal(machine.state.meta.waits, 1);
  checkState(machine);
});

test('a job command is stale and changes nothing if the job fired after the leader prepared the command', () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: '* * * * * *' });
  machine.nowMs += SECOND_MS;
  const intents = [
    { type: 'put-job', job: makeJob({ schedule: '@hourly' }), runOnCreate: false },
    { type: 'toggle-job', name: 'job' },
  ] as const;
  const prepared = intents.map((intent) => machine.completed(intent, intent.type));
  machine.fire(uid);
  const before = machine.state.rowHash();

  for (const item of prepared) {
    assert.equal(item.type, 'command');
    if (item.type === 'command') machine.apply(item.command);

    assert.equal(
      machine.events.some((event) => event.type === 'answered' && event.isStale),
      true,
    );
    assert.equal(machine.state.rowHash(), before);
  }
  checkState(machine);
});

test('a `put-job` command is stale if logged time has passed its first scheduled time', () => {
  const machine = new Machine();
  const prepared = machine.completed({
    type: 'put-job',
    job: makeJob({ schedule: '* * * * * *' }),
    runOnCreate: false,
  });
  machine.nowMs += 2 * SECOND_MS;
  machine.node('n1');

  if (prepared.type === 'command') machine.apply(prepared.command);

  assert.equal(machine.uid('job'), undefined);
  assert.equal(
    machine.events.some((event) => event.type === 'answered' && event.isStale),
    true,
  );
});

test('a command is stale if its job was deleted and recreated meanwhile', () => {
  const machine = new Machine();
  machine.put();
  const staleCommands = (['put-job', 'toggle-job', 'delete-job', 'run-job'] as const).map((type) => {
    if (type === 'run-job') machine.node('n1');
    return machine.completed(
      type === 'put-job' ? { type, job: makeJob(), runOnCreate: false } : { type, name: 'job' },
      `late-${type}`,
    );
  });
  machine.submit({ type: 'delete-job', name: 'job' });
  const uid = machine.put();

  for (const prepared of staleCommands) {
    if (prepared.type === 'command') machine.apply(prepared.command);

    assert.equal(
      machine.events.some((event) => event.type === 'answered' && event.isStale),
      true,
    );
  }
  assert.equal(machine.uid('job'), uid);
  assert.equal(machine.job(uid).generation, 1);
});

test('enabling a job records the times skipped while it was disabled as one range', () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: '0 * * * * *' });
  machine.submit({ type: 'toggle-job', name: 'job' });
  assert.equal(machine.status(uid).nextMs, null);
  machine.nowMs += 10 * MINUTE_MS + SECOND_MS;

  machine.submit({ type: 'toggle-job', name: 'job' });

  assert.deepEqual(machine.fireHistory(uid), ['skipped:disabled 10 12:01:00-12:10:00']);
  assert.equal(machine.status(uid).nextMs, NOON_MS + 11 * MINUTE_MS);
  checkState(machine);
});

test('disabling and enabling a job are idempotent', () => {
  const machine = new Machine();
  machine.put();
  const states = [true, true, false, false, true].map((disabled) => {
    machine.nowMs += SECOND_MS;
    const result = machine.submit({ type: 'toggle-job', name: 'job', disabled });
    return result.type === 'job' && result.job.job.disabled;
  });

  assert.deepEqual(states, [true, true, false, false, true]);
  checkState(machine);
});

test('two concurrent requests to disable a job leave it disabled', () => {
  const machine = new Machine();
  const uid = machine.put();
  const first = machine.completed({ type: 'toggle-job', name: 'job', disabled: true }, 'first');
  const second = machine.completed({ type: 'toggle-job', name: 'job', disabled: true }, 'second');

  for (const prepared of [first, second]) {
    assert.ok(prepared.type === 'command');
    machine.apply(prepared.command);
  }
  const repeated = machine.submit({ type: 'toggle-job', name: 'job', disabled: true });

  assert.equal(jobRow(machine.state, uid)?.job.disabled, true);
  assert.equal(repeated.type === 'job' && repeated.job.job.disabled, true);
});

test('editing a disabled job records its skipped times, and the job stays disabled', () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: '0 * * * * *', disabled: true });
  machine.nowMs += 3 * MINUTE_MS;

  machine.put({ schedule: '0 0 * * * *', disabled: true });

  assert.deepEqual(machine.fireHistory(uid), ['skipped:disabled 3 12:01:00-12:03:00']);
  assert.equal(machine.status(uid).nextMs, null);
  checkState(machine);
});

test('invalid job requests are rejected with a code and an explanation', () => {
  const machine = new Machine();
  machine.put({ name: 'parent' });
  machine.put({ name: 'child', parentJob: 'parent', schedule: '' });
  const cases = [
    [{ type: 'put-job', job: makeJob({ parentJob: 'nobody' }), runOnCreate: false }, 'invalid', /there is no such job/],
    [{ type: 'put-job', job: makeJob({ parentJob: 'job' }), runOnCreate: false }, 'invalid', /there is no such job/],
    [
      { type: 'put-job', job: makeJob({ name: 'parent', parentJob: 'child' }), runOnCreate: false },
      'invalid',
      /descends from/,
    ],
    [{ type: 'delete-job', name: 'parent' }, 'conflict', /parent of 'child'/],
    [{ type: 'delete-job', name: 'nobody' }, 'not-found', /there is no job 'nobody'/],
    [{ type: 'toggle-job', name: 'nobody' }, 'not-found', /there is no job/],
    [{ type: 'run-job', name: 'nobody' }, 'not-found', /there is no job/],
    [{ type: 'run-job', name: 'parent' }, 'not-found', /no node that takes work is alive: start an agent/],
    [{ type: 'run-job', name: '\ud800' }, 'not-found', /there is no job/],
  ] as const;
  for (const [intent, code, message] of cases) {
    const result = machine.submit(intent);

    assert.equal(result.type === 'refused' && result.code, code, JSON.stringify(intent));
    assert.match(result.type === 'refused' ? result.message : '', message);
  }
  checkState(machine);
});

test('a disabled job cannot be run manually unless it is a child, as in Dkron', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ name: 'parent', disabled: true });
  machine.put({ name: 'child', parentJob: 'parent', schedule: '', disabled: true });

  const parent = machine.submit({ type: 'run-job', name: 'parent' });
  const child = machine.submit({ type: 'run-job', name: 'child' });

  assert.equal(parent.type === 'refused' && parent.code, 'not-found');
  assert.equal(child.type, 'run');
});

test('at the pending run limit, a manual run is rejected unless a slot is free', () => {
  const machine = new Machine();
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 1 } });
  machine.node('n1', { slots: 1 });
  machine.roster.opened('n1', 'x');
  machine.put();
  assert.equal(machine.submit({ type: 'run-job', name: 'job' }).type, 'run');

  const refused = machine.submit({ type: 'run-job', name: 'job' });
  machine.roster.closed('n1', 'x');
  const accepted = machine.submit({ type: 'run-job', name: 'job' });

  assert.equal(refused.type === 'refused' && refused.code, 'overloaded');
  assert.equal(accepted.type === 'run' && accepted.run.state, 'running');
});

test('a job saved with `runoncreate` is rejected if its run would exceed the pending run limit', () => {
  const machine = new Machine();
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 0 } });
  machine.node('n1', { slots: 1 });
  machine.roster.opened('n1', 'x');

  const refused = machine.submit({ type: 'put-job', job: makeJob(), runOnCreate: true });

  assert.equal(refused.type === 'refused' && refused.code, 'overloaded');
  assert.equal(machine.state.meta.jobs, 0);
});

test('a job saved with `runoncreate` starts its first run immediately', () => {
  const machine = new Machine();
  machine.node('n1');

  const uid = machine.put({}, true);

  assert.deepEqual(
    machine.openRuns(uid).map((run) => [run.cause, run.state]),
    [['h', 'running']],
  );
  checkState(machine);
});

test('a child job can be moved to another parent without being counted as a child of both', () => {
  const machine = new Machine();
  const first = machine.put({ name: 'first' });
  const second = machine.put({ name: 'second' });
  const child = machine.put({ name: 'child', parentJob: 'first', schedule: '' });
  machine.put({ name: 'child', parentJob: 'first', schedule: '' });
  assert.deepEqual(machine.status(first).children, [child]);

  machine.put({ name: 'child', parentJob: 'second', schedule: '' });

  assert.deepEqual(machine.status(first).children, []);
  assert.deepEqual(machine.status(second).children, [child]);
});

test('a child can still be edited when its parent has the maximum number of children', { slow: true }, () => {
  const machine = new Machine();
  machine.put({ name: 'parent' });
  for (let number = 0; number < 1_000; number += 1)
    machine.put({ name: `child-${number}`, parentJob: 'parent', schedule: '' });

  const edited = machine.submit({
    type: 'put-job',
    job: makeJob({ name: 'child-7', parentJob: 'parent', schedule: '', owner: 'me' }),
    runOnCreate: false,
  });
  const extraChild = machine.submit({
    type: 'put-job',
    job: makeJob({ name: 'one-more', parentJob: 'parent', schedule: '' }),
    runOnCreate: false,
  });

  assert.equal(edited.type, 'job');
  assert.equal(extraChild.type === 'refused' && extraChild.code, 'invalid');
});

test('a child shows whether its parent has failed, is disabled or is missing', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ name: 'parent', ephemeral: true });
  machine.put({ name: 'child', parentJob: 'parent', schedule: '' });
  const statusAfter = (change: () => unknown) => {
    change();
    const { uid } = machine.state.get(keys.name('child')) as NameRow;
    return jobView(machine.state, jobRow(machine.state, uid) as JobRow).parentStatus;
  };
  const run = (outcome: 'failed' | 'succeeded') => () => {
    const started = machine.submit({ type: 'run-job', name: 'parent' });
    assert.ok(started.type === 'run');
    machine.finish(`${started.run.id}-0-1`, outcome);
  };
  const setDisabled = (disabled: boolean) => () => machine.submit({ type: 'toggle-job', name: 'parent', disabled });

  assert.deepEqual(
    [() => {}, run('failed'), setDisabled(true), setDisabled(false), run('succeeded')].map(statusAfter),
    ['', 'failed', 'disabled', 'failed', 'missing'],
  );
});

test('the refusal to delete a parent identifies the child in a field', () => {
  const machine = new Machine();
  machine.put({ name: 'a' });
  machine.put({ name: 'b', parentJob: 'a', schedule: '' });

  const result = machine.submit({ type: 'delete-job', name: 'a' });

  const message = "job 'a' is the parent of 'b': delete its children first";
  assert.deepEqual(result, { type: 'refused', code: 'conflict', message, child: 'b' });
});

test('a child whose ephemeral parent is gone can be toggled, edited and deleted', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ name: 'parent', ephemeral: true });
  machine.put({ name: 'child', parentJob: 'parent', schedule: '' });
  const run = machine.submit({ type: 'run-job', name: 'parent' });
  assert.ok(run.type === 'run');
  machine.finish(`${run.run.id}-0-1`, 'succeeded');
  assert.equal(machine.uid('parent'), undefined);

  const toggled = machine.submit({ type: 'toggle-job', name: 'child' });
  machine.put({ name: 'parent' });
  const repeated = machine.submit({ type: 'toggle-job', name: 'child' });
  const deleted = machine.submit({ type: 'delete-job', name: 'child' });

  assert.deepEqual([toggled.type, repeated.type, deleted.type], ['job', 'job', 'job']);
  assert.deepEqual(machine.status(machine.uid('parent') as string).children, []);
  checkState(machine);
});

test('the children of a deleted ephemeral job are adopted by the next job with its name', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ name: 'parent', ephemeral: true });
  const child = machine.put({ name: 'child', parentJob: 'parent', schedule: '' });
  machine.put({ name: 'other', parentJob: 'parent', schedule: '' });
  const succeed = () => {
    const run = machine.submit({ type: 'run-job', name: 'parent' });
    assert.ok(run.type === 'run');
    machine.finish(`${run.run.id}-0-1`, 'succeeded');
    checkState(machine);
  };
  succeed();
  machine.submit({ type: 'toggle-job', name: 'child' });
  machine.submit({ type: 'toggle-job', name: 'child' });
  machine.submit({ type: 'delete-job', name: 'other' });
  checkState(machine);

  const next = machine.put({ name: 'parent' });
  assert.deepEqual(machine.status(next).children, [child]);
  succeed();

  assert.equal(machine.openRuns(child).length, 2);
});

test('a new job is rejected if existing children that refer to its name as their parent would form a dependency cycle', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ name: 'parent', ephemeral: true });
  machine.put({ name: 'child', parentJob: 'parent', schedule: '' });
  const run = machine.submit({ type: 'run-job', name: 'parent' });
  assert.ok(run.type === 'run');
  machine.finish(`${run.run.id}-0-1`, 'succeeded');

  const job = makeJob({ name: 'parent', parentJob: 'child', schedule: '' });
  const result = machine.submit({ type: 'put-job', job, runOnCreate: false });

  assert.ok(result.type === 'refused' && result.code === 'invalid');
  assert.equal(result.message, "descends from 'parent' itself: parent → child → parent");
});

test('only the first cluster-creating `genesis` command takes effect', () => {
  const machine = new Machine();
  const genesis = (cluster: string, defaultZone: string): Command => ({
    type: 'genesis',
    nowMs: machine.nowMs,
    cluster,
    settings: { ...DEFAULT_CLUSTER_SETTINGS, defaultZone },
  });

  machine.apply(genesis('first', 'Europe/Berlin'));
  machine.apply(genesis('second', 'UTC'));

  assert.equal(machine.state.meta.cluster, 'first');
  assert.equal(machine.state.meta.settings.defaultZone, 'Europe/Berlin');
});

test('the time recorded by the state machine never goes backwards', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.nowMs -= MINUTE_MS;

  const uid = machine.put();

  assert.equal(machine.state.meta.loggedMs, NOON_MS);
  assert.equal(machine.job(uid).createdMs, NOON_MS);
});

test('an unknown command type, a newer encoding or a gap in the log throws instead of being skipped', () => {
  const machine = new Machine();
  const unknown = { type: 'frobnicate', nowMs: NOON_MS } as unknown as Command;

  assert.throws(() => machine.apply(unknown), /unknown type 'frobnicate'/);
  assert.throws(() => decodeCommand(Buffer.from('[4,{"type":"purge"}]')), { code: 'newer-directory' });
  assert.throws(() => apply(new Machine().state, { index: 2, term: 1 }, null), /hole/);
});
