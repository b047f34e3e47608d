/** A write never ignores part of its request, and a read says what it ignores. The tests go through the operation table. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { API, dispatchRequest } from '../../src/api/dispatch.ts';
import { writeJson } from '../../src/api/json.ts';
import type { ApiRequest, ApiTransport, Operation } from '../../src/api/request.ts';
import { readLaterLine } from '../../src/api/workers/read-call.ts';
import { FakeBackend, fakeContext, jobView } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';
import { operationOf } from './operation-of.ts';

const JOB = { name: 'a', schedule: '@hourly', command: 'date' };
/** A webhook accepts any body, and the parameters of its sender. */
const WRITES = API.filter(
  ({ name, http, changes }) => name !== 'hook' && (changes !== undefined || !http[0]?.startsWith('GET ')),
);
/** These have messages in place of a body. */
const hasBody = ({ isSocket, isDuplex }: Operation): boolean => isSocket !== true && isDuplex !== true;
const transportsOf = ({ nats }: Operation): readonly ApiTransport[] => (nats === null ? ['http'] : ['http', 'nats']);

const WORKERS = { call: () => assert.fail(), abandon: () => {}, attach: () => assert.fail() };

interface Sent {
  readonly query?: ApiRequest['query'];
  readonly fields?: object;
}

/** Sends a request as the transport would parse it, and returns all that the response says. */
async function send(transport: ApiTransport, operation: Operation, { query = {}, fields }: Sent) {
  const backend = new FakeBackend();
  backend.stored.set('a', jobView('a'));
  const { body: shape, http, name: operationName } = operation;
  const isMessage = transport === 'nats' && shape === undefined;
  const { properties } = shape?.schema.items ?? shape?.schema ?? {};
  const document = shape && (properties === undefined || 'command' in properties) ? { ...JOB, ...fields } : fields;
  const isList = shape?.schema.type === 'array' || operationName === 'plan';
  const sent = isMessage ? { ...query, ...fields } : isList ? [document] : document;
  const { status, headers, body, events, file } = await dispatchRequest(
    fakeContext(backend, { workers: WORKERS }),
    transport,
    operation,
    {
      query: isMessage ? { ...query, ...fields } : query,
      body: Buffer.from(JSON.stringify(sent) ?? ''),
      name: /:(?!id)/.test(http.join()) ? 'a' : '',
      id: http.join().includes(':id') ? '1' : '',
    },
  );
  await events?.return(undefined);
  await file?.return(undefined);
  const text = writeJson(body);
  const isRefused = (status === 400 || /"refused"|fail create/.test(text)) && backend.submissions.length === 0;
  return { isRefused, text, warning: headers['Carillon-Warning'], where: `${transport} ${operationName}: ${text}` };
}

async function assertRefused(transport: ApiTransport, operation: Operation, sent: Sent, cause: RegExp): Promise<void> {
  const { isRefused, text, where } = await send(transport, operation, sent);
  assert.ok(isRefused, where);
  assert.match(text, cause, where);
}

function setupJob() {
  const api = setup();
  api.backend.stored.set('a', jobView('a'));
  return api;
}

test('every write refuses an unknown parameter, and changes nothing', async () => {
  assert.ok(WRITES.length > 70);
  for (const operation of WRITES)
    await assertRefused('http', operation, { query: { no_such_name: '' } }, /unknown parameter: no_such_name/);
});

test('every write refuses an unknown field, on each transport', async () => {
  for (const operation of WRITES.filter(hasBody))
    for (const transport of transportsOf(operation))
      await assertRefused(transport, operation, { fields: { no_such_name: 17 } }, /no_such_name/);
});

test('every write refuses a parameter in its body, and a field in its query string', async () => {
  for (const operation of WRITES.filter(({ body }) => body === undefined)) {
    for (const name of Object.keys(operation.query ?? {}))
      await assertRefused('http', operation, { fields: { [name]: 'x' } }, /belongs in the query string/);
    for (const name of Object.keys(operation.fields ?? {}))
      await assertRefused('http', operation, { query: { [name]: 'x' } }, /belongs in the JSON body/);
  }
});

test('every write refuses a repeated parameter or label, and brackets after a single value', async () => {
  for (const operation of WRITES)
    for (const [name, param] of Object.entries(operation.query ?? {})) {
      const isMap = 'isMap' in param;
      const query = { [isMap ? `${name}[team]` : name]: ['x', 'y'] };
      await assertRefused('http', operation, { query }, /is repeated/);
      await assertRefused('http', operation, { query: { [`${name}[]`]: 'x' } }, /unknown parameter|is empty/);
      if (operation.nats !== null && operation.body === undefined)
        await assertRefused(
          'nats',
          operation,
          { query: isMap ? { [name]: { team: ['x', 'y'] } } : query },
          /is a list/,
        );
    }
});

