/** Every way in which a run of the job `mail` can come about. */
import assert from 'node:assert/strict';
import { MessageBuffer } from '../../src/api/transports/nats-buffer.ts';
import type { HeldAttempts } from './held-attempts.ts';
import { at } from './http-transport.ts';
import { BEARER, SECRET } from './webhook-job.ts';

export interface Source {
  /** The job fields that it needs. */
  readonly job?: object;
  readonly hasNoPayload?: true;
  /** Its failures are not kept unless they have a payload. */
  readonly keepsOnlyPayloads?: true;
  /** Creates one run for each payload, in order. A payload is JSON, or empty for none. */
  create(held: HeldAttempts, payloads: readonly string[]): Promise<unknown>;
}

const RUN = '/v1/jobs/mail/run?wait=false';
const DAY_MS = 86_400_000;

export const SOURCES: Readonly<Record<string, Source>> = {
  schedule: {
    hasNoPayload: true,
    keepsOnlyPayloads: true,
    async create(held, payloads) {
      await held.world.call('PUT', '/v1/queues/mail', { schedule: '@every 1s' });
      await held.world.until(() => held.runs().length === payloads.length);
      await held.world.call('PUT', '/v1/queues/mail', { schedule: '@manually' });
    },
  },
  single: { keepsOnlyPayloads: true, create: each(({ world }, payload) => world.call('POST', RUN, bodyOf(payload))) },
  bulk: { create: (held, payloads) => enqueueList(held, '/v1/jobs/mail/runs', payloads) },
  'gathered requests': {
    keepsOnlyPayloads: true,
    create: (held, payloads) => enqueueList(held, '/v1/queues/mail/runs', payloads),
  },
  webhook: { job: { webhook_secret: SECRET }, create: each(deliver) },
  'gathered events': {
    job: { webhook_secret: SECRET, gather: '1s' },
    create: each(async (held, payload) => {
      await deliver(held, payload && '"superseded"');
      await deliver(held, payload);
      await held.world.runFor(1_100);
    }),
  },
  'NATS subject': {
    job: { nats_subjects: ['mail.send'] },
    async create({ world }, payloads) {
      const { context } = world.cluster;
      const statuses: number[] = [];
      const buffer = new MessageBuffer(context, (_reply, { status }) => statuses.push(status));
      const message = { subject: 'mail.send', reply: 'inbox', by: { door: 'nats' } } as const;
      for (const payload of payloads)
        buffer.add('mail', { ...message, body: Buffer.from(payload), requestId: context.makeRequestId() });
      await world.cluster.settled(buffer.close());
      assert.deepEqual(new Set(statuses), new Set([202]));
    },
  },
  parent: {
    job: { parent_job: 'upstream' },
    hasNoPayload: true,
    create: each(({ world }) => world.call('POST', '/v1/jobs/upstream/run')),
  },
  'follow-up': {
    create: each(async (held, payload, position) => {
      const followUp = JSON.stringify({ job: 'mail', ...bodyOf(payload) });
      await held.world.call('POST', '/v1/jobs/upstream/runs', `{"runs":[{}],"then":${followUp}}`);
      await held.world.until(() => held.runs().length > position);
    }),
  },
  retry: {
    async create(held, payloads) {
      await enqueueList(held, '/v1/jobs/mail/runs', payloads);
      for (const run of held.runs()) await held.finish(run, 'failed');
      held.attempts.length = 0;
      await held.world.call('POST', '/v1/queues/mail/failures/retry?all=true');
    },
  },
  backfill: {
    job: { schedule: '0 0 9 * * *', timezone: 'Asia/Tokyo' },
    keepsOnlyPayloads: true,
    create: each(({ world }, payload, position) => {
      const scheduledMs = (Math.floor(world.cluster.nowMs / DAY_MS) - 10 + position) * DAY_MS;
      return world.call('POST', RUN, { ...bodyOf(payload), scheduled_at: new Date(scheduledMs).toISOString() });
    }),
  },
};

function each(create: (held: HeldAttempts, payload: string, position: number) => Promise<unknown>): Source['create'] {
  return async (held, payloads) => {
    for (const [position, payload] of payloads.entries()) await create(held, payload, position);
  };
}

function bodyOf(payload: string): object {
  return payload === '' ? {} : { payload: JSON.parse(payload) };
}

/** Uses one request if the payloads fit in it. */
async function enqueueList({ world }: HeldAttempts, url: string, payloads: readonly string[]): Promise<void> {
  for (const list of payloads.join('').length < 2_000_000 ? [payloads] : payloads.map((payload) => [payload])) {
    const response = await world.call('POST', url, { runs: list.map(bodyOf) });
    assert.equal(at(response, 'refused'), 0, JSON.stringify(response));
  }
}

async function deliver({ world }: HeldAttempts, body: string): Promise<void> {
  const [reply] = await world.cluster.send([{ method: 'POST', url: '/v1/hooks/mail', body, headers: BEARER }]);
  assert.equal(reply?.status, 202, reply?.text);
}
