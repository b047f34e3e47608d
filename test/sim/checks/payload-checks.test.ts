import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PayloadChecks } from './payload-checks.ts';

type Outcome = Parameters<PayloadChecks['accepted']>[1];

test('a gathered run must start with its newest event, even if that is encoded as base64', () => {
  const checks = new PayloadChecks();
  const [older, newer] = ['event-1', btoa('event-2')];
  for (const payload of [older, newer]) {
    const outcome = { run: { id: 'run' }, isRepeated: payload === newer } as Outcome;
    checks.accepted({ change: { payload: JSON.stringify(payload) }, terms: { onSameKey: 'update' } }, outcome);
  }

  assert.throws(() => checks.received('run', older), /starts with 'event-1'/);
  assert.doesNotThrow(() => checks.received('run', newer));
});
