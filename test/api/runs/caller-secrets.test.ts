/** A caller's payload and inputs stay plain text, and its variables refer only to secrets that it may use. */
import assert from 'node:assert/strict';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { overrides, variablesOf } from '../run-overrides.ts';

const ESCAPED_REFERENCE = '["\\u0073ecret:other"]';
const inlineReference = (name: string): string => `\${secret:${name}}`;
const NOTE_INPUT = { inputs: { note: 'none' } };
const SHELL = { ...NOTE_INPUT, command: 'true', env: { PW: 'secret:own' } };
const FUNCTION = {
  ...NOTE_INPUT,
  executor: 'function',
  executor_config: { module: 'a.mjs', input: { pw: 'secret:own' } },
};

for (const token of ['runner', 'scoped-runner', 'scoped-operator'] as const) {
  test(`an input with JSON escapes from a ${token} token is not resolved as a secret, although the job's own secret is`, async () => {
    const [shellApi, functionApi] = [overrides(), overrides()];
    await shellApi.put(SHELL);
    await functionApi.put(FUNCTION);

    const variables = variablesOf(
      shellApi.configOf(await shellApi.run(token, { inputs: { note: ESCAPED_REFERENCE } })),
    );
    const { input } = functionApi.configOf(await functionApi.run(token, { inputs: { note: ESCAPED_REFERENCE } }));

    assert.deepEqual(variables, { note: ESCAPED_REFERENCE, PW: 'value-of-own' });
    assert.deepEqual(input, { note: ESCAPED_REFERENCE, pw: 'value-of-own' });
  });
}

test("a runner token's input is not resolved as a secret when an operator later adds a secret to the run", async () => {
  const api = overrides();
  await api.put({ ...NOTE_INPUT, command: 'true' });
  await api.run('runner', { key: 'k', inputs: { note: ESCAPED_REFERENCE } });

  const reply = await api.run('admin', { key: 'k', on_same_key: 'update', env: { PW: 'secret:own' } });

  assert.deepEqual(variablesOf(api.configOf(reply)), { note: ESCAPED_REFERENCE, PW: 'value-of-own' });
});

test("a runner token's input is not resolved as a secret when the job's whole `env` option comes from a secret", async () => {
  const api = overrides();
  await api.put({
    ...NOTE_INPUT,
    executor: 'shell',
    executor_config: { command: 'true', env: inlineReference('own') },
  });

  const reply = await api.run('runner', { inputs: { note: `["\\u0024${inlineReference('other')}"]` } });

  assert.equal(api.configOf(reply)['env'], `note=none,value-of-own,note=["\\u0024${inlineReference('other')}"]`);
});

test('a payload or input cannot refer to a secret, even to one that the job already uses', async () => {
  const api = overrides();
  await api.put(FUNCTION);

  for (const [call, input] of [
    [{ payload: { pw: 'secret:own' } }, { note: 'none', pw: 'secret:own' }],
    [{ inputs: { note: 'secret:own' } }, { note: 'secret:own', pw: 'value-of-own' }],
  ] as const)
    for (const token of ['runner', 'admin'] as const)
      assert.deepEqual(api.configOf(await api.run(token, call))['input'], input);
});

test('a scoped token cannot hide an out-of-scope secret reference in a job for a run to resolve later', async () => {
  const api = overrides();
  const env = '{"A":"\\u0073ecret:other"}';
  const jobs = [
    { ...FUNCTION, inputs: { pw: 'secret:other' } },
    { executor: 'shell', executor_config: { command: 'true', env }, inputs: { note: '' } },
  ];

  for (const job of jobs) assert.equal((await api.put(job, 'scoped-operator')).status, 403, JSON.stringify(job));
});

test('a scoped token can pass valid inputs, but no other variables, to a job with `su` and out-of-scope secrets', async () => {
  const api = overrides();
  const executorConfig = { command: 'true', su: 'postgres' };
  const inputs = { city: 'Rome|Paris', pw: 'secret:other' };
  await api.put({ executor: 'shell', executor_config: executorConfig, env: { A: 'secret:other' }, inputs });

  const replies = [
    await api.run('scoped-runner', { inputs: { city: 'Paris' }, payload: 'x' }),
    await api.run('scoped-operator', { inputs: { city: 'Paris' } }),
    await api.run('scoped-operator', { inputs: { pw: 'secret:other' } }),
    await api.run('scoped-operator', { env: { city: 'Oslo' } }),
    await api.run('scoped-operator', { env: { BASH_ENV: 'evil.sh' } }),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [202, 202, 202, 403, 403],
  );
});

const word = fc.constantFrom('secret:other', inlineReference('other'), '$', 'secret:', ',', '=', ' ', '"', 'a');
/** Secret references, fragments and near misses, in up to two layers of JSON with arbitrary escapes. */
const encodedReference = fc
  .tuple(fc.array(word, { minLength: 1, maxLength: 3 }), fc.array(fc.subarray(['s', '$', ':', '{']), { maxLength: 2 }))
  .map(([parts, layers]) =>
    layers.reduce((text, chars) => {
      const escapeChar = (char: string) => (chars.includes(char) ? `\\u00${char.charCodeAt(0).toString(16)}` : char);
      return `[${JSON.stringify(text).replace(/./g, escapeChar)}]`;
    }, parts.join('')),
  );

test("a runner token's payload or input is never resolved as a secret, however it is encoded", {
  slow: true,
}, async () => {
  const http = {
    executor: 'http',
    executor_config: { method: 'POST', url: `http://a:${inlineReference('own')}@127.0.0.1/` },
  };
  const wholeEnvJob = {
    ...NOTE_INPUT,
    executor: 'shell',
    executor_config: { command: 'true', env: inlineReference('own') },
  };
  const api = overrides();

  await fc.assert(
    fc.property(
      fc.constantFrom<object>(SHELL, FUNCTION, http, wholeEnvJob),
      encodedReference,
      encodedReference,
      async (job, a, b) => {
        await api.put(job);
        const reply = await api.run('runner', { payload: { a }, ...(job === http ? {} : { inputs: { note: b } }) });

        assert.doesNotMatch(JSON.stringify(api.configOf(reply)), /value-of-other/);
      },
    ),
    { numRuns: 300 },
  );
});

test('a webhook body is never resolved as a secret, however it is decoded', async () => {
  const api = overrides();
  await api.put({ ...FUNCTION, webhook_secret: 'a-long-secret', gather: '1m' });
  const nested = JSON.stringify([ESCAPED_REFERENCE]);
  const cases = [
    // Each of two decoders drops one byte order mark.
    ['\uFEFF\uFEFF["secret:other"]', ['secret:other']],
    [ESCAPED_REFERENCE, ['secret:other']],
    [nested, [ESCAPED_REFERENCE]],
    [`a ${inlineReference('other')}`, `a ${inlineReference('other')}`],
    ['{"secret:other": "$secret:other"}', { note: 'none', 'secret:other': '$secret:other' }],
  ] as const;

  for (const [body, input] of cases) {
    const reply = await api.ask('runner', 'POST', '/v1/hooks/job?key=a-long-secret', body);

    assert.deepEqual(api.configOf(reply)['input'], input, body);
  }
});
