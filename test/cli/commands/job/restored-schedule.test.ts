/** A deleted job's definition does not record its pause, or how much of its schedule has already run. */
import assert from 'node:assert/strict';
import { MINUTE_MS } from '../../../../src/base/time-units.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;
const JOB = { name: 'a', command: 'true', targets: 1, schedule: '* * * * *' };
const ONCE = { schedule: '@at 2026-01-01T12:01:00Z' };

/** Deletes the job just after 12:01, and returns the warnings of the printed restore command. */
async function restoreAfter(delayMs: number, fields: object): Promise<string> {
  const { cli, cluster, post, settle } = await virtualCli();
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  await post('/v1/jobs', { ...JOB, ...fields });
  await cluster.runFor(MINUTE_MS + 5_000);
  const { error } = await cli('job delete a');
  cluster.jump(delayMs);
  await settle();
  return (await cli(/job restore-version .*/.exec(error)?.[0] ?? assert.fail(error))).error;
}

test('restoring a definition warns that max_runs counts from zero', SLOW, async () => {
  assert.match(await restoreAfter(1_000, { max_runs: 1 }), /max_runs counts from zero/);
});

test('no backfill is suggested that would exceed max_runs', SLOW, async () => {
  const warnings = await restoreAfter(3 * MINUTE_MS, { max_runs: 1 });

  assert.doesNotMatch(warnings, /carillon job backfill/);
  assert.match(warnings, /3 scheduled times passed.*, unless it had already reached max_runs; a backfill could exceed/);
});

test('restoring a definition warns if its single time is recent enough to run again', SLOW, async () => {
  assert.match(await restoreAfter(1_000, ONCE), /even if it ran before/);
  assert.doesNotMatch(await restoreAfter(3 * MINUTE_MS, ONCE), /even if it ran before/);
});

test('rolling back an edit warns if it also disables or enables the job', SLOW, async () => {
  const { cli, ok, post } = await virtualCli();
  const currentVersion = async () => /^(\d+) .*current/m.exec(await ok('job versions a'))?.[1];
  await post('/v1/jobs', JOB);
  const enabled = await currentVersion();
  await ok('job disable a');
  const disabled = await currentVersion();
  await ok('job update a --retries 3');
  await ok('job enable a');

  const disabling = await cli(`job restore-version a ${disabled}`);
  const keeping = await cli(`job restore-version a ${disabled}`);
  const enabling = await cli(`job restore-version a ${enabled}`);

  assert.match(disabling.error, /^warning: job a is now disabled, .*: carillon job enable a\n$/);
  assert.equal(keeping.error, '');
  assert.match(enabling.error, /^warning: job a is now enabled, .*: carillon job disable a\n$/);
});
