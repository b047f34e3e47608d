/** `job backfill` runs a job for past scheduled times. `stretches` are ranges of consecutive missed times. */
import assert from 'node:assert/strict';
import { CodedError } from '../../../../src/base/errors.ts';
import { NOT_MISSING } from '../../../../src/jobs/runs/work-state.ts';
import { jobView, NOW_MS } from '../../../api/fake-backend.ts';
import { test } from '../../../helpers/slow.ts';
import { serve } from '../../cli.ts';
import { missedTimesAt } from './missed.ts';

async function setup() {
  const { cli, backend } = await serve({ skipsPauses: true });
  backend.stored.set('a', jobView('a'));
  const submittedTimes = () =>
    backend.submissions.map(({ intent }) =>
      intent.type === 'run-job' ? new Date(intent.scheduledAtMs ?? 0).toISOString().slice(11, 16) : intent.type,
    );
  return { cli, backend, submittedTimes };
}

test('`job backfill` runs a job for each scheduled time in a range, oldest first', async () => {
  const { cli, submittedTimes } = await setup();

  const range = ['--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:07:00Z'];
  const { code, out, error } = await cli(['job', 'backfill', 'a', ...range]);

  assert.deepEqual(submittedTimes(), ['12:02', '12:04', '12:06']);
  assert.equal(code, 0, error);
  assert.match(out, /^2026-11-25T21:02:00\+09:00 {2}succeeded {2}\S+\n2026-11-25T21:04:00\+09:00/);
  assert.match(error, /3 times of job a/);
});

test('`job backfill --parallel` warns that it ignores `concurrency: forbid`', async () => {
  const { cli, backend } = await setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, concurrency: 'forbid' } });
  const command = ['job', 'backfill', 'a', '--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:07:00Z'];

  const [serial, parallel] = [await cli(command), await cli([...command, '--parallel', '2'])];

  assert.doesNotMatch(serial.error, /warning/);
  assert.match(parallel.error, /warning: concurrency has no effect on backfills/);
});

test('`job backfill --missing` runs the times recorded as missed, and reports how many more --paused would include', async () => {
  const { cli, backend, submittedTimes } = await setup();
  backend.missedTimes.set('a', missedTimesAt(['12:06', '12:04'], { paused: 3 }));
  const backfillMissing = (...flags: string[]) =>
    cli(['job', 'backfill', 'a', '--from', '2026-11-25T12:01Z', '--to', '2026-11-25T12:11Z', '--missing', ...flags]);

  const dryRun = await backfillMissing('--dry-run');
  assert.deepEqual([submittedTimes(), dryRun.out], [[], '2026-11-25T21:04:00+09:00\n2026-11-25T21:06:00+09:00\n']);
  const { error } = await backfillMissing('--skipped');

  assert.deepEqual(submittedTimes(), ['12:04', '12:06'], error);
  assert.match(dryRun.error, /to backfill: 2 times of job a; --paused adds 3 skipped by a pause/);
  assert.deepEqual(backend.missedRange?.also, ['paused', 'restored', 'skipped']);
});

test("`job backfill` reads a time without a UTC offset in the job's time zone", async () => {
  const { cli, backend } = await setup();
  backend.stored.set('a', { ...jobView('a'), zone: 'Asia/Tokyo' });

  for (const flags of [[], ['--missing']])
    await cli(['job', 'backfill', 'a', '--from', '2026-11-25T21:02', '--to', '2026-11-25T21:03', ...flags]);

  assert.deepEqual(
    [backend.missedRange?.fromMs, backend.missedRange?.toMs],
    [Date.parse('2026-11-25T12:02Z'), Date.parse('2026-11-25T12:03Z')],
  );
});

