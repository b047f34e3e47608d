/** Executor options are passed on verbatim. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readFunctionOptions } from '../../src/jobs/options/function-options.ts';
import { WRITTEN_INPUT } from '../../src/jobs/values/raw-input.ts';
import { setup } from './http-transport.ts';

const INPUT = '{"id":12345678901234567890,"10":1.0,"2":1e400,"list":[0.10,"1.0"]}';

function jobText(input: string, field = 'executor_config'): string {
  return `{"name": "rows", "schedule": "@daily", "targets": 1, "executor": "function",
    "${field}": {"module": "rows.mjs", "input": ${input}}}`;
}

test("a function's input is returned and passed to its executor verbatim", async () => {
  const { call, backend } = setup();

  for (const text of [jobText(INPUT), jobText(INPUT.replaceAll(',', ' ,\n  ')), jobText(INPUT, 'Executor_Config')]) {
    const put = await call('POST', '/v1/jobs', text);
    const read = await call('GET', '/v1/jobs/rows');

    for (const { text: answer } of [put, read]) assert.ok(answer.includes(`"input":${INPUT}}`), answer);
    assert.equal(put.headers['carillon-warning'], undefined);
    const options = readFunctionOptions(backend.stored.get('rows')?.job.executorConfig ?? {});
    assert.equal(options.type === 'options' && options.options.input, INPUT);
  }
});

test('in a bulk save, each job keeps its own raw function input', async () => {
  const { call } = setup();

  await call('PUT', '/v1/jobs', `[${jobText('1.0').replace('rows', 'a')}, ${jobText(INPUT).replace('rows', 'b')}]`);

  assert.match((await call('GET', '/v1/jobs/a')).text, /"input":1\.0\}/);
  assert.ok((await call('GET', '/v1/jobs/b')).text.includes(INPUT));
});

test('a function input that is unchanged by a JSON round trip is stored without a copy of its raw text', async () => {
  const { call, backend } = setup();

  await call('POST', '/v1/jobs', jobText('{ "rows": 4, "name": "\\u00e9" }'));

  assert.deepEqual(backend.stored.get('rows')?.job.executorConfig, {
    module: 'rows.mjs',
    input: { rows: 4, name: 'é' },
  });
});

test('a stored input that differs from its raw text overrides that text', () => {
  const config = { module: 'rows.mjs', input: { id: 7 }, [WRITTEN_INPUT]: '{"id":12345678901234567890}' };

  const read = readFunctionOptions(config);

  assert.equal(read.type === 'options' && read.options.input, '{"id":7}');
});

test('numbers in environment variables keep their exact digits', async () => {
  const { call, backend } = setup();
  const config = '{"command": "date", "env": {"VERSION": 1.10, "GUILD": 123456789012345678, "PORT": 80}}';

  await call('POST', '/v1/jobs', `{"name":"a","schedule":"@daily","executor":"shell","executor_config":${config}}`);

  const { env } = backend.stored.get('a')?.job.executorConfig ?? {};
  assert.equal(env, 'VERSION=1.10,GUILD=123456789012345678,PORT=80');
});

test('a number in a string option keeps its exact digits', async () => {
  const { call, backend } = setup();
  const config = '{"method": "POST", "url": "http://127.0.0.1/", "expectCode": 200, "body": 12345678901234567890}';

  await call('POST', '/v1/jobs', `{"name":"a","schedule":"@daily","executor":"http","executor_config":${config}}`);

  const { body, expectCode } = backend.stored.get('a')?.job.executorConfig ?? {};
  assert.deepEqual([body, expectCode], ['12345678901234567890', '200']);
});

test('an integer written with a decimal point or exponent is read as an integer', async () => {
  const { call, backend } = setup();
  const config = '{"method": "GET", "url": "http://127.0.0.1/", "expectCode": 200.0, "timeout": 3e1}';

  const put = await call(
    'POST',
    '/v1/jobs',
    `{"name":"a","schedule":"@daily","executor":"http","executor_config":${config}}`,
  );

  const { expectCode, timeout } = backend.stored.get('a')?.job.executorConfig ?? {};
  assert.deepEqual([put.status, expectCode, timeout], [201, '200', '30']);
});
