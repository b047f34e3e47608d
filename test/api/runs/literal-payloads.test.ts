/** Literal payloads and inputs, from the HTTP routes through the state machine to the options that an executor gets. */
import assert from 'node:assert/strict';
import { compactJson } from '../../../src/base/json/json-parts.ts';
import { attemptOrder } from '../../../src/dispatcher/orders.ts';
import { payloadOptionOf } from '../../../src/jobs/executor-kinds/executor-kinds.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import type { ExecutorConfig } from '../../../src/jobs/options/option-reader.ts';
import { inputText, WRITTEN_INPUT } from '../../../src/jobs/values/raw-input.ts';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { overrides, type TokenName, variablesOf } from '../run-overrides.ts';

const IN_SCOPE_REFERENCE = `\${secret:own}`;
const FOREIGN_REFERENCE = `\${secret:other}`;
const RUN_URL = '/v1/jobs/job/run';
const NOTE_INPUT = { inputs: { note: 'none' } };
const FUNCTION = {
  ...NOTE_INPUT,
  executor: 'function',
  executor_config: { module: 'a.mjs', input: { pw: 'secret:own' } },
};
const SHELL = { ...NOTE_INPUT, command: 'cat', env: { PW: 'secret:own' } };
const HTTP = { executor: 'http', executor_config: { method: 'POST', url: 'http://127.0.0.1/' } };

/** Most of these configurations refer to a secret, so that the node scans them for references. */
const CONFIGS = {
  worker: {},
  function: { module: 'a.mjs', export: IN_SCOPE_REFERENCE },
  shell: { command: 'cat', env: `PW=${IN_SCOPE_REFERENCE}` },
  http: { method: 'POST', url: `http://a:${IN_SCOPE_REFERENCE}@127.0.0.1/` },
  nats: { url: 'nats://127.0.0.1', subject: 'mail' },
  kafka: { brokerAddress: '127.0.0.1:9092', topic: IN_SCOPE_REFERENCE },
  rabbitmq: { url: 'amqp://127.0.0.1', 'queue.name': IN_SCOPE_REFERENCE, 'message.body': 'own' },
  gcppubsub: { project: 'p', topic: IN_SCOPE_REFERENCE, data: 'b3du' },
  grpc: { url: '127.0.0.1:9000/shop.Mail/Send' },
};

async function serverWith(job: object) {
  const api = overrides();
  const put = await api.put(job);
  assert.ok(put.status < 300, put.text);
  return api;
}

function receivedPayload(executor: string, executorConfig: ExecutorConfig, isText = false): string {
  const { option = '', isJson, isBase64 } = payloadOptionOf(executor) ?? {};
  const value = executorConfig[option] ?? null;
  if (isJson === true) return compactJson(inputText(value, executorConfig[WRITTEN_INPUT]));
  const decoded = Buffer.from(String(value), isBase64 === true ? 'base64' : 'utf8').toString();
  return isText ? JSON.stringify(decoded) : decoded;
}

const token = fc.constantFrom<TokenName>('admin', 'runner', 'scoped-runner', 'scoped-operator');
const word = fc.constantFrom(
  'secret:other',
  'secret:santa',
  FOREIGN_REFERENCE,
  '$',
  'secret:',
  ',',
  ' ',
  '"',
  '\\',
  'é😀',
);
/** References and their parts, in up to two layers of JSON with arbitrary escapes. */
const text = fc
  .tuple(fc.array(word, { minLength: 1, maxLength: 4 }), fc.array(fc.subarray(['s', '$', 'é', '{']), { maxLength: 2 }))
  .map(([parts, layers]) =>
    layers.reduce((inner, chars) => {
      const escapeChar = (char: string) => (chars.includes(char) ? `\\u00${char.charCodeAt(0).toString(16)}` : char);
      return `[ ${JSON.stringify(inner).replace(/./g, escapeChar)}]`;
    }, parts.join('')),
  );

/** Builds an object with the text as a key and as a value, plus parts that parsing would change. */
function objectWith(value: string): string {
  const quoted = JSON.stringify(value);
  return `{${quoted}:[${quoted}],"1":12345678901234567890,"__proto__":{"a":${quoted}}}`;
}

for (const [executor, config] of Object.entries(CONFIGS)) {
  test(`the ${executor} executor gets any payload unchanged, from every role`, { slow: true }, async () => {
    const api = await serverWith({ executor, executor_config: config });
    const asText = executor === 'grpc' ? fc.constant(false) : fc.boolean();

    await fc.assert(
      fc.property(token, text, asText, async (caller, value, isText) => {
        const json = isText ? JSON.stringify(value) : objectWith(value);

        const reply = await api.ask(caller, 'POST', RUN_URL, `{"delay":"1m","payload":${json}}`);

        assert.equal(receivedPayload(executor, api.configOf(reply), isText), json);
      }),
      { numRuns: 40 },
    );
  });
}

