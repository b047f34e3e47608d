/** In the fixtures, `isLasting` means that the job is still failing, and `isCut` that the list is truncated. */
import assert from 'node:assert/strict';
import { CAUSE } from '../../../../src/jobs/run.ts';
import { attemptView, jobView, NOW_MS } from '../../../api/fake-backend.ts';
import { test } from '../../../helpers/slow.ts';
import { serve } from '../../cli.ts';

test('`run failures` prints a line for each job, with a human-readable failure reason', { slow: true }, async () => {
  const { cli, backend } = await serve();
  const missed = { failed: 2, missed: 3, isLasting: true, lastMs: NOW_MS, run: null, missReason: 'no-target' };
  const item = { ...missed, countedFromMs: null, intervalMs: 1, execution: null };
  backend.failuresPage = { items: [{ ...item, job: 'backup', view: jobView('backup') }], isCut: false };

  const withFailures = await cli(['run', 'failures', '--since', '2h', '--label', 'team=shop']);
  backend.failuresPage = { items: [], isCut: false };
  const withoutFailures = await cli(['run', 'failures']);
  backend.failuresPage = { items: [{ ...item, job: 'backup', view: jobView('backup') }], isCut: true };
  const truncated = await cli(['run', 'failures', '--limit', '1']);

  assert.match(
    withFailures.out,
    /^backup +2 runs failed, 3 missed +still .* no node had a free slot for it in time \(start_within\) +- +-$/m,
  );
  assert.deepEqual([withoutFailures.code, withoutFailures.out], [0, 'nothing failed and no time was missed\n']);
  assert.deepEqual(
    [withoutFailures.error, truncated.error],
    ['', 'warning: the list ends after 1 job: there may be more with failures\n'],
  );
});

test('`run failures` shows the line that explains a failure, not the summary after it', async () => {
  const { cli, backend } = await serve();
  const outputTail = 'tar: a.tar: Cannot write: No space left on device\ntar: Error is not recoverable: exiting now\n';
  const counts = { failed: 1, missed: 0, isLasting: true, lastMs: NOW_MS, countedFromMs: null, intervalMs: 1 };
  const execution = attemptView('r1-0-1', { state: 'failed', exitCode: 2, outputTail });
  const request = {
    job: 'backup',
    cause: CAUSE.hand,
    createdMs: NOW_MS,
    scheduledAtMs: null,
    targets: 1,
  } as const;
  const ending = { phase: 'failed', reason: '', finishedMs: NOW_MS, attempts: 1 } as const;
  const run = { type: 'run', id: 'r1', group: '1', ...request, ...ending } as const;
  const item = { ...counts, run, execution, missReason: '' };
  backend.failuresPage = { items: [{ ...item, job: 'backup', view: jobView('backup') }], isCut: false };

  const { out } = await cli(['run', 'failures']);

  assert.match(out, / OUTPUT\nbackup .* exit code 2 +r1 +tar: a\.tar: Cannot write: No space left on device\n/);
});

test('`run failures` shows who has acknowledged a failing job', async () => {
  const { cli, backend } = await serve();
  const item = {
    failed: 1,
    missed: 0,
    isLasting: true,
    lastMs: NOW_MS,
    run: null,
    missReason: '',
    countedFromMs: null,
  };
  const acknowledgement = {
    sinceMs: NOW_MS,
    untilMs: Date.now() + 7_170_000,
    by: { door: 'http', name: 'ann' },
  } as const;
  const view = { ...jobView('backup'), taken: acknowledgement };
  backend.failuresPage = { items: [{ ...item, intervalMs: 1, execution: null, job: 'backup', view }], isCut: false };

  const { out } = await cli(['run', 'failures']);

  assert.match(out, /^backup +1 run failed +still; ann is on it for 1h 59m more /m);
});

test('`run failures` shows how to release a quarantined job', async () => {
  const { cli, backend } = await serve();
  const counts = { failed: 0, missed: 0, isLasting: true, lastMs: NOW_MS, countedFromMs: null, intervalMs: 1 };
  const view = { ...jobView('backup'), quarantine: { sinceMs: NOW_MS, index: 1, commands: ['fire'] } };
  const item = { ...counts, run: null, missReason: 'quarantined', execution: null, job: 'backup', view };
  backend.failuresPage = { items: [item], isCut: false };

  const { out } = await cli(['run', 'failures']);

  assert.match(out, /\nto release a quarantined job: carillon job unquarantine backup\n$/);
});
