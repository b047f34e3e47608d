/** Uploads that create no run. */
import assert from 'node:assert/strict';
import { MessageBuffer } from '../../../src/api/transports/nats-buffer.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { HeldAttempts } from '../held-attempts.ts';
import { rewordRefusals } from '../reworded-refusals.ts';
import { noise, webhookFixture } from '../webhook-job.ts';

const RUN_URL = '/v1/jobs/deploy/run';
const BULK_URL = '/v1/jobs/deploy/runs';
const IDEMPOTENT = { 'idempotency-key': 'once' };
const LARGE = { payload: noise(300_000), delay: '1m' };
const KEYED = { ...LARGE, key: 'k' };

test('an upload that creates no run is freed', { slow: true }, async () => {
  const { machine, uid, call, deliver, put, payloadRows } = webhookFixture({ maxBacklog: 1 });
  await call('POST', RUN_URL, KEYED, IDEMPOTENT);
  const payloads = () => machine.state.get(keys.payloads(uid))?.payloads ?? [];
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
