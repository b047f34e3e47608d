/** Several events in one log entry behave as if each had its own. */
import assert from 'node:assert/strict';
import type { Job } from '../../../../src/jobs/job.ts';
import { RESPONSE_RETENTION_MS } from '../../../../src/scheduler/state/core/response-expiry.ts';
import { COMMAND_ITEMS_MAX } from '../../../../src/scheduler/state/model/command.ts';
import type { EventRun, RunOutcome } from '../../../../src/scheduler/state/model/intent.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine, makeSubmission, SECOND_MS } from '../../machine.ts';

function intentOf(payload: string) {
  const change = { payload: JSON.stringify(payload), acceptedFor: 'shell' };
  return { type: 'run-job', name: 'job', isEvent: true, change } as const;
}

function event(payload: string, requestId = payload): EventRun {
  const intent = intentOf(payload);
  const { bodyHash } = makeSubmission(intent, requestId);
  return { requestId, bodyHash, change: intent.change, by: { door: 'nats', name: `orders.${payload}` } };
}

function setup(changes: Partial<Job> = {}) {
  const machine = new Machine();
  const uid = machine.put({ natsSubjects: ['orders.*'], ...changes });
  const submit = (events: readonly EventRun[]) =>
    machine.submit({ type: 'run-jobs', name: 'job', runs: [], isLast: true, events });
  const send = (...events: readonly EventRun[]): readonly RunOutcome[] => {
    const result = submit(events);
    checkState(machine);
    assert.ok(result.type === 'runs');
    return result.runs;
  };
  return { machine, uid, submit, send };
}

function idsOf(outcomes: readonly RunOutcome[]): readonly string[] {
  return outcomes.map((outcome) => (outcome.type === 'run' ? outcome.run.id : outcome.code));
}

test('each event starts a run with its own payload and caller', () => {
  const { machine, send } = setup();

  const runs = idsOf(send(event('a'), event('b'))).map((id) => machine.run(id));

  assert.deepEqual(
    runs.map((run) => [run?.cause, JSON.parse(run?.change?.payload ?? 'null'), run?.by?.name, run?.batch]),
    [
      ['e', 'a', 'orders.a', undefined],
      ['e', 'b', 'orders.b', undefined],
    ],
  );
});

test('events with the same request ID start only one run, whether they arrive singly, in one batch or in several batches', () => {
  const { machine, uid, send } = setup();
  const single = machine.submit(intentOf('a'), 'a');

  const first = send(event('a'), event('b'), event('b'), event('other', 'b'));
  const second = send(event('b'), event('c'));
  const last = machine.submit(intentOf('c'), 'c');

  assert.ok(single.type === 'run' && last.type === 'run');
  const [, b] = idsOf(first);
  assert.deepEqual(idsOf(first), [single.run.id, b, b, 'request-id-reused']);
  assert.deepEqual(idsOf(second), [b, last.run.id]);
  assert.deepEqual(
    first.map((outcome) => 'isRepeated' in outcome),
    [true, false, true, false],
  );
  assert.equal(machine.status(uid).openRuns, 3);
});

test('events within the `gather` period share one run, which has the newest payload', () => {
  const { machine, send } = setup({ gatherMs: 30 * SECOND_MS });

  const [first = '', ...others] = idsOf(send(event('a'), event('b'), event('c')));

  assert.deepEqual(others, [first, first]);
  assert.deepEqual(machine.run(first)?.change?.payload, '"c"');
});

test("the job's concurrency policy also applies between events of the same batch", () => {
  const statesOf = (concurrency: Job['concurrency']) => {
    const { machine, send } = setup({ concurrency });
    return send(event('a'), event('b'), event('c')).map((outcome) =>
      outcome.type === 'run' ? machine.run(outcome.run.id)?.state : outcome.code,
    );
  };

  assert.deepEqual(statesOf('forbid'), ['pending', 'conflict', 'conflict']);
  assert.deepEqual(statesOf('replace'), ['cancelled', 'cancelled', 'pending']);
  assert.deepEqual(statesOf('queue'), ['pending', 'delayed', 'delayed']);
});

test('a batch stops at the first event that exceeds the backlog limit, and that event can be resent', () => {
  const { machine, send } = setup();
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 2 } });

  const atLimit = idsOf(send(event('a'), event('b'), event('c'), event('d')));
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 10 } });
  const later = send(event('c'), event('d'));

  assert.deepEqual(atLimit.slice(2), ['overloaded']);
  assert.deepEqual(
    later.map(({ type }) => type),
    ['run', 'run'],
  );
});

test('a disabled job rejects a whole batch of events, even if it has no schedule', () => {
  const { submit } = setup({ schedule: '', disabled: true });

  const result = submit([event('a'), event('b')]);

  assert.equal(result.type === 'refused' && result.code, 'not-found');
});

test('full event batches remove expired request ids faster than they add new ones', { slow: true }, () => {
  const { machine, send } = setup({ concurrency: 'allow' });
  const fullBatch = (name: string) => Array.from({ length: COMMAND_ITEMS_MAX }, (_, index) => event(`${name}${index}`));
  for (const run of idsOf([...send(...fullBatch('a')), ...send(...fullBatch('b'))]))
    machine.submit({ type: 'stop-run', run });
  const before = machine.state.meta.requests;

  machine.nowMs += 2 * RESPONSE_RETENTION_MS;
  send(...fullBatch('c'));

  assert.ok(machine.state.meta.requests < before);
});