test('`job backfill --all --missing` reports one result per job, and skips paused jobs', async () => {
  const { cli, backend, submittedTimes } = await setup();
  const pause = { sinceMs: NOW_MS, untilMs: null, reason: '' };
  for (const name of ['b', 'c', 'whole']) backend.stored.set(name, jobView(name));
  backend.stored.set('held', { ...jobView('held'), paused: pause });
  for (const name of ['a', 'b', 'held']) backend.missedTimes.set(name, missedTimesAt(['12:06', '12:04']));

  const dryRun = await cli(['job', 'backfill', '--all', '--missing', '--dry-run']);
  assert.deepEqual(submittedTimes(), []);
  const { out, error, code } = await cli(['job', 'backfill', '--all', '--missing', '--parallel', '1']);

  assert.deepEqual([code, out], [0, 'a  2 succeeded\nb  2 succeeded\n'], error);
  assert.deepEqual(submittedTimes(), ['12:04', '12:06', '12:04', '12:06']);
  assert.match(error, /1 of these jobs are paused and will be skipped/);
  assert.match(dryRun.error, /6 times of 3 jobs/);
  assert.match(dryRun.out, /^held .*; skipped while it is paused$/m);
  const json = await cli(['job', 'backfill', '--all', '--missing', '--json']);
  assert.match(json.out, /^{"job":"held","succeeded":0,"failed":0,"left":2}$/m);
  assert.match(dryRun.out, /\na {5}2 {6}/);
});

test('`job backfill --all` backfills parent jobs before their children', async () => {
  const { cli, backend } = await setup();
  const child = jobView('a');
  backend.stored.set('a', { ...child, job: { ...child.job, parentJob: 'b' } });
  backend.stored.set('b', jobView('b'));
  for (const name of ['a', 'b']) backend.missedTimes.set(name, missedTimesAt(['12:04']));

  const { out } = await cli(['job', 'backfill', '--all', '--missing', '--parallel', '1']);

  assert.equal(out, 'b  1 succeeded\na  1 succeeded\n');
});

test('`job backfill --all` follows dependency order, for both `parent_job` and `after`', async () => {
  const { cli, backend } = await setup();
  const dependencies = { a: { after: ['b', 'c failed'] }, b: { parentJob: 'c' }, c: { after: ['d'] }, d: {} };
  for (const [name, fields] of Object.entries(dependencies)) {
    const view = jobView(name);
    backend.stored.set(name, { ...view, job: { ...view.job, ...fields } });
    backend.missedTimes.set(name, missedTimesAt(['12:04']));
  }

  const { out } = await cli(['job', 'backfill', '--all', '--missing', '--parallel', '1']);

  assert.equal(out, 'd  1 succeeded\nc  1 succeeded\nb  1 succeeded\na  1 succeeded\n');
});

test('`job backfill --all` skips a job with unmet dependencies, but backfilling it by name runs it', async () => {
  const { cli, backend, submittedTimes } = await setup();
  backend.missedTimes.set('a', { ...missedTimesAt(['12:06', '12:04']), lackingParents: ['load', 'check'] });

  const dryRun = await cli(['job', 'backfill', '--all', '--missing', '--dry-run']);
  const all = await cli(['job', 'backfill', '--all', '--missing', '--json']);
  assert.deepEqual(submittedTimes(), []);
  await cli(['job', 'backfill', 'a', '--missing']);

  assert.match(dryRun.out, /missed: window-passed; skipped while it waits for load and check\n/);
  assert.deepEqual([all.code, JSON.parse(all.out)], [0, { job: 'a', succeeded: 0, failed: 0, left: 2 }]);
  assert.match(all.error, /job a is skipped because load and check have not finished as the job requires \(after\)/);
  assert.deepEqual(submittedTimes(), ['12:04', '12:06']);
});

test('a multi-job backfill runs nothing if it covers too many scheduled times, or lacks both --missing and --yes', async () => {
  const { cli, backend, submittedTimes } = await setup();
  const { stretches, ...rest } = missedTimesAt(['12:04']);
  backend.missedTimes.set('a', { ...rest, stretches: stretches.map((range) => ({ ...range, count: 10_001 })) });

  const tooMany = await cli(['job', 'backfill', '--all', '--missing']);
  const withoutMissingFlag = await cli(['job', 'backfill', '--label', 'team=db', '--from', '24h']);

  assert.deepEqual([tooMany.code, withoutMissingFlag.code, submittedTimes()], [125, 125, []]);
  assert.match(tooMany.error, /1 jobs have 10001 times to backfill, but the limit is 10000; nothing was run/);
  assert.match(withoutMissingFlag.error, /nothing was run: add --missing .*, or --yes /);
});

