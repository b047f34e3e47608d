/** What the CLI reports about the scheduled times that passed while a job was deleted. */
import assert from 'node:assert/strict';
import { MINUTE_MS } from '../../../../src/base/time-units.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;
const at = (time: string): string => `2026-01-01T${time}:00Z`;

/** Prunes the jobs just after 12:01 plus any earlier downtime, and restores them with the printed commands three minutes later. */
async function restored(fields: object = {}, names: readonly string[] = ['a'], downtimeMs = 0) {
  const world = await virtualCli();
  const { cli, cluster, post, settle } = world;
  if ('calendars' in fields) await cli('calendar put holidays -', '2025-12-31\n2030-01-01\n');
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  const job = {
    command: 'true',
    targets: 1,
    schedule: '* * * * *',
    timezone: 'UTC',
    metadata: { team: 'db' },
    ...fields,
  };
  for (const name of names) await post('/v1/jobs', { name, ...job });
  await cluster.runFor(MINUTE_MS);
  if (downtimeMs > 0) cluster.jump(downtimeMs);
  await cluster.runFor(5_000);
  const firesAtDeletion = await world.ok(`job fires ${names[0]}`);
  const { error } = await cli('apply -f - --prune --label team=db --yes', '[]');
  cluster.jump(3 * MINUTE_MS);
  await settle();
  const commands = error.match(/job restore-version .*/g) ?? [];
  assert.equal(commands.length, names.length, error);
  let warnings = '';
  for (const command of commands) warnings += (await cli(command)).error;
  return { ...world, warnings, firesAtDeletion };
}

test('a restore prints a command that runs exactly the times of the deletion, once', SLOW, async () => {
  const { cli, ok, warnings } = await restored();
  const command = /3 scheduled times passed.*: carillon (.*)/.exec(warnings)?.[1] ?? assert.fail(warnings);

  assert.deepEqual((await ok(command)).match(/^\S+/gm), ['12:02', '12:03', '12:04'].map(at));
  assert.equal(await ok(command), '');
  assert.doesNotMatch((await cli('job missed a')).error, /passed/);
  assert.match(await ok(`job why a ${at('12:03')}`), /has since been backfilled/);
});

test('no command is printed once retention may have dropped the runs that filled the gap', SLOW, async () => {
  const { cli, ok, warnings } = await restored({ keep_runs: 1, keep_results_for: '0s' });
  await ok(/passed.*: carillon (.*)/.exec(warnings)?.[1] ?? assert.fail(warnings));

  const { error } = await cli('job missed a');

  assert.doesNotMatch(error, /carillon job backfill/);
  assert.match(error, /3 scheduled times passed.*unknown whether/);
  assert.match(await ok(`job why a ${at('12:02')}`), /unknown whether/);
  assert.match(await ok(`job why a ${at('12:04')}`), /; it has since been backfilled/);
});

for (const cause of ['retention', 'another deletion'])
  test(`the printed command repeats nothing after ${cause} has removed its runs`, SLOW, async () => {
    const { cli, ok, warnings } = await restored(cause === 'retention' ? { keep_runs: 1, keep_results_for: '0s' } : {});
    const command = /passed.*: carillon (.*)/.exec(warnings)?.[1] ?? assert.fail(warnings);
    await ok(command);
    if (cause !== 'retention') {
      const { error } = await cli('apply -f - --prune --label team=db --yes', '[]');
      await ok(/job restore-version .*/.exec(error)?.[0] ?? assert.fail(error));
    }

    for (const again of [command, `${command} --detach`]) {
      const { out, error } = await cli(again);
      assert.equal(out, '');
      assert.match(error, /may already have run.*omit --refuse-unknown/);
    }
    const forced = await cli(command.replace(' --refuse-unknown', ''));
    assert.match(forced.out, /12:02/);
    assert.match(forced.error, /although it may already be done/);
  });

test('`job why` tells a deleted job from a deleted history', SLOW, async () => {
  const { ok } = await restored();

  assert.match(await ok(`job why a ${at('12:03')}`), /did not exist then: it was deleted at \S+12:01.*12:04/);
  assert.match(await ok(`job why a ${at('12:01')}`), /its history of that time is gone/);
});

test('`job backfill --missing` warns about the unrecorded times in its period, and runs none', SLOW, async () => {
  const { cli } = await restored({}, ['a', 'b', 'c', 'd']);

  const all = await cli('job backfill --all --missing');
  const part = await cli(`job backfill a --missing --from ${at('12:03')}`);

  assert.equal(all.out + part.out, '');
  assert.match(all.error, /^warning: the history of 4 jobs.*3 scheduled times passed.*1 more job.*\nnothing to/);
  assert.match(part.error, /^warning: 2 scheduled times passed while job a was deleted.*\nnothing to/);
  assert.equal((await cli('job missed --since 2026-01-01T12:05:00Z --until 2026-01-01T12:06:00Z')).error, '');
});

for (const [fields, expected] of [
  [{ disabled: true }, /^$/],
  [{ schedule: '@daily' }, /^$/],
  [{ starts_at: at('12:03') }, /2 scheduled times passed/],
  [{ schedule: '@every 1m' }, /cannot be listed/],
] as const)
  test(`restoring a job with ${JSON.stringify(fields)} counts only times that would have run`, SLOW, async () => {
    assert.match((await restored(fields)).warnings, expected);
  });

test('the printed command includes a time that was still waiting for its jitter at the deletion', SLOW, async () => {
  const { cli, ok, warnings } = await restored({ jitter: '1m' });
  const command = /passed.*: carillon (.*)/.exec(warnings)?.[1] ?? assert.fail(warnings);

  const { out, error } = await cli(command);

  assert.deepEqual(out.match(/^\S+/gm), ['12:01', '12:02', '12:03', '12:04'].map(at));
  assert.doesNotMatch(error, /history.*is gone/);
  assert.equal(await ok(command), '');
});

test('`job why` says that a time had no run yet if it was still waiting for its jitter', SLOW, async () => {
  const { ok } = await restored({ jitter: '1m' });

  assert.match(await ok(`job why a ${at('12:01')}`), /it had not yet started a run for that time/);
});

test('a time that was caught up without its jitter is not part of the gap', SLOW, async () => {
  const { ok, warnings, firesAtDeletion } = await restored({ jitter: '1m' }, ['a'], MINUTE_MS);
  const command = /passed.*: carillon (.*)/.exec(warnings)?.[1] ?? assert.fail(warnings);

  assert.match(firesAtDeletion, /12:02.* ran /);
  assert.match(await ok(`job why a ${at('12:02')}`), /its history of that time is gone/);
  assert.deepEqual((await ok(command)).match(/^\S+/gm), ['12:03', '12:04', '12:05'].map(at));
});

test('the printed command omits a time whose jitter had elapsed before the deletion', SLOW, async () => {
  const { ok, warnings } = await restored({ jitter: '2s' });
  const command = /passed.*: carillon (.*)/.exec(warnings)?.[1] ?? assert.fail(warnings);

  assert.deepEqual((await ok(command)).match(/^\S+/gm), ['12:02', '12:03', '12:04'].map(at));
});

test(
  'the printed command includes a time that a calendar had moved before it waited for its jitter',
  SLOW,
  async () => {
    const moved = { schedule: '1,2 12 31 12 *', calendars: ['holidays'], on_closed: 'next', jitter: '1m' };
    const { ok, warnings } = await restored(moved);
    const command = /passed.*: carillon (.*)/.exec(warnings)?.[1] ?? assert.fail(warnings);

    assert.deepEqual((await ok(command)).match(/^\S+/gm), ['12:01', '12:02'].map(at));
  },
);
