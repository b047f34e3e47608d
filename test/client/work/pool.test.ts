import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readDefinition } from '../../../src/client/command/definition.ts';
import { readFlags } from '../../../src/client/command/flags.ts';
import { FakeCluster, runHandler } from '../../../src/client/testing.ts';
import { poolOf, type QueueHandler } from '../../../src/client/work/pool.ts';

const A = { queue: 'a', handler: (text: string) => `a ${text}` };
const B = { queue: { name: 'b' }, handler: (number: number) => number + 1 };

test('a worker with several queues serves them in strict list order, unless a queue has a weight', () => {
  assert.deepEqual(
    [[A], [B, A], [A, { ...B, weight: 3 }]].map((list) => poolOf(list).queues),
    [{ jobs: ['a'] }, { jobs: ['b', 'a'], ordered: true }, { jobs: ['a', 'b'], weights: { b: 3 } }],
  );
});

test('an invalid list of queues is refused', () => {
  for (const [list, message] of [
    [[], /1 to 100 queues/],
    [['a'], /given as/],
    [[A, A], /listed twice/],
    [[{ queue: 'a' }], /must be a function/],
    [[{ ...A, weight: 0.5 }], /whole number/],
    [[{ ...A, slots: 2 }], /unknown option slots/],
  ] as const)
    assert.throws(() => poolOf(list as unknown as QueueHandler[]), message);
});

test('each queue of a worker gets its own handler, wrapped in the middleware', async () => {
  const connection = new FakeCluster().connect({ middleware: [{ handle: async (_run, next) => [await next()] }] });

  connection.workMany([A, B]);

  assert.deepEqual([await connection.getQueue('a').run('x'), await connection.getQueue('b').run(1)], [['a x'], [2]]);
});

test("a failed attempt's output includes the stack trace of each error cause, even if the causes form a cycle", async () => {
  const inner = new RangeError('inner');
  inner.cause = new Error('outer', { cause: inner });

  const { output } = await runHandler(() => Promise.reject(inner.cause), null);

  assert.match(output, /^Error: outer\n( +at .*\n)+cause: RangeError: inner\n( +at .*\n)+$/);
});

test("a failed attempt's output includes an error's code and status, and none of its other properties", async () => {
  const properties = { code: 'stolen_card', statusCode: 402, status: { token: 'hunter2' }, token: 'hunter2' };

  const { output } = await runHandler(() => Promise.reject(Object.assign(new Error('declined'), properties)), null);

  assert.match(output, /^Error: declined\n( +at .*\n)+ {2}code: 'stolen_card'\n {2}statusCode: 402\n$/);
});

test('the worker command reads sizes in common spellings, and refuses ambiguous values', () => {
  const read = (...args: string[]) => readFlags([process.execPath, ...args]);

  for (const size of ['512MB', '512m', '512Mi', '0.5 GiB'])
    assert.deepEqual(read('--max-memory', size), { ...(read() as object), memoryBytesMax: 2 ** 29 });
  for (const flag of ['--max-memory=512', '--processes=0', '--max-runs=1.5', '--shutdown-timeout=30'])
    assert.throws(() => read(flag), /must be a/);
});

test('the `worker` command explains the error if a module has an invalid default export', () => {
  const misspelt = { queues: [A], concurrency: 4 };

  assert.throws(() => readDefinition({}), /must have a default export/);
  assert.throws(() => readDefinition({ default: misspelt }), /concurrency \(use slots\)/);
});

test('the worker command reports an unknown flag without advice about positional arguments', () => {
  assert.throws(() => readFlags([process.execPath, '--concurrency', '2']), { message: 'unknown option --concurrency' });
});
