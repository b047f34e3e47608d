/** Idempotent retries of NATS requests after a timeout, as described in docs/nats.md. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { connect, headers, type Msg, TimeoutError } from 'nats';
import { Cluster } from '../helpers/cluster.ts';
import { until } from '../helpers/dev-node.ts';

interface Accepted {
  readonly run: { readonly id: string };
  readonly repeated?: boolean;
}

const cluster = await Cluster.start({ servers: 1 });
const nats = await connect({ servers: `127.0.0.1:${cluster.nats.port}`, token: cluster.nats.token });
const RUN = `carillon.${cluster.name}.api.job.run`;
before(() => until('the API has subscribed', () => nats.request(RUN, '{}').catch(() => undefined)));
after(async () => {
  await nats.close();
  await cluster.close();
});

function request(subject: string, body: object, id: string, timeoutMs = 30_000): Promise<Msg> {
  const options = { timeout: timeoutMs, headers: headers() };
  options.headers.set('Nats-Msg-Id', id);
  return nats.request(subject, JSON.stringify(body), options);
}

/** The job has no worker, so its runs keep waiting. */
async function createJob(name: string, fields: object = {}): Promise<void> {
  await cluster.call('POST', '/v1/jobs', {
    body: { name, schedule: '@manually', executor: 'worker', ...fields },
    status: 201,
  });
}

async function runsOf(job: string): Promise<readonly string[]> {
  const { items } = await cluster.call('GET', `/v1/jobs/${job}/runs`);
  return items.map(({ id }) => String(id));
}

test('a request that is repeated with its Nats-Msg-Id after a timeout returns the run that it had created', async () => {
  await createJob('invoice');
  await assert.rejects(request(RUN, { name: 'invoice', payload: 17 }, 'order-17', 200), TimeoutError);
  const id = await until('the run is stored', async () => (await runsOf('invoice'))[0]);

  const reply = await request(RUN, { name: 'invoice', payload: 17, wait: false }, 'order-17');

  const { run, repeated } = reply.json<Accepted>();
  assert.deepEqual([run.id, repeated], [id, true]);
  assert.deepEqual(await runsOf('invoice'), [id]);
});

test('a Nats-Msg-Id is refused for another payload, and another ID creates another run', async () => {
  await createJob('refund');
  const refund = (payload: number, id: string) => request(RUN, { name: 'refund', payload, wait: false }, id);
  await refund(17, 'refund-17');

  const [reused, other] = [await refund(18, 'refund-17'), await refund(17, 'refund-18')];

  assert.equal(reused.headers?.get('Nats-Service-Error-Code'), '422');
  assert.equal(reused.json<{ readonly code: string }>().code, 'request-id-reused');
  assert.equal(other.json<Accepted>().repeated, undefined);
  assert.equal((await runsOf('refund')).length, 2);
});

test("a request on a job's own subject that is repeated with its Nats-Msg-Id returns the same run", async () => {
  await createJob('ship', { nats_subjects: ['orders.paid'] });
  const send = () => request('orders.paid', { order: 17 }, 'paid-17');
  const first = await until('the server has subscribed', () => send().catch(() => undefined));

  const { run, repeated } = (await send()).json<Accepted>();

  assert.deepEqual([run.id, repeated], [first.json<Accepted>().run.id, true]);
  assert.deepEqual(await runsOf('ship'), [run.id]);
});
