import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readOptions } from '../../src/jobs/executor-kinds/read-options.ts';

const read = (headers: string) => readOptions('grpc', { url: '10.0.0.5:9000/shop.Orders/Close', headers }).type;

test('metadata that gRPC does not take is refused with the job, and not by each of its runs', () => {
  const right = ['x-user: Ann', 'X-User.2: ~', 'x-key-bin: YWI=', '["a: b", "c: d"]', '{"a": "b"}', ''];
  const wrong = [
    'x-user: José',
    'x+user: Ann',
    'x-user: a\tb',
    'x-key-bin: José',
    'x-key-bin: a b',
    'Connection: close',
  ];

  assert.deepEqual(
    right.filter((headers) => read(headers) !== 'options'),
    [],
  );
  assert.deepEqual(
    wrong.filter((headers) => read(headers) !== 'faults'),
    [],
  );
});
