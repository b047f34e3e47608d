import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobView, NOW_MS } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';

for (const [until, method, status] of [
  [new Date(NOW_MS - 1).toISOString(), 'POST', 408],
  [String(NOW_MS - 1), 'POST', 408],
  [new Date(NOW_MS + 1).toISOString(), 'POST', 200],
  [String(NOW_MS), 'POST', 200],
  ['soon', 'POST', 400],
  ['now', 'POST', 400],
  [String(NOW_MS - 1), 'GET', 200],
] as const) {
  test(`a ${method} with the deadline ${until} gets ${status} at ${NOW_MS}`, async () => {
    const { call, backend } = setup();
    backend.stored.set('a', jobView('a'));
    const path = method === 'GET' ? '/v1/jobs/a' : '/v1/jobs/a/toggle';

    const reply = await call(method, path, undefined, { 'Carillon-Until': until });

    assert.equal(reply.status, status);
    assert.equal(backend.submissions.length, method === 'POST' && status === 200 ? 1 : 0);
    if (status === 408)
      assert.match(String(at(reply.json, 'detail')), /^nothing was done .* deadline was 2026-11-25T11:59:59/);
    if (status === 400) assert.match(String(at(reply.json, 'detail')), /Carillon-Until "\w+": .*such as 20/);
  });
}
