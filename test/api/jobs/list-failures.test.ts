/** The list of failing jobs. `isLasting` means that a job is still failing, and `isCut` that the list was truncated. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listFailures } from '../../../src/api/jobs/list-failures.ts';
import { lastLine } from '../../../src/api/runs/output-text.ts';
import { JobEntries } from '../../../src/api/state/job-entry.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { Machine, MINUTE_MS, NOON_MS, SECOND_MS } from '../../scheduler/machine.ts';
import { at, setup } from '../http-transport.ts';
import { diskOf } from '../machine-disk.ts';

const HOUR_MS = 60 * MINUTE_MS;

/** Jobs whose runs finish immediately with the given outcome. */
function setupJobs() {
  const machine = new Machine();
  const node = machine.node('n1');
  const uids = new Map<string, string>();
  const put = (name: string, changes: Partial<Job> = {}) =>
    void uids.set(name, machine.put({ name, targets: 1, ...changes }));
  const activeRunId = (name: string) => machine.openRuns(uids.get(name) as string)[0]?.id as string;
  const end = (name: string, outcome: 'failed' | 'succeeded', outputTail = '', attempt = 1) => {
    const times = { startedAtMs: machine.nowMs, finishedAtMs: machine.nowMs };
    const exitCode = outcome === 'failed' ? 3 : 0;
    machine.finish(attemptIdOf(activeRunId(name), 0, attempt), outcome, {
      ...times,
      exitCode,
      reason: 'exit status 3',
      outputTail,
    });
  };
  /** Starts a scheduled run. */
  const start = (name: string) => machine.fire(uids.get(name) as string, [node]);
  const fire = (name: string, outcome: 'failed' | 'succeeded', outputTail = '') => {
    start(name);
    end(name, outcome, outputTail);
  };
  const retry = (name: string) => {
    const items = [{ run: activeRunId(name), ordinal: 0, targets: [node] }];
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
  };
  const list = async (sinceMs = NOON_MS, limit = 100) => {
    const reader = diskOf(machine);
    const entries = new JobEntries(reader);
    for (const uid of uids.values()) entries.read(uid);
    return listFailures(reader, entries.all.values(), { sinceMs, nowMs: machine.nowMs, metadata: {}, limit });
  };
  return { machine, put, start, end, fire, retry, list };
}

test('a failed daily job is listed before one that fails every minute, and healthy jobs are omitted', async () => {
  const { machine, put, fire, list } = setupJobs();
  put('noisy', { schedule: '* * * * *', keepRuns: 5 });
  put('backup', { schedule: '1 12 * * *' });
  put('healthy', { schedule: '* * * * *' });
  machine.nowMs += MINUTE_MS;
  fire('backup', 'failed', 'dumping\n\u001b[31mtoo many connections\u001b[0m\n\n');
  for (let minute = 0; minute < 20; minute += 1) {
    fire('noisy', 'failed');
    fire('healthy', 'succeeded');
    machine.nowMs += MINUTE_MS;
  }

  const { items, isCut } = await list();

  assert.deepEqual(
    items.map(({ job, failed, isLasting }) => [job, failed, isLasting]),
    [
      ['backup', 1, true],
      // Five runs in the history, and five older failures.
      ['noisy', 10, true],
    ],
  );
  assert.equal(isCut, false);
  const [backup, noisy] = items;
  assert.equal(lastLine(backup?.execution?.outputTail ?? ''), 'too many connections');
  assert.equal(backup?.countedFromMs, null);
  assert.ok((noisy?.countedFromMs ?? 0) > NOON_MS, 'older runs are no longer kept');
});

test('a recovered job is listed after still-failing jobs, until its failure is too old', async () => {
  const { machine, put, fire, list } = setupJobs();
  put('recovered', { schedule: '0 * * * *' });
  put('broken', { schedule: '* * * * *' });
  machine.nowMs += HOUR_MS;
  fire('recovered', 'failed');
  fire('broken', 'failed');
  machine.nowMs += HOUR_MS;
  fire('recovered', 'succeeded');

  const names = async (sinceMs: number) => (await list(sinceMs)).items.map(({ job }) => job).join(' ');

  assert.equal(await names(NOON_MS), 'broken recovered');
  assert.equal(await names(machine.nowMs - SECOND_MS), 'broken');
});

