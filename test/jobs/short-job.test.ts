import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob, type Job, jobAtLevel, shortJob } from '../../src/jobs/job.ts';

test('shortJob omits default values, and fullJob restores them', () => {
  const job: Job = {
    ...fullJob({ name: 'report' }),
    schedule: '@daily',
    disabled: true,
    tags: { role: 'db' },
    retries: 3,
    graceMs: 5_000,
  };

  const short = shortJob(job);

  const rest = { tags: { role: 'db' }, retries: 3, graceMs: 5_000 };
  assert.deepEqual(short, { name: 'report', schedule: '@daily', disabled: true, ...rest });
  assert.deepEqual(fullJob(short), job);
});

test('the field order of a job is canonical, whatever the order of the input', () => {
  const job = fullJob({ name: 'report', schedule: '@daily', retries: 3 });
  const reversed = Object.fromEntries(Object.entries(job).reverse()) as unknown as Job;

  assert.equal(JSON.stringify(shortJob(reversed)), JSON.stringify(shortJob(job)));
  assert.equal(JSON.stringify(fullJob(shortJob(reversed))), JSON.stringify(job));
});

test('jobAtLevel drops only the fields that need a higher feature level', () => {
  const older = { name: 'a', schedule: '@daily', concurrency: 'queue', graceMs: 5 } as const;
  const job = { ...older, errexit: true };

  assert.deepEqual(jobAtLevel(job, 18), job);
  assert.deepEqual(jobAtLevel(job, 17), older);
});
