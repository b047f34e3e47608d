/** `carillon job upcoming`. The virtual clock starts on Thursday, 1 January 2026, at noon UTC. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { virtualCli } from '../../virtual-cli.ts';

const WEEKEND = 'job upcoming --from saturday --to sunday';

async function setup() {
  const virtual = await virtualCli();
  for (const job of [
    { name: 'poll', schedule: '*/5 * * * *' },
    { name: 'vacuum', schedule: '0 4 * * sat', timezone: 'Europe/Berlin', metadata: { team: 'db' } },
    { name: 'backup', schedule: '0 3 * * *', jitter: '5m', metadata: { team: 'db' } },
    { name: 'verify', parent_job: 'backup' },
  ])
    assert.equal((await virtual.post('/v1/jobs', { command: 'true', ...job })).status, 201);
  return virtual;
}

test('the due jobs are listed with the window as it was understood, and with what is not shown', async () => {
  const { cli, post } = await setup();
  await post('/v1/jobs/poll/pause?until=2026-01-04T00:00:00Z');

  const { code, out, error } = await cli(WEEKEND);

  assert.equal(code, 0, error);
  assert.deepEqual(out.replaceAll(/ {2,}/g, ' | ').split('\n'), [
    '3 jobs are due from Sat 2026-01-03 00:00 to Mon 2026-01-05 00:00 (UTC)',
    '',
    'JOB | RUNS | FIRST | LAST | TAKES | SCHEDULE | NOTE',
    'vacuum | 1 | Sat 2026-01-03 03:00 | - | - | 0 4 * * sat (Europe/Berlin)',
    'backup | 2 | Sat 2026-01-03 03:00 | Sun 2026-01-04 03:00 | - | 0 3 * * * | starts up to 5m later',
    'poll | 288 | Sun 2026-01-04 00:00 | Sun 2026-01-04 23:55 | - | */5 * * * * | 288 skipped (paused)',
    '',
  ]);
  assert.match(error, /not shown: 1 job triggered by other jobs: verify/);
});

test('--since and --until are accepted too, and --label and --json apply', async () => {
  const { ok } = await setup();

  const { items } = JSON.parse(await ok('job upcoming --from sat --to sat --label team=db --json'));

  assert.deepEqual(
    items.map(({ job, count }: { job: string; count: number }) => [job, count]),
    [
      ['backup', 1],
      ['vacuum', 1],
    ],
  );
});

test('a shortened list says how many jobs it omits, and --start shows them', async () => {
  const { cli, ok } = await setup();

  const { out, error } = await cli(`${WEEKEND} --limit 2`);

  assert.doesNotMatch(out, /poll/);
  assert.match(error, /2 of 3 jobs; --start 2 shows the next/);
  assert.match(await ok(`${WEEKEND} --start 2`), /^poll /m);
});

test('an empty window, a number without a unit and a job name are explained', async () => {
  const { cli, ok } = await setup();

  assert.match(await ok('job upcoming --to 1h --label team=db'), /^no jobs are due from Thu 2026-01-01 12:00/);
  assert.match((await cli('job upcoming --to 24')).error, /--to 24: has no unit/);
  assert.match((await cli('job upcoming backup')).error, /carillon schedule preview NAME/);
  assert.match(await ok('schedule preview backup'), /2026-01-02T03:00/);
});

test('delayed runs of the window follow the scheduled jobs', async () => {
  const { ok, post } = await setup();
  await post('/v1/jobs/vacuum/runs', { runs: [{ delay: '20m' }, { delay: '30d' }] });

  const out = await ok('job upcoming --to 1h');

  assert.match(out, /^poll .*\n\nJOB +ALSO DUE +FIRST.*\nvacuum +1 delayed run +Thu 2026-01-01 12:20:\d\d/m);
});
