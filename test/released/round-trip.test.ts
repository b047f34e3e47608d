/** `carillon job get NAME --json | carillon job put -`, with the command line of one build and servers of another. */

import assert from 'node:assert/strict';
import { get } from 'node:http';
import { test } from 'node:test';
import { dispatchRequest } from '../../src/api/dispatch.ts';
import { FakeBackend, fakeContext, jobView } from '../api/fake-backend.ts';
import { operationOf } from '../api/operation-of.ts';
import { serve } from '../cli/cli.ts';
import { unknownFields } from './a339be8/known-fields.ts';

test('the CLI of release a339be8 receives only job fields that it can save again, and other clients receive all fields', async () => {
  const { backend, url } = await serve();
  backend.stored.set('a', { ...jobView('a'), by: { door: 'http', name: 'ann' } });

  // The headers that `src/cli/http-client.ts` of a339be8 sends.
  const oldCliJob = await read(`${url}/v1/jobs/a`, { Accept: 'application/json' });
  const [listed] = await read(`${url}/v1/jobs`, { Accept: 'application/json' });
  const otherClientJob = await read(`${url}/v1/jobs/a`, {
    Accept: 'application/json',
    'User-Agent': 'python-requests/2.32',
  });

  assert.deepEqual([unknownFields(oldCliJob), unknownFields(listed ?? { nothing: 0 })], [[], []]);
  const { grace, paused, parent_status: parentStatus, keep_output: keepOutput, limits, by } = otherClientJob;
  assert.deepEqual([grace, paused, parentStatus, keepOutput, limits, by], ['10s', null, null, 256_000, null, 'ann']);
});

test('newer job fields with non-default values are still returned, so that an old CLI cannot silently drop them', async () => {
  const backend = new FakeBackend();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, graceMs: 60_000 } });
  const call = { query: {}, body: new Uint8Array(0), name: 'a', id: '', caller: '', isCommandLine: true };

  const { body } = await dispatchRequest(fakeContext(backend), 'nats', operationOf('get'), call);

  assert.deepEqual(unknownFields(body as Document), ['grace']);
});

type Document = Readonly<Record<string, unknown>>;

function read(url: string, headers: Readonly<Record<string, string>>): Promise<Document & readonly Document[]> {
  return new Promise((resolve, reject) => {
    get(url, { headers }, async (response) => {
      let text = '';
      for await (const chunk of response) text += String(chunk);
      resolve(JSON.parse(text) as Document & readonly Document[]);
    }).on('error', reject);
  });
}
