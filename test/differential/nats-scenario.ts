/** Runs that NATS messages trigger, and the API over NATS. */
import {
  cancel,
  failAttempt,
  inspectJob,
  randomPayload,
  type Scenario,
  saveJob,
  startAttempt,
  succeedAttempt,
} from './operations.ts';
import type { Sequence } from './sequence.ts';

const EVENTS = ['created', 'paid', 'shipped'] as const;

export const NATS_SCENARIO: Scenario = {
  name: 'nats',
  steps: 20,
  async setUp(sequence) {
    await saveJob(sequence, 'orders', { nats_subjects: [sequence.name('orders.*')] });
    await saveJob(sequence, 'reports', { schedule: '@manually' });
    await repeatEvent(sequence, 'Nats-Msg-Id');
    await repeatEvent(sequence, 'Idempotency-Key');
    await forwardKey(sequence);
    await callApi(sequence);
  },
  operations: [
    [4, (sequence) => publish(sequence, sequence.pick(EVENTS), randomPayload(sequence), { Tenant: 'acme' })],
    [4, reuseMessageId],
    [1, callApi],
    [4, startAttempt],
    [3, succeedAttempt],
    [2, failAttempt],
    [1, cancel],
    [1, inspectJob],
  ],
};

async function publish(
  sequence: Sequence,
  event: string,
  body: unknown,
  headers: Record<string, string>,
): Promise<void> {
  const path = sequence.name(`orders.${event}`);
  const response = await sequence.send<{ repeated?: true }>({ method: 'NATS', path, body, headers });
  sequence.reached.add(`message ${response.body.repeated ? 'repeated' : response.status}`);
}

async function repeatEvent(sequence: Sequence, header: string): Promise<void> {
  const order = sequence.nextNumber();
  const headers = { [header]: `order-${order}` };
  for (const event of ['created', 'created', 'paid']) await publish(sequence, event, { order }, headers);
  await publish(sequence, 'created', { order, isChanged: true }, headers);
}

async function forwardKey(sequence: Sequence): Promise<void> {
  for (const event of EVENTS) await publish(sequence, event, { event }, { 'Idempotency-Key': 'checkout' });
}

function reuseMessageId(sequence: Sequence): Promise<void> {
  const headers = { 'Nats-Msg-Id': sequence.pick(['a', 'b']) };
  return publish(sequence, sequence.pick(EVENTS), { version: sequence.pick([1, 2]) }, headers);
}

async function callApi(sequence: Sequence): Promise<void> {
  const name = sequence.name('reports');
  const headers = { 'Nats-Msg-Id': `request-${sequence.nextNumber()}` };
  const run = { name, wait: false, payload: randomPayload(sequence) };
  for (const body of [run, run, { ...run, payload: 'other' }, { name: `${name}_typo` }]) {
    const { status } = await sequence.send({ method: 'NATS', path: 'carillon.dev.api.job.run', body, headers });
    sequence.reached.add(`NATS API ${status}`);
  }
}
