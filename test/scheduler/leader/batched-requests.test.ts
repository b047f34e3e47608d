/**
 * Concurrent run requests are batched into one log entry, without changing their results. Such an entry has the type
 * `gathered`. `terms` holds a request's enqueue options.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../../src/jobs/caller.ts';
import type { EnqueueOptions } from '../../../src/jobs/runs/enqueue-options.ts';
import type { ClientResult, Intent, ListedOutcome } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { checkState } from '../invariants.ts';
import { makeFinish, makeSubmission, SECOND_MS } from '../machine.ts';
import { leadingServer, put, type Server } from '../server.ts';

type Request = Intent & { readonly requestId?: string; readonly by?: Caller };

function setup({ slots = 8, job = {} } = {}) {
  const server = leadingServer(slots);
  const uid = put(server, { name: 'mail', ...job });
  server.proposed.length = 0;
  /** Submits the requests in one event loop turn, and returns the outcomes of all their runs. */
  const submitTogether = (...requests: Request[]) => {
    const results: ClientResult[] = [];
    for (const [index, { requestId = server.machine.nextRequest(), by, ...intent }] of requests.entries()) {
      const submission = makeSubmission(intent, requestId, by === undefined ? {} : { by });
      server.calls.ask({ type: 'submit', submission }, 60_000, (outcome) => {
        if (outcome.type === 'answer' && 'result' in outcome.answer) results[index] = outcome.answer.result;
      });
    }
    server.settle();
    checkState(server.machine);
    return results.flatMap((result): readonly ListedOutcome[] => {
      if (result.type === 'runs') return result.runs;
      return result.type === 'run' || result.type === 'refused' ? [result] : [];
    });
  };
  const entries = () => server.proposed.map((item) => (item.type === 'gathered' ? item.commands.length : item.type));
  const statesOf = (outcomes: readonly ListedOutcome[]) =>
    outcomes.map((item) => (item.type === 'run' ? server.machine.run(item.run.id)?.state : item.code));
  return { server, uid, submitTogether, entries, statesOf };
}

const RUN = { type: 'run-job', name: 'mail' } as const;
const BATCH = { type: 'run-jobs', name: 'mail', runs: [{}], isLast: true } as const;

function bulkEnqueue(...options: EnqueueOptions[]) {
  return { ...BATCH, isUnbatched: true, runs: options.map((item) => ({ terms: item })) } as const;
}

function idsOf(outcomes: readonly ListedOutcome[]) {
  return outcomes.map((item) => (item.type === 'run' ? item.run.id : item.removedRun));
}

function auditOf({ machine: { state } }: Server) {
  const { first = 0, next = 0 } = state.meta.audit?.run ?? {};
  return Array.from({ length: next - first }, (_, index) => state.get(keys.audit('run', first + index)));
}

test('concurrent requests share a log entry, and each has its own result and request ID', () => {
  const { submitTogether, entries, statesOf } = setup({ slots: 2, job: { maxBacklog: 1 } });

  const outcomes = submitTogether(...['a', 'b', 'c', 'd'].map((requestId) => ({ ...RUN, requestId })));
  const repeated = submitTogether({ ...RUN, requestId: 'b' });

  assert.deepEqual(entries().slice(0, 1), [4]);
  assert.deepEqual(statesOf(outcomes), ['running', 'running', 'pending', 'overloaded']);
  assert.equal(new Set(idsOf(outcomes.slice(0, 3))).size, 3);
  assert.deepEqual(idsOf(repeated), [idsOf(outcomes)[1]]);
});

test('batching never reorders requests around another command', () => {
  const { submitTogether } = setup();

  const outcomes = submitTogether(RUN, { type: 'delete-job', name: 'mail' }, RUN);

  assert.deepEqual(
    outcomes.map((item) => (item.type === 'run' ? item.run.state : item.code)),
    ['running', 'not-found'],
  );
});

test('a log entry of batched requests is limited in both request count and size', () => {
  const { server, submitTogether, entries } = setup({ slots: 1 });
  const large = { ...RUN, change: { payload: JSON.stringify('x'.repeat(60_000)) } };

  submitTogether(...Array(100).fill(RUN));
  assert.deepEqual(entries(), [64, 36]);

  server.proposed.length = 0;
  submitTogether(...Array(8).fill(large));
  assert.deepEqual(entries(), [4, 4]);
});

test('requests that create a batch or run a parent job are not combined into a shared log entry', () => {
  const [batches, parent] = [setup({ slots: 1 }), setup()];
  put(parent.server, { name: 'child', parentJob: 'mail' });
  parent.server.proposed.length = 0;

  batches.submitTogether(BATCH, BATCH);
  parent.submitTogether(RUN, RUN);

  assert.deepEqual(batches.entries(), ['run-jobs', 'run-jobs', 'assign']);
  assert.deepEqual(parent.entries(), ['run-job', 'run-job']);
});

