import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobLookup } from '../../../src/api/jobs/job-lookup.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { Machine, makeJob } from '../../scheduler/machine.ts';

function follower(hasLeader: boolean) {
  const linearizable: boolean[] = [];
  const readable = {
    async job(_name: string, isLinearizable: boolean) {
      linearizable.push(isLinearizable);
      if (isLinearizable && !hasLeader) throw new Error('no leader');
      return { type: 'job', job: null, cluster: null };
    },
  };
  const options = { clock: new SystemClock(), isLeading: () => false };
  return { linearizable, lookup: jobLookup({} as never, readable as never, options) };
}

test('a follower asks the leader once for a list of jobs, even if that fails', async () => {
  for (const hasLeader of [true, false]) {
    const { lookup, linearizable } = follower(hasLeader);

    for (const name of ['a', 'b']) assert.equal((await lookup(name)).job, null);
    assert.equal(linearizable.filter(Boolean).length, 1);
  }
});

test("a save from a lagging server cannot change a job's defaults by accident, and can be repeated", () => {
  const machine = new Machine();
  const uid = machine.put({ defaults: 2027 });
  const stale = { job: makeJob(), runOnCreate: false, assumesDefaults: true } as const;

  assert.equal(machine.submit({ type: 'put-jobs', jobs: [stale] }).type, 'refused');
  assert.equal(machine.submit({ type: 'put-job', ...stale }, 'save').type, 'refused');
  assert.equal(machine.job(uid).job.defaults, 2027);
  assert.equal(machine.submit({ type: 'put-job', ...stale, job: makeJob({ defaults: 2027 }) }, 'save').type, 'job');
});
