import assert from 'node:assert/strict';
import { fileInForm } from '../../../src/api/dkron/handlers.ts';
import { test } from '../../helpers/slow.ts';
import { jobView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

function withJob() {
  const fixture = setup();
  fixture.backend.stored.set('backup', jobView('backup'));
  return fixture;
}

const job = (name: string, fields: object = {}) => ({ name, schedule: '@daily', command: 'true', ...fields });

/** A multipart form, as curl sends it. */
function multipartForm(field: string, content: string): string {
  const head = `Content-Disposition: form-data; name="${field}"; filename="jobs.json"\r\nContent-Type: application/json`;
  return `--------x1\r\nContent-Disposition: form-data; name="a"\r\n\r\n1\r\n--------x1\r\n${head}\r\n\r\n${content}\r\n--------x1--\r\n`;
}

test('a Dkron restore saves the jobs in the file, parents first, and then imports their counters and last results', async () => {
  const jobs = [
    job('child', { schedule: '', parent_job: 'parent', success_count: 3, last_success: '2026-01-01T00:00:00Z' }),
    job('parent', { error_count: 1, last_error: null, status: 'failed' }),
    job('bad', { schedule: 'x', success_count: 1 }),
    job('new', { success_count: 0, last_success: null, status: '' }),
  ];
  for (const body of [JSON.stringify(jobs), multipartForm('file', JSON.stringify(jobs, null, 2))]) {
    const { call, backend } = setup();

    const { status, json } = await call('POST', '/v1/restore', body);

    assert.equal(status, 200);
    const [parent, child, bad, created, ...others] = JSON.parse(String(json));
    assert.deepEqual(
      [parent, child, created],
      ['parent', 'child', 'new'].map((name) => `success create ${name}`),
    );
    assert.match(bad, /^fail create bad: schedule "x": /);
    assert.deepEqual(others, []);
    const results = backend.submissions.flatMap(({ intent }) => (intent.type === 'note-results' ? intent.results : []));
    assert.deepEqual(results, [
      { name: 'parent', successCount: 0, errorCount: 1, lastSuccessMs: null, lastErrorMs: null, status: 'failed' },
      {
        name: 'child',
        successCount: 3,
        errorCount: 0,
        lastSuccessMs: Date.UTC(2026, 0, 1),
        lastErrorMs: null,
        status: '',
      },
    ]);
  }
});

test('restoring from a file that contains no jobs reports what is wrong with the file', async () => {
  const { call } = setup();
  const table: readonly (readonly [string, RegExp])[] = [
    [multipartForm('other', '[]'), /has no field named file/],
    [multipartForm('file', '{}'), /must contain a list of jobs/],
    [multipartForm('file', '[1]'), /item 1 of the list is not a job/],
    ['[null]', /item 1 of the list is not a job/],
    ['[{"name": "a", "success_count": -1, "schedule": "@daily", "command": "a"}]', /success_count -1: is out of range/],
  ];

  for (const [body, detail] of table) {
    const { status, json } = await call('POST', '/v1/restore', body);
    assert.deepEqual([status, detail.test(String(at(json, 'detail')))], [400, true], String(at(json, 'detail')));
  }
});

test('no file is extracted from a truncated multipart form', () => {
  const completeForm = multipartForm('file', '[]');

  assert.equal(Buffer.from(fileInForm(Buffer.from(completeForm), 'file') ?? []).toString(), '[]');
  for (let length = 12; length < completeForm.indexOf('[]') + 4; length += 7)
    assert.equal(fileInForm(Buffer.from(completeForm.slice(0, length)), 'file'), undefined, String(length));
});

test('importing counters returns an outcome for each job', async () => {
  const { call } = withJob();

  const { json } = await call('POST', '/v1/results', [{ name: 'backup', success_count: 3 }, { name: 'none' }]);

  assert.deepEqual(
    [at(json, '0.outcome'), at(json, '1.outcome'), at(json, '1.problem.code')],
    ['changed', 'refused', 'not-found'],
  );
});

test("a job's finished runs can be deleted, and an unknown job gives 404", async () => {
  const { call, backend } = withJob();

  assert.equal((await call('DELETE', '/v1/jobs/backup/executions')).status, 200);
  assert.equal((await call('DELETE', '/v1/jobs/none/executions')).status, 404);
  assert.equal(backend.submissions[0]?.intent.type, 'forget-runs');
});

test('daily run statistics include days without runs', async () => {
  const { call } = setup();

  const { json } = await call('GET', '/v1/stats?days=3');

  const stats = at(json, 'stats') as readonly { readonly date: string }[];
  assert.deepEqual(
    stats.map(({ date }) => date.length),
    [10, 10, 10],
  );
  assert.deepEqual(stats[2], { date: stats[2]?.date, success_count: 2, failed_count: 1 });
  assert.equal((await call('GET', '/v1/stats?days=366')).status, 400);
});

test('a server responds to a `leave` request before it shuts down', async () => {
  const calls: string[] = [];
  const { call } = setup({ leave: () => void calls.push('leave') });

  assert.deepEqual((await call('POST', '/v1/leave')).json, { leaving: true });
  assert.deepEqual(calls, ['leave']);
});
