/** The workflow, batch and parent details that a dispatched attempt passes to its command or handler. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeJson } from '../../src/api/json.ts';
import { writeWorkerResponse } from '../../src/api/workers/handlers.ts';
import { RemoteAttempts } from '../../src/api/workers/remote-attempts.ts';
import { runHandler } from '../../src/client/testing.ts';
import { executeBatches } from '../../src/dispatcher/batches.ts';
import { attemptOrder } from '../../src/dispatcher/orders.ts';
import { attemptEnvironment } from '../../src/executors/hosts/system-environment.ts';
import type { AttemptOrder } from '../../src/executors/protocol.ts';
import { contextOf } from '../../src/executors/run-context.ts';
import { attemptIdOf, partsOfRun } from '../../src/jobs/ids.ts';
import { patchRun } from '../../src/scheduler/state/core/run-store.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { RunRow } from '../../src/scheduler/state/model/run-row.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { Machine } from '../scheduler/machine.ts';

const inputs = { version: '1.10', city: '$(date) "Rome"\n', dry: false };
const workflow = { id: '0-7-wa', logicalMs: Date.UTC(2026, 10, 30, 23, 30), offsetMs: 3_600_000, inputs };
const batch = { id: 'm1', job: 'resize', runs: 10, succeeded: 4, failed: 3, cancelled: 2, missed: 1, refused: 5 };

function dispatchedItem(fields: Partial<RunRow>, prepare = (_machine: Machine) => {}) {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ targets: 1 });
  const result = machine.submit({ type: 'run-job', name: 'job' });
  assert.ok(result.type === 'run');
  patchRun(machine.state, ...partsOfRun(result.run.id), fields);
  prepare(machine);
  return attemptOrder(machine.state, attemptIdOf(result.run.id, 0, 1)) as AttemptOrder;
}

function environmentOf(item: AttemptOrder, pattern: RegExp) {
  return Object.fromEntries(Object.entries(attemptEnvironment(item)).filter(([name]) => pattern.test(name)));
}

test("a command in a workflow gets the workflow run ID, the logical date in the root job's time zone and the inputs as environment variables", () => {
  assert.deepEqual(environmentOf(dispatchedItem({ workflow }), /WORKFLOW|LOGICAL|INPUT|SCHEDULED|BATCH/), {
    CARILLON_SCHEDULED_AT: '',
    CARILLON_WORKFLOW_RUN: '0-7-wa',
    CARILLON_LOGICAL_TIME: '2026-11-30T23:30:00.000Z',
    CARILLON_LOGICAL_DATE: '2026-12-01',
    CARILLON_WORKFLOW_INPUTS: JSON.stringify(inputs),
    CARILLON_INPUT_version: '1.10',
    CARILLON_INPUT_city: inputs.city,
    CARILLON_INPUT_dry: 'false',
  });
});

test('workflow inputs that are too large for the process environment are omitted, largest first, and counted in `CARILLON_INPUTS_OMITTED`', () => {
  const largeInputs = {
    huge: 'x'.repeat(200_000),
    wide: 'é'.repeat(30_000),
    payload: 'y'.repeat(50_000),
    city: 'Rome',
  };

  const variables = environmentOf(dispatchedItem({ workflow: { ...workflow, inputs: largeInputs } }), /INPUT/);

  assert.deepEqual(variables, {
    CARILLON_WORKFLOW_INPUTS: JSON.stringify({ payload: largeInputs.payload, city: 'Rome' }),
    CARILLON_INPUT_payload: largeInputs.payload,
    CARILLON_INPUT_city: 'Rome',
    CARILLON_INPUTS_OMITTED: '2',
  });
});

test('a command that runs after a batch gets the batch ID and run counts as environment variables', () => {
  assert.deepEqual(environmentOf(dispatchedItem({ afterBatch: batch }), /WORKFLOW|LOGICAL|BATCH/), {
    CARILLON_BATCH: 'm1',
    CARILLON_BATCH_JOB: 'resize',
    CARILLON_BATCH_RUNS: '10',
    CARILLON_BATCH_SUCCEEDED: '4',
    CARILLON_BATCH_FAILED: '3',
    CARILLON_BATCH_CANCELLED: '2',
    CARILLON_BATCH_MISSED: '1',
    CARILLON_BATCH_REFUSED: '5',
  });
});

test('the result of a parent run that is no longer retained is read from the workflow step record, unless a retry has replaced that run', () => {
  const parent = { job: 'extract', state: 'succeeded', workflow: workflow.id } as const;
  const parents = ['0-7-hold', '0-7-hnew'].map((run, atMs) => ({ ...parent, run, atMs }));
  const step = { type: 'step', uid: '0-7', job: 'extract', state: 'succeeded', sinceMs: 0, older: null } as const;

  const item = dispatchedItem({ parents }, ({ state }) =>
    state.create(keys.step(workflow.id, 'extract'), { ...step, run: '0-7-hnew', result: '17' }),
  );

  assert.deepEqual(
    item.parents?.map(({ result }) => result),
    [null, '17'],
  );
});

test("a parent run's result is marked as omitted if the workflow step did not store it, or if later parents' results use up the size limit", () => {
  const result = `"${'x'.repeat(40_000)}"`;
  const steps = Object.entries({ a: {}, b: { result }, c: { result }, d: { isResultOmitted: true } } as const);
  const finishedRun = { run: '0-7-hold', state: 'succeeded' } as const;
  const parents = steps.map(([job], atMs) => ({ ...finishedRun, job, atMs, workflow: workflow.id }));

  const item = dispatchedItem({ parents }, ({ state }) => {
    for (const [job, fields] of steps)
      state.create(keys.step(workflow.id, job), {
        type: 'step',
        uid: '0-7',
        job,
        sinceMs: 0,
        older: null,
        ...finishedRun,
        ...fields,
      });
  });

  assert.deepEqual(
    item.parents?.map((parent) => parent.result_omitted),
    [undefined, true, undefined, true],
  );
  assert.deepEqual(environmentOf(item, /OMITTED/), { CARILLON_PARENT_RESULT_OMITTED: 'true' });
});

test('a parent job whose scheduled time was missed is passed to the dependent job with no run and no result', () => {
  const item = dispatchedItem({
    parents: [{ job: 'extract', run: '', state: 'missed', atMs: 0, workflow: workflow.id }],
  });

  assert.deepEqual(item.parents, [{ job: 'extract', run: '', state: 'missed', result: null }]);
});

test('attempts with large inputs or parent results are dispatched in several messages that fit the NATS payload limit', () => {
  const text = 'x'.repeat(60_000);
  const item = dispatchedItem({ workflow: { ...workflow, inputs: { text } } });
  const parents = [{ job: 'extract', run: 'r', state: 'succeeded', result: `"${text}"` }] as const;

  const messages = executeBatches(Array(200).fill({ ...item, parents }));

  assert.equal(messages.flat().length, 200);
  assert.ok(messages.every((items) => JSON.stringify(items).length < 300_000));
});

test("a worker's handler gets the workflow run and the batch", async () => {
  const runs = new RemoteAttempts(new VirtualClock(0), () => {});
  const item = dispatchedItem({ workflow, afterBatch: batch });
  runs.prepare({ ...item, config: {}, graceMs: 0, outputBytesMax: 100 })(item, () => {});

  const response = writeWorkerResponse({
    place: '',
    start: runs.specsExcept(new Set()),
    stop: [],
    done: [],
    validMs: 1,
  });
  const [task] = JSON.parse(writeJson(response)).start;
  const { result } = await runHandler((_input, context) => [context.workflow, context.batch], null, task);

  const times = { logical_time: '2026-11-30T23:30:00Z', logical_date: '2026-12-01' };
  assert.deepEqual(result, [{ id: '0-7-wa', ...times, inputs }, batch]);
});

test('`CARILLON_INPUTS_OMITTED` also counts the inputs that the workflow run could not store', () => {
  const item = dispatchedItem({ workflow: { ...workflow, omittedInputs: 2 } });

  assert.deepEqual(environmentOf(item, /INPUTS_OMITTED/), { CARILLON_INPUTS_OMITTED: '2' });
});

test("an attempt in the short form of an order inherits nothing from the context of the order's own run", () => {
  const runs = new RemoteAttempts(new VirtualClock(0), () => {});
  const item = dispatchedItem({ schedule: 'weekly', options: { type: 'mail' } });
  const start = runs.prepare({ ...item, config: {}, graceMs: 0, outputBytesMax: 100 });

  start(item, () => {});
  start({ execution: 'other-0-1', run: 'other', fence: 2 }, () => {});

  assert.deepEqual(runs.specsExcept(new Set()).map(contextOf), [
    { type: 'mail', parents: [], scheduleKey: 'weekly' },
    { parents: [] },
  ]);
});
