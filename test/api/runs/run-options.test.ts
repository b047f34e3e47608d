/** Per-run timeout, retries and headers, from the HTTP routes to the assignment sent to a node. */
import assert from 'node:assert/strict';
import { redactSecrets } from '../../../src/api/access/redact.ts';
import { OPERATIONS } from '../../../src/api/operation-table.ts';
import { attemptOrder } from '../../../src/dispatcher/orders.ts';
import { EXECUTORS } from '../../../src/jobs/executor-kinds/executor-kinds.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { overrides } from '../run-overrides.ts';
import { WorkerCluster } from '../workers/worker-cluster.ts';

test('no field of a run request has the name of a query field, since NATS carries both in one object', () => {
  const { fields, query } = OPERATIONS.run;

  assert.deepEqual(
    Object.keys(fields).filter((name) => name in query),
    [],
  );
});

test('every executor supports the option that carries a per-run timeout', () => {
  for (const [name, { options }] of Object.entries(EXECUTORS)) assert.ok('timeout' in options, name);
});

for (const [executor, config] of Object.entries({
  worker: {},
  shell: { command: 'cat' },
  function: { module: 'a.mjs' },
  http: { method: 'POST', url: 'http://127.0.0.1/' },
  nats: { url: 'nats://127.0.0.1', subject: 'mail' },
})) {
  test(`a per-run timeout overrides both the shorter job timeout and the shorter executor timeout of a ${executor} job`, async () => {
    const api = overrides();
    await api.put({ executor, executor_config: { ...config, timeout: '5s' }, timeout: '7s' });

    const reply = await api.run('admin', { attempt_timeout: '9s', payload: 'a' });

    assert.equal(api.configOf(reply)['timeout'], '9000ms');
  });
}

test("a run's own `retries`, not the job's, determines whether its attempt must stop when the lease expires", async () => {
  for (const [jobRetries, runRetries, expected] of [
    [0, 1, true],
    [1, 0, undefined],
  ] as const) {
    const api = overrides();
    await api.put({ command: 'true', retries: jobRetries, on_lost: 'retry' });

    const reply = await api.run('runner', { retries: runRetries });

    api.configOf(reply);
    const assignment = attemptOrder(api.machine.state, attemptIdOf(String(at(reply.json, 'run.id')), 0, 1));
    assert.deepEqual([assignment?.isTriedAgain, assignment?.isRetried], [expected, expected]);
  }
});

test("only a caller who may edit the job can give a run a longer timeout than the job's, including in a bulk enqueue", {
  slow: true,
}, async () => {
  for (const [token, job, isAllowed] of [
    ['runner', {}, true],
    ['runner', { timeout: '1m' }, true],
    ['runner', { timeout: '59s' }, false],
    ['scoped-runner', { executor_config: { timeout: '59s' } }, false],
    ['scoped-operator', { timeout: '59s' }, true],
    ['scoped-operator', { timeout: '59s', limits: { database: 1 } }, false],
  ] as const) {
    const api = overrides();
    api.machine.submit({ type: 'set-limit', name: 'database', units: 1 });
    await api.put({ executor: 'worker', ...job });

    const single = await api.run(token, { attempt_timeout: '1m' });
    const list = await api.ask(token, 'POST', '/v1/jobs/job/runs', { runs: [{ attempt_timeout: '1m' }] });

    assert.deepEqual(
      [single.status, at(list.json, 'runs.0.problem.code')],
      isAllowed ? [202, undefined] : [403, 'forbidden'],
      single.text,
    );
  }
});

test('a longer backoff needs the right to edit the job only if other runs wait for it', { slow: true }, async () => {
  for (const [token, job, retry, status] of [
    ['runner', {}, { delay: '1h' }, 202],
    ['runner', { concurrency: 'forbid' }, { on: ['lost'], delay: '30s' }, 202],
    ['runner', { concurrency: 'forbid' }, { delay: '31s' }, 403],
    ['runner', { limits: { database: 1 } }, { max_delay: '1h' }, 403],
    ['runner', { limits: { database: 1 }, release_limits: 'after-attempt' }, { max_delay: '1h' }, 202],
    ['scoped-operator', { concurrency: 'forbid' }, { delay: '1h' }, 202],
  ] as const) {
    const api = overrides();
    api.machine.submit({ type: 'set-limit', name: 'database', units: 1 });
    await api.put({ executor: 'worker', ...job });

    const reply = await api.run(token, { retry });

    assert.equal(reply.status, status, reply.text);
  }
});

test('out-of-range run options are rejected', async () => {
  const api = overrides();
  await api.put({ command: 'true' });
  const entries = (length: number) => Object.fromEntries(Array.from({ length }, (_, index) => [`h${index}`, '']));
  const longestValue = 'é'.repeat(2_044);

  for (const fields of [
    { headers: entries(32) },
    { headers: { a: longestValue } },
    { headers: null },
    { retries: 1_000 },
    { retry: {} },
    { retry: { jitter: '0.5', on: 'Failed, timed_out', node: null } },
  ])
    assert.equal((await api.run('runner', fields)).status, 202);
  for (const [field, values] of Object.entries({
    headers: [entries(33), { ab: longestValue }, { a: 1 }, { 'a b': '' }, { '': '' }, ['a'], 'a'],
    attempt_timeout: ['0s', '-1s', '1us', 5, '4000d'],
    retries: [-1, 1.5, 1_001],
    retry: [3, false, [], { jitter: 2 }, { on: [] }, { backoff: 1 }, { delay: '2d' }, { delay: '2m', max_delay: '1m' }],
  })) {
    for (const value of values) {
      const { status, text } = await api.run('runner', { [field]: value });
      assert.deepEqual([status, text.includes(field)], [400, true], text);
    }
  }
});

test('a viewer does not see a credential in a header', () => {
  const headers = { tenant: 'acme', authorization: 'Bearer hunter2hunter2' };

  const { body } = redactSecrets({ role: 'viewer' }, { status: 200, headers: {}, body: { headers } });

  assert.equal(at(body, 'headers.tenant'), 'acme');
  assert.doesNotMatch(JSON.stringify(body), /hunter2/);
});

for (const [owner, job, run] of [
  ['job', { timeout: '40s' }, {}],
  ['run', { executor_config: { timeout: '1s' } }, { attempt_timeout: '40s' }],
] as const) {
  test(`a worker's attempt keeps the timeout of its ${owner} after a server restart`, { slow: true }, async () => {
    const workers = await WorkerCluster.start(job);
    const { cluster } = workers;
    // The server issues `place`, and a worker sends it back with each poll.
    let place: unknown = null;
    const poll = async (runs: readonly object[]) => {
      const response = await workers.call('POST', '/v1/work', {
        worker: 'a'.repeat(32),
        jobs: ['mail'],
        slots: 1,
        place,
        runs,
      });
      place = at(response, 'place');
      return response;
    };
    await workers.call('POST', '/v1/jobs/mail/run?wait=false', run);
    const execution = at(await poll([]), 'start.0.execution');
    const startedMs = cluster.nowMs;

    cluster.crash(cluster.server);
    await cluster.start();
    while (at(await poll([{ execution }]), 'stop.0') === undefined && cluster.nowMs < startedMs + 60_000)
      await workers.runFor(50);

    assert.equal(Math.round((cluster.nowMs - startedMs) / 10_000), 4);
  });
}
