import assert from 'node:assert/strict';
import { dispatchRequest } from '../../src/api/dispatch.ts';
import { writeJson } from '../../src/api/json.ts';
import { EXECUTORS } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { fc } from '../helpers/seed.ts';
import { bySize } from '../helpers/size.ts';
import { test } from '../helpers/slow.ts';
import { jobView } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';
import { operationOf } from './operation-of.ts';

const RUNS = bySize({ quick: 75, all: 300, long: 300 });
const FIELDS = DOCUMENT_FIELDS.map(({ json }) => json);

const anyValue = fc.oneof(
  fc.jsonValue({ maxDepth: 4 }),
  fc.string({ unit: 'binary' }),
  fc.constantFrom('__proto__', '* * * * *', '@every 1s', '99999999h', '2026-02-30T00:00:00Z', 'web:0', 1e300, -1, 0.5),
  fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 1 })),
);

test('no job document causes a 500', { slow: true }, async () => {
  const { call } = setup();

  await fc.assert(
    fc.property(fc.dictionary(fc.oneof(fc.constantFrom(...FIELDS), fc.string()), anyValue), async (document) => {
      const reply = await call('POST', '/v1/jobs', document);
      assert.ok([201, 400, 413].includes(reply.status), `${reply.status} ${reply.text}`);
      if (reply.status === 400) assert.equal(typeof at(reply.json, 'detail'), 'string');
      assert.ok(reply.text.length < 20_000);
    }),
    { numRuns: RUNS },
  );
});

test('Object.prototype property names cause no 500, in any field and for any executor', { slow: true }, async () => {
  const { call } = setup();
  const validJob = { name: 'a', schedule: '@hourly', executor: 'shell', executor_config: { command: 'true' } };
  const documents = ['constructor', 'valueOf', '__proto__'].flatMap((name) => [
    { [name]: '' },
    { ...validJob, [name]: '' },
    ...FIELDS.flatMap((field) =>
      [name, [name], { [name]: name }, { [name]: { [name]: name } }].map((unusualValue) => ({
        ...validJob,
        [field]: unusualValue,
      })),
    ),
    ...Object.keys(EXECUTORS).map((executor) => ({ ...validJob, executor, executor_config: { [name]: name } })),
  ]);

  for (const document of documents) {
    const reply = await call('POST', '/v1/jobs', document);
    assert.ok([201, 400].includes(reply.status), `${JSON.stringify(document)}: ${reply.status}`);
    assert.doesNotMatch(reply.text, /native code|\[object /, JSON.stringify(document));
  }
});

test("a job with one random field is either stored or rejected with that field's name", async () => {
  const { call } = setup();
  const validJob = { name: 'a', schedule: '@hourly', executor: 'shell', executor_config: { command: 'true' } };

  await fc.assert(
    fc.property(fc.constantFrom(...FIELDS), anyValue, async (field, randomValue) => {
      const reply = await call('POST', '/v1/jobs', { ...validJob, [field]: randomValue });
      assert.ok([201, 400].includes(reply.status), `${reply.status} ${reply.text}`);
      if (reply.status === 400) assert.match(reply.text, /"errors":\[\{"field":"/);
    }),
    { numRuns: RUNS },
  );
});

test('arbitrary bytes in the body cause no 500', async () => {
  const { call } = setup();

  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), async (bytes) => {
      const reply = await call('POST', '/v1/jobs', Buffer.from(bytes));
      assert.equal(reply.status, 400);
    }),
    { numRuns: RUNS },
  );
});

test('no path or query string causes a 500', async () => {
  const { call } = setup();
  const names = [
    '_sort',
    '_order',
    '_start',
    '_end',
    'status',
    'q',
    'from',
    'to',
    'limit',
    'cursor',
    'wait',
    'timeout',
    'metadata[a]',
  ];
  const paths = [
    '/v1/jobs',
    '/v1/jobs/a',
    '/v1/jobs/a/executions',
    '/v1/jobs/a/fires',
    '/v1/jobs/a/runs',
    '/v1/jobs/a/preview',
    '/v1/jobs/a/score',
    '/v1/score',
    '/v1/schedule/preview',
    '/v1/busy',
    '/readyz',
  ];
  const query = fc.array(
    fc.tuple(fc.oneof(fc.constantFrom(...names), fc.string()), fc.string({ unit: 'binary-ascii' })),
    { maxLength: 4 },
  );
  const path = fc.oneof(
    fc.constantFrom(...paths),
    fc
      .string({ unit: 'binary' })
      .map((text) => `/v1/jobs/${encodeURIComponent(text.toString().replace(/[\ud800-\udfff]/g, ''))}`),
    // Avoid a leading backslash, which injected requests parse as the start of a host.
    fc.string({ unit: 'binary-ascii' }).map((text) => `/${text.replace(/[^\x21-\x7e]/g, '').replace(/^\\+/, '')}`),
  );

  await fc.assert(
    fc.property(
      fc.constantFrom('GET', 'POST', 'PUT', 'DELETE', 'PATCH'),
      path,
      query,
      async (method, pathname, pairs) => {
        const text = pairs.map(([key, item]) => `${encodeURIComponent(key)}=${encodeURIComponent(item)}`).join('&');
        const reply = await call(method, `${pathname}?${text}`);
        assert.ok(reply.status < 500, `${method} ${pathname}: ${reply.status} ${reply.text}`);
      },
    ),
    { numRuns: RUNS },
  );
});

test('no JSON query over NATS causes a 500', async () => {
  const { context, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const names = fc.constantFrom(
    'metadata',
    '_sort',
    '_start',
    '_end',
    'q',
    'from',
    'to',
    'limit',
    'step',
    'jobs',
    'wait',
    'timeout',
    'schedule',
    'timezone',
    'count',
    'pretty',
    'toString',
  );
  const operations = fc.constantFrom(
    'list',
    'executions',
    'execution',
    'fires',
    'preview',
    'score',
    'runs',
    'run',
    'run-get',
    'get',
    'busy',
  );
  const unusualValue = fc.oneof(
    anyValue,
    fc.constant({ toString: 1 }),
    fc.constant([{ toString: 1 }]),
    fc.constant({ a: { valueOf: 2 } }),
  );

  await fc.assert(
    fc.property(operations, fc.dictionary(names, unusualValue), async (operation, query) => {
      const call = { query, body: new Uint8Array(0), name: 'a', id: 'x' };
      const response = await dispatchRequest(context, 'nats', operationOf(operation), call);
      assert.ok(response.status < 500, `${operation} ${JSON.stringify(query)}: ${writeJson(response.body)}`);
    }),
    { numRuns: RUNS },
  );
});
