import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Client } from '../../../src/client/client.ts';
import { workerPort } from '../../../src/client/work/client-port.ts';

test('a worker warns once about its clock if its requests keep expiring, but not if only some do', async () => {
  const warnings: string[] = [];
  const reply = { status: 408, text: '{"start":[],"stop":[],"done":[]}', header() {} };
  const port = workerPort({ call: async () => reply } as unknown as Client, assert.fail, (text) => warnings.push(text));
  const poll = async (status: number, times: number) => {
    reply.status = status;
    for (let count = 0; count < times; count += 1) await port.call({ worker: 'w', jobs: [] }, 1_000).catch(() => {});
    return warnings.length;
  };

  const counts = [await poll(408, 15), await poll(200, 1), await poll(408, 15), await poll(408, 50)];

  assert.deepEqual(counts, [0, 0, 0, 1]);
  assert.match(warnings.join(), /clock/);
});
