import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServiceMsg } from '@nats-io/services';
import type { FastifyRequest } from 'fastify';
import { headers as createHeaders } from 'nats';
import type { ApiRequest, Operation } from '../../../src/api/request.ts';
import { readHttpRequest } from '../../../src/api/transports/fastify-http.ts';
import { NatsRequests } from '../../../src/api/transports/nats-requests.ts';
import { FakeBackend, fakeContext } from '../fake-backend.ts';
import { operationOf } from '../operation-of.ts';

const HEADERS = { 'if-match': '"17"', 'if-none-match': '*', 'carillon-until': '7' };

async function readNatsRequest(requestHeaders: Readonly<Record<string, string>>): Promise<ApiRequest> {
  const requests: ApiRequest[] = [];
  const perform = async (_operation: Operation, apiRequest: ApiRequest) => {
    requests.push(apiRequest);
    return { status: 200, headers: {}, body: null };
  };
  const context = fakeContext(new FakeBackend());
  const headers = createHeaders();
  for (const [name, value] of Object.entries(requestHeaders)) headers.set(name, value);
  const message = { headers, data: new Uint8Array(0) } as ServiceMsg;
  await new NatsRequests(context, perform, context.log, () => undefined).answer(operationOf('put'), message);
  const [apiRequest] = requests;
  assert(apiRequest !== undefined);
  return apiRequest;
}

test('both transports pass on precondition and deadline headers, case-insensitively', async () => {
  const httpRequest = readHttpRequest(operationOf('put'), {
    headers: HEADERS,
    params: {},
    query: {},
  } as unknown as FastifyRequest);
  const natsRequest = await readNatsRequest(HEADERS);
  const canonical = await readNatsRequest({ 'If-Match': '"17"', 'If-None-Match': '*', 'Carillon-Until': '7' });

  for (const { ifMatch, ifNoneMatch, until } of [httpRequest, natsRequest, canonical]) {
    assert.deepEqual([ifMatch, ifNoneMatch, until], ['"17"', '*', '7']);
  }
});
