/** Requests for runs that reach the leader together share a log entry, and behave as if each had its own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { checkState } from './invariants.ts';
import { makeFinish, makeSubmission, SECOND_MS } from './machine.ts';
import { leadingServer, put } from './server.ts';

function setup({ slots = 8, level = KNOWN_LEVEL, job = {} } = {}) {
  const server = leadingServer(slots);
  server.machine.apply({ type: 'raise-level', nowMs: server.machine.clock.now(), level, version: '' });
  const uid = put(server, { name: 'mail', ...job });
  server.proposed.length = 0;
  /** Submits in one turn. A request is an intent, with `requestId` and `by` if it needs them. */
  const together = (...requests) => {
    const results = [];
    for (const [place, { requestId = server.machine.nextRequest(), by, ...intent }] of requests.entries()) {
      const submission = makeSubmission(intent, requestId, by === undefined ? {} : { by });
      server.calls.ask({ type: 'submit', submission }, 60_000, ({ answer }) => {
        results[place] = answer.result;
      });
    }
    server.settle();
    checkState(server.machine);
    return results;
  };
  const entries = () => server.proposed.map(({ type, commands }) => commands?.length ?? type);
  return { server, uid, together, entries };
}

const RUN = { type: 'run-job', name: 'mail' };
const list = (...terms) => ({
  ...{ type: 'run-jobs', name: 'mail', isLast: true, isUnbatched: true },
  runs: terms.map((one) => ({ terms: one })),
});
const statesOf = ({ runs }) => runs.map((outcome) => outcome.run?.state ?? outcome.code);

function auditOf({ machine: { state } }) {
  const { first, next } = state.meta.audit.run;
  return Array.from({ length: next - first }, (_, place) => state.get(keys.audit('run', first + place)));
}

test('requests of one turn share an entry, and each has its own result and request ID', () => {
  const { together, entries } = setup({ slots: 2, job: { maxBacklog: 1 } });

  const results = together(...['a', 'b', 'c', 'd'].map((requestId) => ({ ...RUN, requestId })));
  const [repeated] = together({ ...RUN, requestId: 'b' });

  assert.deepEqual(entries().slice(0, 1), [4]);
  assert.deepEqual(
    results.map(({ run, code }) => run?.state ?? code),
    ['running', 'running', 'pending', 'overloaded'],
  );
  assert.equal(new Set(results.slice(0, 3).map(({ run }) => run.id)).size, 3);
  assert.equal(repeated.run.id, results[1].run.id);
});

test('another command is not overtaken by the requests after it, and does not overtake those before it', () => {
  const { together } = setup();

  const results = together(RUN, { type: 'delete-job', name: 'mail' }, RUN);

  assert.deepEqual([results[0].type, results[2].code], ['run', 'not-found']);
});

test('an entry is bounded by its number of requests and by its size', () => {
  const { server, together, entries } = setup({ slots: 1 });
  const large = { ...RUN, change: { executorConfig: { payload: 'x'.repeat(60_000) } } };

  together(...Array(100).fill(RUN));
  assert.deepEqual(entries(), [64, 36]);

  server.proposed.length = 0;
  together(...Array(8).fill(large));
  assert.deepEqual(entries(), [4, 4]);
});

test('batches, runs of a parent job, and requests below feature level 10 have entries of their own', () => {
  const batch = { type: 'run-jobs', name: 'mail', runs: [{}], isLast: true };
  const [batches, parent, old] = [setup({ slots: 1 }), setup(), setup({ level: 9 })];
  put(parent.server, { name: 'child', parentJob: 'mail' });
  parent.server.proposed.length = 0;

  batches.together(batch, batch);
  parent.together(RUN, RUN);
  old.together(RUN, RUN);

  assert.deepEqual(batches.entries(), ['run-jobs', 'run-jobs', 'assign']);
  assert.deepEqual(parent.entries(), ['run-job', 'run-job']);
  assert.deepEqual(old.entries(), ['run-job', 'run-job']);
});

test('the entry that enqueues runs assigns them while slots are free, and creates no batch', () => {
  const { together, entries } = setup({ slots: 3 });

  const results = together(list({}, {}), list({}, {}));

  assert.deepEqual(entries(), [2]);
  assert.deepEqual(results.flatMap(statesOf), ['running', 'running', 'running', 'pending']);
  assert.deepEqual(
    results.map(({ batch, runs }) => [batch, runs[0].run.batch ?? null]),
    Array(2).fill(['', null]),
  );
});

test('a run is not assigned ahead of a more urgent one in its list', () => {
  const { server, together } = setup({ slots: 1 });

  const [{ runs }] = together(list({ priority: 1 }, { priority: 9 }));
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    runs.map(({ run }) => server.machine.run(run.id).state),
    ['pending', 'running'],
  );
});

test('delays and keys hold for runs that found a free slot, and unused slots are released', () => {
  const { server, together } = setup({ slots: 3 });
  const serial = { concurrencyKey: 'a' };

  const [first] = together(list(serial, serial, { delayMs: 5_000 }));
  const [second] = together(list({}, {}, {}));
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    [...first.runs, ...second.runs].map(({ run }) => server.machine.run(run.id).state === 'running'),
    [true, false, false, true, true, false],
  );
});

test('enqueue requests of one entry share an audit row for each caller', () => {
  const { server, together } = setup();
  const [ann, bob] = ['ann', 'bob'].map((name) => ({ door: 'http', name }));

  together({ ...list({}, {}), by: ann }, { ...list({}), by: ann }, { ...list({}), by: bob });
  together({ ...list({}), by: bob });

  assert.deepEqual(
    auditOf(server).map(({ operation, about, by, after }) => [operation, about, by.name, after.runs]),
    [
      ['enqueue', 'mail', 'ann', 3],
      ['enqueue', 'mail', 'bob', 1],
      ['enqueue', 'mail', 'bob', 1],
    ],
  );
});

test('a request that was validated against an older job is refused, and its request ID stays free', () => {
  const { server, uid, together } = setup();
  const { modifiedIndex: checkedIndex } = server.machine.job(uid);
  const [current] = together({ ...RUN, checkedIndex });
  put(server, { name: 'mail', retries: 2 });

  const stale = together({ ...RUN, checkedIndex, requestId: 'a' }, { ...list({}), checkedIndex, requestId: 'b' });
  const again = together({ ...RUN, requestId: 'a' }, { ...list({}), requestId: 'b' });

  assert.equal(current.type, 'run');
  assert.deepEqual(
    [...stale, ...again].map(({ code, type }) => code ?? type),
    ['conflict', 'conflict', 'run', 'runs'],
  );
});

test('a repeated request gets the ID of a run that retention has removed, and creates no other', () => {
  const { server, together } = setup({ job: { keepRuns: 1 } });
  const request = { ...list({}, {}), requestId: 'a' };
  const ids = together(request)[0].runs.map(({ run }) => run.id);
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: ids.map((id) => makeFinish(`${id}-0-1`, 'succeeded')) });
  server.advance(SECOND_MS, ['n1']);

  const [{ runs }] = together(request);

  assert.deepEqual([runs[0].removedRun, runs[1].run.id], ids);
});
