/** The mark with which an exposed node recognises what an operator chose. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../../../src/dispatcher/orders.ts';
import { attemptIdOf } from '../../../../src/jobs/ids.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import type { RunOverrides } from '../../../../src/jobs/run.ts';
import { mergeRunOverrides } from '../../../../src/jobs/runs/merge-overrides.ts';
import { Machine, makeJob } from '../../machine.ts';

const OPERATOR = { isByOperator: true } as const;
const ADMIN = {};

function setup() {
  const machine = new Machine();
  machine.node('n1', { slots: 100 });
  const save = (type: 'put-job' | 'put-jobs', caller: object, changes: Partial<Job> = {}): void => {
    const wanted = { job: makeJob({ targets: 1, ...changes }), runOnCreate: false, ...caller };
    machine.submit(type === 'put-job' ? { type, ...wanted } : { type, jobs: [wanted] });
  };
  /** Starts a run, and returns whether its order is marked. */
  const isMarked = (change?: RunOverrides): boolean => {
    const result = machine.submit({ type: 'run-job', name: 'job', ...(change && { change }) });
    assert.ok(result.type === 'run');
    const order = attemptOrder(machine.state, attemptIdOf(result.run.id, 0, 1));
    assert.ok(order !== undefined);
    return order.isByOperator === true;
  };
  return { machine, save, isMarked };
}

for (const type of ['put-job', 'put-jobs'] as const) {
  test(`an operator's job is marked until an admin saves it, even unchanged (${type})`, () => {
    const { machine, save, isMarked } = setup();

    save(type, OPERATOR);
    save(type, OPERATOR);
    for (const disabled of [true, false]) machine.submit({ type: 'toggle-job', name: 'job', disabled });

    assert.equal(isMarked(), true);
    save(type, ADMIN);
    assert.equal(isMarked(), false);
  });

  test(`a job from before feature level 18 is marked only when an operator changes it (${type})`, () => {
    const { machine, save, isMarked } = setup();
    machine.state.meta = { ...machine.state.meta, featureLevel: 17 };
    save(type, OPERATOR);
    machine.state.meta = { ...machine.state.meta, featureLevel: 18 };

    save(type, OPERATOR);

    assert.equal(isMarked(), false);
    save(type, OPERATOR, { retries: 2 });
    assert.equal(isMarked(), true);
  });
}

test("an operator's overrides mark their run, also after an update by another caller", () => {
  const { save, isMarked } = setup();
  save('put-job', ADMIN);
  const own = { executor: 'shell', executorConfig: { command: 'id' }, ...OPERATOR };

  const updated = mergeRunOverrides(own, { payload: '1', acceptedFor: 'shell' }) as RunOverrides;

  assert.deepEqual([isMarked(own), isMarked(updated), isMarked()], [true, true, false]);
});

test("an operator's job that runs no code on the node has no marked orders", () => {
  const { save, isMarked } = setup();

  save('put-job', OPERATOR, { executor: 'http', executorConfig: { url: 'http://127.0.0.1/' } });

  assert.equal(isMarked(), false);
});
