/** A string payload may contain JSON of any depth, which must never be processed as a value. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withoutPlainSecrets } from '../../../src/jobs/secrets/plain-secrets.ts';
import { convertOverrides } from '../../../src/scheduler/state/format-1/convert-overrides.ts';
import { overrides } from '../run-overrides.ts';

const nested = (depth: number, inner = '') => '['.repeat(depth) + inner + ']'.repeat(depth);

test('a deeply nested string payload stays a string after an update and two executor changes', async () => {
  const api = overrides();
  const payload = nested(30_000);
  await api.put({ executor: 'worker' });
  const reply = await api.run('runner', { key: 'k', payload });
  await api.put({ command: 'cat', inputs: { region: 'eu' } });
  await api.run('runner', { key: 'k', on_same_key: 'update', inputs: { region: 'us' } });

  await api.put({ executor: 'function', executor_config: { module: 'a.mjs' }, inputs: { region: 'eu' } });

  assert.equal(api.configOf(reply)['input'], payload);
});

test('a run converted to another executor keeps a deeply nested string payload as a string', () => {
  const { payload } = convertOverrides({ executor: 'http', executorConfig: { body: nested(40) } });

  assert.equal(payload, JSON.stringify(nested(40)));
});

test('a deeply nested string payload is fully masked for readers who may not see secrets', () => {
  assert.equal(withoutPlainSecrets('payload', nested(30_000, '{"password":"x"}')), '***');
});
