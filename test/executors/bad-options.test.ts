/** The API rejects an invalid option, and a job stored before that validation existed fails with the same message. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { functionCallOf } from '../../src/executors/functions/function-executor.ts';
import { HttpExecutor } from '../../src/executors/http/http-executor.ts';
import { childWorkOf } from '../../src/executors/shell/shell-executor.ts';
import type { Json } from '../../src/jobs/job.ts';
import { checkOptions } from '../../src/jobs/job-check.ts';
import { INPUT_BYTES_MAX } from '../../src/jobs/options/function-options.ts';
import { run, taskOf, textOf } from './running.ts';

type Config = Readonly<Record<string, Json>>;

const VALID_CONFIGS: Readonly<Record<string, Config>> = {
  shell: { command: 'true' },
  http: { method: 'GET', url: 'http://127.0.0.1:1/' },
  function: { module: 'sample.js' },
};

const INVALID_OPTIONS: readonly (readonly [
  executor: string,
  key: string,
  value: Json,
  message: RegExp,
  allowed: RegExp,
])[] = [
  ['shell', 'command', '', /needs it/, /non-empty string/],
  ['shell', 'command', ' \t', /needs it/, /non-empty string/],
  ['shell', 'command', 7, /not a string/, /a string/],
  ['shell', 'command', `echo 'open`, /left open/, /quotes are closed.*"shell": "true"/],
  ['shell', 'command', 'echo open\\', /left open/, /quotes are closed/],
  ['shell', 'command', `'' x`, /names no program/, /begins with a program/],
  ['shell', 'command', 'a\0b', /NUL/, /without NUL/],
  ['shell', 'shell', 'yes', /cannot be read/, /true or false/],
  ['shell', 'env', '1X=a', /cannot read "1X=a"/, /NAME=value,NAME=value/],
  ['shell', 'env', 'A=1,B', /cannot read "B"/, /NAME=value,NAME=value/],
  ['shell', 'cwd', '/a\0b', /cannot be read/, /a directory/],
  ['shell', 'timeout', '90', /cannot be read/, /a duration such as 90s/],
  ['shell', 'timeout', '-5s', /cannot be read/, /a duration such as 90s/],
  ['shell', 'mem_limit', 'lots', /cannot be read/, /a size, such as 512MB/],
  ['shell', 'memory_limit', 'lots', /cannot be read/, /a size, such as 512MB/],
  ['shell', 'su', ':wheel', /cannot be read/, /user:group/],
  ['shell', 'payload', 'no base64!', /not base64/, /base64/],
  ['shell', 'payload', 'YWJjZ', /not base64/, /base64/],
  ['http', 'method', '', /needs it/, /non-empty string/],
  ['http', 'method', 'G ET', /cannot be read/, /such as GET/],
  ['http', 'url', '', /needs it/, /non-empty string/],
  ['http', 'url', 'ftp://x', /cannot be read/, /begins with http:\/\//],
  ['http', 'url', 'http://', /cannot be read/, /begins with http:\/\//],
  ['http', 'headers', 'no colon', /cannot be read/, /lines of "Name: value"/],
  ['http', 'headers', '{"X":"y"', /cannot be read/, /a JSON list/],
  ['http', 'headers', '["no colon"]', /cannot be read/, /a JSON list/],
  ['http', 'headers', '["X: a\\nb"]', /cannot be read/, /a JSON list/],
  ['http', 'timeout', 'soon', /cannot be read/, /seconds, such as 30/],
  ['http', 'timeout', '-1', /cannot be read/, /seconds, such as 30/],
  ['http', 'timeout', '3000000', /cannot be read/, /at most 24 days/],
  ['http', 'expectCode', '200-299', /cannot be read/, /such as 200,206/],
  ['http', 'expectCode', '200,20', /cannot be read/, /such as 200,206/],
  ['http', 'expectBody', '(', /not a regular expression/, /a regular expression of at most 1000 characters/],
  ['http', 'expectBody', '\\Aok', /JavaScript has no \\A/, /a regular expression/],
  ['http', 'tlsNoVerifyPeer', 'please', /cannot be read/, /true or false/],
  ['function', 'module', '', /needs it/, /non-empty string/],
  ['function', 'timeout', '-5s', /cannot be read/, /a duration such as 90s/],
  ['function', 'mem_limit', 'x', /cannot be read/, /a size, such as 512MB/],
];
for (const [executor, key, value, message, allowed] of INVALID_OPTIONS) {
  const valueLabel = JSON.stringify(value).slice(0, 40);
  test(`${executor} rejects ${key} ${valueLabel} with the same message on save and at run time`, async () => {
    const config = { ...VALID_CONFIGS[executor], [key]: value };

    const { faults } = checkOptions(executor, config);
    const output = await outputOfRun(executor, config);

    const [error] = faults;
    assert.equal(faults.length, 1);
    assert.equal(error?.field, `executor_config.${key}`);
    assert.equal(error.value, value);
    assert.match(error.message, message);
    assert.match(error.allowed, allowed);
    assert.ok(output.startsWith(`${executor}: ${error.field} ${JSON.stringify(error.value).slice(0, 90)}`), output);
    assert.ok(output.endsWith(`: ${error.message}; allowed: ${error.allowed}\n`), output);
  });
}

test("a function's input is limited to 64 KiB on save, and to 1 MiB at run time", async () => {
  const configOf = (bytes: number) => ({ ...VALID_CONFIGS['function'], input: 'x'.repeat(bytes) });

  const { faults } = checkOptions('function', configOf(INPUT_BYTES_MAX));
  const output = await outputOfRun('function', configOf(1_048_576));

  assert.deepEqual(
    faults.map(({ field, message, allowed }) => [field, message, allowed]),
    [['executor_config.input', 'is too large', 'at most 65536 bytes of JSON']],
  );
  assert.match(output, /^function: executor_config.input .*: is too large; allowed: at most 1048576 bytes/);
});

test('all invalid options of a job are reported together', async () => {
  const config = { command: 'true', timeout: 'x', env: '=', payload: '!' };

  const output = await outputOfRun('shell', config);

  assert.deepEqual(
    checkOptions('shell', config).faults.map(({ field }) => field),
    ['executor_config.env', 'executor_config.timeout', 'executor_config.payload'],
  );
  assert.equal(output.trimEnd().split('\n').length, 3);
});

test('valid options are accepted on save and at run time', async () => {
  const table: readonly (readonly [string, Config])[] = [
    ['shell', { command: `echo 'a b'`, env: 'A=1,,B=x=y,', payload: 'YWJj\nZGU=', su: 'nobody:', shell: '0' }],
    ['shell', { command: `echo 'open`, shell: 'True', memory_limit: '1.5 GB', cwd: '/', timeout: '1h30m' }],
    ['function', { module: 'sample.js', input: { deep: [1, null] }, mem_limit: '64MB', export: 'hello' }],
  ];
  for (const [executor, config] of table) {
    assert.deepEqual(checkOptions(executor, config), { faults: [], warnings: [] });
    assert.equal(await outputOfRun(executor, config), '');
  }
  const http = { timeout: '0.5', expectCode: '200, 206', expectBody: '(?i)ok', headers: '["A: b", ""]', debug: 'no' };
  assert.deepEqual(checkOptions('http', { ...VALID_CONFIGS['http'], ...http }), { faults: [], warnings: [] });
});

test('a misspelt option is reported before the missing option', () => {
  const { faults } = checkOptions('shell', { comand: 'date', colour: 'red' });

  assert.deepEqual(faults, [
    {
      field: 'executor_config.comand',
      value: 'date',
      allowed: 'command',
      message: 'is not an option of the shell executor',
    },
    {
      field: 'executor_config.command',
      value: null,
      allowed: 'a non-empty string',
      message: 'the shell executor needs it',
    },
  ]);
});

/** The error output of a run with this configuration. Valid shell and function jobs are not started. */
async function outputOfRun(executor: string, config: Config): Promise<string> {
  const task = taskOf(config, { executor });
  if (executor === 'http') return outputOfHttp(config);
  const workOrError = executor === 'shell' ? childWorkOf(task, {}) : functionCallOf(task);
  return typeof workOrError === 'string' ? workOrError : '';
}

async function outputOfHttp(config: Config): Promise<string> {
  const http = new HttpExecutor();
  const result = await run(http, taskOf(config, { executor: 'http' }));
  await http.close();
  assert.deepEqual([result.outcome, result.reason], ['failed', 'bad configuration']);
  return textOf(result);
}
