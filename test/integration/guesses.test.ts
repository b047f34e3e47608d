/** What an application's author tries before reading the manual, on a real node. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';

let node: DevNode;

before(async () => {
  node = await startDevNode();
  await node.call('PUT', '/v1/queues/mail');
});

const RUNS = ['POST', '/v1/jobs/mail/runs'] as const;
const QUEUE = ['PUT', '/v1/queues/mail'] as const;
const SCHEDULES = ['PUT', '/v1/queues/mail/schedules'] as const;

for (const [[method, path], body, expected] of [
  [RUNS, '{"payload": 1}', /unknown field: payload; allowed: runs, then/],
  [RUNS, '{}', /runs: is required; allowed: a list/],
  [RUNS, '{"runs": {}}', /runs: is not a list/],
  [RUNS, '{"runs": []}', /runs: has 0 items/],
  [RUNS, '{"runs": [{}], "then": {}}', /then: has no job/],
  [RUNS, '{"runs": [{"countdown": 5}]}', /countdown: is not a field of a run; allowed: delay"/],
  [['POST', '/v1/jobs/mail/run?wait=false'], '{"eta": 5}', /eta \(did you mean at\?\)/],
  [QUEUE, '{"retries": 3, "backoff": 5}', /backoff \(use retry, with delay, factor and max_delay\)"/],
  [QUEUE, '{"attempts": 3}', /attempts \(use retries, which excludes the first attempt\)"/],
  [QUEUE, '{"backoff": 5, "toString": 1}', /toString; fields of a job: name, /],
  [SCHEDULES, '{}', /schedules: is required/],
  [SCHEDULES, '{"schedules": [{"key": "a", "cron": "@daily"}]}', /cron: .*; allowed: schedule"/],
] as const)
  test(`${method} ${path} says how to correct ${body}`, async () => {
    const { headers, text } = await node.call(method, path, { body });

    assert.match(`${headers['carillon-warning']} ${text}`, expected);
  });

test("a worker prints its handler's exception, unless logErrors is false", async (context) => {
  const printed = context.mock.method(console, 'error', () => {});
  const carillon = await connect(node.url);
  context.after(() => carillon.close());

  for (const [name, options] of Object.entries({ loud: {}, quiet: { logErrors: false } })) {
    const queue = await carillon.queue(name, { retries: 0 });
    queue.work(() => Promise.reject(new Error('no such customer')), options);
    await assert.rejects(queue.run(1), /no such customer/);
  }

  const text = printed.mock.calls.flatMap((call) => call.arguments).join('\n');
  assert.match(text, /^carillon: attempt 1 of run \S+ of loud failed: Error: no such customer\n +at /m);
  assert.doesNotMatch(text, /of quiet failed/);
});
