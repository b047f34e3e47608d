/** Migrates a run's overrides of its job, stored as `change`, from storage format 1 to format 2. */
import assert from 'node:assert/strict';
import type { ExecutorConfig } from '../../../../src/jobs/options/option-reader.ts';
import { secretsOfCaller } from '../../../../src/jobs/secrets/referenced-secrets.ts';
import { convertOverrides } from '../../../../src/scheduler/state/format-1/convert-overrides.ts';
import { overrides } from '../../../api/run-overrides.ts';
import { test } from '../../../helpers/slow.ts';
import { RELEASED_OVERRIDES } from './released-overrides.ts';

const RUN = '/v1/jobs/job/run';
const CASES = RELEASED_OVERRIDES.flatMap(({ job, runs }) => runs.map((run) => ({ job, ...run })));

test('new runs and runs converted from format 1 get the same executor options as in the format-1 release', {
  slow: true,
}, async () => {
  for (const { job, body, change, config } of CASES) {
    const api = overrides();
    await api.put(job);
    const start = async (): Promise<ExecutorConfig> => api.configOf(await api.ask('admin', 'POST', RUN, body));
    const { submit } = api.backend;

    const newRunConfig = await start();
    api.backend.submit = (submission) =>
      submit({ ...submission, intent: { ...submission.intent, ...(change && { change: convertOverrides(change) }) } });

    assert.deepEqual(await start(), config, body);
    // Only converted runs still have references and escapes in their payload or inputs.
    if (!body.includes('secret:')) assert.deepEqual(newRunConfig, config, body);
  }
});

test('a run request matches the idempotency hash that the format-1 release stored for the same request', {
  slow: true,
}, async () => {
  for (const { job, body, hash } of CASES) {
    const api = overrides();
    await api.put(job);
    const { submit } = api.backend;
    api.backend.submit = async (submission) =>
      submission.bodyHash.startsWith(hash)
        ? submit(submission)
        : { type: 'refused', code: 'request-id-reused', message: '' };

    const reply = await api.ask('admin', 'POST', RUN, body);

    assert.equal(reply.status, 202, body);
  }
});

test('an HTTP body that only resembles a stored JSON value is converted to a string payload', () => {
  for (const body of ['{"a": 1}', 'null', '"quoted"', '', '12 apples'])
    assert.equal(convertOverrides({ executor: 'http', executorConfig: { body } }).payload, JSON.stringify(body));
});

test('a run created before secrets existed treats secret references as plain text', () => {
  for (const oldOverrides of [
    { executor: 'shell', executorConfig: { env: 'A=secret:own' } },
    { executor: 'http', executorConfig: { body: 'secret:own' } },
  ]) {
    const converted = [convertOverrides(oldOverrides, {}), convertOverrides(oldOverrides, { readsSecrets: true })];

    assert.deepEqual(converted.map(secretsOfCaller), [[], ['own']]);
  }
});

test("conversion preserves a run's payload reference, event name, inputs and token scope", () => {
  const preservedFields = { storedPayload: { id: 'p', bytes: 70_000 }, event: 'push' };
  const supplied = { inputs: { n: 2 }, isJobInput: true, scope: 's' } as const;

  const change = convertOverrides({
    ...preservedFields,
    executor: 'function',
    executorConfig: { input: { n: 2 } },
    supplied,
  });

  assert.deepEqual(change, { ...preservedFields, inputValues: { n: 2 }, acceptedFor: 'function', scope: 's' });
});