test('a list where one value belongs is refused in a run, a batch item, a follow-up, a backfill and a receiver', async () => {
  const { call, backend } = setupJob();
  backend.submit = async ({ intent }) => {
    assert.deepEqual(at(intent, 'runs'), []);
    return { type: 'runs', batch: '', runs: [] };
  };
  const options = { key: 'ada', concurrency_key: 'ada', delay: '1h', at: '18:00', priority: 1, retries: 1, type: 'x' };

  for (const [name, value] of Object.entries(options)) {
    const run = { [name]: [value, value] };
    const replies = [
      await call('POST', '/v1/jobs/a/run', run),
      await call('POST', '/v1/queues/a/runs', { runs: [run] }),
    ];
    for (const { text } of replies) assert.match(text, new RegExp(`"detail":"${name} .*: is a list`));
  }
  const followUp = '{"runs": [], "then": {"job": "a", "priority": [1, 2]}}';
  assert.match((await call('POST', '/v1/jobs/a/runs', followUp)).text, /then.priority .*: is a list/);
  assert.match((await call('POST', '/v1/jobs/a/backfills', { from: ['2h', '1h'] })).text, /from .*: is a list/);
  const receiver = { type: 'webhook', url: ['http://127.0.0.1/a', 'http://127.0.0.1/b'] };
  assert.match((await call('PUT', '/v1/receivers/r', receiver)).text, /url: is a list/);
});

test('a refusal names the cause, and the corrected request is accepted', async () => {
  const table = [
    [
      '',
      { customer: 7 },
      /^unknown field: customer; the data of a run belongs in payload; /,
      { payload: { customer: 7 } },
    ],
    ['', { dealy: '1h' }, /^unknown field: dealy \(did you mean delay\?\)$/, { delay: '1h' }],
    ['', { startAfter: 60, jobId: 'k' }, /: startAfter \(did you mean delay\?\), jobId \(did you mean key\?\)$/, {}],
    ['&delay=1h', {}, /^delay belongs in the JSON body$/, { delay: '1h' }],
    ['&missing=true', {}, /^missing "true": requires scheduled_at/, {}],
    ['', { wait: false }, /^wait belongs in the query string$/, {}],
    ['', { name: 'b' }, /^unknown field: name/, { name: 'a' }],
  ] as const;

  for (const [query, body, cause, corrected] of table) {
    const { call, backend } = setupJob();

    const refused = await call('POST', `/v1/jobs/a/run?wait=false${query}`, body);

    assert.deepEqual([refused.status, backend.submissions], [400, []]);
    assert.match(String(at(refused.json, 'detail')), cause);
    assert.ok((await call('POST', '/v1/jobs/a/run?wait=false', corrected)).status < 300);
  }
});

test('a deletion that asks for a dry run is refused, also in a form', async () => {
  const { call, backend } = setupJob();

  const replies = [
    await call('DELETE', '/v1/jobs/a?dry_run=true'),
    await call('DELETE', '/v1/jobs/a?preview=true'),
    await call('DELETE', '/v1/jobs/a', 'dry_run=true'),
  ];

  assert.deepEqual([replies.map(({ status }) => status), backend.submissions], [[400, 400, 400], []]);
  assert.equal((await call('DELETE', '/v1/jobs/a?pretty', 'null')).status, 200);
});

test('over NATS, a write refuses a name or an ID that it would not read, but accepts a job from a response', async () => {
  const context = fakeContext(setupJob().backend);
  const statusOf = async (operation: 'disable' | 'runs-cancel', name: string, id: string, query = {}) =>
    (await dispatchRequest(context, 'nats', operationOf(operation), { query, body: Buffer.from('{}'), name, id }))
      .status;

  assert.equal(await statusOf('runs-cancel', 'a', '', { all: 'true' }), 400);
  assert.equal(await statusOf('disable', 'a', 'run-1'), 400);
  assert.equal(await statusOf('disable', 'a', 'a'), 200);
});

test('as in Dkron, a run request may have a whole job or any other text as its body', async () => {
  const { call } = setupJob();
  const job = { id: 'a', name: 'a', schedule: '@hourly', executor: 'shell', success_count: 3, next: null, tags: null };

  for (const body of [job, [17], 'go']) {
    const { status, headers } = await call('POST', '/v1/jobs/a', body);

    assert.equal(status, 200);
    assert.match(String(headers['carillon-warning']), /ignored/);
  }
  assert.equal((await call('POST', '/v1/jobs/a', { ...job, dealy: '1h' })).status, 400);
});

test("a worker's stream refuses an unknown field, so that a misspelt error is no success", () => {
  const read = (line: object) => () => readLaterLine(Buffer.from(JSON.stringify({ seq: 2, ...line })));

  assert.throws(
    read({ runs: [{ execution: 'e', ended: true, eror: 'x' }] }),
    /runs\[0\].eror \(did you mean error\?\)/,
  );
  assert.throws(read({ leave: true }), /unknown field: leave/);
});

test('every read warns about or refuses an unknown parameter, on each transport', async () => {
  for (const operation of API.filter((one) => one.name !== 'hook' && !WRITES.includes(one)))
    for (const transport of transportsOf(operation)) {
      const { warning, text, where } = await send(transport, operation, { query: { no_such_name: '1' } });

      assert.match(`${warning} ${text}`, /no_such_name/, where);
    }
});

test('no NATS operation reports a missing field as not allowed', async () => {
  const details: string[] = [];
  for (const operation of API.filter(({ nats }) => nats !== null))
    details.push((await send('nats', operation, { fields: {} })).where);

  assert.match(details.join('\n'), /enqueue: .*the body: runs: is required/);
  assert.deepEqual(
    details.filter((detail) => /"detail":"[^"]*is not allowed/.test(detail)),
    [],
  );
});
