/** NATS messages that share an `Idempotency-Key`, because a service has forwarded it from one request. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { headers as createHeaders } from 'nats';
import { type EventOutcome, startByEvents } from '../../../src/api/runs/start-by-event.ts';
import { jobMessageOf } from '../../../src/api/transports/nats-message.ts';
import type { CodedError } from '../../../src/base/errors.ts';
import { VirtualCluster } from '../virtual-cluster.ts';
import { noise } from '../webhook-job.ts';

const REUSED = 'request-id-reused';
/** Subject and body, and the outcome. */
const CHECKOUT = [
  ['created a', 'run 0'],
  ['paid b', 'run 1'],
  ['shipped c', 'run 2'],
  ['created a', 'repeats 0'],
  ['paid b', 'repeats 1'],
  ['copied a', 'repeats 0'],
  ['created b', 'repeats 1'],
  ['shipped b', 'repeats 1'],
  ['created d', REUSED],
  ['paid d', REUSED],
  ['returned d', 'run 3'],
] as const;

for (const [route, options] of Object.entries({
  'one by one': {},
  'in a batch': { batchSize: 100 },
  'with large bodies': { padding: noise(70_000) },
})) {
  test(`with one Idempotency-Key, only another subject with another body starts another run: ${route}`, async () => {
    const { publish } = await startQueue();

    const outcomes = await publish(
      CHECKOUT.map(([message]) => message),
      options,
    );

    assert.deepEqual(
      outcomes,
      CHECKOUT.map(([, outcome]) => outcome),
    );
  });
}

test('a Nats-Msg-Id starts one run on all subjects, also together with an Idempotency-Key', async () => {
  const { publish } = await startQueue();

  const outcomes = await publish(['created a', 'paid b', 'paid a'], { names: ['Nats-Msg-Id', 'Idempotency-Key'] });

  assert.deepEqual(outcomes, ['run 0', REUSED, 'repeats 0']);
  assert.deepEqual(await publish(['created a']), ['repeats 0']);
});

test("a later event stays a duplicate while its run waits, after the first event's key has expired", async () => {
  const { cluster, publish, runs } = await startQueue();
  await publish(['created a', 'paid b']);
  await cluster.send([{ method: 'POST', url: `/v1/runs/${runs[0]}/stop` }]);

  cluster.jump(3_600_000);

  assert.deepEqual(await publish(['paid b', 'paid c', 'created a']), ['repeats 1', REUSED, 'run 2']);
});

for (const [name, batchSize] of [
  ['Nats-Msg-Id', 1],
  ['Nats-Msg-Id', 2],
  ['Idempotency-Key', 1],
] as const)
  test(`the ${name} of a message that joined a gathering run holds while that run waits, in batches of ${batchSize}`, async () => {
    const { cluster, publish } = await startQueue({ gather: '1h' });
    const options = { names: [name], batchSize };
    await publish(['created a'], { names: [] });
    await publish(['paid b', 'paid b'], options);

    cluster.jump(1_200_000);
    await publish(['shipped c'], { names: [] });

    assert.deepEqual(await publish(['paid b'], options), ['repeats 0']);
  });

test('a single message is audited with its subject and run, and its duplicate is not', async () => {
  const { cluster, publish, runs } = await startQueue();

  await publish(['created a', 'created a']);

  const [reply] = await cluster.send([{ method: 'GET', url: '/v1/audit?consistent=true' }]);
  const items: Record<string, string>[] = JSON.parse(String(reply?.text)).items;
  const hooks = items.filter(({ operation }) => operation === 'hook');
  assert.deepEqual(
    hooks.map(({ run }) => run),
    runs,
  );
  assert.match(String(hooks[0]?.['by']), /created/);
});

async function startQueue(fields: object = {}) {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  await cluster.send([{ method: 'PUT', url: '/v1/queues/orders', body: { nats_subjects: ['orders.*'], ...fields } }]);
  const { context } = cluster;
  const { job } = (await cluster.settled(context.backend.jobs.get('orders')))?.job ?? assert.fail();
  const runs: string[] = [];
  const describe = (outcome: EventOutcome): string => {
    if (outcome.type === 'failed') return (outcome.error as CodedError).code;
    assert.ok(outcome.type === 'run');
    if (outcome.isRepeated !== true) runs.push(outcome.run.id);
    return `${outcome.isRepeated ? 'repeats' : 'run'} ${runs.indexOf(outcome.run.id)}`;
  };
  const publish = async (texts: string[], { batchSize = 1, padding = '', names = ['Idempotency-Key'] } = {}) => {
    const headers = createHeaders();
    for (const name of names) headers.set(name, 'checkout-17');
    const messages = texts.map((text) => {
      const [subject, body] = text.split(' ');
      return jobMessageOf(context, { subject: `orders.${subject}`, data: Buffer.from(`"${body}${padding}"`), headers });
    });
    const outcomes: EventOutcome[] = [];
    while (messages.length > 0)
      outcomes.push(...(await cluster.settled(startByEvents(context, job, messages.splice(0, batchSize)))));
    return outcomes.map(describe);
  };
  return { cluster, publish, runs };
}