test('a job whose newest run failed is still failing, even if an older run succeeded afterwards', async () => {
  const { machine, put, start, end, fire, list } = setupJobs();
  put('sync', { schedule: '* * * * *' });
  machine.nowMs += MINUTE_MS;
  start('sync');
  machine.nowMs += MINUTE_MS;
  fire('sync', 'failed');
  end('sync', 'succeeded');

  const [sync] = (await list()).items;

  assert.deepEqual([sync?.failed, sync?.isLasting], [1, true]);
});

test('a run that succeeded on its second attempt is not listed as a failure, even after older runs were deleted', async () => {
  const { machine, put, start, end, fire, retry, list } = setupJobs();
  put('sync', { schedule: '* * * * *', keepRuns: 2, retries: 1 });
  for (let minute = 0; minute < 4; minute += 1) {
    machine.nowMs += MINUTE_MS;
    fire('sync', 'succeeded');
  }
  machine.nowMs += MINUTE_MS;
  start('sync');
  end('sync', 'failed');
  retry('sync');
  end('sync', 'succeeded', '', 2);

  assert.deepEqual((await list()).items, []);
});

test('missed times are counted with their reason, even after the job has run again', async () => {
  const { machine, put, fire, list } = setupJobs();
  put('late', { schedule: '0 * * * *' });
  machine.nowMs += HOUR_MS;
  fire('late', 'succeeded');
  machine.nowMs += 3 * HOUR_MS;
  fire('late', 'succeeded');

  const [late] = (await list()).items;

  assert.deepEqual([late?.missed, late?.missReason, late?.isLasting], [2, 'window-passed', false]);
});

test('missed scheduled times are still found when many skipped times follow them', async () => {
  const { machine, put, start, end, fire, list } = setupJobs();
  put('sync', { schedule: '0 * * * *', concurrency: 'forbid' });
  machine.nowMs += 5 * HOUR_MS;
  fire('sync', 'succeeded');
  for (let round = 0; round < 60; round += 1) {
    machine.nowMs += HOUR_MS;
    start('sync');
    machine.nowMs += HOUR_MS;
    start('sync');
    end('sync', 'succeeded');
  }

  const [sync] = (await list()).items;

  assert.deepEqual([sync?.missed, sync?.missReason], [4, 'window-passed']);
});

test('the failure list indicates when it was truncated', async () => {
  const { machine, put, fire, list } = setupJobs();
  for (const name of ['a', 'b', 'c']) put(name, { schedule: '* * * * *' });
  machine.nowMs += MINUTE_MS;
  for (const name of ['a', 'b', 'c']) fire(name, 'failed');

  const { items, isCut } = await list(NOON_MS, 2);

  assert.deepEqual([items.length, isCut], [2, true]);
});

test('GET /v1/failures covers the last day by default', async () => {
  const { call, backend, context } = setup();
  const { clock } = context;

  const defaultReply = await call('GET', '/v1/failures');
  const defaultFilter = backend.failureFilter;
  await call('GET', '/v1/failures?since=2h&limit=5&metadata[team]=shop');
  const invalid = await call('GET', '/v1/failures?since=noon');

  assert.equal(defaultReply.status, 200);
  assert.equal(defaultFilter?.sinceMs, clock.now() - 24 * HOUR_MS);
  const { sinceMs, limit, metadata } = backend.failureFilter ?? {};
  assert.deepEqual([sinceMs, limit, { ...metadata }], [clock.now() - 2 * HOUR_MS, 5, { team: 'shop' }]);
  assert.deepEqual([invalid.status, at(invalid.json, 'errors.0.field')], [400, 'since']);
});
