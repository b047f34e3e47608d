import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serve } from '../cli.ts';

test('`secret list` shows the jobs in its last column', async () => {
  const { cli, backend } = await serve();
  Object.assign(backend.secrets, {
    list: async () => [{ name: 'db', value: { sealed: '' }, modifiedMs: 0, createdMs: 0 }],
    users: async () => new Map([['db', ['dump']]]),
  });

  const { out } = await cli(['secret', 'list']);

  assert.match(out, /^NAME +SET +BY +KEY +JOBS\ndb .* (present|earlier) +dump\n$/);
});
