/** The remedies that docs/reference/lost-or-repeated-work.md gives for moving a queue schedule and for deleting a queue. */
import assert from 'node:assert/strict';
import { MINUTE_MS } from '../../../../src/base/time-units.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;

for (const [outcome, gapMinutes, hours] of [
  ['runs each time once if none is due meanwhile', 20, ['14:00', '15:00']],
  ['loses a time that is due meanwhile', 70, ['15:00']],
] as const)
  test(`a schedule that moves to another cluster ${outcome}`, SLOW, async () => {
    const [from, to] = [await virtualCli(), await virtualCli()];
    const wait = async (minutes: number): Promise<void> => {
      for (const { cluster } of [from, to]) {
        cluster.jump(minutes * MINUTE_MS);
        await cluster.runFor(6_000);
      }
    };
    await from.ok('queue schedule mail c7 --schedule @hourly');
    await wait(60);

    const exported = await from.ok('queue schedules mail --json');
    await from.ok('queue unschedule mail c7');
    await wait(gapMinutes);
    assert.equal((await to.cli('queue schedule mail --file -', exported)).code, 0);
    await wait(80 - gapMinutes);
    await wait(40);

    const times = [from, to].map(({ cluster }) =>
      cluster.replica.createdRuns.map(({ scheduledAtMs }) => new Date(scheduledAtMs ?? 0).toISOString().slice(11, 16)),
    );
    assert.deepEqual(times, [['13:00'], hours]);
  });

test('a pause keeps the backlog, failures and schedules that a deletion removes', SLOW, async () => {
  const { cli, ok, enqueue, settle, cluster, started } = await virtualCli();
  await enqueue({ payload: 'failed' }, { payload: 'later', delay: '5m' });
  await ok('queue schedule mail c7 --schedule @yearly');

  await ok('job pause mail');
  cluster.jump(10 * MINUTE_MS);
  await settle();

  assert.equal(started().length, 1);
  assert.match((await cli('job delete mail')).error, /cancelled 1 \w+ run.*discarded 1 failed run.*removed 1 schedule/);
});
