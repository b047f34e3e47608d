import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { planJson } from '../../../../src/cli/commands/apply/plan-text.ts';
import { serve } from '../../cli.ts';

test("the JSON output of `apply` contains the server's plan and the source file of each job", () => {
  const planned = { name: 'a', outcome: 'created', modified_index: 7, next_after: ['2026-11-25T12:02:00Z'] } as const;

  const plan = planJson({
    puts: [{ found: { file: 'jobs/a.yaml', document: { name: 'a' } }, planned }],
    removals: [{ name: 'b', modified_index: 5, next: '2026-11-25T12:04:00Z', zone: 'Europe/Berlin' }],
    ...{ kept: [], unchanged: 3, faults: [] },
  });

  assert.deepEqual(JSON.parse(plan), {
    ...{ created: 1, changed: 0, removed: 1, unchanged: 3 },
    jobs: [
      { name: 'a', outcome: 'created', next_after: ['2026-11-25T12:02:00Z'], file: 'jobs/a.yaml', changes: [] },
      { name: 'b', outcome: 'removed', next_before: ['2026-11-25T12:04:00Z'] },
    ],
  });
});

test('a plan that prunes by label warns about new jobs without that label', async (context) => {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-plan-'));
  context.after(() => rm(folder, { recursive: true }));
  const labelledJob = { name: 'own', schedule: '@daily', command: 'date', metadata: { team: 'db' } };
  await writeFile(
    join(folder, 'jobs.json'),
    JSON.stringify([labelledJob, { ...labelledJob, name: 'other', metadata: { team: 'web' } }]),
  );
  const { cli } = await serve();

  const { error } = await cli(['plan', '-f', folder, '--prune', '--label', 'team=db']);

  assert.match(error, /without the label, so --prune will never remove them: other$/m);
});

test('a job without a name is reported as an error in its file', async () => {
  const { cli } = await serve();
  const job = { schedule: '@daily', command: 'date' };

  const { code, error } = await cli(['plan', '-f', '-'], JSON.stringify([job, { ...job, name: '' }]));

  assert.equal(code, 125);
  assert.equal(error.match(/: the job has no name$/gm)?.length, 2, error);
});

test('the error for an unknown parent names the field that refers to it', async () => {
  const { cli } = await serve();
  const jobs = [
    { name: 'a', command: 'date', parent_job: 'load' },
    { name: 'b', command: 'date', after: ['check'] },
  ];

  const { error } = await cli(['plan', '-f', '-'], JSON.stringify(jobs));

  assert.match(error, /job a: parent_job load: there is no such job/);
  assert.match(error, /job b: after check: there is no such job/);
});
