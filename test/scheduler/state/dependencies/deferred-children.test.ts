/**
 * A parent can have a thousand children and hundreds of successes at once, so children start over several entries.
 * `fireHistory` lines read "outcome count time"; `open` means that the run has no outcome yet.
 */
import assert from 'node:assert/strict';
import { test } from '../../../helpers/slow.ts';
import { assertBounded } from '../../count-rows.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeFinish, SECOND_MS } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';
import { settle } from '../../workflow-graph.ts';

const CHILDREN = 300;

function setup(runs: number) {
  const machine = new Machine();
  machine.node('n1', { slots: runs + 1 });
  const parent = machine.put({ name: 'parent' });
  const children = Array.from({ length: CHILDREN }, (_, index) =>
    machine.put({ name: `child-${index}`, schedule: '', parentJob: 'parent', concurrency: 'allow' }),
  );
  const finishes = Array.from({ length: runs }, () => {
    const created = machine.submit({ type: 'run-job', name: 'parent' });
    return makeFinish(`${created.type === 'run' && created.run.id}-0-1`, 'succeeded');
  });
  const finish = () => void machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes });
  const startSome = () => void machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [`${parent}-t`] });
  const startAll = () => {
    while ([...machine.rows().values()].some(({ type }) => type === 'trigger')) startSome();
  };
  return { machine, children, finishes, finish, startSome, startAll };
}

test('each child starts once per parent success, in log entries of bounded size', { slow: true }, () => {
  const { machine, children, finish, startSome } = setup(2);

  assertBounded(machine, 'finishing the parent runs', finish);
  for (let entries = 0; entries < 20; entries += 1) assertBounded(machine, 'starting children', startSome);

  assert.ok(![...machine.rows().keys()].some((key) => key.startsWith('trigger')), 'no deferred trigger remains');
  for (const uid of children) assert.equal(machine.openRuns(uid).length, 2, uid);
  checkState(machine);
});

test('children disabled or deleted before their deferred start do not run', { slow: true }, () => {
  const { machine, children, finish, startAll } = setup(1);
  finish();
  machine.nowMs += SECOND_MS;
  machine.submit({ type: 'toggle-job', name: `child-${CHILDREN - 2}`, disabled: true });
  machine.submit({ type: 'delete-job', name: `child-${CHILDREN - 1}` });

  startAll();

  assert.deepEqual(machine.fireHistory(children[CHILDREN - 2] as string), ['skipped:disabled 1 12:00:01']);
  assert.deepEqual(machine.fireHistory(children[CHILDREN - 3] as string), ['open 1 12:00:01']);
  checkState(machine);
});

test('a new leader starts the remaining children', { slow: true }, () => {
  const server = leadingServer();
  put(server, { name: 'parent' });
  const children = Array.from({ length: CHILDREN }, (_, index) =>
    put(server, { name: `child-${index}`, schedule: '', parentJob: 'parent' }),
  );
  const [response] = server.submit({ type: 'run-job', name: 'parent' });
  const run = response?.type === 'done' && response.result.type === 'run' ? response.result.run.id : '';
  server.refuse = ({ type }) => (type === 'end-delays' ? 'overloaded' : null);
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${run}-0-1`, 'succeeded')] });
  server.advance(SECOND_MS, ['n1']);
  const started = () => children.filter((uid) => server.machine.fires(uid).length === 1).length;
  assert.ok(started() > 0 && started() < CHILDREN, `${started()}`);

  server.refuse = () => null;
  server.lead();
  server.advance(MINUTE_MS, ['n1']);

  assert.equal(started(), CHILDREN);
});

test('a run that was missed starts none of its children, and each gets an outcome', { slow: true }, () => {
  const machine = new Machine();
  const parent = machine.put({ name: 'parent', schedule: '0 * * * * *', startWithinMs: SECOND_MS });
  for (let index = 0; index < CHILDREN; index += 1)
    machine.put({ name: `child-${index}`, schedule: '', parentJob: 'parent' });
  machine.nowMs += MINUTE_MS;
  machine.fire(parent);
  const run = machine.openRuns(parent)[0]?.id as string;

  machine.nowMs += MINUTE_MS;
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run, ordinal: null }] });

  assert.equal(machine.run(run)?.state, 'missed');
  settle(machine);
  for (let index = 0; index < CHILDREN; index += 1)
    assert.deepEqual(machine.fireHistory(machine.uid(`child-${index}`) as string), [
      'skipped:upstream-failed 1 12:02:00',
    ]);
});

test('children start in the order in which the runs of their parent ended', { slow: true }, () => {
  const { machine, children, finishes, startAll } = setup(3);
  const reversedFinishes = finishes.toReversed();

  for (const finish of reversedFinishes) machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [finish] });
  startAll();

  for (const uid of [children[0], children.at(-1)])
    assert.deepEqual(
      machine
        .openRuns(uid as string)
        .reverse()
        .map((run) => `${run.parents?.[0]?.run}-0-1`),
      reversedFinishes.map(({ execution }) => execution),
    );
});

test('the waiting children of one job do not delay those of another', { slow: true }, () => {
  const { machine, finish } = setup(2);
  machine.put({ name: 'other' });
  const child = machine.put({ name: 'after-other', after: ['other'] });
  const started = machine.submit({ type: 'run-job', name: 'other' });
  finish();

  machine.finish(`${started.type === 'run' && started.run.id}-0-1`, 'succeeded');

  assert.equal(machine.openRuns(child).length, 1);
  checkState(machine);
});
