import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob } from '../../../src/jobs/job.ts';
import { Schedules } from '../../../src/scheduler/leader/planning/schedules.ts';
import { jobView } from '../../api/fake-backend.ts';
import { serve } from '../cli.ts';

test('a preview describes the schedule and marks DST changes', async () => {
  const { cli } = await serve();

  const flags = ['--timezone', 'Europe/Berlin', '--from', '2027-03-27T12:00:00Z', '--count', '1'];
  const { code, out, error } = await cli(['schedule', 'preview', '30 2 * * *', ...flags]);

  assert.equal(code, 0);
  assert.equal(error, '');
  assert.deepEqual(out.split('\n'), [
    '30 2 * * *: at 02:30 every day (Europe/Berlin)',
    '',
    'Europe/Berlin                  UTC',
    'Sun 2027-03-28T03:00:00+02:00  2027-03-28T01:00:00Z  the clock goes from 02:00 to 03:00',
    '',
  ]);
});

test('`schedule preview` of a job without scheduled times prints only how the job is triggered', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('child', { ...jobView('child'), job: fullJob({ name: 'child', parentJob: 'tick' }) });

  assert.equal((await cli(['schedule', 'preview', 'child'])).out, 'after each success of tick\n');
  assert.equal((await cli(['schedule', 'preview', '@manually'])).out, '@manually: only on demand\n');
});

test('`schedule preview` accepts a job name, and rejects an argument that is neither a job nor a schedule', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('tick', jobView('tick'));

  const job = await cli(['schedule', 'preview', 'tick']);
  const crontab = await cli(['schedule', 'preview', '0 3 * * * root /bin/true']);
  const unknownJob = await cli(['schedule', 'preview', 'nobody']);

  assert.match(job.out, /^@every 2m: every 2 minutes, counted from when the job was first stored \(Asia\/Tokyo\)\n/);
  assert.match(crontab.error, /is a whole crontab line; allowed: schedule "0 3 \* \* \*", and command "\/bin\/true"/);
  assert.match(unknownJob.error, /there is no job 'nobody'/);
  assert.deepEqual([job.code, crontab.code, unknownJob.code], [0, 125, 125]);
});

test('a preview of a paused job marks the times that the pause skips', async () => {
  const { cli, backend } = await serve();
  const view = jobView('tick');
  const paused = { sinceMs: 0, untilMs: Date.parse('2027-03-28T12:00:00Z'), reason: '' };
  backend.stored.set('tick', { ...view, job: { ...view.job, schedule: '@daily' }, zone: 'UTC', paused });

  const { out } = await cli(['schedule', 'preview', 'tick', '--from', '2027-03-27T12:00:00Z', '--count', '2']);

  assert.match(out, /^Sun 2027-03-28T00:00:00\+00:00 +skipped: paused\nMon 2027-03-29T00:00:00\+00:00$/m);
});

test('`schedule preview` shows which calendar moved a scheduled time to another day', async () => {
  const { cli, backend } = await serve();
  const rows = { get: () => ({ value: { closed: ['sat-sun', '05-01'], version: 1 } }) as never };
  Object.assign(backend, { schedules: new Schedules(backend.schedules.zones, rows) });
  const view = jobView('invoices');
  const job = { ...view.job, schedule: '0 9 1 * *', calendars: ['uk'], onClosed: 'next' as const };
  backend.stored.set('invoices', { ...view, job, zone: 'UTC' });

  const { out } = await cli(['schedule', 'preview', 'invoices', '--from', '2027-03-27T12:00:00Z', '--count', '2']);

  assert.match(out, /^Thu 2027-04-01T09:00:00\+00:00 *\nMon 2027-05-03T09:00:00\+00:00 +moved by the calendar uk$/m);
});

test('`schedule preview` in the UTC zone does not repeat each time in a separate UTC column', async () => {
  const { cli } = await serve();

  const { out } = await cli(['schedule', 'preview', '0 3 * * *', '--from', '2027-03-27T12:00:00Z', '--count', '1']);

  assert.equal(out, '0 3 * * *: at 03:00 every day (UTC)\n\nUTC\nSun 2027-03-28T03:00:00+00:00\n');
});
