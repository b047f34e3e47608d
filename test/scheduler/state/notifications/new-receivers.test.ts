import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RuleEvent } from '../../../../src/messages/routing.ts';
import { Machine } from '../../machine.ts';
import { BEGIN, backup, rowsOf } from '../cluster/restore-steps.ts';

function putReceiver(machine: Machine, name: string, ...on: RuleEvent[]): void {
  const value = { type: 'slack', target: 'example.org', on, labels: {}, sealed: 'x' } as const;
  machine.submit({ type: 'set-record', kind: 'receiver', name, value });
}

test('a restored receiver is subscribed before the restore ends any run', () => {
  const [old, machine] = [new Machine(), new Machine()];
  putReceiver(old, 'ops', 'failed', 'missed');

  machine.submit({ type: 'restore', ...BEGIN });
  machine.submit({ type: 'restore', backup, step: 'rows', rows: rowsOf({ machine: old }) });

  assert.deepEqual(machine.state.meta.wishes, [{ labels: {}, readers: 'people', happenings: ['failed', 'missed'] }]);
});

test('open cluster problems are queued once for each receiver that starts to ask for them', () => {
  const machine = new Machine();
  const note = (subject: string, text: string | null) =>
    machine.submit({ type: 'note-problem', note: { kind: 'server-down', subject, text, advice: 'Start it.' } });
  for (const subject of ['s1', 's2']) note(subject, 'is down');
  note('s1', null);

  for (const name of ['jobs', 'widened']) putReceiver(machine, name, 'failed');
  for (const name of ['new', 'new', 'widened']) putReceiver(machine, name, 'cluster-problem');

  const queued = [...machine.rows().values()].flatMap((row) =>
    row.type === 'message' && row.about.type === 'cluster'
      ? `${row.undelivered?.map(({ receiver }) => receiver)} ${row.about.problem.subject} ${row.about.advice}`
      : [],
  );
  assert.deepEqual(queued.slice(3), ['new s2 Start it.', 'widened s2 Start it.']);
});