test("a run's inputs stay literal when it is updated by key, while the job's own secret references are resolved", {
  slow: true,
}, async () => {
  const [shellApi, functionApi] = [await serverWith(SHELL), await serverWith(FUNCTION)];
  let count = 0;

  await fc.assert(
    fc.property(token, text, async (caller, note) => {
      const key = `k${++count}`;
      const json = objectWith(note);
      const update = `{"key":"${key}","on_same_key":"update","delay":"1m","payload":${json}}`;
      for (const api of [shellApi, functionApi]) await api.run(caller, { key, inputs: { note } });

      const shellConfig = shellApi.configOf(await shellApi.ask(caller, 'POST', RUN_URL, update));
      const merged = functionApi.configOf(await functionApi.ask(caller, 'POST', RUN_URL, update));
      const inputsOnly = functionApi.configOf(await functionApi.run(caller, { inputs: { note } }));

      assert.deepEqual(variablesOf(shellConfig), { note, PW: 'value-of-own' });
      assert.equal(receivedPayload('function', merged), `{"note":${JSON.stringify(note)},${json.slice(1)}`);
      assert.deepEqual(inputsOnly['input'], { note, pw: 'value-of-own' });
    }),
    { numRuns: 40 },
  );
});

test("secret references in an operator's environment variables still work within the token's scope", async () => {
  const api = await serverWith(SHELL);

  const inScope = await api.run('scoped-operator', {
    env: { A: IN_SCOPE_REFERENCE },
    inputs: { note: IN_SCOPE_REFERENCE },
  });
  const outOfScope = await api.run('scoped-operator', { env: { A: FOREIGN_REFERENCE } });
  const byRunner = await api.run('runner', { env: { A: IN_SCOPE_REFERENCE } });

  assert.deepEqual(variablesOf(api.configOf(inScope)), {
    A: 'value-of-own',
    PW: 'value-of-own',
    note: IN_SCOPE_REFERENCE,
  });
  assert.deepEqual([outOfScope.status, byRunner.status], [403, 403]);
});

test('a payload stays literal when the executor changes', async () => {
  const api = await serverWith({ executor: 'worker' });
  const reply = await api.ask('admin', 'POST', RUN_URL, `{"delay":"1m","payload":${objectWith(FOREIGN_REFERENCE)}}`);

  await api.put(HTTP);

  assert.equal(api.configOf(reply)['body'], objectWith(FOREIGN_REFERENCE));
});

test('internal escaping of a literal payload does not count towards the size limit, and is not sent to the node if the job has no secrets', async () => {
  const api = await serverWith({ executor: 'worker' });
  const payload = FOREIGN_REFERENCE.padStart(65_534, '$');

  const reply = await api.run('runner', { payload });

  assert.ok(api.configOf(reply)['input'] === payload);
  const assignment = attemptOrder(api.machine.state, attemptIdOf(String(at(reply.json, 'run.id')), 0, 1));
  assert.ok(assignment?.config['input'] === payload && assignment.secrets === undefined);
});

test('a __proto__ key is rejected outside a payload', async () => {
  const api = await serverWith(SHELL);

  const reply = await api.ask('admin', 'POST', RUN_URL, '{"tags":{"__proto__":"a"}}');

  assert.equal(at(reply.json, 'errors.0.field'), 'tags.__proto__');
});

test("webhook data stays literal, while the job's own secret references are resolved", async () => {
  const hook = { webhook_secret: 'a-long-secret', webhook_inputs: ['note'], gather: '1m' };
  const api = await serverWith({ ...FUNCTION, ...hook });
  const deliver = async (query: string, body?: string) =>
    api.configOf(await api.ask('runner', 'POST', `/v1/hooks/job?key=a-long-secret${query}`, body));

  const withBody = await deliver('', objectWith(FOREIGN_REFERENCE));
  const withInput = await deliver('&note=secret:other');

  assert.equal(receivedPayload('function', withBody), `{"note":"none",${objectWith(FOREIGN_REFERENCE).slice(1)}`);
  assert.deepEqual(withInput['input'], { note: 'secret:other', pw: 'value-of-own' });
});

test('a run that an earlier release accepted with a secret reference keeps it, also after the executor changes', async () => {
  const api = await serverWith({ executor: 'worker' });
  const payload = `hi ${IN_SCOPE_REFERENCE}, $${FOREIGN_REFERENCE}`;
  const change = { payload: JSON.stringify(payload), acceptedFor: 'worker', hasReferences: true } as const;
  const { submit } = api.backend;
  api.backend.submit = ({ intent, ...submission }) =>
    submit({ ...submission, intent: intent.type === 'run-job' ? { ...intent, change } : intent });
  const [first, second] = [await api.run('admin', {}), await api.run('admin', {})];

  const { input } = api.configOf(first);
  await api.put(HTTP);
  const { body } = api.configOf(second);

  assert.deepEqual([input, body], new Array(2).fill(`hi value-of-own, ${FOREIGN_REFERENCE}`));
});
