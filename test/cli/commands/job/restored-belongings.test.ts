/** What `job restore-version` returns to a deleted job besides its definition, and what it says about the rest. */
import assert from 'node:assert/strict';
import { MINUTE_MS } from '../../../../src/base/time-units.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;
const JOB = { command: 'true', targets: 1, timezone: 'Europe/Rome' };

async function setUp(...jobs: readonly object[]) {
  const world = await virtualCli();
  world.cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  for (const job of jobs) {
    const { status, text } = await world.call('POST', '/v1/jobs', JSON.stringify({ ...JOB, ...job }));
    assert.equal(status, 201, text);
  }
  return {
    ...world,
    pauseOf: async (name: string) => JSON.parse(await world.ok(`job get ${name} --json`)).paused,
    /** Returns what the deletion printed, and the command that restores the job. */
    async remove(name: string) {
      const { error } = await world.cli(`job delete ${name} --yes`);
      await world.cluster.runFor(1_000);
      return { error, restore: /job restore-version .*/.exec(error)?.[0] ?? assert.fail(error) };
    },
  };
}

test('a job returns with its pause, and skips its scheduled times', SLOW, async () => {
  const { call, cli, cluster, ok, pauseOf, remove } = await setUp({ name: 'wipe', schedule: '* * * * *' });
  await call('POST', '/v1/jobs/wipe/pause?reason=corrupts-data&until=2h&hold=true');
  const before = await pauseOf('wipe');
  const deletion = await remove('wipe');

  const { error } = await cli(deletion.restore);
  await cluster.runFor(2 * MINUTE_MS);

  assert.doesNotMatch(deletion.error, /pause it again/);
  assert.match(error, /job wipe is paused, as at its deletion \(corrupts-data\)/);
  assert.deepEqual(await pauseOf('wipe'), before);
  assert.match(await ok('job fires wipe'), /paused/);
  assert.doesNotMatch(await ok('job fires wipe'), /succeeded/);
});

test('a pause that has ended does not return, and neither does one to a new job of that name', SLOW, async () => {
  const { cli, cluster, ok, pauseOf, remove } = await setUp({ name: 'wipe', schedule: '@daily' });
  await ok('job pause wipe --until 1m');
  await ok('job pause mail');
  const { restore } = await remove('wipe');
  await remove('mail');
  await cluster.runFor(2 * MINUTE_MS);

  const { error } = await cli(restore);
  await ok('queue create mail');

  assert.deepEqual([error, await pauseOf('wipe'), await pauseOf('mail')], ['', null, null]);
});

test('restoring the definition of a recreated queue mentions the pause that it lacks', SLOW, async () => {
  const { cli, ok, pauseOf, remove } = await setUp();
  await ok('job pause mail --reason outage');
  const { restore } = await remove('mail');
  await ok('queue create mail');

  const { error } = await cli(restore);

  assert.equal(await pauseOf('mail'), null);
  await ok(/was paused at its deletion \(outage\).*: carillon (.*)/.exec(error)?.[1] ?? assert.fail(error));
  assert.notEqual(await pauseOf('mail'), null);
});

test('a child is told of the runs of its parent that did not trigger it', SLOW, async () => {
  const { cli, cluster, ok, remove } = await setUp(
    { name: 'extract', schedule: '* * * * *' },
    { name: 'load', after: ['extract'] },
  );
  const { restore } = await remove('load');
  await cluster.runFor(2 * MINUTE_MS);

  const { error } = await cli(restore);

  const [, list = '', run = ''] =
    /while job load was deleted.*extract did not trigger it.*: carillon (.*); .*: carillon (.*)/.exec(error) ??
    assert.fail(error);
  assert.equal((await ok(list)).match(/succeeded/g)?.length, 2);
  assert.match((await cli('job missed load')).error, /extract did not trigger it/);
  await ok(`${run} --no-wait`);
  await cluster.runFor(1_000);
  assert.match(await ok('run list --job load'), /succeeded/);
});

test('a child whose parent did not run in the meantime gets no warning', SLOW, async () => {
  const { cli, ok, cluster, remove } = await setUp(
    { name: 'extract', schedule: '@manually' },
    { name: 'load', after: ['extract'] },
  );
  await ok('job run extract --no-wait');
  await cluster.runFor(5_000);

  assert.equal((await cli((await remove('load')).restore)).error, '');
});

for (const [fields, expected] of [
  [{ webhook_secret: '0123456789'.repeat(4) }, /while job events was deleted.*its webhook was refused/],
  [{ nats_subjects: ['orders.new'] }, /while job events was deleted.*NATS messages started no runs/],
] as const)
  test(`a job with ${Object.keys(fields)} is told of the events that it missed`, SLOW, async () => {
    const { cli, remove } = await setUp({ name: 'events', ...fields });

    const { error } = await cli((await remove('events')).restore);

    assert.match(error, expected);
    assert.match((await cli('job missed events')).error, expected);
    assert.doesNotMatch((await cli('job missed events --since 2025-01-01 --until 2025-01-02')).error, expected);
  });

test('the gap of a schedule lasts until a job with that schedule exists again', SLOW, async () => {
  const { cli, cluster, ok, remove } = await setUp({ name: 'tick', schedule: '* * * * *' });
  const { restore } = await remove('tick');
  await cluster.runFor(MINUTE_MS);
  await ok('queue create tick');
  await cluster.runFor(2 * MINUTE_MS);

  const { error } = await cli(restore);

  const command = /3 scheduled times passed.*: carillon (.*)/.exec(error)?.[1] ?? assert.fail(error);
  assert.equal((await ok(command)).match(/^\S+/gm)?.length, 3);
  assert.doesNotMatch((await cli('job missed tick')).error, /passed/);
});
