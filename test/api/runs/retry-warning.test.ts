/** The warning for a run that has a retry policy but no retries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '../../../src/client/connect.ts';
import { statusOf } from '../../calls/membership-status.ts';
import { serve } from '../../cli/cli.ts';
import { overrides } from '../run-overrides.ts';
import { webhookFixture } from '../webhook-job.ts';

const WARNING = 'retry has no effect without retries: set retries to 1 or more';
const retry = { delay: '1s' };

test("a run's `retry` causes one warning for each request, unless the run or its job has retries", async () => {
  for (const [retries, run, expected] of [
    [0, { retry }, WARNING],
    [3, { retry, retries: 0 }, WARNING],
    [0, { retry, retries: 1 }, undefined],
    [3, { retry }, undefined],
    [0, { priority: 1 }, undefined],
  ] as const) {
    const api = overrides();
    await api.put({ executor: 'worker', retries });

    const single = await api.run('runner', run);
    const batch = await api.ask('runner', 'POST', '/v1/jobs/job/runs', { runs: [{}, run, run] });

    for (const { status, headers } of [single, batch])
      assert.deepEqual([status, headers['carillon-warning']], [202, expected]);
  }
});

test('the CLI shows the warning, and the client shows it once', async (context) => {
  const hook = webhookFixture({ retries: 0 });
  const { backend, url, cli } = await serve();
  Object.assign(backend, { submit: hook.backend.submit, jobs: hook.backend.jobs });
  backend.membershipAnswer = { type: 'done', status: statusOf([]), leader: 'a' };
  const notes: string[] = [];
  const client = await connect(url, { note: (text) => notes.push(text) });
  context.after(() => client.close());

  const { error } = await cli(['queue', 'enqueue', 'deploy', '--retry', 'delay=1s']);
  const many = await cli(['job', 'run-many', 'deploy'], JSON.stringify({ retry }));
  for (const payload of [1, 2]) await client.start('deploy', { payload, retry });

  for (const text of [error, many.error]) assert.ok(text.includes(WARNING), text);
  assert.deepEqual(notes, [`enqueue: ${WARNING}`]);
});
