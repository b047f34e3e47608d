/** Uploads that create no run, and the evictions of those that do below feature level 17. */
import assert from 'node:assert/strict';
import { MessageBuffer } from '../../../src/api/transports/nats-buffer.ts';
import { PAYLOAD_QUOTA } from '../../../src/scheduler/state/model/payload-rows.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { HeldAttempts } from '../held-attempts.ts';
import { at } from '../http-transport.ts';
import { rewordRefusals } from '../reworded-refusals.ts';
import { noise, webhookFixture } from '../webhook-job.ts';

const RUN_URL = '/v1/jobs/deploy/run';
const BULK_URL = '/v1/jobs/deploy/runs';
const IDEMPOTENT = { 'idempotency-key': 'once' };
const LARGE = { payload: noise(300_000), delay: '1m' };
const KEYED = { ...LARGE, key: 'k' };

/** A failed run and a delayed run have payloads. An entry without rows stands for the rest of a full quota. */
async function fullQuota(limit: 'bytes' | 'count') {
  const fixture = webhookFixture({ maxBacklog: 1 }, 16);
  const { machine, uid, call } = fixture;
  const failed = String(at((await call('POST', RUN_URL, LARGE)).json, 'run.id'));
  fixture.start(failed);
  fixture.end(failed, 'failed');
  await call('POST', RUN_URL, KEYED, IDEMPOTENT);
  const payloads = () => machine.state.get(keys.payloads(uid))?.payloads ?? [];
  const active = payloads()[1] ?? assert.fail();
  const storedBytes = limit === 'bytes' ? 128 * 1024 * 1024 - 2 * active.storedBytes : 0;
  const length = limit === 'bytes' ? 1 : PAYLOAD_QUOTA.count - 2;
  const rest = Array.from({ length }, (_, id) => ({ ...active, id: String(id), parts: 0, storedBytes }));
  machine.state.put(keys.payloads(uid), { type: 'payloads', payloads: [...payloads(), ...rest] });
  return { ...fixture, failed, payloads };
}

for (const limit of ['bytes', 'count'] as const) {
  test(`at the quota's limit on ${limit}, an upload that creates no run evicts nothing and is freed`, {
    slow: true,
  }, async () => {
    const { call, deliver, put, payloads, payloadRows } = await fullQuota(limit);
    const before = [payloads(), payloadRows()];
    const requests = {
      refused: () => call('POST', RUN_URL, LARGE),
      'refused with one part': () => call('POST', RUN_URL, { ...LARGE, payload: noise(70_000) }),
      deduplicated: () => call('POST', RUN_URL, KEYED),
      repeated: () => call('POST', RUN_URL, KEYED, IDEMPOTENT),
      'reused key': () => call('POST', RUN_URL, LARGE, IDEMPOTENT),
      'invalid query': () => call('POST', `${RUN_URL}?timeout=soon`, LARGE),
      list: () => call('POST', BULK_URL, { runs: [LARGE, KEYED] }),
      'follow-up': () =>
        call('POST', '/v1/jobs/typo/runs', `{"runs":[{}],"then":{"job":"deploy","payload":"${LARGE.payload}"}}`),
      webhook: () => {
        put({ disabled: true });
        return deliver(LARGE.payload);
      },
    };

    for (const [name, send] of Object.entries(requests)) {
      await send();
      await new Promise(setImmediate);

      assert.deepEqual([payloads(), payloadRows()], before, name);
    }
  });

  test(`at the quota's limit on ${limit}, an update evicts nothing, and a new run's eviction is reported`, {
    slow: true,
  }, async ({ mock }) => {
    const { machine, uid, call, put, failed, retry } = await fullQuota(limit);
    put({});
    const applied = mock.method(machine, 'apply');

    const updated = await call('POST', RUN_URL, { ...KEYED, on_same_key: 'update' });
    assert.deepEqual([updated.status, machine.status(uid).evictedFailedPayloads], [202, 0]);
    const added = await call('POST', RUN_URL, LARGE);

    const events = applied.mock.calls.flatMap(({ result }) => result ?? []);
    const evictions = events.filter(({ type }) => type === 'payload-evicted');
    assert.deepEqual(evictions, [{ type: 'payload-evicted', job: 'deploy', run: failed }]);
    assert.deepEqual(
      [added.status, machine.status(uid).evictedFailedPayloads, retry(failed).type],
      [202, 1, 'refused'],
    );
  });
}

