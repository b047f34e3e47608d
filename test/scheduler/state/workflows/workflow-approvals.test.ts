import assert from 'node:assert/strict';
import { test } from 'node:test';
import { notificationFromRow } from '../../../../src/scheduler/leader/render-notification.ts';
import { graph, HOUR_MS } from '../../workflow-graph.ts';

const NEEDS_APPROVAL = { after: ['a'], approveWithinMs: HOUR_MS, notify: { to: ['ann@example.org'] } };
const approval = (workflow: string) =>
  ({ type: 'mark-step', workflow, step: 'b', as: 'approved', reason: '' }) as const;

test('the default subscription reports an approval request and its expiry, each with the command to use', () => {
  const { machine, start, end, advance } = graph({ a: '', b: NEEDS_APPROVAL });
  const id = start('a');

  end('a');
  advance(HOUR_MS);

  const texts = [...machine.rows().values()]
    .filter((row) => row.type === 'message')
    .map((row) => notificationFromRow(machine.state, row, { cache: {} as never }))
    .map((sent) => sent.type === 'send' && `${sent.message.happening}: ${sent.message.reason}`);
  assert.deepEqual(texts.sort(), [
    `missed: it was not approved in time (to ask again: carillon workflow retry ${id})`,
    `waiting: it needs an approval within 1h (carillon workflow approve ${id} b)`,
  ]);
});

test('a job with independent parents still waits for its approval when the parents are backfilled', () => {
  const { machine, start, end, active, submit } = graph({ a: '', x: '', b: { ...NEEDS_APPROVAL, after: ['a', 'x'] } });
  const [, id = ''] = ['a', 'x'].map((name) => start(name, { scheduledAtMs: machine.nowMs - 72 * HOUR_MS }));
  for (const name of ['a', 'x']) end(name);
  assert.equal(active('b').length, 0);

  submit(approval(id));

  assert.equal(active('b', id)[0]?.parents?.length, 2);
});

test('deleting a job withdraws its approval request', () => {
  const { start, end, submit, steps } = graph({ a: '', b: NEEDS_APPROVAL });
  const id = start('a');
  end('a');

  submit({ type: 'delete-job', name: 'b' });

  assert.deepEqual(steps(id), { a: 'succeeded', b: 'skipped removed' });
});

test('an approval during a pause is refused, and can be given afterwards', () => {
  const { start, end, submit, active } = graph({ a: '', b: NEEDS_APPROVAL });
  const id = start('a');
  end('a');
  const scope = { type: 'job', name: 'b' } as const;

  submit({ type: 'set-pause', of: scope, pause: { untilMs: null, reason: '' } });
  assert.match(JSON.stringify(submit(approval(id))), /cannot run now \(paused\)/);
  submit({ type: 'set-pause', of: scope, pause: null });
  submit(approval(id));

  assert.equal(active('b').length, 1);
});

test('an approval request restored from a backup must be requested again, and its expiry triggers no fallback job', () => {
  const { machine, start, end, submit, active, advance, steps } = graph({
    a: '',
    b: NEEDS_APPROVAL,
    fallback: 'b missed',
  });
  const [renewed, expired] = [start('a'), start('a')];
  for (const id of [renewed, expired]) end('a', 'succeeded', id);
  advance(1);
  machine.state.meta = { ...machine.state.meta, restored: { backup: 'b', untilMs: machine.nowMs } };

  assert.match(JSON.stringify(submit(approval(renewed))), /restored from a backup/);
  submit({ type: 'retry-workflow', workflow: renewed, from: 'b' });
  submit(approval(renewed));
  advance(HOUR_MS);

  assert.deepEqual([active('b', renewed).length, steps(expired)['b'], active('fallback')], [1, 'missed restored', []]);
});

test('an approved run cannot be edited between its attempts', () => {
  const { start, end, submit } = graph({ a: '', b: { ...NEEDS_APPROVAL, retries: 1 } });
  const id = start('a');
  end('a');
  submit(approval(id));
  const runs = [end('b', 'failed').id];

  const result = submit({ type: 'settle-failures', name: 'b', action: 'replay', runs, edit: { payload: '1' } });

  assert.match(JSON.stringify(result), /requires an approval/);
});

test("a job that requires approval cannot be backfilled or used as a batch's follow-up", () => {
  const { submit } = graph({ a: '', b: NEEDS_APPROVAL });

  const results = [
    submit({ type: 'start-backfill', name: 'b', times: [0], parallel: 1, waitsForWorkflows: false }),
    submit({ type: 'run-jobs', name: 'a', runs: [{}], isLast: true, followUp: { name: 'b', invalidRuns: 0 } }),
  ];

  for (const result of results) assert.match(JSON.stringify(result), /requires an approval/);
});