test('`job backfill` starts no more runs once the job is paused', async () => {
  const { cli, backend, submittedTimes } = await setup();
  const { submit } = backend;
  backend.submit = async (submission, waitMs) => {
    const paused = { sinceMs: Date.now() + 60_000, untilMs: null, reason: '' };
    backend.stored.set('a', { ...jobView('a'), paused });
    return submit.call(backend, submission, waitMs);
  };

  const range = ['--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:07:00Z'];
  const { error, code } = await cli(['job', 'backfill', 'a', ...range]);

  assert.deepEqual([submittedTimes(), code], [['12:02'], 1], error);
  assert.match(error, /job a was paused meanwhile, with 2 times left/);
});

test('`job backfill` runs nothing if the range has too many scheduled times or --from is invalid', {
  slow: true,
}, async () => {
  const { cli, backend } = await setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, schedule: '* * 21-23 * * *' } });

  const tooMany = await cli(['job', 'backfill', 'a', '--from', '2026-11-25T12:00:00Z']);
  const invalidFrom = await cli(['job', 'backfill', 'a', '--from', 'noon']);

  assert.deepEqual([tooMany.code, invalidFrom.code], [125, 125]);
  assert.match(tooMany.error, /more than 10000 times, so nothing was run; the first 10000 end at 2026-11-25T14:46:39Z/);
  assert.match((await cli(['job', 'backfill', 'a', '--from', '24'])).error, /--from 24: write 24h/);
  assert.match(
    invalidFrom.error,
    /--from noon: write 24h for a day ago, now, yesterday, 18:00 \(in the job's time zone\)/,
  );
  assert.equal(backend.submissions.length, 0);
});

test("`job backfill` of a range without scheduled times prints the range and the job's schedule", async () => {
  const { cli, backend } = await setup();
  const view = jobView('a');
  backend.stored.set('hand', { ...view, job: { ...view.job, name: 'hand', schedule: '@manually' } });
  const range = ['--from', '2026-11-25T12:02:30Z', '--to', '2026-11-25T12:03:00Z'];

  const scheduled = await cli(['job', 'backfill', 'a', ...range]);
  const manual = await cli(['job', 'backfill', 'hand', ...range]);

  const expected = 'has no scheduled time from 2026-11-25T21:02:30+09:00 to 2026-11-25T21:03:00+09:00; it runs';
  assert.deepEqual([scheduled.code, manual.code], [0, 0]);
  assert.ok(scheduled.error.includes(`job a ${expected} every 2 minutes`), scheduled.error);
  assert.ok(manual.error.includes(`job hand ${expected} only on demand`), manual.error);
});

test('`job backfill` refuses a --to that is before --from', async () => {
  const { cli } = await setup();

  const range = ['--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:00:00Z'];
  const { code, error } = await cli(['job', 'backfill', 'a', ...range]);

  assert.equal(code, 125);
  assert.equal(error, 'carillon: --to 2026-11-25T12:00:00Z: must not be before --from 2026-11-25T12:02:00Z\n');
});

test('`job backfill` resumes after a server outage, and does not run any scheduled time twice', async () => {
  const { cli, backend, submittedTimes } = await setup();
  const { submit } = backend;
  const { get } = backend.runs;
  let polls = 0;
  backend.waitAnswer = { type: 'failed', code: 'deadline', message: 'it takes longer' };
  backend.submit = async (submission, waitMs) => {
    const result = await submit.call(backend, submission, waitMs);
    if (backend.submissions.length === 2) throw new CodedError('outcome-unknown', 'the server stopped');
    return result;
  };
  backend.runs.get = async (id) => {
    polls += 1;
    if (polls === 1) throw new CodedError('no-leader', 'the server starts');
    return get(id);
  };

  const range = ['--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:05:00Z'];
  const { code, out, error } = await cli(['job', 'backfill', 'a', ...range]);

  assert.equal(code, 0, error);
  assert.match(out, /^2026-11-25T21:02:00\+09:00 {2}succeeded .*\n2026-11-25T21:04:00\+09:00 {2}succeeded .*\n$/);
  assert.deepEqual(submittedTimes(), ['12:02', '12:04', '12:04']);
  const [, second, repeat] = backend.submissions.map(({ requestId }) => requestId);
  assert.equal(second, repeat);
});

