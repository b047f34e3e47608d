/** `job backfill --all` and `--label` without `--missing`. Each job is due every two minutes. */
import assert from 'node:assert/strict';
import type { JobView } from '../../../../src/scheduler/state/model/views.ts';
import { jobView, NOW_MS } from '../../../api/fake-backend.ts';
import { test } from '../../../helpers/slow.ts';
import { serve } from '../../cli.ts';

const PERIOD = ['--from', '2026-11-25T12:02:00Z', '--to', '2026-11-25T12:05:00Z'];

async function setup(jobs: Readonly<Record<string, Partial<JobView['job']>>>) {
  const { cli, backend } = await serve({ skipsPauses: true });
  for (const [name, fields] of Object.entries(jobs)) {
    const view = jobView(name);
    backend.stored.set(name, { ...view, createdMs: Date.parse('2026-11-01T00:00Z'), job: { ...view.job, ...fields } });
  }
  const change = (name: string, fields: Partial<JobView>) =>
    backend.stored.set(name, { ...(backend.stored.get(name) as JobView), ...fields });
  const submittedTimes = () =>
    backend.submissions.map(({ intent }) =>
      intent.type === 'run-job' ? new Date(intent.scheduledAtMs ?? 0).toISOString().slice(11, 16) : intent.type,
    );
  const backfill = (...flags: string[]) => cli(['job', 'backfill', '--parallel', '1', ...flags]);
  return { backfill, backend, change, submittedTimes };
}

test('`job backfill --all --yes` runs every scheduled time of every job, from its creation on', async () => {
  const { backfill, change, submittedTimes } = await setup({ a: {}, young: {}, manual: { schedule: '@manually' } });
  change('young', { createdMs: Date.parse('2026-11-25T12:03Z') });

  const { code, out, error } = await backfill('--all', ...PERIOD, '--yes');

  assert.deepEqual([code, out], [0, 'a  2 succeeded\nyoung  1 succeeded\n'], error);
  assert.deepEqual(submittedTimes(), ['12:02', '12:04', '12:04']);
  assert.match(error, /to backfill: 3 times of 2 jobs, including any that have already succeeded/);
});

test('`job backfill --label` selects the jobs by their label', async () => {
  const { backfill, backend } = await setup({ a: {} });

  await backfill('--label', 'team=db', ...PERIOD, '--dry-run');

  assert.deepEqual({ ...backend.filter?.metadata }, { team: 'db' });
});

test('a backfill of a period omits and reports paused, disabled and dependent jobs', async () => {
  const jobs = { a: {}, held: {}, off: { disabled: true }, waits: { after: ['a'] }, child: { parentJob: 'a' } };
  const { backfill, change } = await setup(jobs);
  change('held', { paused: { sinceMs: NOW_MS, untilMs: null, reason: '' } });

  const { out, error } = await backfill('--all', ...PERIOD, '--yes');

  assert.equal(out, 'a  2 succeeded\n', error);
  assert.match(error, /job held is skipped because it is paused/);
  assert.match(error, /job off is skipped because it is disabled/);
  assert.match(error, /job waits is skipped because it depends on other jobs \(after\)/);
  assert.doesNotMatch(error, /child/);
});

test('a backfill of a period runs nothing as a dry run, without --yes, or with a flag of --missing', async () => {
  const { backfill, submittedTimes } = await setup({ a: {} });

  const dryRun = await backfill('--all', ...PERIOD, '--dry-run');
  const json = await backfill('--all', ...PERIOD, '--dry-run', '--json');
  const unconfirmed = await backfill('--all', ...PERIOD);
  const paused = await backfill('--all', ...PERIOD, '--paused', '--yes');

  assert.deepEqual([submittedTimes(), dryRun.code, unconfirmed.code, paused.code], [[], 0, 125, 125]);
  assert.match(dryRun.out, /^JOB +TIMES +FIRST +LAST\na +2 /);
  const [first, last] = ['2026-11-25T12:02:00Z', '2026-11-25T12:04:00Z'];
  assert.deepEqual(JSON.parse(json.out), { job: 'a', count: 2, first, last });
  assert.match(unconfirmed.error, /nothing was run: add --missing .*, or --yes /);
  assert.match(paused.error, /--paused, --restored and --skipped require --missing/);
});

test('a backfill of a period warns of repeated times once, however many jobs have them', async () => {
  const { backfill, backend } = await setup({ a: {}, b: {}, c: {} });
  let count = 0;
  Object.assign(backend.backfills, { reruns: async () => ({ count: ++count, unknown: 0, doneTimes: [] }) });
  const submit = backend.submit.bind(backend);
  backend.submit = async (...args) => {
    const result = await submit(...args);
    return result.type === 'run' ? { ...result, run: { ...result.run, isRerun: true } } : result;
  };

  const { code, error } = await backfill('--all', ...PERIOD, '--yes');

  assert.deepEqual([code, count], [0, 3], error);
  assert.deepEqual(error.match(/^warning: .*/gm), [
    'warning: a time that has already run or is in progress is run again',
  ]);
});
