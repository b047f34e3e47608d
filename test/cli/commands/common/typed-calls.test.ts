import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answerOf, itemsOf } from '../../../../src/cli/commands/common/session.ts';
import type { Ask } from '../../../../src/cli/commands/common/typed-calls.ts';

test('a response has the type of its operation', async () => {
  const ask: Ask = async () => ({ status: 200, header: () => undefined, text: '{"name":"report"}' });

  const reply = await ask({ operation: 'get', name: 'report' });
  const job = answerOf(reply);

  assert.equal(job.name satisfies string, 'report');
  // @ts-expect-error: a run has this field, but a job does not.
  assert.equal(job.executions, undefined);
  assert.throws(() => itemsOf(reply), /did not respond with a list/);
});