test('`job backfill` reports a run that is no longer retained as unknown, and continues', async () => {
  const { cli, backend, submittedTimes } = await setup();
  backend.waitAnswer = { type: 'failed', code: 'deadline', message: 'it takes longer' };
  const { get } = backend.runs;
  backend.runs.get = async (id) => (backend.submissions.length === 1 ? undefined : get(id));

  const range = ['--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:05:00Z'];
  const { code, out, error } = await cli(['job', 'backfill', 'a', ...range]);

  assert.deepEqual(submittedTimes(), ['12:02', '12:04']);
  assert.match(out, /^2026-11-25T21:02:00\+09:00 {2}unknown {2}.*\n2026-11-25T21:04:00\+09:00 {2}succeeded .*\n$/);
  assert.equal(code, 1, error);
});

test('a --to date without a time ends the backfill range at 00:00, and a note explains how to include that day', async () => {
  const { cli } = await setup();
  const dryRunUntil = (to: string) => cli(['job', 'backfill', 'a', '--from', '2026-11-26', '--to', to, '--dry-run']);

  assert.match((await dryRunUntil('2026-11-26')).error, /use --to '2026-11-26 23:59'\n.*to backfill: 1 time /);
  assert.match((await dryRunUntil('2026-11-26 23:59')).error, /^.*to backfill: 720 times /);
});

const THREE_TIMES = ['job', 'backfill', 'a', '--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:07:00Z'];

test('`job backfill` refuses several times of an ephemeral job, but runs its only missed time', async () => {
  const { cli, backend, submittedTimes } = await setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, ephemeral: true } });
  backend.missedTimes.set('a', missedTimesAt(['12:06', '12:04']));
  const all = ['job', 'backfill', '--all', '--missing'];

  for (const command of [THREE_TIMES, all]) assert.match((await cli(command)).error, /is ephemeral/);
  backend.missedTimes.set('a', missedTimesAt(['12:06']));
  await cli(all);

  assert.deepEqual(submittedTimes(), ['12:06']);
});

test('`max_runs` does not shorten `job backfill`', async () => {
  const { cli, backend, submittedTimes } = await setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, maxRuns: 2 } });

  await cli(THREE_TIMES);

  assert.deepEqual(submittedTimes(), ['12:02', '12:04', '12:06']);
});

test('`job backfill --input` gives every run the input, and a mistyped one runs nothing', async () => {
  const { cli, backend } = await setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, inputs: { CITY: { type: 'text' } } } });

  assert.match((await cli([...THREE_TIMES, '--input', 'CTIY=Oslo'])).error, /is not an input/);
  await cli([...THREE_TIMES, '--input', 'CITY=Oslo']);

  const cities = backend.submissions.map(
    ({ intent }) => intent.type === 'run-job' && intent.change?.inputValues?.['CITY'],
  );
  assert.deepEqual(cities, ['Oslo', 'Oslo', 'Oslo']);
});

test('`job backfill --missing` skips a time that is no longer missing, and fails on any other refusal', async (t) => {
  for (const [message, isSkipped] of [
    [{ ...NOT_MISSING, message: 'in other words' }, true],
    ['the job is quarantined', false],
  ] as const) {
    const { cli, backend } = await setup();
    backend.missedTimes.set('a', missedTimesAt(['12:04']));
    t.mock.method(backend, 'submit', () => Promise.reject(new CodedError('conflict', message)));

    const { code, error } = await cli(['job', 'backfill', 'a', '--from', '2026-11-25T12:01Z', '--missing']);

    assert.equal(code === 0, isSkipped, error);
    assert.match(error, isSkipped ? /skipped/ : /the job is quarantined/);
  }
});
