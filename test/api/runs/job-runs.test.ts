import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runsOfJob } from '../../../src/api/runs/job-runs.ts';
import { listRuns, type RunFilter } from '../../../src/api/runs/list-runs.ts';
import { readRunsQuery } from '../../../src/api/selection/list-by-time.ts';
import { UTC } from '../../../src/jobs/schedule/time/zone.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

/** A job that keeps two runs. It ran each minute until 12:07, and failed at 12:01 and 12:03. */
function setup() {
  const machine = new Machine();
  const target = machine.node('n1');
  const uid = machine.put({ schedule: '* * * * *', keepRuns: 2 });
  for (const outcome of '-+-++++') {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [target]);
    machine.finish(`${uid}-s${machine.nowMs}-0-1`, outcome === '+' ? 'succeeded' : 'failed');
  }
  return { machine, uid, reader: diskOf(machine) };
}

const minuteOf = (ms: number | null): number => ((ms ?? 0) - NOON_MS) / MINUTE_MS;

test("a job's runs are listed newest first, followed by older retained failures", async () => {
  const { reader, uid } = setup();
  const minutes: number[] = [];

  for await (const { scheduledAtMs } of runsOfJob(reader, uid)) minutes.push(minuteOf(scheduledAtMs));

  assert.deepEqual(minutes, [7, 6, 3, 1]);
});

test("pagination continues from a job's recent runs to its older failures, without duplicates", async () => {
  const { machine, reader } = setup();
  const query = readRunsQuery({ query: { job: 'job', limit: '1' } }, { nowMs: machine.nowMs, zone: UTC });
  const minutes: number[] = [];

  for (let cursor: RunFilter['cursor'] = null, pages = 0; pages < 10; pages += 1) {
    const page = await listRuns(reader, { ...query, cursor });
    minutes.push(...(page?.items ?? []).map(({ run }) => minuteOf(run.scheduledAtMs)));
    cursor = page?.next ?? null;
    if (cursor === null) break;
  }

  assert.deepEqual(minutes, [7, 6, 3, 1]);
});
