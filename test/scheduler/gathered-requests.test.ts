/** Requests for runs that reach the leader together share a log entry, and behave as if each had its own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../src/jobs/caller.ts';
import type { EnqueueOptions } from '../../src/jobs/runs/enqueue-options.ts';
import type { AuditRow } from '../../src/scheduler/state/model/audit-rows.ts';
import type { ClientResult, Intent, ListedOutcome } from '../../src/scheduler/state/model/intent.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { checkState } from './invariants.ts';
import { makeFinish, makeSubmission, SECOND_MS } from './machine.ts';
import { leadingServer, put, type Server } from './server.ts';

type Request = Intent & { readonly requestId?: string; readonly by?: Caller };

function setup({ slots = 8, job = {} } = {}) {
  const server = leadingServer(slots);
  const uid = put(server, { name: 'mail', ...job });
  server.proposed.length = 0;
  /** Submits the requests in one turn, and returns the outcomes of all their runs. */
  const together = (...requests: Request[]) => {
    const results: ClientResult[] = [];
    for (const [place, { requestId = server.machine.nextRequest(), by, ...intent }] of requests.entries()) {
      const submission = makeSubmission(intent, requestId, by === undefined ? {} : { by });
      server.calls.ask({ type: 'submit', submission }, 60_000, (outcome) => {
        if (outcome.type === 'answer' && 'result' in outcome.answer) results[place] = outcome.answer.result;
      });
    }
    server.settle();
    checkState(server.machine);
    return results.flatMap((result): readonly ListedOutcome[] => {
      if (result.type === 'runs') return result.runs;
      return result.type === 'run' || result.type === 'refused' ? [result] : [];
    });
  };
  const entries = () => server.proposed.map((one) => (one.type === 'gathered' ? one.commands.length : one.type));
  const statesOf = (outcomes: readonly ListedOutcome[]) =>
    outcomes.map((one) => (one.type === 'run' ? server.machine.run(one.run.id)?.state : one.code));
  return { server, uid, together, entries, statesOf };
}

const RUN = { type: 'run-job', name: 'mail' } as const;
const BATCH = { type: 'run-jobs', name: 'mail', runs: [{}], isLast: true } as const;

function list(...terms: EnqueueOptions[]) {
  return { ...BATCH, isUnbatched: true, runs: terms.map((one) => ({ terms: one })) } as const;
}

function idsOf(outcomes: readonly ListedOutcome[]) {
  return outcomes.map((one) => (one.type === 'run' ? one.run.id : one.removedRun));
}

function auditOf({ machine: { state } }: Server) {
  const { first = 0, next = 0 } = state.meta.audit?.run ?? {};
  return Array.from({ length: next - first }, (_, place) => state.get<AuditRow>(keys.audit('run', first + place)));
}

test('requests of one turn share an entry, and each has its own result and request ID', () => {
  const { together, entries, statesOf } = setup({ slots: 2, job: { maxBacklog: 1 } });

  const outcomes = together(...['a', 'b', 'c', 'd'].map((requestId) => ({ ...RUN, requestId })));
  const repeated = together({ ...RUN, requestId: 'b' });

  assert.deepEqual(entries().slice(0, 1), [4]);
  assert.deepEqual(statesOf(outcomes), ['running', 'running', 'pending', 'overloaded']);
  assert.equal(new Set(idsOf(outcomes.slice(0, 3))).size, 3);
  assert.deepEqual(idsOf(repeated), [idsOf(outcomes)[1]]);
});

test('another command is not overtaken by the requests after it, and does not overtake those before it', () => {
  const { together } = setup();

  const outcomes = together(RUN, { type: 'delete-job', name: 'mail' }, RUN);

  assert.deepEqual(
    outcomes.map((one) => (one.type === 'run' ? one.run.state : one.code)),
    ['running', 'not-found'],
  );
});

test('an entry is bounded by its number of requests and by its size', () => {
  const { server, together, entries } = setup({ slots: 1 });
  const large = { ...RUN, change: { payload: JSON.stringify('x'.repeat(60_000)) } };

  together(...Array(100).fill(RUN));
  assert.deepEqual(entries(), [64, 36]);

  server.proposed.length = 0;
  together(...Array(8).fill(large));
  assert.deepEqual(entries(), [4, 4]);
});