test('the payload of a run that a restore has interrupted is not evicted until the run is discarded', {
  slow: true,
}, async () => {
  const { machine, call, put, start, payloads } = await fullQuota('count');
  put({});
  const run = String(at((await call('POST', RUN_URL, LARGE)).json, 'run.id'));
  start(run);
  const { state, nowMs } = machine;
  state.meta = { ...state.meta, restoring: { backup: 'b', after: '', rows: 0, isComplete: true } };
  machine.finish(`${run}-0-1`, 'lost', { reason: 'restored', reasonCode: 'restored' });
  machine.apply({ type: 'end-restore', nowMs });
  const before = payloads();

  const refused = await call('POST', RUN_URL, LARGE);

  assert.equal(refused.status, 429);
  assert.match(refused.text, /retry or discard the runs that a restore has interrupted/);
  assert.deepEqual(payloads(), before);
  machine.submit({ type: 'settle-failures', name: 'deploy', action: 'discard', runs: [run] });
  assert.equal((await call('POST', RUN_URL, LARGE)).status, 202);
});

test('the list of failures counts the evicted payloads', async () => {
  const { machine, uid, backend, call, put } = await fullQuota('count');
  put({});
  backend.failures.kept = async () => ({ groups: [], items: [], next: null, index: 1, status: machine.status(uid) });

  await call('POST', RUN_URL, LARGE);

  assert.equal(at((await call('GET', '/v1/queues/deploy/failures')).json, 'evicted_payloads'), 1);
});

test('the upload of a NATS message is freed when the message is dropped or is a duplicate', {
  slow: true,
}, async () => {
  const { fixture } = new HeldAttempts();
  const { cluster } = fixture;
  await cluster.start();
  const job = { name: 'mail', command: 'cat', targets: 1, nats_subjects: ['mail'], concurrency: 'forbid' };
  await fixture.call('POST', '/v1/jobs', job);
  const view = (await cluster.settled(cluster.context.backend.jobs.get('mail')))?.job ?? assert.fail();
  const fates: string[] = [];
  const buffer = new MessageBuffer(cluster.context, () => {});
  const message = { body: Buffer.from(LARGE.payload), subject: 'mail', reply: '', by: { door: 'nats' } } as const;

  for (const requestId of ['a', 'a', 'b'])
    buffer.add('mail', { ...message, requestId, onSettled: (fate) => void fates.push(fate) });
  await fixture.until(() => fates.length === 3, 20_000);
  await fixture.runFor(1_000);

  const { payloads, pinned } = cluster.state.get(keys.payloads(view.uid)) ?? assert.fail();
  assert.equal(payloads.length + (pinned?.count ?? 0), 1);
});

test('a buffered NATS message is uploaded again only if its upload is lost, however the refusal is worded', {
  slow: true,
}, async () => {
  const { fixture } = new HeldAttempts();
  const { cluster } = fixture;
  await cluster.start();
  await fixture.call('POST', '/v1/jobs', {
    name: 'mail',
    command: 'cat',
    targets: 1,
    nats_subjects: ['mail'],
    max_backlog: 1,
  });
  await fixture.call('POST', '/v1/jobs/mail/run?wait=false', { delay: '1h' });
  const { uid } = (await cluster.settled(cluster.context.backend.jobs.get('mail')))?.job ?? assert.fail();
  const uploads = () => cluster.state.get(keys.payloads(uid))?.payloads.map(({ id }) => id) ?? [];
  rewordRefusals(cluster.context.backend);
  const fates: string[] = [];
  const message = { body: Buffer.from(LARGE.payload), subject: 'mail', reply: '', by: { door: 'nats' } } as const;
  const buffer = new MessageBuffer(cluster.context, () => {});
  buffer.add('mail', { ...message, requestId: 'a', onSettled: (fate) => void fates.push(fate) });
  await fixture.until(() => uploads().length === 1, 20_000);
  const [id = ''] = uploads();

  await fixture.runFor(5_000);
  assert.deepEqual([uploads(), fates], [[id], []]);
  const intent = { type: 'discard-upload', name: 'mail', id } as const;
  await cluster.settled(cluster.context.backend.submit({ requestId: 'discard', bodyHash: '', intent }));
  await fixture.call('POST', '/v1/queues/mail/purge');

  await fixture.until(() => fates.length === 1, 20_000);
  assert.deepEqual(fates, ['accepted']);
});
