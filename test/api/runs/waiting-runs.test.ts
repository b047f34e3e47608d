import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeJob } from '../../../src/api/job-json.ts';
import { WaitingRuns } from '../../../src/api/runs/waiting-runs.ts';
import type { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { writeRun } from '../../../src/api/view-json.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { jobView, runView } from '../../../src/scheduler/state/model/reader.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { Machine, MINUTE_MS, SECOND_MS } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

function setup(changes: Partial<Job> = {}) {
  const machine = new Machine();
  const uid = machine.put({ schedule: '* * * * *', targets: 1, ...changes });
  const fire = (node?: ReturnType<Machine['node']>) => {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, node === undefined ? [] : [node]);
    return machine.openRuns(uid)[0]?.id as string;
  };
  /** Returns the current waiting-since time of the job, then of its active runs, oldest first. */
  const waitingSince = async () => {
    const { nowMs } = machine;
    const waiting = new WaitingRuns(diskOf(machine), { now: () => nowMs, monotonic: () => nowMs });
    const source = { get: machine.state.get.bind(machine.state), pauses: [] } as Parameters<typeof jobView>[0];
    const [job] = await waiting.withJobs([jobView(source, machine.job(uid))]);
    assert.ok(job);
    const rows = machine.openRuns(uid).flatMap(({ id }) => findRun(machine.state, id) ?? []);
    const runs = await Promise.all(rows.map((run) => waiting.withRun(runView(run))));
    const times = [
      writeJob(job, nowMs)['waiting_since'],
      ...runs.toReversed().map((run) => writeRun(run).waiting_since),
    ];
    return times.map((time) => (time === null ? null : String(time).slice(11, 19)));
  };
  return { machine, uid, fire, waitingSince };
}

test('a job reports since when its oldest run has been waiting for a slot, and each run reports when its own wait began', async () => {
  const { machine, fire, waitingSince } = setup();
  fire(machine.node('n1'));

  assert.deepEqual(await waitingSince(), [null, null]);

  fire();
  fire();

  assert.deepEqual(await waitingSince(), ['12:02:00', null, '12:02:00', '12:03:00']);
});

test('a retry counts as waiting from the end of its backoff', async () => {
  const { machine, fire, waitingSince } = setup({ retries: 1 });
  const run = fire(machine.node('n1'));

  machine.finish(attemptIdOf(run, 0, 1), 'failed');

  assert.deepEqual(await waitingSince(), [null, null]);

  machine.nowMs += 30 * SECOND_MS;
  machine.endBackoffs([{ run, ordinal: 0 }]);

  assert.deepEqual(await waitingSince(), ['12:01:01', '12:01:01']);
});

test('a run queued behind another run of its job is not waiting for a slot', async () => {
  const { machine, fire, waitingSince } = setup({ concurrency: 'queue' });
  fire(machine.node('n1'));
  fire();

  assert.deepEqual(await waitingSince(), [null, null, null]);
});

test('the waiting times of many jobs are read once and cached until the state changes', async () => {
  const { machine, uid, fire } = setup();
  fire();
  let reads = 0;
  const disk = {
    get: (key: string) => diskOf(machine).get(key),
    activeJobs() {
      reads += 1;
      return diskOf(machine).activeJobs();
    },
  };
  const waiting = new WaitingRuns(disk as unknown as DiskReader, { now: () => machine.nowMs, monotonic: () => 0 });
  const job = jobView({ get: machine.state.get.bind(machine.state), pauses: [] } as never, machine.job(uid));

  await Promise.all([waiting.withJobs([job]), waiting.withJobs([job]), waiting.withJobs([job])]);

  assert.equal(reads, 1);

  fire();
  await waiting.withJobs([job]);

  assert.equal(reads, 2);
});