test('batches and runs of a parent job have entries of their own', () => {
  const [batches, parent] = [setup({ slots: 1 }), setup()];
  put(parent.server, { name: 'child', parentJob: 'mail' });
  parent.server.proposed.length = 0;

  batches.together(BATCH, BATCH);
  parent.together(RUN, RUN);

  assert.deepEqual(batches.entries(), ['run-jobs', 'run-jobs', 'assign']);
  assert.deepEqual(parent.entries(), ['run-job', 'run-job']);
});

test('the entry that enqueues runs assigns them while slots are free, and creates no batch', () => {
  const { server, together, entries, statesOf } = setup({ slots: 3 });

  const outcomes = together(list({}, {}), list({}, {}));

  assert.deepEqual(entries(), [2]);
  assert.deepEqual(statesOf(outcomes), ['running', 'running', 'running', 'pending']);
  assert.ok(![...server.machine.rows().values()].some(({ type }) => type === 'batch'));
});

test('a run is not assigned ahead of a more urgent one in its list', () => {
  const { server, together, statesOf } = setup({ slots: 1 });

  const outcomes = together(list({ priority: 1 }, { priority: 9 }));
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(statesOf(outcomes), ['pending', 'running']);
});

test('delays and keys hold for runs that found a free slot, and unused slots are released', () => {
  const { server, together, statesOf } = setup({ slots: 3 });
  const serial = { concurrencyKey: 'a' };

  const outcomes = [...together(list(serial, serial, { delayMs: 5_000 })), ...together(list({}, {}, {}))];
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    statesOf(outcomes).map((state) => state === 'running'),
    [true, false, false, true, true, false],
  );
});

test('without a matching node an enqueued run is refused like a single one, unless it is delayed or for a worker', () => {
  const shell = setup({ job: { tags: { role: 'none' } } });
  const worker = setup({ job: { executor: 'worker', executorConfig: {} } });
  shell.server.advance(60 * SECOND_MS, ['n1']);

  const outcomes = shell.together(RUN, list({}, { delayMs: 5_000 }));

  assert.deepEqual(shell.statesOf(outcomes), ['not-found', 'not-found', 'delayed']);
  assert.deepEqual(outcomes[1], outcomes[0]);
  assert.deepEqual(worker.statesOf(worker.together(list({}))), ['pending']);
});

test('enqueue requests of one entry share an audit row for each caller', () => {
  const { server, together } = setup();
  const ann = { door: 'http', name: 'ann' } as const;
  const bob = { door: 'http', name: 'bob' } as const;

  together({ ...list({}, {}), by: ann }, { ...list({}), by: ann }, { ...list({}), by: bob });
  together({ ...list({}), by: bob });

  assert.deepEqual(
    auditOf(server).map((row) => [row?.operation, row?.about, row?.by?.name, row?.after?.['runs']]),
    [
      ['enqueue', 'mail', 'ann', 3],
      ['enqueue', 'mail', 'bob', 1],
      ['enqueue', 'mail', 'bob', 1],
    ],
  );
});

test('a request that was validated against an older job is refused, and its request ID stays free', () => {
  const { server, uid, together, statesOf } = setup();
  const { modifiedIndex: checkedIndex } = server.machine.job(uid);
  const current = together({ ...RUN, checkedIndex });
  put(server, { name: 'mail', retries: 2 });

  const stale = together({ ...RUN, checkedIndex, requestId: 'a' }, { ...list({}), checkedIndex, requestId: 'b' });
  const again = together({ ...RUN, requestId: 'a' }, { ...list({}), requestId: 'b' });

  assert.deepEqual(statesOf([...current, ...stale, ...again]), [
    'running',
    'conflict',
    'conflict',
    'running',
    'running',
  ]);
});

test('a repeated request gets the ID of a run that retention has removed, and creates no other', () => {
  const { server, together, statesOf } = setup({ job: { keepRuns: 1 } });
  const request = { ...list({}, {}), requestId: 'a' };
  const ids = idsOf(together(request));
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: ids.map((id) => makeFinish(`${id}-0-1`, 'succeeded')) });
  server.advance(SECOND_MS, ['n1']);

  const repeated = together(request);

  assert.deepEqual(statesOf(repeated), ['not-found', 'succeeded']);
  assert.deepEqual(idsOf(repeated), ids);
});

test('the response to a list does not carry its payloads back', () => {
  const { together } = setup();

  const [outcome] = together({ ...list(), runs: [{ change: { payload: '"text"', acceptedFor: 'shell' } }] });

  assert.deepEqual(outcome?.type === 'run' && Object.keys(outcome.run), ['id', 'job', 'state']);
});
