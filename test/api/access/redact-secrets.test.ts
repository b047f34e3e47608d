import assert from 'node:assert/strict';
import { test } from 'node:test';
import { redactSecrets } from '../../../src/api/access/redact.ts';
import { planJobs } from '../../../src/api/jobs/plan-jobs.ts';
import { RawJson, writeJson } from '../../../src/api/json.ts';
import { CURRENT_DEFAULTS } from '../../../src/jobs/fields/defaults-field.ts';
import type { Role } from '../../../src/jobs/role.ts';
import { FakeBackend, fakeContext, jobView } from '../fake-backend.ts';
import { at } from '../http-transport.ts';

const JOB = {
  name: 'dump',
  env: { PGPASSWORD: 'hunter2', PGHOST: 'db' },
  executor_config: {
    headers: 'Authorization: Bearer abc',
    input: new RawJson('{"n": 12345678901234567890}'),
    url: 'https://app:pw@example.org/',
  },
};
const RESPONSE = {
  status: 200,
  headers: {},
  body: [{ ...JOB, run: { given: { executor_config: { password: 'x' } } } }],
};

test('viewers and runners see jobs with plain-text secrets redacted', () => {
  for (const role of ['viewer', 'runner'] as const) {
    const { body } = redactSecrets({ role }, RESPONSE);

    assert.deepEqual(JSON.parse(writeJson(body).replace('12345678901234567890', '"as written"')), [
      {
        name: 'dump',
        env: { PGPASSWORD: '***', PGHOST: 'db' },
        executor_config: {
          headers: 'Authorization: ***',
          input: { n: 'as written' },
          url: 'https://app:***@example.org/',
        },
        run: { given: { executor_config: { password: '***' } } },
      },
    ]);
  }
});

test('operators and admins see jobs unredacted', () => {
  for (const role of ['operator', 'admin'] as const) assert.equal(redactSecrets({ role }, RESPONSE), RESPONSE);
  assert.equal(redactSecrets(undefined, RESPONSE), RESPONSE);
});

test('a viewer cannot confirm a guessed password by requesting a dry-run plan of the job', async () => {
  const backend = new FakeBackend();
  const view = jobView('dump');
  backend.stored.set('dump', {
    ...view,
    job: { ...view.job, targets: 1, defaults: CURRENT_DEFAULTS, env: { PGPASSWORD: 'hunter2' } },
  });
  const plan = async (role: Role, password: string) => {
    const job = { name: 'dump', schedule: '@every 2m', command: '/bin/true', env: { PGPASSWORD: password } };
    const call = { query: {}, name: '', id: '', body: Buffer.from(JSON.stringify([job])), rights: { role } };
    const { body } = await planJobs(fakeContext(backend), call);
    return at(JSON.parse(writeJson(body)), '0.outcome');
  };

  assert.deepEqual([await plan('viewer', 'guess'), await plan('viewer', 'hunter2')], ['unchanged', 'unchanged']);
  assert.deepEqual([await plan('operator', 'guess'), await plan('operator', 'hunter2')], ['changed', 'unchanged']);
});

test("a run's payload is redacted in the same way as the executor option that stores it", () => {
  const response = { status: 200, headers: {}, body: { payload: new RawJson('{"to":"ann","password":"hunter2"}') } };

  const { body } = redactSecrets({ role: 'viewer' }, response);

  assert.equal(writeJson(body), '{"payload":{"to":"ann","password":"***"}}');
});
