import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Check, Effects } from '../../../src/api/job-schemas.ts';
import { FakeBackend, fakeContext, node } from '../fake-backend.ts';
import { setup } from '../http-transport.ts';

const JOB = { name: 'report', schedule: '@daily', command: 'true' };

async function effectsOf({ call }: ReturnType<typeof setup>, fields: object): Promise<Effects | undefined> {
  return ((await call('POST', '/v1/check?effects=true', { ...JOB, ...fields })).json as Check).effects;
}

test('a check lists the nodes that match a job and accept work', async () => {
  const api = setup();
  const unfit = [
    { isAlive: false },
    { isDrained: true },
    { isDiskFull: true },
    { slots: 0 },
    { tags: {} },
    { executors: [] },
  ] as const;
  api.backend.nodeItems = [...unfit, ...Array.from({ length: 12 }, () => ({}))].map((changes, at) => ({
    ...node(`id${at}`, `n${at}`),
    tags: { role: 'web' },
    ...changes,
  }));

  const effects = await effectsOf(api, { tags: { role: 'web|db:2' }, targets: 3 });

  assert.deepEqual(
    [effects?.targets, effects?.node_count, effects?.nodes.length, effects?.nodes[0]],
    [2, 12, 10, 'n6'],
  );
});

test('a scoped token sees only the names of the recipients that its job lists', async () => {
  const { messages } = fakeContext(new FakeBackend());
  const recipients = (_job: unknown, event: string): readonly string[] =>
    event === 'failed' ? ['ops', 'ann@example.org'] : [];
  const api = setup({ messages: { ...messages, recipients, hidesChannels: true } });

  const effects = await effectsOf(api, { owner_email: 'ann@example.org' });

  assert.deepEqual(effects?.receivers, []);
  assert.deepEqual(effects?.recipients, [
    { name: null, events: ['failed'] },
    { name: 'ann@example.org', events: ['failed'], undeliverable: 'no mail server' },
  ]);
});

test('a check has no effects in its response unless they are requested', async () => {
  const { status, json } = await setup().call('POST', '/v1/check', JOB);

  assert.deepEqual([status, (json as Check).effects], [200, undefined]);
});
