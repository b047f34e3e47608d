import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobView } from './fake-backend.ts';
import { setup } from './http-transport.ts';

test('unknown query fields of a read are ignored with a warning that suggests the closest name', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const table = [
    ['GET', '/v1/jobs?stauts=failed&_page=2', 'stauts (did you mean status?), _page'],
    ['GET', '/v1/jobs/a/executions?limit=5&pretty', 'limit'],
    ['GET', '/v1/members?status=failed', 'status'],
  ] as const;

  for (const [method, url, names] of table) {
    const reply = await call(method, url);

    assert.equal(reply.status, 200, url);
    assert.equal(reply.headers['carillon-warning'], `unknown query fields were ignored: ${names}`);
  }
});

test('known query fields cause no warning', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const urls = [
    '/v1/jobs?metadata[a]=b&q=&status=&disabled=&_sort=name&_order=ASC&_start=0&_end=5&pretty&consistent=true',
    '/v1/jobs/a/executions?_sort=id&_order=ASC&_start=0&_end=5&output_size_limit=200',
    '/v1/jobs/a/fires?limit=3&from=0&to=1&cursor=0',
    '/v1/jobs/a/runs?_start=0&_end=1',
    '/v1/schedule/preview?schedule=@daily&timezone=UTC&from=0&count=1',
  ];

  for (const url of urls) assert.equal((await call('GET', url)).headers['carillon-warning'], undefined, url);
});
