import assert from 'node:assert/strict';
import { test } from 'node:test';
import { authorizeIntent } from '../../../src/api/access/scoped-writes.ts';
import { CodedError } from '../../../src/base/errors.ts';
import type { RunOverrides } from '../../../src/jobs/run.ts';
import type { TokenLimits } from '../../../src/scheduler/state/model/record-rows.ts';
import { REFERENCE, webhookFixture } from '../webhook-job.ts';

test("each event of a batch must be within the token's scope", async () => {
  const { backend } = webhookFixture();
  const authorize = (limits: TokenLimits, ...changes: RunOverrides[]) => {
    const events = changes.map((change, index) => ({ requestId: String(index), bodyHash: '', change }));
    const check = { backend, limits, refuse: (what: string) => new CodedError('forbidden', what) };
    return authorizeIntent(check, { type: 'run-jobs', name: 'deploy', runs: [], isLast: true, events });
  };
  const withSecret = { inputValues: { note: REFERENCE } };

  await assert.doesNotReject(authorize({ jobs: ['deploy'], secrets: ['db'] }, {}, withSecret));
  await assert.rejects(authorize({ jobs: ['deploy'], secrets: ['mail'] }, {}, withSecret), /secret/);
  await assert.rejects(authorize({ jobs: ['mail'] }, {}), /job deploy/);
});
