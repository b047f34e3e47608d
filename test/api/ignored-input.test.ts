/** No operation silently ignores input: on each transport, the response names every unread field. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { API, dispatchRequest } from '../../src/api/dispatch.ts';
import { ignoredWarnings } from '../../src/api/ignored-input.ts';
import type { OperationDefinition } from '../../src/api/operation-definition.ts';
import type { ApiRequest, ApiTransport } from '../../src/api/request.ts';
import { FakeBackend, fakeContext, jobView } from './fake-backend.ts';
import { operationOf } from './operation-of.ts';

const UNKNOWN_FIELD = 'no_such_member';

function setup() {
  const backend = new FakeBackend();
  backend.stored.set('a', jobView('a'));
  return fakeContext(backend);
}

/** Builds a request as the transport would parse it. */
function requestWith(transport: ApiTransport, { body }: OperationDefinition, fields: object): ApiRequest {
  const isList = body?.schema.type === 'array';
  const input = { name: 'a', schedule: '@hourly', command: 'date', ...fields };
  const bytes = Buffer.from(JSON.stringify(body === undefined ? fields : isList ? [input] : input));
  const query = transport === 'nats' && body === undefined ? { ...fields } : {};
  return { query, body: bytes, name: body === undefined ? 'a' : '', id: '' };
}

test('every operation warns about or rejects an unknown field, on each transport', async () => {
  const context = setup();

  // A webhook accepts any body.
  for (const operation of API.filter(({ name }) => name !== 'hook')) {
    for (const transport of ['http', ...(operation.nats === null ? [] : ['nats' as const])] as const) {
      const { headers, body, events, file } = await dispatchRequest(
        context,
        transport,
        operation,
        requestWith(transport, operation, { [UNKNOWN_FIELD]: 17 }),
      );
      await events?.return(undefined);
      await file?.return(undefined);

      assert.match(
        `${headers['Carillon-Warning']} ${JSON.stringify(body)}`,
        new RegExp(UNKNOWN_FIELD),
        `${transport} ${operation.name}`,
      );
    }
  }
});

test('a run request warns about ignored body fields, and about query fields placed in the body', async () => {
  const context = setup();
  const table = [
    [{ order: 17 }, 'unknown fields were ignored: order'],
    [{ paylaod: 17 }, 'unknown fields were ignored: paylaod (did you mean payload?)'],
    [{ data: 17 }, 'unknown fields were ignored: data (did you mean payload?)'],
    [{ jobId: 17 }, 'unknown fields were ignored: jobId (did you mean key?)'],
    [{ dely: '2d' }, 'unknown fields were ignored: dely (did you mean delay?)'],
    [{ AT: '18:00' }, 'unknown fields were ignored: AT (did you mean at?)'],
    [{ wait: false }, 'ignored in the body, because it belongs in the query string: wait'],
    [{ name: 'a', payload: 'x' }, undefined],
    [null, 'the body was ignored, since it is not a JSON object'],
    [[17], 'the body was ignored, since it is not a JSON object'],
  ] as const;

  for (const [input, warning] of table) {
    const request = { query: {}, body: Buffer.from(JSON.stringify(input)), name: 'a', id: '' };
    const { status, headers } = await dispatchRequest(context, 'http', operationOf('run'), request);

    assert.deepEqual([status, headers['Carillon-Warning']], [200, warning], JSON.stringify(input));
  }
});

test('a pause with a misspelt or misplaced `until` is rejected, since it would never end', async () => {
  const context = setup();
  const request = { query: {}, body: Buffer.alloc(0), name: 'a', id: '' };
  const cases = [
    [{ query: { untill: '2h' } }, /^untill "2h": did you mean until\?; allowed: reason, until, /],
    [{ query: { duration: '2h' } }, /^duration "2h": is not a field of a pause; allowed: reason, until, /],
    [
      { body: Buffer.from('{"until": "2h"}') },
      /^until "2h": is not read in the body; allowed: \?until= in the address/,
    ],
  ] as const;

  for (const [input, expected] of cases) {
    const { status, body } = await dispatchRequest(context, 'http', operationOf('pause'), { ...request, ...input });

    assert.equal(status, 400);
    assert.match(String((body as { detail?: string }).detail), expected);
  }
});

test('a pause request over NATS takes its fields from the message body', async () => {
  const context = setup();
  const query = { until: '2h', reason: 'x' };
  const request = { query, body: Buffer.from(JSON.stringify({ name: 'a', ...query })), name: 'a', id: '' };

  await dispatchRequest(context, 'nats', operationOf('pause'), request);

  assert.deepEqual(
    (context.backend as FakeBackend).submissions.map(({ intent }) => intent.type),
    ['set-pause'],
  );
});

test('a run request with body fields in the query string, or option names from other queue systems, succeeds with a corrective warning', async () => {
  const run = (query: ApiRequest['query'], body = '') =>
    dispatchRequest(setup(), 'http', operationOf('run'), { query, body: Buffer.from(body), name: 'a', id: '' });

  const misplaced = await run({ delay: '1h', key: 'k' });
  const otherSystemOptions = await run({}, '{"startAfter": 60, "singletonKey": "k"}');

  assert.deepEqual([misplaced.status, otherSystemOptions.status], [200, 200]);
  assert.equal(
    misplaced.headers['Carillon-Warning'],
    'ignored in the query string, because it belongs in the body: delay, key',
  );
  assert.match(
    String(otherSystemOptions.headers['Carillon-Warning']),
    /startAfter \(did you mean delay\?\), singletonKey \(did you mean key\?\)/,
  );
});

test('valid body fields are not reported as ignored', () => {
  for (const operation of API) {
    const schema = operation.body?.schema;
    const knownFields = Object.keys((schema?.items ?? schema)?.properties ?? {});
    if (knownFields.length === 0) continue;
    const input = Object.fromEntries(knownFields.map((name) => [name, 17]));
    const body = Buffer.from(JSON.stringify(schema?.type === 'array' ? [input] : input));

    const warnings = ignoredWarnings('http', operation, { query: {}, body, name: '', id: '' });

    assert.deepEqual(warnings, [], operation.name);
  }
});

test('no NATS operation reports a missing field as not allowed', async () => {
  const details: string[] = [];
  for (const operation of API.filter(({ nats }) => nats !== null)) {
    const request = { query: {}, body: Buffer.from('{}'), name: 'a', id: '' };
    const { body, events } = await dispatchRequest(setup(), 'nats', operation, request);
    await events?.return(undefined);
    details.push(`${operation.name}: ${Object(body).detail}`);
  }

  assert.match(details.join('\n'), /enqueue: the body: runs: is required/);
  assert.deepEqual(
    details.filter((detail) => detail.includes('is not allowed')),
    [],
  );
});