test('enqueued runs are assigned to free slots in the log entry that creates them, and no batch is created', () => {
  const { server, submitTogether, entries, statesOf } = setup({ slots: 3 });

  const outcomes = submitTogether(bulkEnqueue({}, {}), bulkEnqueue({}, {}));

  assert.deepEqual(entries(), [2]);
  assert.deepEqual(statesOf(outcomes), ['running', 'running', 'running', 'pending']);
  assert.ok(![...server.machine.rows().values()].some(({ type }) => type === 'batch'));
});

test('within one enqueue request, a higher-priority run gets the free slot before an earlier run', () => {
  const { server, submitTogether, statesOf } = setup({ slots: 1 });

  const outcomes = submitTogether(bulkEnqueue({ priority: 1 }, { priority: 9 }));
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(statesOf(outcomes), ['pending', 'running']);
});

test('enqueued runs respect their delays and concurrency keys even if slots are free, and the unused slots are released', () => {
  const { server, submitTogether, statesOf } = setup({ slots: 3 });
  const serial = { concurrencyKey: 'a' };

  const outcomes = [
    ...submitTogether(bulkEnqueue(serial, serial, { delayMs: 5_000 })),
    ...submitTogether(bulkEnqueue({}, {}, {})),
  ];
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    statesOf(outcomes).map((state) => state === 'running'),
    [true, false, false, true, true, false],
  );
});

test('a bulk-enqueued run that matches no node is rejected like a single run, unless it is delayed or its job uses workers', () => {
  const shell = setup({ job: { tags: { role: 'none' } } });
  const worker = setup({ job: { executor: 'worker', executorConfig: {} } });
  shell.server.advance(60 * SECOND_MS, ['n1']);

  const outcomes = shell.submitTogether(RUN, bulkEnqueue({}, { delayMs: 5_000 }));

  assert.deepEqual(shell.statesOf(outcomes), ['not-found', 'not-found', 'delayed']);
  assert.deepEqual(outcomes[1], outcomes[0]);
  assert.deepEqual(worker.statesOf(worker.submitTogether(bulkEnqueue({}))), ['pending']);
});

test('enqueue requests that share a log entry are audited in one row per caller', () => {
  const { server, submitTogether } = setup();
  const ann = { door: 'http', name: 'ann' } as const;
  const bob = { door: 'http', name: 'bob' } as const;

  submitTogether({ ...bulkEnqueue({}, {}), by: ann }, { ...bulkEnqueue({}), by: ann }, { ...bulkEnqueue({}), by: bob });
  submitTogether({ ...bulkEnqueue({}), by: bob });

  assert.deepEqual(
    auditOf(server).map((row) => [row?.operation, row?.about, row?.by?.name, row?.after?.['runs']]),
    [
      ['enqueue', 'mail', 'ann', 3],
      ['enqueue', 'mail', 'bob', 1],
      ['enqueue', 'mail', 'bob', 1],
    ],
  );
});

test('a request validated against an outdated version of its job is rejected, and its request ID can be used again', () => {
  const { server, uid, submitTogether, statesOf } = setup();
  const { modifiedIndex: checkedIndex } = server.machine.job(uid);
  const current = submitTogether({ ...RUN, checkedIndex });
  put(server, { name: 'mail', retries: 2 });

  const stale = submitTogether(
    { ...RUN, checkedIndex, requestId: 'a' },
    { ...bulkEnqueue({}), checkedIndex, requestId: 'b' },
  );
  const repeated = submitTogether({ ...RUN, requestId: 'a' }, { ...bulkEnqueue({}), requestId: 'b' });

  assert.deepEqual(statesOf([...current, ...stale, ...repeated]), [
    'running',
    'conflict',
    'conflict',
    'running',
    'running',
  ]);
});

test('a repeated request returns the original run ID and creates no new run, even after retention has removed the run', () => {
  const { server, submitTogether, statesOf } = setup({ job: { keepRuns: 1, keepResultsForMs: 0 } });
  const request = { ...bulkEnqueue({}, {}), requestId: 'a' };
  const ids = idsOf(submitTogether(request));
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: ids.map((id) => makeFinish(`${id}-0-1`, 'succeeded')) });
  server.advance(SECOND_MS, ['n1']);

  const repeated = submitTogether(request);

  assert.deepEqual(statesOf(repeated), ['not-found', 'succeeded']);
  assert.deepEqual(idsOf(repeated), ids);
});

test('a bulk enqueue response omits the payloads', () => {
  const { submitTogether } = setup();

  const [outcome] = submitTogether({
    ...bulkEnqueue(),
    runs: [{ change: { payload: '"text"', acceptedFor: 'shell' } }],
  });

  assert.deepEqual(outcome?.type === 'run' && Object.keys(outcome.run), ['id', 'job', 'state']);
});
