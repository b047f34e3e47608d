import assert from 'node:assert/strict';
import type { ExecutorConfig } from '../../../src/jobs/options/option-reader.ts';
import { inputText, WRITTEN_INPUT } from '../../../src/jobs/values/raw-input.ts';
import { jobOfRun } from '../../../src/scheduler/state/core/apply-context.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { type OverridesFixture, overrides, variablesOf } from '../run-overrides.ts';

const JOBS = {
  worker: { executor: 'worker' },
  function: { executor: 'function', executor_config: { module: 'mail.mjs' } },
  shell: { command: 'cat' },
  http: { executor: 'http', executor_config: { url: 'http://127.0.0.1/', method: 'POST' } },
  nats: { executor: 'nats', executor_config: { url: 'nats://127.0.0.1', subject: 'mail', message: 'own' } },
  gcppubsub: { executor: 'gcppubsub', executor_config: { project: 'p', topic: 'mail', data: 'b3du' } },
};
type Executor = keyof typeof JOBS;
const EXECUTORS = Object.keys(JOBS) as Executor[];

async function put(api: OverridesFixture, fields: object): Promise<void> {
  const reply = await api.put(fields);
  assert.ok(reply.status < 300, reply.text);
}

function executorOf({ machine }: OverridesFixture, reply: Reply): string | undefined {
  return jobOfRun(machine.state, String(at(reply.json, 'run.id')))?.executor;
}

/** The options as the executor uses them. */
function effectiveOptions({ [WRITTEN_INPUT]: rawInput, ...config }: ExecutorConfig): ExecutorConfig {
  return 'input' in config ? { ...config, input: inputText(config['input'] ?? null, rawInput) } : config;
}

test("after a job's executor changes, a pending run gets the same executor options as a new run with the same payload", {
  slow: true,
}, async () => {
  const payloads = [
    '"plain"',
    '"123"',
    '"\\"quoted\\""',
    '"{\\"a\\": 1}"',
    '7',
    '{"id":12345678901234567890}',
    '["é"]',
  ];
  for (const from of EXECUTORS) {
    for (const to of EXECUTORS.filter((executor) => executor !== from)) {
      const api = overrides();
      const enqueue = async (): Promise<Reply[]> => {
        const bodies = payloads.map((payload) => `{"delay":"1m","payload":${payload}}`);
        return Promise.all(bodies.map((body) => api.ask('runner', 'POST', '/v1/jobs/job/run', body)));
      };
      await put(api, JOBS[from]);
      const before = await enqueue();

      await put(api, JOBS[to]);

      const after = await enqueue();
      const received = (reply: Reply) => [executorOf(api, reply), effectiveOptions(api.configOf(reply))];
      assert.deepEqual(before.map(received), after.map(received), `from ${from} to ${to}`);
    }
  }
});

test('literal payload text that looks like a secret reference is not resolved after the executor changes', async () => {
  const cases = [
    ['shell', 'secret:own', 'secret:own'],
    ['shell', { a: 'secret:own' }, '{"a":"secret:own"}'],
    ['worker', { 'secret:own': 1 }, '{"secret:own":1}'],
  ] as const;
  for (const [from, payload, body] of cases) {
    const api = overrides();
    await put(api, JOBS[from]);
    const reply = await api.run('runner', { payload });

    await put(api, JOBS.http);

    assert.equal(api.configOf(reply)['body'], body);
  }
});

test("when the executor changes, a run's inputs are converted between shell environment variables and function input fields", async () => {
  const api = overrides();
  const inputs = { count: 1 };
  await put(api, { ...JOBS.shell, inputs });
  const shellRun = await api.run('runner', { inputs: { count: 2 }, payload: { to: 'ann' } });

  await put(api, { ...JOBS.function, inputs });
  assert.deepEqual(api.configOf(shellRun)['input'], { count: 2, to: 'ann' });
  const functionRun = await api.run('runner', { inputs: { count: 3 } });
  await put(api, { ...JOBS.shell, inputs });

  const config = api.configOf(functionRun);
  assert.deepEqual([variablesOf(config), config['payload']], [{ count: '3' }, undefined]);
});

test('a run keeps its original executor if converting it would lose its command, environment variables or payload', async () => {
  const api = overrides();
  await put(api, JOBS.shell);
  const command = await api.run('admin', { command: 'uptime' });
  const variables = await api.run('admin', { env: { DRY_RUN: '1' } });
  const payload = await api.run('admin', { payload: 'kept' });

  await put(api, JOBS.worker);
  assert.deepEqual([executorOf(api, command), executorOf(api, variables)], ['shell', 'shell']);
  assert.equal(api.configOf(command)['command'], 'uptime');
  await put(api, { executor: 'container', executor_config: { image: 'alpine' } });
  assert.equal(executorOf(api, payload), 'shell');
});

test('updating a run by key keeps the payload that the run had under the previous executor', async () => {
  const api = overrides();
  await put(api, JOBS.worker);
  await api.run('admin', { key: 'k', payload: 'kept' });
  await put(api, JOBS.shell);

  const reply = await api.run('admin', { key: 'k', on_same_key: 'update', env: { A: '1' } });

  assert.equal(api.configOf(reply)['payload'], Buffer.from('kept').toString('base64'));
});
