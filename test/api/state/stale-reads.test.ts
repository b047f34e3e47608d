import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OPERATION_ENTRIES } from '../../../src/api/operation-table.ts';
import { jobView } from '../fake-backend.ts';
import { at, type Reply, setup } from '../http-transport.ts';
import { natsFixture } from '../nats-transport.ts';

const nats = natsFixture();

const AS_OF = '2026-11-25T11:59:33Z';
const STALE = { reason: 'lagging', asOfMs: Date.parse(AS_OF) + 250 } as const;
const READS = OPERATION_ENTRIES.filter(([, { isRead }]) => isRead === true);

function stalenessHeaders({ headers }: Reply): readonly unknown[] {
  return [headers['carillon-stale'], headers['carillon-as-of']];
}

test('every HTTP read from a stale server is marked as stale, whether it succeeds or fails', async () => {
  const { backend, call } = setup();
  backend.stored.set('a', jobView('a'));
  backend.stale = STALE;
  const statuses = new Set<number>();

  for (const [name, { http }] of READS) {
    const reply = await call('HEAD', (http[0] ?? '').replace('GET ', '').replace(/:\w+/g, 'a'));

    statuses.add(reply.status);
    assert.deepEqual(stalenessHeaders(reply), ['lagging', AS_OF], name);
  }
  assert.ok(statuses.has(200) && statuses.has(404));
});

test('every NATS read from a stale server is marked as stale, and a stream carries the mark in its first message', async () => {
  const { backend, request } = await nats.setup();
  backend.stored.set('a', jobView('a'));
  backend.stale = STALE;

  for (const [name, { nats: subject, input }] of READS) {
    if (subject === null) continue;
    const { headers } = await request(subject, input === 'selection' ? {} : { name: 'a' });

    assert.deepEqual([headers?.get('Carillon-Stale'), headers?.get('Carillon-As-Of')], ['lagging', AS_OF], name);
  }
});

test('a stale read also sets Carillon-Warning', async () => {
  const { backend, call } = setup();
  backend.stale = STALE;

  const { headers } = await call('GET', '/v1/jobs');

  assert.match(String(headers['carillon-warning']), new RegExp(`lags behind the leader: its data is as of ${AS_OF}`));
});

test('up-to-date reads and consistent reads are not marked as stale', async () => {
  const { backend, call } = setup();

  const fresh = await call('GET', '/v1/jobs');
  backend.stale = STALE;
  const consistent = await call('GET', '/v1/jobs?consistent=true');

  assert.deepEqual([fresh.status, ...stalenessHeaders(fresh)], [200, undefined, undefined]);
  assert.deepEqual([consistent.status, ...stalenessHeaders(consistent)], [200, undefined, undefined]);
});

test('a long poll is marked as stale if the server becomes stale while it waits', async () => {
  const { backend, call } = setup();
  backend.runs.get = async () => {
    backend.stale = STALE;
    return undefined;
  };

  assert.deepEqual(stalenessHeaders(await call('GET', '/v1/runs/0-2a-s7?wait=1ms')), ['lagging', AS_OF]);
});

test('the OpenAPI document describes the staleness headers of read responses', async () => {
  const { json } = await setup().call('GET', '/v1/openapi.json');

  assert.deepEqual(at(json, 'components.headers.Carillon-Stale.schema.enum'), ['no-leader', 'lagging']);
  assert.deepEqual(at(json, 'paths./v1/failures.get.responses.200.headers.Carillon-As-Of'), {
    $ref: '#/components/headers/Carillon-As-Of',
  });
});
